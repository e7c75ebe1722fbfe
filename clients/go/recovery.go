package safefile

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Point is a state in the past: [AsOfTime], [AsOfOperation] or [AsOfSnapshot].
type Point struct {
	apply   func(*safefilev1.StartRestoreRequest)
	message *safefilev1.Point
}

// Message is the point for a generated request, such as that of [History.Diff].
func (p Point) Message() *safefilev1.Point { return p.message }

// AsOfTime is the newest revision of each path that was committed at or before this time.
func AsOfTime(at time.Time) Point {
	return Point{func(request *safefilev1.StartRestoreRequest) {
		request.Point = &safefilev1.StartRestoreRequest_AsOfTime{AsOfTime: timestamppb.New(at)}
	}, &safefilev1.Point{Kind: &safefilev1.Point_Time{Time: timestamppb.New(at)}}}
}

// AsOfOperation is the state right after this operation.
func AsOfOperation(id string) Point {
	return Point{func(request *safefilev1.StartRestoreRequest) {
		request.Point = &safefilev1.StartRestoreRequest_AsOfOperation{AsOfOperation: id}
	}, &safefilev1.Point{Kind: &safefilev1.Point_Operation{Operation: id}}}
}

// AsOfSnapshot is the state that the snapshot of this name holds.
func AsOfSnapshot(name string) Point {
	return Point{func(request *safefilev1.StartRestoreRequest) {
		request.Point = &safefilev1.StartRestoreRequest_AsOfSnapshot{AsOfSnapshot: name}
	}, &safefilev1.Point{Kind: &safefilev1.Point_Snapshot{Snapshot: name}}}
}

// Revisions yields the revisions of a path, newest first, over all pages. With [Recursive] it yields the newest
// revision of each path at and below it instead, deleted ones included.
func (c *Client) Revisions(
	ctx context.Context, path string, options ...RevisionsOption,
) iter.Seq2[*safefilev1.Revision, error] {
	s := settingsOf(c, options)
	return pages(func(token string) ([]*safefilev1.Revision, string, error) {
		answer, err := c.recovery.ListRevisions(ctx, &safefilev1.ListRevisionsRequest{
			Volume: s.volume, Path: path, Tree: s.recursive, PageSize: s.pageSize, PageToken: token, Follow: s.past.follow,
		})
		if s.past.follow && !answer.GetFollowed() && slices.ContainsFunc(answer.GetRevisions(), isMoveTarget) {
			if s.past.onNotFollowed == nil {
				message := "The replica did not follow a move. List the old name by itself."
				return nil, "", &Error{Code: codes.Unimplemented, Message: message, Metadata: map[string]string{}}
			}
			s.past.onNotFollowed()
		}
		return answer.GetRevisions(), answer.GetNextPageToken(), err
	})
}

func isMoveTarget(revision *safefilev1.Revision) bool {
	return revision.GetKind() == safefilev1.RevisionKind_REVISION_KIND_MOVE && revision.GetEtag() != ""
}

// Rollback makes the content of an earlier revision the live file, as a new revision.
func (c *Client) Rollback(
	ctx context.Context, path string, revision int64, options ...ChangeOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.RollbackFileRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Revision: revision,
	}
	answer, err := c.recovery.RollbackFile(ctx, request)
	return resultOf(answer, err, s)
}

// StartRestore starts a restore of a file or, with [Tree], of a tree. It returns the id at once; [Client.WatchRestore]
// follows it.
func (c *Client) StartRestore(
	ctx context.Context, path string, point Point, options ...RestoreOption,
) (*safefilev1.StartRestoreResponse, error) {
	return c.startRestore(ctx, path, point, settingsOf(c, options))
}

