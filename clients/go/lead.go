package safefile

import (
	"context"
	"errors"
	"slices"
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
		// With a request id of its own, a standby sends no release after each failed attempt.
		s.requestID = s.mutation().GetRequestId()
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
	loop.conn.leads.Store(held.ID(), held)
	defer loop.conn.leads.Delete(held.ID())
	defer loop.conn.resign(ctx, held)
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
		loop.reporter.workFailed(err)
		return true, lost
	}
	return false, err
}

// isOutage reports whether a call has failed because the service, or the issuer of its token, is away.
func (e *Error) isOutage() bool {
	return e.Code == codes.Unavailable || e.Code == codes.Unauthenticated ||
		e.Code == codes.DeadlineExceeded && e.Reason != "LOCK_TIMEOUT"
}

// resign releases the lock of a leader whose work has ended, also after Close. A lock whose release fails expires.
func (c *conn) resign(ctx context.Context, held *HeldLock) {
	if held.leave(ctx); !c.isClosing.Load() {
		return
	}
	if last, err := c.reopen(); err == nil {
		defer last.Close()
		last.Locks.leave(withOneAttempt(ctx), held.ID())
	}
}

// endLeads tells the work of each leader to end.
func (c *conn) endLeads() {
	for _, value := range c.leads.Range {
		held := value.(*HeldLock)
		held.lose(lockLost(held.ID(), "The lock was given up, because its client is closed.", nil))
	}
}

// noticed returns the error of a call. If that shows the loss of a lead, the work is told first: it may ignore the error.
func (c *conn) noticed(err error) error {
	if failure, ok := errors.AsType[*Error](err); ok && failure.Reason == "LOCK_LOST" {
		lockID := failure.Metadata["lock_id"]
		if held, ok := c.leads.Load(lockID); ok {
			held.(*HeldLock).lose(lockLost(lockID, "The lock "+lockID+" has ended, so another program may lead.", nil))
		}
	}
	return err
}

func serveTerm(ctx context.Context, held *HeldLock, work func(context.Context, *HeldLock) error) error {
	ctx, cancel := held.Context(ctx)
	defer cancel()
	err := work(ctx, held)
	failure, _ := errors.AsType[*Error](err)
	switch {
	case failure == nil || held.Err() != nil:
	case failure.Reason == "LOCK_LOST" && failure.Metadata["lock_id"] == held.ID():
		// Another client has made this change.
		held.lose(failure)
	case failure.Reason == "LOCK_LOST" || failure.Reason == "LOCK_FENCED":
		// A change that the successor has stopped does not name the lock. The error of a renewal does, and is noticed.
		_, _ = held.locks.Renew(ctx, held.ID(), TTL(held.ttl))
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
