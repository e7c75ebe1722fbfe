package main

import (
	"context"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	// How long the kernel may take the name of a point for the same one.
	pointLifetime = time.Second
	nameBytesMax  = 255
	// The bits of access(2).
	mayExecute, mayWrite = 1, 2
)

// node is an inode of the mount. By itself it is a symbolic link.
type node struct {
	fs.Inode
	past  *past
	entry *entry
	// Most entries have no extended attributes, and that takes no room to remember.
	hasNoAttributes atomic.Bool
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeAccesser
	fs.NodeFsyncer
	fs.NodeStatfser
	fs.NodeReadlinker
} = (*node)(nil)

func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.entry.describe(&out.Attr)
	out.SetTimeout(pastLifetime)
	return fs.OK
}

// Access lets the user read all that the service shows, whoever owned it.
func (n *node) Access(_ context.Context, wanted uint32) syscall.Errno {
	switch {
	case wanted&mayWrite != 0:
		return syscall.EROFS
	case wanted&mayExecute != 0 && !n.IsDir() && n.entry.file.GetMode()&0o111 == 0:
		return syscall.EACCES
	}
	return fs.OK
}

// Fsync has nothing to write. Some programs flush what they have only read, and stop at an error.
func (n *node) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	out.NameLen, out.Bsize, out.Frsize = nameBytesMax, 4096, 4096
	return fs.OK
}

func (n *node) Readlink(context.Context) ([]byte, syscall.Errno) {
	n.tellDoubts()
	return n.entry.file.GetLinkTarget(), fs.OK
}

func (n *node) tellDoubts() {
	if n.entry.doubt != "" {
		tell("%s: %s", n.entry.place(), n.entry.doubt)
	}
	if n.entry.file.GetUnsteady() {
		tell("%s: It is unsteady: it changed while it was captured, and may mix several states.", n.entry.place())
	}
}
