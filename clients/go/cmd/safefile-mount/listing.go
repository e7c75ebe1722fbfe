package main

import (
	"syscall"

	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

// An entry with its message and its place in the map takes about this much, without its names.
const entryBytes = 640

// listing is the entries of a directory. It never changes once it is made.
type listing struct {
	entries []*entry
	places  map[string]int
	// Set when entries may be missing. The listing then ends with this error.
	gap   error
	bytes int
	// Whether it is of a directory that the service would refuse to list.
	isMadeUp bool
}

// add ignores a name that it has.
func (l *listing) add(added *entry) {
	if l.places == nil {
		l.places = map[string]int{}
	}
	if _, ok := l.places[added.name]; ok {
		return
	}
	l.places[added.name] = len(l.entries)
	l.entries = append(l.entries, added)
	l.bytes += entryBytes + 2*len(added.file.GetPath()) + len(added.file.GetLinkTarget()) + len(added.doubt)
}

// find returns nil for a name that it lacks.
func (l *listing) find(name string) *entry {
	if place, ok := l.places[name]; ok {
		return l.entries[place]
	}
	return nil
}

func (l *listing) lack(sentence string) {
	l.gap = refusal{syscall.EIO, "The listing may lack entries. " + sentence}
}

func listingOf(directory *entry, pages []*v1.ListPastResponse) *listing {
	at, path, made := directory.point, directory.file.GetPath(), &listing{}
	isEntry := func(of string) bool { return of != path && parentOf(of) == path }
	doubts := map[string]string{}
	for _, page := range pages {
		for _, note := range append(page.GetNotes(), page.GetUnknown()...) {
			doubts[note.GetPath()] = note.GetNote()
		}
	}
	for _, page := range pages {
		for _, file := range page.GetFiles() {
			if isEntry(file.GetPath()) {
				made.add(entryOf(at, file, doubts[file.GetPath()]))
			} else {
				made.lack("It was no directory.")
			}
		}
	}
	for _, page := range pages {
		// With its name in the listing, a path fails by itself. After a failed listing, cp would copy nothing of the directory.
		for _, unknown := range page.GetUnknown() {
			if isEntry(unknown.GetPath()) {
				made.add(unknownEntry(at, unknown.GetPath(), refusal{syscall.EIO, unknown.GetNote()}))
			} else {
				made.lack(unknown.GetNote())
			}
		}
		for _, note := range page.GetNotes() {
			if of := note.GetPath(); of == path || isEntry(of) && made.find(nameOf(of)) == nil {
				tell("%s: %s", passage(at, of).place(), note.GetNote())
			}
		}
	}
	return made
}
