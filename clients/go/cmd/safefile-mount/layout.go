package main

import (
	"context"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

// A name in at/ such as "2h" keeps its time until it has not been used for this long. Otherwise each file of one
// `cp -r` would come from another moment.
const pinTime = time.Minute

// folder is where a directory gets its entries. find fails with errNothing for a name that it does not have.
type folder interface {
	list(request context.Context) (*listing, error)
	find(request context.Context, name string) (*entry, error)
}

func newRoot(past *past) *directoryNode {
	mounted := time.Now()
	own := func(name string, from folder) *entry {
		made := topOf(&point{place: name, id: "/" + name, time: mounted}, name)
		made.folder, made.file.Mode = from, 0o555
		return made
	}
	names := &listing{}
	names.add(own("at", &times{pinned: map[string]*point{}}))
	names.add(own("captures", captures{past.service}))
	names.add(own("snapshots", snapshots{past.service}))
	return newDirectoryNode(past, own(".", fixed{names}))
}

// fixed is the root of the mount.
type fixed struct{ names *listing }

func (f fixed) list(context.Context) (*listing, error) { return f.names, nil }

func (f fixed) find(request context.Context, name string) (*entry, error) {
	return findIn(request, f, name)
}

func findIn(request context.Context, all folder, name string) (*entry, error) {
	listed, err := all.list(request)
	if err != nil {
		return nil, err
	}
	if found := listed.find(name); found != nil {
		return found, nil
	}
	return nil, errNothing
}

// snapshots is snapshots/. Like captures, it asks the service each time, so a new one is there at once.
type snapshots struct{ service *service }

func (s snapshots) list(request context.Context) (*listing, error) {
	states, err := await(request, s.service.states)
	made := &listing{}
	for _, each := range states.GetSnapshots() {
		made.add(topOf(snapshotPoint(each), each.GetName()))
	}
	return made, err
}

func (s snapshots) find(request context.Context, name string) (*entry, error) {
	if !maySpellItself(name) {
		return nil, errNothing
	}
	found, err := await(request, func(ctx context.Context) (*v1.Snapshot, error) { return s.service.snapshot(ctx, name) })
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, errNothing
	}
	return topOf(snapshotPoint(found), name), nil
}

// captures is captures/.
type captures struct{ service *service }

func (c captures) list(request context.Context) (*listing, error) {
	states, err := await(request, c.service.states)
	made := &listing{}
	for _, each := range states.GetCaptures() {
		at := each.GetCreateTime().AsTime()
		name := textOfTime(at)
		// The captures of several trees may have one time.
		made.add(topOf(timePoint("captures/"+name, at), name))
		shared := made.find(name).point
		shared.trees = append(shared.trees, each.GetPath())
		slices.Sort(shared.trees)
	}
	return made, err
}

func (c captures) find(request context.Context, name string) (*entry, error) {
	return findIn(request, c, name)
}

// times is at/. It lists nothing, and has every time.
type times struct {
	mutex  sync.Mutex
	pinned map[string]*point
}

func (*times) list(context.Context) (*listing, error) { return &listing{}, nil }

func (t *times) find(_ context.Context, name string) (*entry, error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	maps.DeleteFunc(t.pinned, func(_ string, each *point) bool { return each.idleTime() > pinTime })
	if t.pinned[name] == nil {
		now := time.Now()
		at, err := parseTime(name, now)
		if err != nil {
			return nil, refusal{syscall.ENOENT, err.Error()}
		}
		if at.After(now) {
			return nil, refusal{syscall.ENOENT, "That time lies in the future."}
		}
		t.pinned[name] = timePoint("at/"+name, at)
		tell("at/%s is the volume at %s.", name, textOfTime(at))
	}
	t.pinned[name].use()
	return topOf(t.pinned[name], name), nil
}
