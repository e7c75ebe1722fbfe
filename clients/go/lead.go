package safefile

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// LeadOption is taken by [Client.Lead]: [InVolume], [TTL], [Owner], [Session], [Priority], [Label], [Labels],
// [OnTrouble].
type LeadOption interface {
	apply(*settings)
	isLead()
}

type inLead struct{}

func (inLead) isLead() {}

// Lead waits for the exclusive lock of the path name, for as long as it takes, and runs work under it. The context of
// work fences its changes, and ends when the lead is lost. Lead then waits for work to return, and stands again.
// It also stands again when work fails because the service is away.
//
// When work returns otherwise, Lead releases the lock and returns that result. It also ends with ctx, and at a mistake
// in its first request, such as a missing right. It outlasts all other trouble; see [OnTrouble].
func (c *Client) Lead(
	ctx context.Context, name string, work func(context.Context, *HeldLock) error, options ...LeadOption,
) error {
	for loop := c.conn.newLoop("lead", name, settingsOf(c, options)); ; {
		s := settingsOf(c, options)
		if !loop.isRunning || loop.isFailing {
			// A request that does not wait shows at once whether the service accepts it.
			s.lockWait = new(time.Duration)
		}
		held, err := c.Locks.hold(withOneAttempt(ctx), Paths(name), s)
		if IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_TIMEOUT) {
			if loop.recovered(); s.lockWait == nil {
				loop.pauses.reset()
				loop.pauses.sleep(ctx, loop.pauses.backoff())
			}
			continue
		}
		if err == nil {
			var isTrouble bool
			if isTrouble, err = leadOnce(ctx, loop, held, work); !isTrouble {
				return err
			}
		}
		if err := loop.after(ctx, err, held != nil); err != nil {
			return err
		}
	}
}

// leadOnce serves one term. It returns the result of Lead, or the trouble after which the leader stands again.
func leadOnce(
	ctx context.Context, loop *loop, held *HeldLock, work func(context.Context, *HeldLock) error,
) (isTrouble bool, _ error) {
	loop.conn.leads.Store(held, nil)
	defer loop.conn.leads.Delete(held)
	defer held.leave(ctx)
	if err := loop.ended(ctx); err != nil {
		return false, err
	}
	loop.recovered()
	err := serveTerm(ctx, held, work)
	failure, _ := errors.AsType[*Error](err)
	isTold := err == nil || errors.Is(err, context.Canceled) ||
		failure != nil && (failure.Reason == "LOCK_LOST" || failure.Reason == "LOCK_FENCED")
	switch lost := held.Err(); {
	case ctx.Err() != nil && err != nil:
		return false, err
	case lost != nil && isTold:
		return true, lost
	case loop.ended(ctx) != nil:
		return false, err
	case failure != nil && failure.isOutage():
		return true, failure
	case lost != nil:
		loop.reporter.log("was lost, and then its work failed", "error", err)
		return true, lost
	}
	return false, err
}

// isOutage reports whether a call has failed because the service, or the issuer of its token, is away.
func (e *Error) isOutage() bool {
	return e.Code == codes.Unavailable || e.Code == codes.Unauthenticated ||
		e.Code == codes.DeadlineExceeded && e.Reason != "LOCK_TIMEOUT"
}

// resign tells the work of each leader to end, and releases its lock. A lock whose release fails expires.
func (c *Client) resign() {
	var releases sync.WaitGroup
	for key := range c.conn.leads.Range {
		held := key.(*HeldLock)
		held.lose(lockLost(held.ID(), "The lock was given up, because its client is closed.", nil))
		releases.Go(func() { c.Locks.leave(withOneAttempt(context.Background()), held.ID()) })
	}
	releases.Wait()
}

func serveTerm(ctx context.Context, held *HeldLock, work func(context.Context, *HeldLock) error) error {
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
	return err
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
