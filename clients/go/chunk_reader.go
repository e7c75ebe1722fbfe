package safefile

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

const (
	// Bytes wait this long for a full chunk. Otherwise the server would take a slow source for an idle one.
	chunkWait = time.Second
	// A reader that returns neither bytes nor an error this often in a row is broken. bufio has the same limit.
	emptyReadsMax = 100
)

// chunkReader cuts a source that may block into chunks. It reads in another goroutine, so that a pending read holds
// back no earlier bytes, and outlives a broken stream. The memory of a chunk is never used again.
type chunkReader struct {
	reader io.Reader
	path   string

	// The pending fill has put filled bytes into buffer, of which next has returned taken.
	buffer []byte
	filled atomic.Int64
	taken  int64
	// Nil while no fill is pending.
	pending   chan fillResult
	isStopped atomic.Bool
}

type fillResult struct {
	last bool
	err  error
	// A panic of the source belongs to the caller's goroutine.
	panicked any
}

// next returns the next chunk, which may be empty, or errAnswered when ctx ends.
func (r *chunkReader) next(ctx context.Context) (data []byte, last bool, err error) {
	if r.pending == nil {
		r.beginFill()
	}
	var result fillResult
	select {
	case <-ctx.Done():
		return nil, false, errAnswered
	case <-time.After(chunkWait):
	case result = <-r.pending:
		if r.pending = nil; result.panicked != nil {
			panic(result.panicked)
		}
	}
	data = r.buffer[r.taken:r.filled.Load()]
	r.taken += int64(len(data))
	return data, result.last, result.err
}

func (r *chunkReader) beginFill() {
	if r.buffer = r.buffer[r.filled.Swap(0):]; len(r.buffer) == 0 {
		r.buffer = make([]byte, chunkBytes)
	}
	r.taken, r.pending = 0, make(chan fillResult, 1)
	go func() {
		var result fillResult
		defer func() {
			result.panicked = recover()
			r.pending <- result
		}()
		_, result.last, result.err = fill(r, r.buffer, r.path)
	}()
}

// Read is for the pending fill.
func (r *chunkReader) Read(into []byte) (int, error) {
	if r.isStopped.Load() {
		return 0, io.ErrClosedPipe
	}
	n, err := r.reader.Read(into)
	r.filled.Add(int64(n))
	return n, err
}

// stop lets no further read begin.
func (r *chunkReader) stop() { r.isStopped.Store(true) }

// fill reads until data is full, the source ends, or a read brings bytes after chunkWait.
func fill(reader io.Reader, data []byte, path string) (piece []byte, last bool, err error) {
	filled, began := 0, time.Now()
	for empty := 0; filled < len(data); {
		n, err := reader.Read(data[filled:])
		filled += n
		switch {
		// Only io.EOF itself is the end. io.ErrUnexpectedEOF, or an error that wraps io.EOF, comes from a truncated
		// source, which must not become a shorter file.
		case err == io.EOF:
			return data[:filled], true, nil
		case err != nil:
			return nil, true, &sourceError{path, err}
		case n > 0 && time.Since(began) >= chunkWait:
			return data[:filled], false, nil
		case n > 0:
			empty = 0
		default:
			if empty++; empty == emptyReadsMax {
				return nil, true, &sourceError{path, io.ErrNoProgress}
			}
		}
	}
	return data, false, nil
}
