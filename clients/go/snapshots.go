package safefile

import (
	"cmp"
	"context"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// How often the making of a snapshot goes on after a failure. Progress alone does not show that it can succeed.
const snapshotBreaksMax = 8

// Snapshots are named states of trees. The path "" is the whole volume.
type Snapshots struct {
	client *Client
	stub   safefilev1.SnapshotServiceClient
}

// Create captures a tree and gives its state a name. It has no deadline but that of ctx, and goes on after a broken
// connection, at any replica. An empty request id becomes a new UUID. onProgress, which may be nil, is called every
// second.
//
// Check Snapshot.LeftOutCount in the answer: the snapshot is made also if the capture has to leave entries out.
func (s *Snapshots) Create(
	ctx context.Context, request *safefilev1.CreateSnapshotRequest, onProgress func(*safefilev1.SnapshotProgress),
) (*safefilev1.CreateSnapshotResponse, error) {
	type event = safefilev1.CreateSnapshotResponse
	request = underHeldLock(ctx, s.client.conn.locks, inVolume(s.client, request))
	request.RequestId = cmp.Or(request.RequestId, newID())
	start := func(ctx context.Context, _ string) (grpc.ServerStreamingClient[event], error) {
		return s.stub.CreateSnapshot(ctx, request)
	}
	var last *event
	anywhere := func(*event) string { return "" }
	for found, err := range resumedAtMost(ctx, s.client.conn, "", start, anywhere, false, snapshotBreaksMax) {
		if err != nil {
			return nil, err
		}
		if last = found; onProgress != nil && found.Progress != nil && found.Snapshot == nil {
			onProgress(found.Progress)
		}
	}
	if last.GetSnapshot() == nil {
		return nil, lacking("the snapshot", "")
	}
	return last, nil
}

// Get describes a snapshot. It fails with BACKUP_VERSION when there is none of that name.
func (s *Snapshots) Get(ctx context.Context, name string, options ...CallOption) (*safefilev1.Snapshot, error) {
	request := &safefilev1.GetSnapshotRequest{Volume: settingsOf(s.client, options).volume, Name: name}
	answer, err := s.stub.GetSnapshot(ctx, request)
	return answer.GetSnapshot(), err
}

// List returns the snapshots whose trees have the path or lie below it, oldest first.
func (s *Snapshots) List(ctx context.Context, path string, options ...CallOption) ([]*safefilev1.Snapshot, error) {
	request := &safefilev1.ListSnapshotsRequest{Volume: settingsOf(s.client, options).volume, Path: path}
	answer, err := s.stub.ListSnapshots(ctx, request)
	return answer.GetSnapshots(), err
}

// Delete deletes a snapshot and returns it. It fails with BACKUP_VERSION when there is none of that name.
func (s *Snapshots) Delete(ctx context.Context, name string, options ...CallOption) (*safefilev1.Snapshot, error) {
	snapshot, err := s.Get(ctx, name, options...)
	if err != nil {
		return nil, err
	}
	// With the id, a repeated call cannot delete a later snapshot of that name.
	_, err = s.stub.DeleteSnapshot(ctx, &safefilev1.DeleteSnapshotRequest{
		Volume: settingsOf(s.client, options).volume, Name: name, SnapshotId: snapshot.GetSnapshotId(),
	})
	if err != nil {
		return nil, err
	}
	return snapshot, nil
}
