package main

import (
	"sync/atomic"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

// point is one state of the volume: a directory in snapshots/, captures/ or at/.
type point struct {
	// Its path in the mount.
	place string
	// Tells it from earlier and later points in the same place.
	id    string
	asked safefile.Point
	time  time.Time
	// Nil for a time.
	snapshot *v1.Snapshot
	// The trees that it has. Nil stands for all that the caller may read.
	trees []string
	// When a program last asked for something in it, in Unix nanoseconds.
	usedAt atomic.Int64
}

// snapshotPoint has another id in each directory that shows the snapshot, since an inode of a directory has one parent.
func snapshotPoint(directory string, snapshot *v1.Snapshot) *point {
	found := &point{
		place: directory + "/" + snapshot.GetName(), id: directory + "@" + snapshot.GetSnapshotId(), snapshot: snapshot,
		asked: safefile.AsOfSnapshot(snapshot.GetName()), time: snapshot.GetCreateTime().AsTime(),
	}
	if snapshot.GetPath() != "" {
		found.trees = []string{snapshot.GetPath()}
	}
	return found
}

func timePoint(place string, at time.Time) *point {
	return &point{place: place, id: place + "@" + textOfTime(at), asked: safefile.AsOfTime(at), time: at}
}

func (p *point) use() { p.usedAt.Store(time.Now().UnixNano()) }

func (p *point) idleTime() time.Duration { return time.Since(time.Unix(0, p.usedAt.Load())) }

// tell logs a remark of the service on the whole point, if there is one.
func (p *point) tell(note string) {
	if note != "" {
		tell("%s: %s", p.place, note)
	}
}
