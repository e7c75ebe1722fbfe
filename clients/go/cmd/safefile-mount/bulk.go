package main

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"sync/atomic"
	"time"

	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// The listings of a tree must fit into their cache, and be used within their lifetime.
	bulkEntriesMax = 30_000
	// An export swaps the manifest twice, which fewer files do not pay for.
	bulkFilesMin = 128
	// A larger file gets calls of its own.
	bulkFileBytesMax = 8 << 20
	// An export cannot pass over such files, nor over those that the walk has left behind.
	bulkWasteBytesMax = 32 << 20
	// So much may wait in the cache for the walk.
	bulkAheadBytesMax = contentsBytesMax / 3
)

var errTooLarge = errors.New("the tree is too large for one export")

// bulk fills the caches with a tree, by one recursive listing and one export, which cost the service a fraction of
// single calls. No read depends on it. It keeps each content under the digest that it has computed, so no fault of an
// archive can reach a reader.
type bulk struct {
	past *past
	// The file that the walk has come to.
	from *entry
	tree string
	// What has come, less what the walk has read since.
	aheadBytes atomic.Int64
	isWaiting  atomic.Bool
	progress   chan struct{}
}

func newBulk(past *past, from *entry, tree string) *bulk {
	return &bulk{past: past, from: from, tree: tree, progress: make(chan struct{}, 1)}
}

func (b *bulk) has(file *entry) bool {
	return file.point.id == b.from.point.id && isWithin(file.file.GetPath(), b.tree)
}

func (b *bulk) opened(file *entry) {
	if !b.has(file) {
		return
	}
	b.aheadBytes.Add(-min(file.file.GetSizeBytes(), bulkFileBytesMax))
	select {
	case b.progress <- struct{}{}:
	default:
	}
}

func (b *bulk) fetch() error {
	pages, err := b.past.service.listTree(context.Background(), b.from.point, b.tree, bulkEntriesMax)
	if err != nil {
		return err
	}
	var files []*v1.FileInfo
	isPlain := true
	for _, page := range pages {
		files = append(files, page.GetFiles()...)
		isPlain = isPlain && len(page.GetUnknown())+len(page.GetNotes()) == 0
	}
	// The service words what is in doubt for the directory that is asked for.
	if isPlain {
		b.keepListings(files)
	}
	switch wanted, wasteBytes := b.weigh(files); {
	case wanted < bulkFilesMin:
		return nil
	case wasteBytes > bulkWasteBytesMax:
		return errTooLarge
	}
	return b.keepContents()
}

func (b *bulk) keepListings(files []*v1.FileInfo) {
	entries := map[string][]*v1.FileInfo{}
	for _, file := range files {
		entries[parentOf(file.GetPath())] = append(entries[parentOf(file.GetPath())], file)
	}
	for _, file := range files {
		if file.GetType() != v1.FileType_FILE_TYPE_DIRECTORY {
			continue
		}
		directory := entryOf(b.from.point, file, "")
		if slot, isNew := b.past.listings.claim(keyOf(directory)); isNew {
			made := listingOf(directory, []*v1.ListPastResponse{{Files: entries[file.GetPath()]}})
			b.past.listings.fill(slot, made, entryBytes+made.bytes, nil)
		}
	}
}

// weigh counts the files that an export would bring in time, and the bytes of all others.
func (b *bulk) weigh(files []*v1.FileInfo) (wanted int, wasteBytes int64) {
	isBehind := true
	for _, file := range files {
		found := entry{file: file}
		isBehind = isBehind && file.GetPath() != b.from.file.GetPath()
		switch size := file.GetSizeBytes(); {
		case isBehind || size > bulkFileBytesMax || !found.isStored():
			wasteBytes += size
		case size > 0 && !b.past.contents.blocks.has(blockKey{found.content(), 0}):
			wanted++
		}
	}
	return wanted, wasteBytes
}

func (b *bulk) keepContents() error {
	download, err := b.past.service.export(context.Background(), b.from.point, b.tree)
	if err != nil {
		return err
	}
	defer download.Close()
	for archive := tar.NewReader(download); ; {
		header, err := archive.Next()
		if err == io.EOF {
			// The end of the archive comes before that of the call.
			_, err = io.Copy(io.Discard, download)
			return err
		}
		if err != nil {
			return err
		}
		if header.Size == 0 || header.Size > bulkFileBytesMax {
			continue
		}
		if err := b.keep(archive, header.Size); err != nil {
			return err
		}
		if !b.awaitWalk() {
			// What is left of the tree may still come in parts.
			return errTooLarge
		}
	}
}

func (b *bulk) keep(content io.Reader, size int64) error {
	var blocks [][]byte
	digest := sha256.New()
	for left := size; left > 0; left -= blockBytes {
		block := make([]byte, min(left, blockBytes))
		if _, err := io.ReadFull(content, block); err != nil {
			return err
		}
		digest.Write(block)
		blocks = append(blocks, block)
	}
	kept := b.past.contents.blocks
	for index, block := range blocks {
		if slot, isNew := kept.claim(blockKey{string(digest.Sum(nil)), int64(index)}); isNew {
			kept.fill(slot, block, slotBytes+len(block), nil)
		}
	}
	b.aheadBytes.Add(size)
	return nil
}

// awaitWalk returns false when the walk has ended, or has left the tree.
func (b *bulk) awaitWalk() bool {
	defer b.isWaiting.Store(false)
	for b.aheadBytes.Load() > bulkAheadBytesMax {
		b.isWaiting.Store(true)
		select {
		case <-b.progress:
		case <-time.After(walkIdleMax):
			return false
		}
	}
	return true
}
