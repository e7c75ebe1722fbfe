package main

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	listingsBytesMax = 64 << 20
	// The past changes only by purges, retention and rights. The mount and the kernel each ask again after this time.
	pastLifetime = 30 * time.Second
)

// past finds the entries below the points.
type past struct {
	service    *service
	listings   *cache[directoryKey, *listing]
	contents   *contents
	ahead      *ahead
	remembered remembered
}

type directoryKey struct{ point, path string }

func keyOf(directory *entry) directoryKey {
	return directoryKey{directory.point.id, directory.file.GetPath()}
}

func newPast(source *service) *past {
	made := &past{
		service: source, contents: newContents(source),
		listings: newCache[directoryKey, *listing](listingsBytesMax, pastLifetime),
	}
	made.ahead = &ahead{past: made, walk: &walk{past: made}}
	return made
}

// listing begins to fetch the entries of a directory, unless they have come or are on their way.
func (p *past) listing(directory *entry) *pending[*listing] {
	slot, isNew := p.listings.claim(keyOf(directory))
	if isNew {
		go func() {
			found, err := p.fetch(context.Background(), directory)
			if err != nil {
				p.listings.fill(slot, nil, 0, err)
			} else {
				p.listings.fill(slot, found, entryBytes+found.bytes, nil)
			}
		}()
	}
	return &slot.pending
}

func (p *past) fetch(ctx context.Context, directory *entry) (*listing, error) {
	if directory.isPassage {
		trees, err := p.treesOf(ctx, directory.point)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(trees, directory.file.GetPath()) {
			return p.waysTo(ctx, trees, directory)
		}
	}
	pages, err := p.service.list(ctx, directory.point, directory.file.GetPath())
	if err != nil {
		return nil, err
	}
	return listingOf(directory, pages), nil
}

func (p *past) treesOf(ctx context.Context, at *point) ([]string, error) {
	if at.trees != nil {
		return at.trees, nil
	}
	return p.service.readable(ctx)
}

// waysTo lists a directory that the service would refuse, because it lies above the tree of a snapshot, or above all
// that the caller may read.
func (p *past) waysTo(ctx context.Context, trees []string, directory *entry) (*listing, error) {
	at, path, made := directory.point, directory.file.GetPath(), &listing{isMadeUp: true}
	for _, tree := range trees {
		if !isWithin(tree, path) {
			continue
		}
		found, err := p.stat(ctx, at, tree)
		switch {
		case err == errNothing:
		case err != nil:
			return nil, err
		case parentOf(tree) == path:
			made.add(found)
		default:
			next, _, _ := strings.Cut(strings.TrimPrefix(tree[len(path):], "/"), "/")
			made.add(passage(at, pathIn(path, next)))
		}
	}
	if at.trees == nil && len(trees) >= readablePathsMax {
		made.lack("You may read more trees than the service names. Enter the others by their names.")
	}
	return made, nil
}

func (p *past) stat(ctx context.Context, at *point, path string) (*entry, error) {
	answer, err := p.service.stat(ctx, at, path)
	switch {
	case err == nil:
		return entryOf(at, answer.GetFile(), answer.GetNote()), nil
	// The service refuses a snapshot for a path outside its tree, or one that it excludes.
	case errors.Is(err, fs.ErrNotExist), at.snapshot != nil && isRefusedArgument(err):
		return nil, errNothing
	case safefile.IsReason(err, v1.ErrorReason_ERROR_REASON_BACKUP_VERSION):
		return unknownEntry(at, path, err), nil
	}
	return nil, err
}

// find looks a name up. It lists the directory only if it must, because that may have a million entries.
func (p *past) find(request context.Context, directory *entry, name string) (*entry, error) {
	at, path := directory.point, directory.file.GetPath()
	listed, isListed := p.listings.peek(keyOf(directory))
	ask := func() (*entry, error) {
		return await(request, func(ctx context.Context) (*entry, error) { return p.stat(ctx, at, pathIn(path, name)) })
	}
	if !isListed && !directory.isPassage && maySpellItself(name) {
		if found, err := ask(); !isRefusedPath(err) {
			return found, err
		}
	}
	if !isListed {
		var err error
		if listed, err = p.listing(directory).wait(request); err != nil {
			return nil, err
		}
	}
	switch found := listed.find(name); {
	case found != nil:
		return found, nil
	case listed.gap == nil:
		return nil, errNothing
	case maySpellItself(name):
		if found, err := ask(); !isRefusedPath(err) {
			return found, err
		}
	}
	return nil, listed.gap
}

func isRefusedPath(err error) bool {
	return safefile.IsReason(err, v1.ErrorReason_ERROR_REASON_PATH_INVALID)
}

// attributes returns the extended attributes of a file, which no listing has.
func (p *past) attributes(request context.Context, of *entry) (map[string][]byte, error) {
	answer, err := await(request, func(ctx context.Context) (*v1.StatPastResponse, error) {
		return p.service.stat(ctx, of.point, of.file.GetPath())
	})
	if err == nil && of.isStored() && answer.GetFile().GetRevision() != of.file.GetRevision() {
		err = refusal{syscall.ESTALE, "The service has another revision for it than when it was listed. Open it again."}
	}
	return answer.GetFile().GetXattrs(), err
}

// pastFolder is a directory below a point.
type pastFolder struct {
	past      *past
	directory *entry
}

func (f pastFolder) list(request context.Context) (*listing, error) {
	found, err := f.past.listing(f.directory).wait(request)
	if err == nil {
		f.past.ahead.listed(f.directory, found)
	}
	return found, err
}

func (f pastFolder) find(request context.Context, name string) (*entry, error) {
	return f.past.find(request, f.directory, name)
}
