package main

import (
	"context"
	"io"
	"iter"
	"maps"

	"google.golang.org/protobuf/proto"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

func listedValue[M proto.Message](name string, messages iter.Seq2[M, error]) (any, error) {
	found, err := all(messages)
	return object{name: found}, err
}

// noted is a listing together with what the client has reported about it.
type noted []string

func (n *noted) add(text string) { *n = append(*n, text) }

func (n *noted) beside(value any, err error) (any, error) {
	value.(object)["noted"] = *n
	return value, err
}

func pointOf(point *v1.Point) safefile.Point {
	switch kind := point.GetKind().(type) {
	case *v1.Point_Time:
		return safefile.AsOfTime(kind.Time.AsTime())
	case *v1.Point_Operation:
		return safefile.AsOfOperation(kind.Operation)
	}
	return safefile.AsOfSnapshot(point.GetSnapshot())
}

func listing[O any](recursive bool, pageSize int32, more ...O) []O {
	with := options[O]{list: more}
	with.add(safefile.PageSize(pageSize))
	if recursive {
		with.add(safefile.Recursive())
	}
	return with.list
}

// The verbs for links, captures, snapshots and the past.
func init() {
	type client = safefile.Client
	maps.Copy(verbs, map[string]verb{
		"link": withRequest(func(ctx context.Context, c *client, r *v1.MakeLinkRequest) (any, error) {
			var with []safefile.LinkOption
			if r.Overwrite {
				with = append(with, safefile.ReplaceFile())
			}
			if r.UpdateTime != nil {
				with = append(with, safefile.ModifiedTime(r.UpdateTime.AsTime()))
			}
			return messageValue(c.Link(ctx, r.Path, string(r.Target), with...))
		}),
		"follow": withRequest(func(ctx context.Context, c *client, r *v1.ListRevisionsRequest) (any, error) {
			return listedValue("revisions", c.Revisions(ctx, r.Path, safefile.FollowMoves()))
		}),
		"followNoting": withRequest(func(ctx context.Context, c *client, r *v1.ListRevisionsRequest) (any, error) {
			var n noted
			told := safefile.OnNotFollowed(func() { n.add("not followed") })
			return n.beside(listedValue("revisions", c.Revisions(ctx, r.Path, safefile.FollowMoves(), told)))
		}),
		"startCapture": withRequest(func(ctx context.Context, c *client, r *v1.StartCaptureRequest) (any, error) {
			return messageValue(c.Captures.Start(ctx, r))
		}),
		"runCapture": withRequest(func(ctx context.Context, c *client, r *v1.StartCaptureRequest) (any, error) {
			return messageValue(c.Captures.Run(ctx, r, nil))
		}),
		"getCapture": withRequest(func(ctx context.Context, c *client, r *v1.GetCaptureRequest) (any, error) {
			return messageValue(c.Captures.Get(ctx, r.CaptureId))
		}),
		"cancelCapture": withRequest(func(ctx context.Context, c *client, r *v1.CancelCaptureRequest) (any, error) {
			return messageValue(c.Captures.Cancel(ctx, r.CaptureId))
		}),
		"watchCapture": withRequest(func(ctx context.Context, c *client, r *v1.WatchCaptureRequest) (any, error) {
			return listedValue("captures", c.Captures.Watch(ctx, r.CaptureId))
		}),
		"captures": withRequest(func(ctx context.Context, c *client, r *v1.ListCapturesRequest) (any, error) {
			return listedValue("captures", c.Captures.List(ctx, r))
		}),
		"startTreeJob": withRequest(func(ctx context.Context, c *client, r *v1.StartTreeJobRequest) (any, error) {
			return messageValue(c.TreeJobs.Start(ctx, r))
		}),
		"runTreeJob": withRequest(func(ctx context.Context, c *client, r *v1.StartTreeJobRequest) (any, error) {
			return messageValue(c.TreeJobs.Run(ctx, r, nil))
		}),
		"getTreeJob": withRequest(func(ctx context.Context, c *client, r *v1.GetTreeJobRequest) (any, error) {
			return messageValue(c.TreeJobs.Get(ctx, r.JobId))
		}),
		"cancelTreeJob": withRequest(func(ctx context.Context, c *client, r *v1.CancelTreeJobRequest) (any, error) {
			return messageValue(c.TreeJobs.Cancel(ctx, r.JobId))
		}),
		"watchTreeJob": withRequest(func(ctx context.Context, c *client, r *v1.WatchTreeJobRequest) (any, error) {
			return listedValue("jobs", c.TreeJobs.Watch(ctx, r.JobId))
		}),
		"treeJobs": withRequest(func(ctx context.Context, c *client, r *v1.ListTreeJobsRequest) (any, error) {
			return listedValue("jobs", c.TreeJobs.List(ctx, r))
		}),
		"status": withRequest(func(ctx context.Context, c *client, r *v1.GetStatusRequest) (any, error) {
			return listedValue("events", c.Captures.Status(ctx, r))
		}),
		"schedule": withRequest(func(ctx context.Context, c *client, r *v1.SetCaptureScheduleRequest) (any, error) {
			return messageValue(c.Captures.Schedule(ctx, r))
		}),
		"unschedule": withRequest(func(
			ctx context.Context, c *client, r *v1.DeleteCaptureScheduleRequest,
		) (any, error) {
			deleted, err := c.Captures.Unschedule(ctx, r.Path)
			return object{"deleted": deleted}, err
		}),
		"schedules": withRequest(func(ctx context.Context, c *client, _ *v1.ListCaptureSchedulesRequest) (any, error) {
			found, err := c.Captures.Schedules(ctx)
			return object{"schedules": canonicals(found)}, err
		}),
		"createSnapshot": withRequest(func(ctx context.Context, c *client, r *v1.CreateSnapshotRequest) (any, error) {
			return messageValue(c.Snapshots.Create(ctx, r, nil))
		}),
		"getSnapshot": withRequest(func(ctx context.Context, c *client, r *v1.GetSnapshotRequest) (any, error) {
			return messageValue(c.Snapshots.Get(ctx, r.Name))
		}),
		"deleteSnapshot": withRequest(func(ctx context.Context, c *client, r *v1.GetSnapshotRequest) (any, error) {
			return messageValue(c.Snapshots.Delete(ctx, r.Name))
		}),
		"snapshots": withRequest(func(ctx context.Context, c *client, r *v1.ListSnapshotsRequest) (any, error) {
			found, err := c.Snapshots.List(ctx, r.Path)
			return object{"snapshots": canonicals(found)}, err
		}),
		"findSnapshots": withRequest(func(ctx context.Context, c *client, r *v1.ListSnapshotsRequest) (any, error) {
			return listedValue("snapshots", c.Snapshots.Find(ctx, r))
		}),
		"statPast": withRequest(func(ctx context.Context, c *client, r *v1.StatPastRequest) (any, error) {
			found, err := c.History.Stat(ctx, r.Path, pointOf(r.Point))
			return object{"file": canonical(found.GetFile())}, err
		}),
		"listPast": withRequest(func(ctx context.Context, c *client, r *v1.ListPastRequest) (any, error) {
			with := listing[safefile.PastListOption](r.Recursive, r.PageSize)
			return listedValue("files", c.History.List(ctx, r.Path, pointOf(r.Point), with...))
		}),
		"listPastNoting": withRequest(func(ctx context.Context, c *client, r *v1.ListPastRequest) (any, error) {
			var n noted
			note := func(note *v1.PathNote) { n.add(note.Path) }
			with := listing[safefile.PastListOption](r.Recursive, r.PageSize, safefile.OnUnknown(note), safefile.OnNote(note))
			return n.beside(listedValue("files", c.History.List(ctx, r.Path, pointOf(r.Point), with...)))
		}),
		"downloadPast": withRequest(func(ctx context.Context, c *client, r *v1.ReadPastRequest) (any, error) {
			found, err := c.History.Download(ctx, r.Path, pointOf(r.Point), safefile.Offset(r.Offset), safefile.Limit(r.Limit))
			if err != nil {
				return nil, err
			}
			defer found.Close()
			sum := newContentSum()
			_, err = io.Copy(sum, found)
			return object{"content": sum.value()}, err
		}),
		"deleted": withRequest(func(ctx context.Context, c *client, r *v1.ListDeletedRequest) (any, error) {
			with := listing[safefile.DeletedOption](r.Recursive, r.PageSize)
			return listedValue("entries", c.History.Deleted(ctx, r.Path, with...))
		}),
		"operations": withRequest(func(ctx context.Context, c *client, r *v1.ListOperationsRequest) (any, error) {
			return listedValue("operations", c.History.Operations(ctx, r.Path, safefile.PageSize(r.PageSize)))
		}),
		"operationsNoting": withRequest(func(ctx context.Context, c *client, r *v1.ListOperationsRequest) (any, error) {
			var n noted
			return n.beside(listedValue("operations", c.History.Operations(ctx, r.Path, safefile.OnWarning(n.add))))
		}),
		"diffTree": withRequest(func(ctx context.Context, c *client, r *v1.DiffTreeRequest) (any, error) {
			return listedValue("events", c.History.Diff(ctx, r))
		}),
		"usage": withRequest(func(ctx context.Context, c *client, r *v1.GetUsageRequest) (any, error) {
			return messageValue(c.History.Usage(ctx, r))
		}),
	})
}
