package main

import (
	"context"
	"fmt"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

func TestSmallerReadsAfterASeekLoseNoEntry(t *testing.T) {
	root := &fs.Inode{}
	raw := seeking{fs.NewNodeFS(root, &fs.Options{})}
	for at := range 100 {
		root.AddChild(fmt.Sprint(at), root.NewPersistentInode(context.Background(), &fs.Inode{}, fs.StableAttr{}), false)
	}
	header, opened := fuse.InHeader{NodeId: fuse.FUSE_ROOT_ID}, fuse.OpenOut{}
	raw.OpenDir(nil, &fuse.OpenIn{InHeader: header}, &opened)
	read := func(offset uint64, entries int) uint64 {
		out := fuse.NewDirEntryList(make([]byte, 32*entries), offset)
		raw.ReadDir(nil, &fuse.ReadIn{InHeader: header, Fh: opened.Fh, Offset: offset}, out)
		return out.Offset
	}
	read(0, 50)
	for offset := uint64(5); offset < 100; offset += 5 {
		if end := read(offset, 5); end != offset+5 {
			t.Fatalf("five entries after %d end at %d", offset, end)
		}
	}
}
