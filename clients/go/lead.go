package safefile

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// LeadOption is taken by [Client.Lead]: [InVolume], [TTL], [Owner], [Session], [Priority], [Label], [Labels].
type LeadOption interface {
	apply(*settings)
	isLead()
}

type inLead struct{}

func (inLead) isLead() {}

// Lead waits for the exclusive lock of the path name, for as long as it takes, and runs work under it. The context of
// work fences its changes, and ends when the lead is lost. Lead then waits for work to return, and stands again.
//
// When work returns while it leads, Lead releases the lock and returns that result. It also ends with ctx, and at an
// error that will not pass by itself, such as a missing right.
func (c *Client) Lead(
	ctx context.Context, name string, work func(context.Context, *HeldLock) error, options ...LeadOption,
) error {
	for retry := c.conn.newRetry(); ; {
		began := time.Now()
		held, err := c.Locks.hold(ctx, Paths(name), settingsOf(c, options))
		if time.Since(began) > recoveredAfter && IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_TIMEOUT) {
			retry.reset()
		}
		if err == nil {
			isLost, err := leadOnce(ctx, held, work)
			if !isLost {
				return err
			}
			retry.reset()
		} else if err := retry.afterTransient(ctx, err); err != nil {
			return err
		}
	}
}

func leadOnce(ctx context.Context, held *HeldLock, work func(context.Context, *HeldLock) error) (isLost bool, _ error) {
	defer held.leave(ctx)
	ctx, cancel := held.Context(ctx)
	defer cancel()
	err := work(ctx, held)
	// A change may learn of the loss before a renewal does.
	if failure, ok := errors.AsType[*Error](err); ok && held.Err() == nil {
		switch lockID := failure.Metadata["lock_id"]; {
		case failure.Reason == "LOCK_LOST" && lockID == held.ID():
			held.lose(failure)
		case failure.Reason == "LOCK_LOST" || failure.Reason == "LOCK_FENCED":
			// A change that the successor has stopped does not name the lock.
			_, err := held.locks.Renew(ctx, held.ID(), TTL(held.ttl))
			if IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_LOST) {
				held.lose(err)
			}
		}
	}
	return held.Err() != nil, err
}

// Leader returns the lock of the program that leads under this name, with its owner and labels. Nil when none does.
func (c *Client) Leader(ctx context.Context, name string, options ...CallOption) (*safefilev1.Lock, error) {
	isLead := func(held *safefilev1.HeldTarget) bool {
		return !isShared(held) && held.GetTarget().GetPath() == norm.NFC.String(name)
	}
	for entry, err := range c.Locks.List(ctx, InVolume(settingsOf(c, options).volume), AtOrBelow(name), ClientLocksOnly()) {
		if err != nil || slices.ContainsFunc(entry.GetLock().GetTargets(), isLead) {
			return entry.GetLock(), err
		}
	}
	return nil, nil
}
