package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	pageEntries = 1000
	// GetVersion names no more of the paths that a caller may read.
	readablePathsMax = 20
)

// service makes all calls of the mount. The client repeats them at the next replica when one fails or is silent.
type service struct {
	client    *safefile.Client
	volume    string
	retryTime time.Duration
}

func newService(client *safefile.Client, volume string, retryTime time.Duration) *service {
	return &service{client: client, volume: volume, retryTime: retryTime}
}

// patiently repeats a call that a limit on callers has refused: a program that reads files cannot do that itself.
func patiently[V any](ctx context.Context, s *service, call func() (V, error)) (V, error) {
	for until := time.Now().Add(s.retryTime); ; {
		value, err := call()
		failure, ok := errors.AsType[*safefile.Error](err)
		if !ok || failure.Code != codes.ResourceExhausted || failure.RetryAfter == nil || time.Now().After(until) {
			return value, err
		}
		select {
		case <-time.After(max(*failure.RetryAfter, 10*time.Millisecond)):
		case <-ctx.Done():
			return value, err
		}
	}
}

// check fails unless a replica serves the volume, and the caller may read something in it.
func (s *service) check(ctx context.Context) error {
	if _, err := s.states(ctx, &v1.ListSnapshotsRequest{PageSize: 1}); err != nil {
		return err
	}
	trees, err := s.readable(ctx)
	if err == nil && trees[0] == "" {
		_, err = patiently(ctx, s, func() (*v1.FileInfo, error) { return s.client.Stat(ctx, "") })
	}
	return err
}

// states returns a page of the snapshots or captures that the caller may know of.
func (s *service) states(ctx context.Context, request *v1.ListSnapshotsRequest) (*v1.ListSnapshotsResponse, error) {
	request.Volume = s.volume
	return patiently(ctx, s, func() (*v1.ListSnapshotsResponse, error) {
		return v1.NewSnapshotServiceClient(s.client.Conn()).ListSnapshots(ctx, request)
	})
}

// allStates joins the first pages of a listing. NextPageToken is set in the answer if there are more.
func (s *service) allStates(
	ctx context.Context, request *v1.ListSnapshotsRequest, pagesMax int,
) (*v1.ListSnapshotsResponse, error) {
	all := &v1.ListSnapshotsResponse{}
	request.PageSize = pageEntries
	for range pagesMax {
		page, err := s.states(ctx, request)
		if err != nil {
			return nil, err
		}
		all.Snapshots = append(all.Snapshots, page.GetSnapshots()...)
		all.Captures = append(all.Captures, page.GetCaptures()...)
		all.NextPageToken, request.PageToken = page.GetNextPageToken(), page.GetNextPageToken()
		if request.PageToken == "" {
			break
		}
	}
	return all, nil
}

// snapshot returns nil when there is none of that name.
func (s *service) snapshot(ctx context.Context, name string) (*v1.Snapshot, error) {
	found, err := patiently(ctx, s, func() (*v1.Snapshot, error) { return s.client.Snapshots.Get(ctx, name) })
	if safefile.IsReason(err, v1.ErrorReason_ERROR_REASON_BACKUP_VERSION) || isRefusedArgument(err) {
		return nil, nil
	}
	return found, err
}

func isRefusedArgument(err error) bool {
	return safefile.IsReason(err, v1.ErrorReason_ERROR_REASON_ARGUMENT_INVALID)
}

// readable returns the topmost paths that the caller may read.
func (s *service) readable(ctx context.Context) ([]string, error) {
	answer, err := patiently(ctx, s, func() (*v1.GetVersionResponse, error) {
		return v1.NewAdminServiceClient(s.client.Conn()).GetVersion(ctx, &v1.GetVersionRequest{})
	})
	// A caller that may read nothing learns that from the refusal of a call for the root.
	if len(answer.GetReadablePaths()) == 0 {
		return []string{""}, err
	}
	return answer.GetReadablePaths(), err
}

func (s *service) stat(ctx context.Context, at *point, path string) (*v1.StatPastResponse, error) {
	answer, err := patiently(ctx, s, func() (*v1.StatPastResponse, error) {
		return s.client.History.Stat(ctx, path, at.asked)
	})
	at.tell(answer.GetPointNote())
	return answer, s.confirmed(ctx, at, err)
}