func (c *Client) startRestore(
	ctx context.Context, path string, point Point, s *settings,
) (*safefilev1.StartRestoreResponse, error) {
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.StartRestoreRequest{
		Volume: s.volume, Path: path, Tree: s.restore.tree,
		OverwritePolicy: cmp.Or(s.restore.overwrite, safefilev1.OverwritePolicy_OVERWRITE_POLICY_ALWAYS),
		Include:         s.restore.include, Exclude: s.restore.exclude, DeleteExtra: s.restore.deleteExtra,
		TargetPath: s.restore.targetPath, DryRun: s.restore.dryRun, MakeRoom: s.restore.makeRoom,
		KeepTimes: s.restore.keepTimes, AllowWriters: s.restore.allowWriters, LockId: s.lockID,
		RequestId: s.mutation().GetRequestId(), Priority: s.priority, Labels: s.labels,
		UnsavedPaths: s.restore.unsavedPaths,
	}
	if point.apply != nil {
		point.apply(request)
	}
	return c.recovery.StartRestore(ctx, request)
}

// WatchRestore yields the events of a restore until it ends. After a broken connection it resumes, at any replica.
func (c *Client) WatchRestore(
	ctx context.Context, restoreID string, options ...RestoreWatchOption,
) iter.Seq2[*safefilev1.WatchRestoreResponse, error] {
	return c.watchRestore(ctx, restoreID, settingsOf(c, options).resumeToken, false)
}

func (c *Client) watchRestore(
	ctx context.Context, restoreID, from string, notableOnly bool,
) iter.Seq2[*safefilev1.WatchRestoreResponse, error] {
	start := func(
		ctx context.Context, cursor string,
	) (grpc.ServerStreamingClient[safefilev1.WatchRestoreResponse], error) {
		return c.recovery.WatchRestore(ctx, &safefilev1.WatchRestoreRequest{
			RestoreId: restoreID, Cursor: cursor, NotableOnly: notableOnly,
		})
	}
	return resumed(ctx, c.conn, from, start, (*safefilev1.WatchRestoreResponse).GetCursor, false)
}

// Undo starts a job that takes back a restore, an import, an operation, or the changes of one caller or with some
// labels, at and below the path; "" is the whole volume. Files that were changed afterwards are left alone and
// reported.
func (c *Client) Undo(
	ctx context.Context, path string, changes *safefilev1.UndoSelector, options ...RestoreOption,
) (*safefilev1.StartRestoreResponse, error) {
	return c.StartRestore(ctx, path, undoPoint(changes), options...)
}

func undoPoint(changes *safefilev1.UndoSelector) Point {
	return Point{apply: func(request *safefilev1.StartRestoreRequest) {
		request.Tree, request.Point = true, &safefilev1.StartRestoreRequest_Undo{Undo: changes}
	}}
}

// StartPlan starts a job that does exactly what the dry run with this id has listed. Of the options, only [InVolume],
// [RequestID], [JobUnderLock] and [UnsavedPaths] may be given.
func (c *Client) StartPlan(
	ctx context.Context, planID string, options ...RestoreOption,
) (*safefilev1.StartRestoreResponse, error) {
	return c.StartRestore(ctx, "", Point{apply: func(request *safefilev1.StartRestoreRequest) {
		request.Point = &safefilev1.StartRestoreRequest_PlanId{PlanId: planID}
	}}, options...)
}

// GetRestore returns the present state of a restore, undo or import.
func (c *Client) GetRestore(ctx context.Context, restoreID string) (*safefilev1.Restore, error) {
	answer, err := c.recovery.GetRestore(ctx, &safefilev1.GetRestoreRequest{RestoreId: restoreID})
	return answer.GetRestore(), err
}

// Restores yields the caller's restores, newest first, over all pages. The request may be nil.
func (c *Client) Restores(
	ctx context.Context, request *safefilev1.ListRestoresRequest,
) iter.Seq2[*safefilev1.Restore, error] {
	return pages(func(token string) ([]*safefilev1.Restore, string, error) {
		page := inVolume(c, request)
		page.PageToken = token
		answer, err := c.recovery.ListRestores(ctx, page)
		return answer.GetRestores(), answer.GetNextPageToken(), err
	})
}

// CancelRestore stops a restore once the files under way are done. Restored files stay restored.
func (c *Client) CancelRestore(ctx context.Context, restoreID string) (*safefilev1.Restore, error) {
	answer, err := c.recovery.CancelRestore(ctx, &safefilev1.CancelRestoreRequest{RestoreId: restoreID})
	return answer.GetRestore(), err
}
