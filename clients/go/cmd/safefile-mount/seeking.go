package main

import (
	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// seeking makes go-fuse seek before each read of a directory. After a seek into its last answer, go-fuse would replay
// that answer instead, and lose the entries that do not fit into a smaller buffer.
type seeking struct{ fuse.RawFileSystem }

func (s seeking) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	s.rewind(cancel, *in)
	return s.RawFileSystem.ReadDir(cancel, in, out)
}

func (s seeking) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	s.rewind(cancel, *in)
	return s.RawFileSystem.ReadDirPlus(cancel, in, out)
}

// rewind reads no bytes at the start, which makes go-fuse forget its last answer.
func (s seeking) rewind(cancel <-chan struct{}, in fuse.ReadIn) {
	if in.Offset != 0 {
		in.Offset = 0
		s.RawFileSystem.ReadDir(cancel, &in, fuse.NewDirEntryList(nil, 0))
	}
}

// mountSeeking is fs.Mount with that correction.
func mountSeeking(dir string, root fs.InodeEmbedder, options *fs.Options) (*fuse.Server, error) {
	server, err := fuse.NewServer(seeking{fs.NewNodeFS(root, options)}, dir, &options.MountOptions)
	if err != nil {
		return nil, err
	}
	go server.Serve()
	return server, server.WaitMount()
}
