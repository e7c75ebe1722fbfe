package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

type restoreArgs struct {
	callArgs
	Path          string            `json:"path"`
	Tree          bool              `json:"tree"`
	AsOfTime      *time.Time        `json:"asOfTime"`
	AsOfOperation *string           `json:"asOfOperation"`
	AsOfSnapshot  *string           `json:"asOfSnapshot"`
	Overwrite     string            `json:"overwrite"`
	Include       []string          `json:"include"`
	Exclude       []string          `json:"exclude"`
	DeleteExtra   bool              `json:"deleteExtra"`
	TargetPath    string            `json:"targetPath"`
	DryRun        bool              `json:"dryRun"`
	RequestID     *string           `json:"requestId"`
	Priority      *int32            `json:"priority"`
	Labels        map[string]string `json:"labels"`
}

func startRestore(ctx context.Context, c *call, args restoreArgs) (any, error) {
	return restore(ctx, c, args, false)
}

func runRestore(ctx context.Context, c *call, args restoreArgs) (any, error) {
	return restore(ctx, c, args, true)
}

func restore(ctx context.Context, c *call, args restoreArgs, isAwaited bool) (any, error) {
	var with options[safefile.RestoreOption]
	if args.Tree {
		with.add(safefile.Tree())
	}
	switch args.Overwrite {
	case "", "always":
	case "never":
		with.add(safefile.KeepExisting())
	default:
		return nil, fmt.Errorf("the driver does not know overwrite %q", args.Overwrite)
	}
	with.add(safefile.Include(args.Include...))
	with.add(safefile.Exclude(args.Exclude...))
	if args.DeleteExtra {
		with.add(safefile.DeleteExtra())
	}
	with.add(safefile.ToPath(args.TargetPath))
	if args.DryRun {
		with.add(safefile.DryRun())
	}
	if args.RequestID != nil {
		with.add(safefile.RequestID(*args.RequestID))
	}
	if args.Priority != nil {
		with.add(safefile.Priority(*args.Priority))
	}
	with.add(safefile.Labels(args.Labels))
	var point safefile.Point
	switch {
	case args.AsOfTime != nil && args.AsOfOperation != nil:
		return nil, errors.New("a restore has one point")
	case args.AsOfTime != nil:
		point = safefile.AsOfTime(*args.AsOfTime)
	case args.AsOfSnapshot != nil:
		point = safefile.AsOfSnapshot(*args.AsOfSnapshot)
	case args.AsOfOperation != nil:
		point = safefile.AsOfOperation(*args.AsOfOperation)
	}
	if isAwaited {
		return awaited(func(report safefile.RestoreWaitOption) (*v1.Restore, error) {
			given := []safefile.RunRestoreOption{report}
			for _, option := range with.list {
				given = append(given, option)
			}
			return c.client.RunRestore(ctx, args.Path, point, given...)
		})
	}
	found, err := c.client.StartRestore(ctx, args.Path, point, with.list...)
	return object{"restoreId": found.GetRestoreId(), "restore": canonical(found.GetRestore())}, err
}

type watchRestoreArgs struct {
	callArgs
	RestoreID string `json:"restoreId"`
	Cursor    string `json:"cursor"`
}

func watchRestore(ctx context.Context, c *call, args watchRestoreArgs) (any, error) {
	return listedValue("events", c.client.WatchRestore(ctx, args.RestoreID, safefile.ResumeAfter(args.Cursor)))
}

type runUndoArgs struct {
	callArgs
	Path        string `json:"path"`
	OperationID string `json:"operationId"`
}

func runUndo(ctx context.Context, c *call, args runUndoArgs) (any, error) {
	return awaited(func(report safefile.RestoreWaitOption) (*v1.Restore, error) {
		changes := &v1.UndoSelector{OperationId: args.OperationID}
		return c.client.RunUndo(ctx, args.Path, changes, report)
	})
}

type waitForRestoreArgs struct {
	callArgs
	RestoreID string `json:"restoreId"`
}

func waitForRestore(ctx context.Context, c *call, args waitForRestoreArgs) (any, error) {
	return awaited(func(report safefile.RestoreWaitOption) (*v1.Restore, error) {
		return c.client.WaitForRestore(ctx, args.RestoreID, report)
	})
}

func awaited(run func(safefile.RestoreWaitOption) (*v1.Restore, error)) (any, error) {
	var progress []*v1.RestoreProgress
	job, err := run(safefile.OnRestoreProgress(func(each *v1.RestoreProgress) { progress = append(progress, each) }))
	return object{"restore": canonical(job), "progress": canonicals(progress)}, err
}
