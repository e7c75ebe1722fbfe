package safefile

import (
	"context"
	"maps"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// RunRestore is [Client.StartRestore], then [Client.WaitForRestore]. It fails with JOB_INCOMPLETE unless all is
// restored. The job acts under a lock that ctx carries.
func (c *Client) RunRestore(
	ctx context.Context, path string, point Point, options ...RunRestoreOption,
) (*safefilev1.Restore, error) {
	s := settingsOf(c, options)
	started, err := c.startRestore(context.WithValue(ctx, awaitedKey{}, true), path, point, s)
	if err != nil {
		return nil, err
	}
	return c.waitForRestore(ctx, started.GetRestoreId(), s)
}

// RunUndo is [Client.Undo], then [Client.WaitForRestore]. It fails with JOB_INCOMPLETE unless all changes are taken
// back. The job acts under a lock that ctx carries.
func (c *Client) RunUndo(
	ctx context.Context, path string, changes *safefilev1.UndoSelector, options ...RunRestoreOption,
) (*safefilev1.Restore, error) {
	return c.RunRestore(ctx, path, undoPoint(changes), options...)
}

// WaitForRestore waits for the end of a restore, undo or import. It fails with JOB_INCOMPLETE unless the job has done
// all. After any other error, also the end of ctx, the job goes on; the [Error] has "job_id" in its metadata.
func (c *Client) WaitForRestore(
	ctx context.Context, restoreID string, options ...RestoreWaitOption,
) (*safefilev1.Restore, error) {
	return c.waitForRestore(ctx, restoreID, settingsOf(c, options))
}

func (c *Client) waitForRestore(ctx context.Context, restoreID string, s *settings) (*safefilev1.Restore, error) {
	for event, err := range c.watchRestore(ctx, restoreID, "", true) {
		if err != nil {
			return nil, failedWait(ctx, restoreID, err)
		}
		s.restore.report(event)
	}
	restore, err := c.GetRestore(ctx, restoreID)
	if err != nil {
		return nil, failedWait(ctx, restoreID, err)
	}
	if err := restoreError(ctx, restoreID, restore.GetProgress()); err != nil {
		return nil, err
	}
	return restore, nil
}

func (s *restoreSettings) report(event *safefilev1.WatchRestoreResponse) {
	if progress := event.GetProgress(); progress != nil && s.onProgress != nil {
		s.onProgress(progress)
	}
	if item := event.GetItem(); (item.GetError() != nil || item.GetNote() != "") && s.onItem != nil {
		s.onItem(item)
	}
}

// failedWait replaces the outcome of the failed read, which would say that the job has changed nothing.
func failedWait(ctx context.Context, restoreID string, err error) error {
	found := *errorFrom(ctx, err)
	metadata := map[string]string{"job_id": restoreID}
	maps.Copy(metadata, found.Metadata)
	found.Outcome, found.Metadata = Unknown, metadata
	return &found
}

// restoreError is the JOB_INCOMPLETE of a job, from its last progress. Nil when it has done all.
func restoreError(ctx context.Context, restoreID string, last *safefilev1.RestoreProgress) error {
	if last.GetIncompleteError() != nil {
		return decoded(last.GetIncompleteError())
	}
	if !last.GetComplete() {
		return failedWait(ctx, restoreID, lacking("the end of the job", ""))
	}
	return nil
}