// list returns all pages of a directory.
func (s *service) list(ctx context.Context, at *point, path string) ([]*v1.ListPastResponse, error) {
	return s.pages(ctx, at, &v1.ListPastRequest{Path: path}, math.MaxInt)
}

// listTree is list at any depth. It gives up with errTooLarge.
func (s *service) listTree(ctx context.Context, at *point, path string, entriesMax int) ([]*v1.ListPastResponse, error) {
	return s.pages(ctx, at, &v1.ListPastRequest{Path: path, Recursive: true}, entriesMax/pageEntries)
}

func (s *service) pages(
	ctx context.Context, at *point, request *v1.ListPastRequest, pagesMax int,
) (pages []*v1.ListPastResponse, err error) {
	request.Volume, request.Point, request.PageSize = s.volume, at.asked.Message(), pageEntries
	for len(pages) < pagesMax {
		page, err := patiently(ctx, s, func() (*v1.ListPastResponse, error) {
			return v1.NewHistoryServiceClient(s.client.Conn()).ListPast(ctx, request)
		})
		at.tell(page.GetPointNote())
		pages = append(pages, page)
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return pages, s.confirmed(ctx, at, err)
		}
	}
	return nil, errTooLarge
}

func (s *service) export(ctx context.Context, at *point, path string) (*safefile.Download, error) {
	request := &v1.ExportTreeRequest{Path: path, AllowIncomplete: true}
	if at.snapshot != nil {
		request.Point = &v1.ExportTreeRequest_AsOfSnapshot{AsOfSnapshot: at.snapshot.GetName()}
	} else {
		request.Point = &v1.ExportTreeRequest_AsOfTime{AsOfTime: at.asked.Message().GetTime()}
	}
	return s.client.ExportTree(ctx, request)
}

// confirmed is the error of a call that has named a point. The name of a snapshot may have been given anew by then.
func (s *service) confirmed(ctx context.Context, at *point, ofCall error) error {
	if at.snapshot == nil || isUnanswered(ofCall) {
		return ofCall
	}
	now, err := s.snapshot(ctx, at.snapshot.GetName())
	if err != nil {
		return err
	}
	if now.GetSnapshotId() != at.snapshot.GetSnapshotId() {
		return refusal{syscall.ESTALE, "The snapshot has been deleted."}
	}
	return ofCall
}

// read fills the parts with the bytes of a file from an offset on. They count only if it returns no error: the service
// may report damage behind the last byte.
func (s *service) read(ctx context.Context, from *entry, offset int64, parts [][]byte) error {
	var length int64
	for _, part := range parts {
		length += int64(len(part))
	}
	file, limits := from.file, []safefile.DownloadOption{safefile.Offset(offset), safefile.Limit(length)}
	download, err := patiently(ctx, s, func() (*safefile.Download, error) {
		// The service finds a file fastest in a snapshot, and next by its revision.
		if from.isStored() && from.point.snapshot == nil {
			return s.client.DownloadRevision(ctx, file.GetPath(), file.GetRevision(), limits...)
		}
		return s.client.History.Download(ctx, file.GetPath(), from.point.asked, limits...)
	})
	if err != nil {
		return err
	}
	defer download.Close()
	if !hasContentOf(download, from) || download.Size() != length {
		return refusal{syscall.ESTALE, "The service has another content for it than when it was listed. Open it again."}
	}
	for _, part := range parts {
		if _, err := io.ReadFull(download, part); err != nil {
			return err
		}
	}
	return download.Close()
}

func hasContentOf(download *safefile.Download, listed *entry) bool {
	file, stored := listed.file, download.Revision()
	switch {
	case listed.isStored():
		return bytes.Equal(stored.GetSha256(), file.GetSha256())
	case stored == nil:
		return download.File().GetEtag() == file.GetEtag()
	}
	// The live file has stood for the past, and has got a revision since.
	return stored.GetSizeBytes() == file.GetSizeBytes() && proto.Equal(stored.GetUpdateTime(), file.GetUpdateTime())
}
