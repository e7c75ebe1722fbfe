package safefile

import (
	"bytes"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
)

// A read at any place fetches at least this much, so that the small reads of an archive or an index cost few calls.
const blockBytes = chunkBytes

// fsFile is an open file of an [FS]. Reads in a row share one download. All others fetch a block to its end, because a
// server closes a connection on which many downloads are cancelled.
type fsFile struct {
	fsys   *FS
	info   fsInfo
	closed atomic.Bool
	// The block that was fetched last.
	block atomic.Pointer[block]

	// Guards the fields below, which ReadAt does not use.
	mutex sync.Mutex
	at    int64
	// The download whose next byte is the one at streamAt, or nil.
	stream   *Download
	streamAt int64
}

type block struct {
	offset int64
	data   []byte
}

// from returns the bytes of the block from offset on, or nil if it does not have that offset.
func (b *block) from(offset int64) []byte {
	if b == nil || offset < b.offset || offset >= b.offset+int64(len(b.data)) {
		return nil
	}
	return b.data[offset-b.offset:]
}

func (f *fsFile) Stat() (fs.FileInfo, error) { return f.info, nil }

func (f *fsFile) Read(into []byte) (n int, err error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.closed.Load() {
		return 0, f.info.failure("read", fs.ErrClosed)
	}
	if len(into) == 0 {
		return 0, nil
	}
	if f.stream == nil || f.streamAt != f.at {
		last := f.block.Load()
		isInRow := f.at == 0 || last.from(f.at-1) != nil
		if !isInRow || last.from(f.at) != nil || f.at > 0 && f.at >= f.info.Size() {
			n, err = f.readBlock(into, f.at)
			f.at += int64(n)
			return n, err
		}
		// What the earlier download has not checked yet was not read, or has passed its CRC32C.
		_ = f.closeStream()
		if f.stream, err = f.open(f.at, 0); err != nil {
			return 0, f.info.failure("read", err)
		}
	}
	n, err = f.stream.Read(into)
	f.at += int64(n)
	if f.streamAt = f.at; err == io.EOF {
		return n, err
	}
	return n, f.info.failure("read", err)
}

func (f *fsFile) ReadAt(into []byte, offset int64) (total int, err error) {
	switch {
	case f.closed.Load():
		return 0, f.info.failure("read", fs.ErrClosed)
	case offset < 0:
		return 0, f.info.failure("read", fs.ErrInvalid)
	}
	for n := 0; total < len(into) && err == nil; total += n {
		n, err = f.readBlock(into[total:], offset+int64(total))
	}
	return total, err
}

// readBlock reads at least one byte, with at most one call.
func (f *fsFile) readBlock(into []byte, offset int64) (int, error) {
	left := f.info.Size() - offset
	if left <= 0 {
		return 0, io.EOF
	}
	if data := f.block.Load().from(offset); data != nil {
		return copy(into, data), nil
	}
	if len(into) > blockBytes {
		into = into[:min(left, int64(len(into)))]
		if err := f.fetch(into, offset); err != nil {
			return 0, err
		}
		return len(into), nil
	}
	data := make([]byte, min(left, blockBytes))
	if err := f.fetch(data, offset); err != nil {
		return 0, err
	}
	f.block.Store(&block{offset, data})
	return copy(into, data), nil
}

func (f *fsFile) fetch(into []byte, offset int64) error {
	download, err := f.open(offset, int64(len(into)))
	if err != nil {
		return f.info.failure("read", err)
	}
	if _, err = io.ReadFull(download, into); err == io.EOF || err == io.ErrUnexpectedEOF {
		err = dataLoss(f.info.file.GetPath(), "was cut short")
	}
	if ofEnd := download.Close(); err == nil {
		err = ofEnd
	}
	return f.info.failure("read", err)
}

// open opens a range of the content that the file had when it was opened.
func (f *fsFile) open(offset, limit int64) (*Download, error) {
	ctx, c, file := f.fsys.ctx, f.fsys.client, f.info.file
	if f.fsys.point == nil {
		s := *f.fsys.settings
		s.offset, s.limit = offset, limit
		found, err := c.openSame(ctx, file.GetPath(), file, file.GetRevision(), &s)
		return c.resumable(ctx, &s, found, err)
	}
	found, err := c.History.Download(ctx, file.GetPath(), *f.fsys.point, f.fsys.volume(), Offset(offset), Limit(limit))
	// A revision that is read through a deployed path has no number.
	if err == nil && len(file.GetSha256()) > 0 && found.Revision().GetRevision() == 0 &&
		bytes.Equal(found.Revision().GetSha256(), file.GetSha256()) {
		return found, nil
	}
	// A time may lie ahead, and the name of a snapshot may be given anew.
	if err == nil && (found.Revision().GetRevision() != file.GetRevision() ||
		file.GetRevision() == 0 && found.File().GetEtag() != file.GetEtag()) {
		found.Close()
		return nil, overtaken(file.GetPath())
	}
	return found, err
}

func (f *fsFile) Seek(offset int64, whence int) (int64, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.closed.Load() {
		return 0, f.info.failure("seek", fs.ErrClosed)
	}
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.at
	case io.SeekEnd:
		offset += f.info.Size()
	default:
		offset = -1
	}
	if offset < 0 {
		return 0, f.info.failure("seek", fs.ErrInvalid)
	}
	f.at = offset
	return offset, nil
}

// Close returns an error if all bytes were read, and they do not match the SHA-256 that follows them.
func (f *fsFile) Close() error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.closed.Swap(true) {
		return f.info.failure("close", fs.ErrClosed)
	}
	f.block.Store(nil)
	return f.info.failure("close", f.closeStream())
}

func (f *fsFile) closeStream() error {
	stream := f.stream
	if f.stream = nil; stream == nil {
		return nil
	}
	return stream.Close()
}
