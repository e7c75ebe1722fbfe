package main

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// directoryNode is any directory of the mount.
type directoryNode struct {
	node
	folder folder
}

var _ interface {
	fs.NodeLookuper
	fs.NodeOpendirHandler
} = (*directoryNode)(nil)

func newDirectoryNode(past *past, of *entry) *directoryNode {
	made := &directoryNode{node: node{past: past, entry: of}, folder: of.folder}
	if of.folder == nil {
		made.folder = pastFolder{past, of}
	}
	return made
}

func (d *directoryNode) Lookup(request context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	d.entry.point.use()
	if len(name) > nameBytesMax {
		return nil, syscall.ENAMETOOLONG
	}
	found, err := d.folder.find(request, name)
	if err != nil {
		return nil, errnoOf(d.entry.place()+"/"+name, err)
	}
	return d.child(request, found, out)
}

func (d *directoryNode) child(request context.Context, of *entry, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if of.unknown != nil {
		return nil, errnoOf(of.place(), of.unknown)
	}
	of.describe(&out.Attr)
	out.SetAttrTimeout(pastLifetime)
	if out.SetEntryTimeout(pastLifetime); d.entry.folder != nil {
		out.SetEntryTimeout(pointLifetime)
	}
	var made fs.InodeEmbedder
	switch of.kind() {
	case syscall.S_IFDIR:
		made = newDirectoryNode(d.past, of)
	case syscall.S_IFREG:
		made = &fileNode{node: node{past: d.past, entry: of}}
	default:
		made = &node{past: d.past, entry: of}
	}
	d.past.remembered.add(&d.Inode, of.name)
	return d.NewInode(request, made, of.identity()), fs.OK
}

// OpendirHandle fetches the whole listing, because more programs notice a failure of opendir than one of readdir.
func (d *directoryNode) OpendirHandle(request context.Context, _ uint32) (fs.FileHandle, uint32, syscall.Errno) {
	d.entry.point.use()
	listed, err := d.folder.list(request)
	if err != nil {
		return nil, 0, errnoOf(d.entry.place(), err)
	}
	d.tellDoubts()
	return &openDirectory{directory: d, listing: listed}, 0, fs.OK
}

// openDirectory gives "." and "..", then the entries, then the error of a listing that may lack some.
type openDirectory struct {
	directory *directoryNode
	listing   *listing
	given     uint64
}

var _ interface {
	fs.FileReaddirenter
	fs.FileLookuper
	fs.FileSeekdirer
} = (*openDirectory)(nil)

func (o *openDirectory) Readdirent(context.Context) (*fuse.DirEntry, syscall.Errno) {
	next := fuse.DirEntry{Name: ".", Mode: syscall.S_IFDIR, Ino: o.directory.StableAttr().Ino}
	switch {
	case o.given == 0:
	case o.given == 1:
		next.Name = ".."
		if _, parent := o.directory.Parent(); parent != nil {
			next.Ino = parent.StableAttr().Ino
		}
	case o.given-2 < uint64(len(o.listing.entries)):
		found := o.listing.entries[o.given-2]
		next = fuse.DirEntry{Name: found.name, Mode: found.kind(), Ino: found.identity().Ino}
	case o.listing.gap != nil:
		return nil, errnoOf(o.directory.entry.place(), o.listing.gap)
	default:
		return nil, fs.OK
	}
	o.given++
	next.Off = o.given
	return &next, fs.OK
}

// Lookup gives the kernel the attributes of an entry together with its name.
func (o *openDirectory) Lookup(request context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return o.directory.child(request, o.listing.find(name), out)
}

func (o *openDirectory) Seekdir(_ context.Context, offset uint64) syscall.Errno {
	o.given = offset
	return fs.OK
}
