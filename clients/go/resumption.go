package safefile

import (
	"cmp"
	"context"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// resumption is what a download needs to go on after its stream broke.
type resumption struct {
	ctx      context.Context
	client   *Client
	settings settings
	retry    *retry
}

// resumable lets a download go on after its stream broke.
func (c *Client) resumable(ctx context.Context, s *settings, d *Download, err error) (*Download, error) {
	if err == nil {
		d.resumption = &resumption{ctx: ctx, client: c, settings: *s, retry: c.conn.newRetry()}
	}
	return d, err
}

// nextOfAnyStream waits for a message, and opens a stream for the rest when the service is UNAVAILABLE.
func (d *Download) nextOfAnyStream() (contentPart, error) {
	for r := d.resumption; ; {
		part, err := d.next()
		if r == nil || errors.Is(err, io.EOF) {
			return part, err
		}
		if err == nil {
			r.retry.reset()
			return part, nil
		}
		if err := r.retry.after(r.ctx, errorFrom(r.ctx, err), ""); err != nil {
			return nil, err
		}
		rest, err := r.openRest(d)
		if err != nil {
			return nil, err
		}
		d.cancel()
		d.receive, d.cancel, d.idle.cancel, d.streamStart = rest.receive, rest.cancel, rest.cancel, d.at
	}
}

// openRest opens what is missing.
func (r *resumption) openRest(d *Download) (*Download, error) {
	s := r.settings
	s.offset, s.limit = d.at, d.Offset()+d.Size()-d.at
	if s.limit == 0 {
		// A limit of zero means all the rest, so an offset behind every file asks for the trailer alone.
		s.offset = sizeUnknown
	}
	revision := cmp.Or(d.File().GetRevision(), d.Revision().GetRevision())
	return r.client.openSame(r.ctx, d.path, d.File(), revision, &s)
}

// openSame opens the content that was seen as a live file, as a revision, or as both. The live file comes first, because
// the server reads a revision from its first byte.
func (c *Client) openSame(
	ctx context.Context, path string, file *safefilev1.FileInfo, revision int64, s *settings,
) (*Download, error) {
	if file != nil {
		live, err := c.openFile(ctx, path, s)
		// A link or a directory may have replaced the file.
		isReplaced := revision != 0 && IsReason(err, safefilev1.ErrorReason_ERROR_REASON_PATH_INVALID)
		switch {
		case err == nil && live.File().GetEtag() == file.GetEtag():
			return live, nil
		case err == nil:
			live.cancel()
		case status.Code(err) != codes.NotFound && !isReplaced:
			return nil, err
		}
	}
	if revision == 0 {
		return nil, overtaken(path)
	}
	return c.openRevision(ctx, path, revision, s)
}

// overtaken is the error of a read whose content is gone, because it was no revision.
func overtaken(path string) *Error {
	return &Error{
		Code:     codes.Aborted,
		Message:  path + " was changed by another program after it was opened. Read it again.",
		Metadata: map[string]string{"path": path},
	}
}
