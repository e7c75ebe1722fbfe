package main

import (
	"slices"
	"sync"

	"github.com/hanwen/go-fuse/v2/fs"
)

// The mount has between one and two times this many inodes after a long walk, each of about a KiB.
const generationNames = 50_000

// remembered bounds the inodes. The mount must keep each one that the kernel knows, and by itself the kernel forgets
// them only when the memory of the whole machine runs short.
type remembered struct {
	mutex        sync.Mutex
	newer, older []knownName
}

type knownName struct {
	directory *fs.Inode
	name      string
}

// add notes a name that the kernel is about to learn.
func (r *remembered) add(directory *fs.Inode, name string) {
	if directory.GetChild(name) != nil {
		return
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.newer = append(r.newer, knownName{directory, name}); len(r.newer) == generationNames {
		// Not in this request: the kernel holds the lock of its directory until it is answered.
		go forget(r.older)
		r.older, r.newer = r.newer, nil
	}
}

// forget asks the kernel to forget names. A refusal costs only memory, and open files stay open.
func forget(names []knownName) {
	for _, each := range slices.Backward(names) {
		switch child := each.directory.GetChild(each.name); {
		case child == nil:
		case child.IsDir():
			// A working directory must keep its name. Only newer kernels can forget a directory unless it is in use.
			_ = child.NotifyPrune([]*fs.Inode{child})
		default:
			_ = each.directory.NotifyEntry(each.name)
		}
	}
}
