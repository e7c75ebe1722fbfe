package safefile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// ChangeTree makes a large transaction: up to 250,000 paths, with contents of any size. All changes are committed or
// none is, even after a crash. The contents are sent before any path is locked, and a broken transfer is resumed. A
// later call with the same [RequestID] and steps resumes it, too, or returns the result of the first.
//
// The call has no deadline but that of ctx. An error of a content is returned as by [Client.Upload].
func (c *Client) ChangeTree(
	ctx context.Context, tx *TreeTransaction, options ...ChangeTreeOption,
) (*safefilev1.TreeResult, error) {
	s := settingsOf(c, options)
	s.emptyGuard = cmp.Or(s.emptyGuard, tx.emptyGuard)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	change := treeChange{client: c, told: s.tree, header: &safefilev1.TreeHeader{
		Volume: s.volume, Options: s.mutation(), OperationCount: int64(len(tx.steps)),
	}}
	if tx.refused != "" {
		return nil, refusal("operations", tx.refused, s.requestID)
	}
	// The server refuses too many by their number alone, so their contents need not be read.
	if len(tx.steps) <= TreePathsMax {
		if err := change.measure(ctx, tx.steps); err != nil {
			return nil, err
		}
	}
	steps := make([]proto.Message, len(tx.steps))
	for at, step := range tx.steps {
		steps[at] = step.operation
	}
	change.header = underHeldLock(ctx, c.conn.locks, change.header, steps...)
	result, err := change.run(ctx)
	return result, c.conn.locks.explain(err, change.header, steps...)
}

// treeChange is a large transaction with all its attempts.
type treeChange struct {
	client     *Client
	told       treeSettings
	header     *safefilev1.TreeHeader
	steps      []treeStep
	totalBytes int64
}

func (t *treeChange) requestID() string { return t.header.GetOptions().GetRequestId() }

// measure takes the steps, and gives each write its size and digest, and the mode of a local file.
func (t *treeChange) measure(ctx context.Context, steps []treeStep) error {
	buffer := make([]byte, chunkBytes)
	for _, step := range steps {
		if open, isOpener := step.content.(opener); isOpener && step.operation.GetWrite().Mode == nil {
			reader, err := open()
			if err != nil {
				return &sourceError{step.operation.GetPath(), err}
			}
			if mode := modeOf(reader); mode != nil {
				step.operation = proto.CloneOf(step.operation)
				write := step.operation.GetWrite()
				write.Mode, write.KeepRights = mode, true
			}
			reader.Close()
		}
		if step.content != nil && len(step.operation.GetWrite().GetSha256()) == 0 {
			// The caller may send the transaction again when a content has changed.
			step.operation = proto.CloneOf(step.operation)
			write, digest := step.operation.GetWrite(), sha256.New()
			size, err := step.read(0, buffer, func(data []byte) error {
				digest.Write(data)
				if ctx.Err() != nil {
					return endedBy(ctx).settle(t.requestID(), false, NotCommitted)
				}
				return nil
			})
			if err != nil {
				return err
			}
			write.SizeBytes, write.Sha256 = size, digest.Sum(nil)
		}
		t.totalBytes += step.operation.GetWrite().GetSizeBytes()
		t.steps = append(t.steps, step)
	}
	return nil
}

// run repeats the call while the service is UNAVAILABLE.
func (t *treeChange) run(ctx context.Context) (*safefilev1.TreeResult, error) {
	retry := t.client.conn.newRetry()
	for held := int64(0); ; {
		attempt := &treeAttempt{treeChange: t, unanswered: NotCommitted}
		result, err := attempt.run(ctx)
		var ofSource *sourceError
		switch {
		case err == nil:
			return result, nil
		case errors.As(err, &ofSource) && retry.unknown != nil:
			return nil, retry.unknown.because(err)
		case ofSource != nil:
			return nil, err
		case attempt.held > held:
			held = attempt.held
			retry.reset()
		}
		if err := retry.after(ctx, errorFrom(ctx, err), t.requestID()); err != nil {
			return nil, err
		}
	}
}

// read gives the content from an offset on to take, in pieces that last until take returns. It returns their size.
func (s treeStep) read(from int64, buffer []byte, take func([]byte) error) (int64, error) {
	path := s.operation.GetPath()
	reader, err := s.content.open(from)
	if err != nil {
		return 0, &sourceError{path, err}
	}
	defer reader.Close()
	size := int64(0)
	for last := false; !last; {
		var data []byte
		if data, last, err = fill(reader, buffer, path); err == nil {
			err = take(data)
		}
		if err != nil {
			return size, err
		}
		size += int64(len(data))
	}
	return size, nil
}
