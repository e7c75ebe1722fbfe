package main

import (
	"context"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// The service shows only the extended attributes of this namespace, and leaves it out of their names.
const attributePrefix = "user."

var _ interface {
	fs.NodeGetxattrer
	fs.NodeListxattrer
} = (*node)(nil)

func (n *node) Getxattr(request context.Context, name string, into []byte) (uint32, syscall.Errno) {
	name, isKept := strings.CutPrefix(name, attributePrefix)
	if !isKept {
		return 0, syscall.Errno(fuse.ENOATTR)
	}
	all, errno := n.allAttributes(request)
	if value, ok := all[name]; ok || errno != fs.OK {
		return copied(value, into, errno)
	}
	return 0, syscall.Errno(fuse.ENOATTR)
}

func (n *node) Listxattr(request context.Context, into []byte) (uint32, syscall.Errno) {
	all, errno := n.allAttributes(request)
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

func (n *node) allAttributes(request context.Context) (map[string][]byte, syscall.Errno) {
	isOfHistory := !n.entry.isPassage && n.entry.folder == nil
	if !isOfHistory || n.entry.kind() == syscall.S_IFLNK || n.hasNoAttributes.Load() {
		return nil, fs.OK
	}
	all, err := n.past.attributes(request, n.entry)
	if err != nil {
		return nil, errnoOf(n.entry.place(), err)
	}
	n.hasNoAttributes.Store(len(all) == 0)
	return all, fs.OK
}
