package main

import (
	"strings"
	"sync"
	"time"
)

const (
	// A walk must have read this many files before a tree is fetched for it, and again before each further one.
	walkFilesMin = 32
	// After this time without a read or a listing, a walk is over.
	walkIdleMax = 5 * time.Second
	// The service may refuse exports to this caller, or have too many.
	failedTreePause = 30 * time.Second
	treesTriedMax   = 4096
	// How long a read waits for the export, and how often it looks.
	exportWaitMax, exportWaitStep = 100 * time.Millisecond, 2 * time.Millisecond
)

// walk notices a program that reads a whole tree, and has that tree fetched in bulk, one at a time.
type walk struct {
	past *past

	mutex sync.Mutex
	// Where the walk began.
	top      directoryKey
	activeAt time.Time
	files    int
	// By path, whether a tree had to be split into those of its directories.
	tried     map[string]bool
	running   *bulk
	notBefore time.Time
}

func (w *walk) listed(directory *entry) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if !w.has(directory) || time.Since(w.activeAt) > walkIdleMax {
		w.top, w.files, w.tried = keyOf(directory), 0, map[string]bool{}
	}
	w.activeAt = time.Now()
}

func (w *walk) has(found *entry) bool {
	return found.point.id == w.top.point && isWithin(found.file.GetPath(), w.top.path)
}

func (w *walk) opened(file *entry) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.running != nil {
		w.running.opened(file)
	}
	if !w.has(file) || !file.isStored() {
		return
	}
	w.activeAt = time.Now()
	tree, isNew := w.treeOf(file.file.GetPath())
	if !isNew || w.running != nil || time.Now().Before(w.notBefore) {
		return
	}
	if w.files++; w.files >= walkFilesMin {
		w.files, w.running = 0, newBulk(w.past, file, tree)
		go w.fetch(w.running, w.tried)
	}
}

// treeOf returns the topmost directory above a file that has not been split, and whether that is still to be tried.
func (w *walk) treeOf(path string) (tree string, isNew bool) {
	for tree = w.top.path; w.tried[tree]; {
		next, _, isDirectory := strings.Cut(strings.TrimPrefix(path[len(tree):], "/"), "/")
		if !isDirectory {
			return "", false
		}
		tree = pathIn(tree, next)
	}
	_, wasTried := w.tried[tree]
	return tree, !wasTried
}

// fetch reports no error: each file that is missing afterwards gets a call of its own, and that tells.
func (w *walk) fetch(running *bulk, tried map[string]bool) {
	err := running.fetch()
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.running = nil; len(tried) >= treesTriedMax {
		clear(tried)
	}
	if tried[running.tree] = err != nil; err != nil && err != errTooLarge {
		w.notBefore = time.Now().Add(failedTreePause)
	}
}

// await gives the export a moment to bring a file. A call for it would take the replica's time from that export.
func (w *walk) await(file *entry) {
	if !file.isStored() || file.file.GetSizeBytes() > bulkFileBytesMax {
		return
	}
	key := blockKey{file.content(), 0}
	for until := time.Now().Add(exportWaitMax); !w.past.contents.blocks.has(key); time.Sleep(exportWaitStep) {
		if running := w.fetching(); running == nil || !running.has(file) || time.Now().After(until) {
			return
		}
	}
}

// fetching returns nil unless a tree is coming in.
func (w *walk) fetching() *bulk {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.running == nil || w.running.isWaiting.Load() {
		return nil
	}
	return w.running
}
