package safefile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
)

// source is where the bytes of an upload come from.
type source interface {
	// open returns the bytes from an offset on. The caller closes the reader.
	open(from int64) (io.ReadCloser, error)
}

// memory is a source whose size and digest are known before it is sent.
type memory struct {
	seeker
	size int64
}

// inMemory makes a source of bytes that must not change until the upload has ended.
func inMemory(data []byte) *memory {
	return &memory{seeker{bytes.NewReader(data), 0}, int64(len(data))}
}

// sourceOf finds out whether a reader can be read again.
func sourceOf(reader io.Reader) source {
	switch typed := reader.(type) {
	case *bytes.Buffer:
		return inMemory(typed.Bytes())
	case *bytes.Reader:
		return &memory{seeker{typed, typed.Size() - int64(typed.Len())}, int64(typed.Len())}
	case *strings.Reader:
		return &memory{seeker{typed, typed.Size() - int64(typed.Len())}, int64(typed.Len())}
	case io.ReadSeeker:
		// A pipe is an *os.File, too. This call shows that it cannot seek.
		if at, err := typed.Seek(0, io.SeekCurrent); err == nil {
			return seeker{typed, at}
		}
	}
	return once{reader}
}

// modeOf returns the permission bits of a local file. It is nil for any other reader, and on Windows, which has none.
func modeOf(reader io.Reader) *uint32 {
	file, isFile := reader.(*os.File)
	if !isFile || runtime.GOOS == "windows" {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	bits := uint32(info.Mode().Perm())
	return &bits
}

// seeker is a source that can seek. Offset 0 is where the reader stood at the beginning.
type seeker struct {
	reader io.ReadSeeker
	base   int64
}

func (s seeker) open(from int64) (io.ReadCloser, error) {
	_, err := s.reader.Seek(s.base+from, io.SeekStart)
	return io.NopCloser(s.reader), err
}

// once is a stream that cannot be read again.
type once struct{ reader io.Reader }

func (o once) open(int64) (io.ReadCloser, error) { return io.NopCloser(o.reader), nil }

// opener is a source that is opened again for each attempt.
type opener func() (io.ReadCloser, error)

func (o opener) open(from int64) (io.ReadCloser, error) {
	reader, err := o()
	if err != nil || from == 0 {
		return reader, err
	}
	if seeker, ok := reader.(io.Seeker); ok {
		// Offset 0 is where the source stood when it was opened.
		if _, err := seeker.Seek(from, io.SeekCurrent); err == nil {
			return reader, nil
		}
	}
	// If the source has become shorter, nothing is left to send, and the service reports the mismatch.
	if _, err := io.CopyN(io.Discard, reader, from); err != nil && err != io.EOF {
		reader.Close()
		return nil, err
	}
	return reader, nil
}

// sourceError is a failure of the source, not of the call, whatever error it wraps.
type sourceError struct {
	path  string
	cause error
}

func (e *sourceError) Error() string {
	return fmt.Sprintf("safefile: reading what to upload to %s: %v", e.path, e.cause)
}

func (e *sourceError) Unwrap() error { return e.cause }
