package main

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// The service keeps only the extended attributes of this namespace, and leaves it out of their names.
const attributePrefix = "user."

// fileNode is a regular file.
type fileNode struct {
	node
	run run
	// Most files have no extended attributes, and that takes no room to remember.
	hasNoAttributes atomic.Bool
}

var _ interface {
	fs.NodeOpener
	fs.NodeFlusher
	fs.NodeReader
	fs.NodeGetxattrer
	fs.NodeListxattrer
} = (*fileNode)(nil)

// Open tells the kernel to open and close all files by itself from now on, and to keep their pages.
func (f *fileNode) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, 0, syscall.ENOSYS
}

func (f *fileNode) Flush(context.Context, fs.FileHandle) syscall.Errno { return syscall.ENOSYS }

// Read gives all bytes of the range or an error: the kernel takes fewer for the end of the file.
func (f *fileNode) Read(request context.Context, _ fs.FileHandle, into []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	f.entry.point.use()
	f.tellDoubts()
	if offset == 0 {
		f.past.ahead.opened(f.entry)
	}
	into = into[:max(0, min(int64(len(into)), f.entry.file.GetSizeBytes()-offset))]
	for filled := 0; filled < len(into); {
		at := offset + int64(filled)
		block, err := f.past.contents.block(request, f.entry, at/blockBytes, &f.run)
		if err != nil {
			return nil, errnoOf(f.entry.place(), err)
		}
		filled += copy(into[filled:], block[at%blockBytes:])
	}
	return fuse.ReadResultData(into), fs.OK
}

func (f *fileNode) Getxattr(request context.Context, name string, into []byte) (uint32, syscall.Errno) {
	name, isKept := strings.CutPrefix(name, attributePrefix)
	if !isKept {
		return 0, syscall.Errno(fuse.ENOATTR)
	}
	all, errno := f.allAttributes(request)
	if value, ok := all[name]; ok || errno != fs.OK {
		return copied(value, into, errno)
	}
	return 0, syscall.Errno(fuse.ENOATTR)
}

func (f *fileNode) Listxattr(request context.Context, into []byte) (uint32, syscall.Errno) {
	all, errno := f.allAttributes(request)
	var names []byte
	for _, name := range slices.Sorted(maps.Keys(all)) {
		names = append(names, attributePrefix+name+"\x00"...)
	}
	return copied(names, into, errno)
}

func copied(value, into []byte, errno syscall.Errno) (uint32, syscall.Errno) {
	if errno == fs.OK && copy(into, value) < len(value) {
		errno = syscall.ERANGE
	}
	return uint32(len(value)), errno
}

func (f *fileNode) allAttributes(request context.Context) (map[string][]byte, syscall.Errno) {
	if f.hasNoAttributes.Load() {
		return nil, fs.OK
	}
	all, err := f.past.attributes(request, f.entry)
	if err != nil {
		return nil, errnoOf(f.entry.place(), err)
	}
	f.hasNoAttributes.Store(len(all) == 0)
	return all, fs.OK
}
