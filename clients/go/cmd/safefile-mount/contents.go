package main

import (
	"context"
	"sync"
	"time"
)

const (
	// The unit in which files are fetched and kept.
	blockBytes       = 1 << 20
	contentsBytesMax = 128 << 20
	// What the cache spends on a block beside its bytes.
	slotBytes = 384
	// The bytes of a content never change, so only their room limits them.
	contentLifetime = 24 * time.Hour
	// A program that reads straight on gets up to this many blocks by one call.
	runBlocksMax = 8
	// With runBlocksMax, these bound the bytes on their way. Guesses take no turn from a block that nobody has guessed.
	neededCallsMax  = 16
	guessedCallsMax = 16
)

// contents fetches the blocks of files, and keeps them by their content, so all points share those of a file.
type contents struct {
	service *service
	blocks  *cache[blockKey, []byte]
	// Each holds a value for a call that is under way.
	needed, guessed chan struct{}
}

type blockKey struct {
	content string
	index   int64
}

type blockSlot = slot[blockKey, []byte]

func newContents(source *service) *contents {
	return &contents{
		service: source, blocks: newCache[blockKey, []byte](contentsBytesMax, contentLifetime),
		needed: make(chan struct{}, neededCallsMax), guessed: make(chan struct{}, guessedCallsMax),
	}
}

// block returns a block that a program waits for.
func (c *contents) block(request context.Context, of *entry, index int64, reads *run) ([]byte, error) {
	from, to := reads.next(index)
	for hasFailed := false; ; hasFailed = true {
		slot, isNew := c.blocks.claim(blockKey{of.content(), index})
		if isNew {
			go c.fetch(c.needed, of, index, []*blockSlot{slot})
		}
		if !hasFailed {
			c.guess(of, from, to)
		}
		data, err := slot.wait(request)
		// Another's call may have failed for damage in another block, or at another path with this content.
		if err == nil || isNew || hasFailed || err == errInterrupted || isUnanswered(err) {
			return data, err
		}
	}
}

// guess begins to fetch blocks that a program may want next.
func (c *contents) guess(of *entry, from, to int64) {
	to = min(to, (of.file.GetSizeBytes()+blockBytes-1)/blockBytes)
	for ; from < to; from++ {
		var slots []*blockSlot
		first := from
		for ; from < to; from++ {
			slot, isNew := c.blocks.claim(blockKey{of.content(), from})
			if !isNew {
				break
			}
			slots = append(slots, slot)
		}
		if len(slots) > 0 {
			go c.fetch(c.guessed, of, first, slots)
		}
	}
}

// fetch fills the slots of the blocks from first on, by one call.
func (c *contents) fetch(turns chan struct{}, of *entry, first int64, slots []*blockSlot) {
	turns <- struct{}{}
	defer func() { <-turns }()
	parts := make([][]byte, len(slots))
	for at := range parts {
		parts[at] = make([]byte, min(blockBytes, of.file.GetSizeBytes()-(first+int64(at))*blockBytes))
	}
	err := c.service.read(context.Background(), of, first*blockBytes, parts)
	for at, slot := range slots {
		c.blocks.fill(slot, parts[at], slotBytes+len(parts[at]), err)
	}
}

// run follows the reads of one file, to see whether they go straight on.
type run struct {
	mutex sync.Mutex
	// The blocks from start to before end were read in a row, and those before guessed have been asked for.
	start, end, guessed int64
}

// next notes the read of a block, and returns the blocks to fetch ahead: the more, the longer the run is.
func (r *run) next(index int64) (from, to int64) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	// The kernel's own reads ahead may overtake each other.
	if index < r.end-2 || index > r.end {
		r.start, r.end, r.guessed = index, index, 0
	}
	r.end = max(r.end, index+1)
	r.guessed = max(r.guessed, r.end)
	count := min(r.end-r.start-1, runBlocksMax)
	if r.guessed-r.end >= count {
		return 0, 0
	}
	r.guessed += count
	return r.guessed - count, r.guessed
}
