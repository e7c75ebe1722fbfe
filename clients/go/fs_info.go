package safefile

import (
	"io/fs"
	"path"
	"time"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// fsInfo is an entry of an [FS].
type fsInfo struct {
	// The name that was asked for. Behind a link it is not the path of the file.
	name string
	file *safefilev1.FileInfo
}

func (i fsInfo) Name() string { return path.Base(i.name) }
func (i fsInfo) Size() int64  { return i.file.GetSizeBytes() }
func (i fsInfo) IsDir() bool  { return i.Mode().IsDir() }
func (i fsInfo) Sys() any     { return i.file }

func (i fsInfo) Mode() fs.FileMode {
	bits := fs.FileMode(i.file.GetMode()).Perm()
	switch i.file.GetType() {
	case safefilev1.FileType_FILE_TYPE_FILE:
		return bits
	case safefilev1.FileType_FILE_TYPE_DIRECTORY:
		return bits | fs.ModeDir
	case safefilev1.FileType_FILE_TYPE_SYMLINK:
		return bits | fs.ModeSymlink
	}
	return bits | fs.ModeIrregular
}

// ModTime is the zero time for a directory of the past of which only the entries are known.
func (i fsInfo) ModTime() time.Time {
	if at := i.file.GetUpdateTime(); at != nil {
		return at.AsTime()
	}
	return time.Time{}
}

// failure is err with the name of the entry, or nil.
func (i fsInfo) failure(operation string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: operation, Path: i.name, Err: err}
}
