package main

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

var ownUser = fuse.Owner{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())}

// entry is what a name in the mount stands for. It never changes.
type entry struct {
	// With the bytes that it has on the volume.
	name  string
	point *point
	file  *v1.FileInfo
	// A doubt of the service, for the log.
	doubt string
	// Set when history cannot tell what the path held. Then the name is listed, and each look at it fails.
	unknown error
	// Whether the mount has made this directory up, as [passage] does.
	isPassage bool
	// Only for the directories above the points.
	folder folder
}

func entryOf(at *point, file *v1.FileInfo, doubt string) *entry {
	found := &entry{name: nameOf(file.GetPath()), point: at, file: file, doubt: doubt}
	if found.kind() == 0 {
		found.unknown = refusal{syscall.EIO, "It is a socket, a named pipe or a device, of which history keeps nothing."}
	}
	return found
}

func unknownEntry(at *point, path string, why error) *entry {
	return &entry{name: nameOf(path), point: at, file: &v1.FileInfo{Path: path}, unknown: why}
}

// passage is a directory that only leads to the trees of a point. Its rights are not known, so a copy of it must be
// closed to others.
func passage(at *point, path string) *entry {
	file := &v1.FileInfo{Path: path, Type: v1.FileType_FILE_TYPE_DIRECTORY, Mode: 0o700}
	return &entry{name: nameOf(path), point: at, file: file, isPassage: true}
}

func topOf(at *point, name string) *entry {
	top := passage(at, "")
	top.name = name
	return top
}

// place is its path in the mount, in the spelling of the service.
func (e *entry) place() string {
	if e.file.GetPath() == "" {
		return e.point.place
	}
	return e.point.place + "/" + e.file.GetPath()
}

// isStored reports whether a file is a revision. Any other is the live file, which has not changed since the point.
func (e *entry) isStored() bool { return e.file.GetRevision() > 0 && len(e.file.GetSha256()) > 0 }

// content is the same for two files only if their bytes are.
func (e *entry) content() string {
	if e.isStored() {
		return string(e.file.GetSha256())
	}
	return e.file.GetEtag() + e.file.GetPath()
}

func (e *entry) kind() uint32 {
	switch e.file.GetType() {
	case v1.FileType_FILE_TYPE_FILE:
		return syscall.S_IFREG
	case v1.FileType_FILE_TYPE_DIRECTORY:
		return syscall.S_IFDIR
	case v1.FileType_FILE_TYPE_SYMLINK:
		return syscall.S_IFLNK
	}
	return 0
}

// identity names its inode. The names of one file share it, and a file with another content has another generation,
// so the kernel may keep the pages of an inode for as long as it likes.
func (e *entry) identity() fs.StableAttr {
	of, content := "/"+e.file.GetPath(), e.content()
	if id := e.file.GetHardLinkId(); id != "" {
		of, content = id, ""
	}
	// Programs take inode 0 for no entry, and go-fuse counts its own from 2^63.
	number := max(digestOf(e.point.id, of)>>1, fuse.FUSE_ROOT_ID+1)
	if e.kind() == syscall.S_IFDIR {
		return fs.StableAttr{Mode: e.kind(), Ino: number}
	}
	return fs.StableAttr{Mode: e.kind(), Ino: number, Gen: digestOf(of, content)}
}

func digestOf(first, second string) uint64 {
	digest := sha256.Sum256(fmt.Appendf(nil, "%d:%s%s", len(first), first, second))
	return binary.BigEndian.Uint64(digest[:])
}

func (e *entry) describe(into *fuse.Attr) {
	file, time := e.file, e.point.time
	if file.UpdateTime != nil {
		time = file.UpdateTime.AsTime()
	}
	into.SetTimes(&time, &time, &time)
	into.Mode, into.Owner = e.kind()|file.GetMode(), ownUser
	if file.Uid != nil {
		into.Owner = fuse.Owner{Uid: file.GetUid(), Gid: file.GetGid()}
	}
	into.Size = uint64(file.GetSizeBytes()) + uint64(len(file.GetLinkTarget()))
	// For a directory, 1 tells find that the count is not known. cp, rsync and tar look for other names of a file above 1.
	if into.Nlink = 1; file.GetHardLinkId() != "" {
		into.Nlink = 2
	}
}
