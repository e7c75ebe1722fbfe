package main

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// fileNode is a regular file.
type fileNode struct {
	node
	run run
}

var _ interface {
	fs.NodeOpener
	fs.NodeFlusher
	fs.NodeReader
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
