package main

import (
	"context"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

// A name in at/ such as "2h" keeps its time until it has not been used for this long. Otherwise each file of one
// `cp -r` would come from another moment.
const pinTime = time.Minute

// captures/ lists this many pages of the newest captures. An older one is still found by its name.
const capturePagesMax = 10

// folder is where a directory gets its entries. find fails with errNothing for a name that it does not have.
type folder interface {
	list(request context.Context) (*listing, error)
	find(request context.Context, name string) (*entry, error)
}

func newRoot(past *past) *directoryNode {
	mounted := time.Now()
	own := func(name string, from folder) *entry { return ownEntry(name, name, mounted, from) }
	names := &listing{}
	names.add(own("at", &times{pinned: map[string]*point{}}))
	names.add(own("captures", captures{past.service}))
	names.add(own("snapshots", snapshots{service: past.service, place: "snapshots", mounted: mounted}))
	return newDirectoryNode(past, own(".", fixed{names}))
}

// ownEntry is a directory above the points.
func ownEntry(place, name string, mounted time.Time, from folder) *entry {
	made := topOf(&point{place: place, id: "/" + place, time: mounted}, name)
	made.folder, made.file.Mode = from, 0o555
	return made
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

// snapshots is snapshots/, or a directory KEY=VALUE below it, which has only the snapshots with that label. No name of
// a snapshot has "=". Like captures, it asks the service each time, so a new one is there at once.
type snapshots struct {
	service *service
	place   string
	mounted time.Time
	labels  map[string]string
}

func (s snapshots) list(request context.Context) (*listing, error) {
	states, err := await(request, func(ctx context.Context) (*v1.ListSnapshotsResponse, error) {
		return s.service.allStates(ctx, &v1.ListSnapshotsRequest{Labels: s.labels}, math.MaxInt)
	})
	made := &listing{}
	for _, each := range states.GetSnapshots() {
		made.add(topOf(snapshotPoint(s.place, each), each.GetName()))
	}
	return made, err
}

func (s snapshots) find(request context.Context, name string) (*entry, error) {
	if !maySpellItself(name) {
		return nil, errNothing
	}
	if key, value, isLabel := strings.Cut(name, "="); isLabel {
		return s.withLabel(name, unescaped(key), unescaped(value))
	}
	found, err := await(request, func(ctx context.Context) (*v1.Snapshot, error) { return s.service.snapshot(ctx, name) })
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, errNothing
	}
	for key, wanted := range s.labels {
		if value, ok := found.GetLabels()[key]; !ok || value != wanted {
			return nil, errNothing
		}
	}
	return topOf(snapshotPoint(s.place, found), name), nil
}

func (s snapshots) withLabel(name, key, value string) (*entry, error) {
	if _, isRepeated := s.labels[key]; isRepeated || key == "" {
		return nil, errNothing
	}
	labels := map[string]string{key: value}
	maps.Copy(labels, s.labels)
	s.place, s.labels = s.place+"/"+name, labels
	return ownEntry(s.place, name, s.mounted, s), nil
}

// unescaped reads %2F as a slash, which no name can have. A text that is not escaped like a URL stands for itself.
func unescaped(text string) string {
	if plain, err := url.PathUnescape(text); err == nil && utf8.ValidString(plain) {
		return plain
	}
	return text
}

// captures is captures/.
type captures struct{ service *service }

func (c captures) list(request context.Context) (*listing, error) {
	return c.listed(request, &v1.ListSnapshotsRequest{OnlyCaptures: true, NewestFirst: true}, capturePagesMax)
}

func (c captures) find(request context.Context, name string) (*entry, error) {
	at, err := time.Parse(time.RFC3339, name)
	if err != nil || textOfTime(at) != name {
		return nil, errNothing
	}
	asked := &v1.ListSnapshotsRequest{OnlyCaptures: true, CaptureTime: timestamppb.New(at)}
	listed, err := c.listed(request, asked, math.MaxInt)
	if err != nil {
		return nil, err
	}
	return findIn(request, fixed{listed}, name)
}

func (c captures) listed(request context.Context, asked *v1.ListSnapshotsRequest, pagesMax int) (*listing, error) {
	states, err := await(request, func(ctx context.Context) (*v1.ListSnapshotsResponse, error) {
		return c.service.allStates(ctx, asked, pagesMax)
	})
	made, all := &listing{}, states.GetCaptures()
	for _, each := range all {
		at := each.GetCreateTime().AsTime()
		// The captures of several trees may have one time, and the next page may have more of the last.
		if states.GetNextPageToken() != "" && at.Equal(all[len(all)-1].GetCreateTime().AsTime()) {
			break
		}
		name := textOfTime(at)
		made.add(topOf(timePoint("captures/"+name, at), name))
		shared := made.find(name).point
		shared.trees = append(shared.trees, each.GetPath())
		slices.Sort(shared.trees)
	}
	return made, err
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
