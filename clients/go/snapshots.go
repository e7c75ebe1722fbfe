package safefile

import (
	"cmp"
	"context"
	"iter"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// How often the making of a snapshot goes on after a failure. Progress alone does not show that it can succeed.
const snapshotBreaksMax = 8

// The most snapshots that the service puts into a page.
const snapshotPageSize = 1000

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

// List returns all snapshots whose trees have the path or lie below it, oldest first.
func (s *Snapshots) List(ctx context.Context, path string, options ...CallOption) ([]*safefilev1.Snapshot, error) {
	request := &safefilev1.ListSnapshotsRequest{Volume: settingsOf(s.client, options).volume, Path: path}
	var all []*safefilev1.Snapshot
	for snapshot, err := range s.Find(ctx, request) {
		if err != nil {
			return nil, err
		}
		all = append(all, snapshot)
	}
	return all, nil
}

// Find yields the snapshots that the request selects, as by Labels. It fetches each page when the one before is used
// up, so you can stop early. The request may be nil.
func (s *Snapshots) Find(
	ctx context.Context, request *safefilev1.ListSnapshotsRequest,
) iter.Seq2[*safefilev1.Snapshot, error] {
	return pages(func(token string) ([]*safefilev1.Snapshot, string, error) {
		page := inVolume(s.client, request)
		page.PageSize, page.PageToken = cmp.Or(page.PageSize, snapshotPageSize), token
		answer, err := s.stub.ListSnapshots(ctx, page)
		return answer.GetSnapshots(), answer.GetNextPageToken(), err
	})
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
