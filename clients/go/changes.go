package safefile

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// ErrGap is the cause of the error of [Client.Changes] when changes may be missing. That [*Error] has the reason
// WATCH_GAP, and in its metadata a resume_token for the changes behind the gap.
var ErrGap = errors.New("safefile: changes may be missing")

// Change is a committed change.
type Change struct {
	// Revision has the path and the kind of the change. Deletes have one, too.
	Revision *safefilev1.Revision
	// Time is when the server noticed the change.
	Time time.Time
	// ResumeToken is the argument of [ResumeAfter] for the changes behind this one.
	ResumeToken string
	// Deleted is true when the path holds nothing after this change: it was deleted or moved away.
	Deleted bool
	// EndsOperation is false when more changes of the same transaction follow.
	EndsOperation bool
}

// Changes is [Client.Watch] without heartbeats. It yields every change that is committed after Changes has returned: at
// least once, and in order for each path. So call it, then read the files, then begin the loop. A gap ends the loop
// with [ErrGap].
func (c *Client) Changes(ctx context.Context, path string, options ...WatchOption) iter.Seq2[*Change, error] {
	var first *safefilev1.WatchFilesResponse
	var failure error
	if settingsOf(c, options).resumeToken == "" {
		// The loop may begin late or never, so only the position is kept until then, and no stream.
		for first, failure = range c.Watch(ctx, path, options...) {
			break
		}
		options = append(slices.Clip(options), ResumeAfter(first.GetResumeToken()))
	}
	return func(yield func(*Change, error) bool) {
		take := func(event *safefilev1.WatchFilesResponse, err error) bool {
			if event.GetGap() != nil {
				err = gap(path, event.GetResumeToken())
			}
			if err != nil {
				yield(nil, err)
				return false
			}
			return event.GetChange() == nil || yield(changeIn(event), nil)
		}
		if take(first, failure) {
			c.Watch(ctx, path, options...)(take)
		}
	}
}

func changeIn(event *safefilev1.WatchFilesResponse) *Change {
	change := event.GetChange()
	return &Change{
		Revision: change.GetRevision(), Time: change.GetEventTime().AsTime(), ResumeToken: event.GetResumeToken(),
		Deleted: change.GetDeleted(), EndsOperation: change.GetEndsOperation(),
	}
}

func gap(path, resumeToken string) *Error {
	return &Error{
		Code: codes.DataLoss, Reason: "WATCH_GAP", hasOwnReason: true,
		Message: fmt.Sprintf("Changes of %q may be missing, because the watch was too far behind, "+
			"or the index was rebuilt. Read the files again, then resume after the resume_token of this error.", path),
		Metadata: map[string]string{"path": path, "resume_token": resumeToken},
		cause:    ErrGap,
	}
}
