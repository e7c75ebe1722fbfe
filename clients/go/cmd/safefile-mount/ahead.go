package main

import (
	"sync"
	"syscall"
	"time"
)

const (
	// How far the mount looks ahead in a directory.
	aheadEntriesMax = 128
	// A file costs one credit for its call, and one for each of these in its first block.
	creditBytes = 64 << 10
	// About 16 MiB, or as many small files.
	creditsMax = 256
	// Programs that use less than this, with no longer pause, cause no guess.
	creditsFree = 8
	pauseMax    = time.Second
)

// ahead fetches the files and directories that a walk such as `grep -r` will want next, since it asks for one at a time.
// It makes single calls side by side, unless the whole tree is on its way.
type ahead struct {
	past               *past
	walk               *walk
	files, directories credit
}

// opened notes that a program has begun to read a file.
func (a *ahead) opened(file *entry) {
	a.walk.opened(file)
	a.walk.await(file)
	if listed, ok := a.past.listings.peek(directoryKey{file.point.id, parentOf(file.file.GetPath())}); ok {
		a.files.earn(costOf(file))
		a.guess(listed.entries[min(listed.places[file.name]+1, len(listed.entries)):])
	}
}

// listed notes that a program has opened a directory.
func (a *ahead) listed(directory *entry, listed *listing) {
	if !listed.isMadeUp {
		a.walk.listed(directory)
	}
	a.directories.earn(1)
	a.guess(listed.entries)
}

func (a *ahead) guess(entries []*entry) {
	if a.walk.fetching() != nil {
		return
	}
	for _, each := range entries[:min(len(entries), aheadEntriesMax)] {
		switch {
		case each.kind() == syscall.S_IFREG && each.file.GetSizeBytes() > 0:
			if !a.past.contents.blocks.has(blockKey{each.content(), 0}) && a.files.spend(costOf(each)) {
				a.past.contents.guess(each, 0, 1)
			}
		case each.kind() == syscall.S_IFDIR:
			if !a.past.listings.has(keyOf(each)) && a.directories.spend(1) {
				a.past.listing(each)
			}
		}
	}
}

func costOf(file *entry) int64 { return 1 + min(file.file.GetSizeBytes(), blockBytes)/creditBytes }

// credit lets the mount guess twice as much as programs have used. So one that skips most files wastes little.
type credit struct {
	mutex    sync.Mutex
	left     int64
	earnedAt time.Time
}

func (c *credit) earn(used int64) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if time.Since(c.earnedAt) > pauseMax {
		c.left = -2 * creditsFree
	}
	c.left, c.earnedAt = min(c.left+2*used, creditsMax), time.Now()
}

func (c *credit) spend(cost int64) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.left < cost || time.Since(c.earnedAt) > pauseMax {
		return false
	}
	c.left -= cost
	return true
}
