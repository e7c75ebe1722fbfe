package safefile

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// History reads files and trees as they were. The path "" is the whole volume. A request that names no volume gets that
// of the client.
type History struct {
	client *Client
	stub   safefilev1.HistoryServiceClient
}

// Stat describes what a path held. It fails with PATH_NOT_FOUND for nothing, and with BACKUP_VERSION when history does
// not know.
func (h *History) Stat(
	ctx context.Context, path string, point Point, options ...CallOption,
) (*safefilev1.StatPastResponse, error) {
	s := settingsOf(h.client, options)
	return h.stub.StatPast(ctx, &safefilev1.StatPastRequest{Volume: s.volume, Path: path, Point: point.message})
}

// List yields the entries that a directory had, sorted, over all pages. Without [OnUnknown], it fails at a path of which
// history cannot tell what it held.
func (h *History) List(
	ctx context.Context, path string, point Point, options ...PastListOption,
) iter.Seq2[*safefilev1.FileInfo, error] {
	s := settingsOf(h.client, options)
	return pages(func(token string) ([]*safefilev1.FileInfo, string, error) {
		answer, err := h.stub.ListPast(ctx, &safefilev1.ListPastRequest{
			Volume: s.volume, Path: path, Point: point.message, Recursive: s.recursive, PageSize: s.pageSize,
			PageToken: token,
		})
		for _, unknown := range answer.GetUnknown() {
			if s.past.onUnknown == nil {
				return nil, "", incomplete(unknown)
			}
			s.past.onUnknown(unknown)
		}
		if s.past.onNote != nil {
			for _, note := range answer.GetNotes() {
				s.past.onNote(note)
			}
		}
		return answer.GetFiles(), answer.GetNextPageToken(), err
	})
}

func incomplete(unknown *safefilev1.PathNote) *Error {
	return &Error{
		Code: codes.NotFound,
		Message: fmt.Sprintf("The listing would be incomplete. %s: %s Give OnUnknown to list the rest.",
			unknown.GetPath(), unknown.GetNote()),
		Metadata: map[string]string{"path": unknown.GetPath()},
	}
}

// Download opens the content that a file had. It is complete only once it has ended without an error.
func (h *History) Download(ctx context.Context, path string, point Point, options ...DownloadOption) (*Download, error) {
	c, s := h.client, settingsOf(h.client, options)
	request := &safefilev1.ReadPastRequest{
		Volume: s.volume, Path: path, Point: point.message, Offset: s.offset, Limit: s.limit,
	}
	type stream = interface {
		Recv() (*safefilev1.ReadPastResponse, error)
	}
	found, err := c.open(ctx, func() (*Download, error) {
		return openDownload(ctx, c.conn, path, func(ctx context.Context) (stream, error) {
			return h.stub.ReadPast(ctx, request)
		})
	})
	return c.resumable(ctx, s, found, err)
}

// Deleted yields the paths that have a history and are gone, sorted, over all pages.
func (h *History) Deleted(
	ctx context.Context, path string, options ...DeletedOption,
) iter.Seq2[*safefilev1.DeletedEntry, error] {
	s := settingsOf(h.client, options)
	return pages(func(token string) ([]*safefilev1.DeletedEntry, string, error) {
		answer, err := h.stub.ListDeleted(ctx, &safefilev1.ListDeletedRequest{
			Volume: s.volume, Path: path, Recursive: s.recursive, PageSize: s.pageSize, PageToken: token,
		})
		return answer.GetEntries(), answer.GetNextPageToken(), err
	})
}

// Operations yields the operations on a tree, newest first, over all pages of 100. Without [OnWarning], it fails with
// DATA_LOSS when damage may have hidden operations.
func (h *History) Operations(
	ctx context.Context, path string, options ...OperationsOption,
) iter.Seq2[*safefilev1.LoggedOperation, error] {
	s := settingsOf(h.client, append([]OperationsOption{PageSize(0)}, options...))
	return pages(func(token string) ([]*safefilev1.LoggedOperation, string, error) {
		answer, err := h.stub.ListOperations(ctx, &safefilev1.ListOperationsRequest{
			Volume: s.volume, Path: path, PageSize: s.pageSize, PageToken: token,
		})
		if warning := answer.GetWarning(); warning != "" {
			if s.past.onWarning == nil {
				return nil, "", &Error{Code: codes.DataLoss, Message: warning, Metadata: map[string]string{}}
			}
			s.past.onWarning(warning)
		}
		return answer.GetOperations(), answer.GetNextPageToken(), err
	})
}

// Diff yields the differences of a tree between two points; see [Point.Message]. After a broken connection it fails;
// call it again.
func (h *History) Diff(
	ctx context.Context, request *safefilev1.DiffTreeRequest,
) iter.Seq2[*safefilev1.DiffTreeResponse, error] {
	return streamOnce(ctx, h.client.conn, h.stub.DiffTree, inVolume(h.client, request))
}

// Usage returns what live files and history take at and below a path. The first row is the path itself.
func (h *History) Usage(ctx context.Context, request *safefilev1.GetUsageRequest) (*safefilev1.GetUsageResponse, error) {
	var whole *safefilev1.GetUsageResponse
	for part, err := range streamOnce(ctx, h.client.conn, h.stub.GetUsage, inVolume(h.client, request)) {
		if err != nil {
			return nil, err
		}
		part.Usages = append(whole.GetUsages(), part.Usages...)
		whole = part
	}
	if whole == nil {
		return nil, lacking("the rows", "")
	}
	return whole, nil
}
