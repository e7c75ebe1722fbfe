package safefile

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// The pause after a failed renewal. Renewals are repeated until the lock expires.
	renewAgain = 200 * time.Millisecond
	// An attempt to renew takes this long at most, or a sixth of the time to live if that is longer. So a silent
	// replica behind a proxy does not use up the time of the lock.
	renewAttempt = 5 * time.Second
	// How long a release may take. The lock expires by itself, so the caller need not wait longer.
	releaseWait = 5 * time.Second
)

// HeldLock is a client lock that is renewed, after each third of its time to live, until it is released.
type HeldLock struct {
	locks *Locks
	lock  *safefilev1.Lock
	ttl   time.Duration
	// The default session of the locks that are acquired in its scope.
	session string
	// Whether the lock was held until its release. Only then it leaves its scope.
	isReleased atomic.Bool

	// Ends when the lock is lost, or may be.
	lost context.Context
	lose context.CancelCauseFunc
	// Ends the renewals.
	ending  context.Context
	end     context.CancelFunc
	renewed sync.WaitGroup
	once    sync.Once

	mutex sync.Mutex
	// When the lock expires unless it is renewed, compared by the monotonic clock in time.Time.
	ends time.Time
	// The error of the last renewal that failed.
	failure error
}

// newHeldLock makes a lock that lasts for at least ttl after asked, when the last renewal was requested.
func newHeldLock(locks *Locks, lock *safefilev1.Lock, ttl time.Duration, asked time.Time) *HeldLock {
	held := &HeldLock{locks: locks, lock: lock, ttl: ttl, ends: asked.Add(ttl)}
	held.lost, held.lose = context.WithCancelCause(context.Background())
	held.ending, held.end = context.WithCancel(context.Background())
	return held
}

// keepRenewed starts the renewals.
func (h *HeldLock) keepRenewed() {
	own := h.locks.client.conn.locks
	own.addHeld(h)
	context.AfterFunc(h.lost, func() { own.takeHeld(h.ID()) })
	h.renewed.Go(h.renew)
}

// ID is the argument of [UnderLock].
func (h *HeldLock) ID() string { return h.lock.GetLockId() }

// Context returns a context that ends when the lock is lost. Until the lock is released, it fences each change of this
// client with that context, whatever its path: after the loss they fail with LOCK_LOST. A change does not wait for the
// lock's exclusive paths. A job that is only started does, unless it names the lock. Call cancel when the work is done.
func (h *HeldLock) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	ctx, end := context.WithCancelCause(h.locks.client.conn.locks.carry(parent, h))
	stop := context.AfterFunc(h.lost, func() { end(h.Err()) })
	return ctx, func() {
		stop()
		end(h.Err())
	}
}

// Lock is the lock as it was acquired.
func (h *HeldLock) Lock() *safefilev1.Lock { return h.lock }

// FencingToken is that of the exclusive paths, which all have the same. It rises with every exclusive holder.
func (h *HeldLock) FencingToken() (token int64) {
	for _, held := range h.lock.GetTargets() {
		token = max(token, held.GetFencingToken())
	}
	return token
}

// Lost is closed when the lock is lost, or may be.
func (h *HeldLock) Lost() <-chan struct{} {
	h.notice()
	return h.lost.Done()
}

// Err is LOCK_LOST once the lock is lost, and wraps the last failed renewal. Nil while the lock is held.
func (h *HeldLock) Err() error {
	h.notice()
	return context.Cause(h.lost)
}

// notice marks the lock as lost when its time has run out. It compares the clock, because no timer runs while the
// process is stopped. It returns false while the lock lasts.
func (h *HeldLock) notice() bool {
	h.mutex.Lock()
	ends, failure := h.ends, h.failure
	h.mutex.Unlock()
	if h.ending.Err() != nil || time.Now().Before(ends) {
		return false
	}
	message := fmt.Sprintf("The lock %s ran out before it was renewed, so another program may hold it.", h.ID())
	if failure != nil {
		message += fmt.Sprintf(" The last renewal failed (%v).", failure)
	}
	h.lose(lockLost(h.ID(), message, failure))
	return true
}

// Release releases the lock. It returns false when the lock had ended before.
func (h *HeldLock) Release(ctx context.Context) (released bool, err error) {
	h.once.Do(func() {
		h.notice()
		h.end()
		h.renewed.Wait()
		released, err = h.locks.Release(ctx, h.ID())
	})
	return released, err
}

// leave releases the lock and ignores errors, because the lock expires by itself.
func (h *HeldLock) leave(ctx context.Context) {
	h.once.Do(func() {
		h.notice()
		h.end()
		h.renewed.Wait()
		h.locks.leave(ctx, h.ID())
	})
}

// renew renews the lock until it is released or lost.
func (h *HeldLock) renew() {
	wait := h.ttl / 3
	ends := h.ends
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(max(0, min(wait, time.Until(ends))))
		select {
		case <-h.ending.Done():
			return
		case <-h.lost.Done():
			return
		case <-h.locks.client.conn.failover.closed.Done():
			h.lose(lockLost(h.ID(), fmt.Sprintf("The lock %s is not renewed, because its client is closed.", h.ID()), nil))
			return
		case <-timer.C:
		}
		asked := time.Now()
		if h.notice() {
			return
		}
		ctx, cancel := context.WithTimeout(h.ending, min(time.Until(ends), max(renewAttempt, h.ttl/6)))
		_, err := h.locks.Renew(ctx, h.ID(), TTL(h.ttl))
		cancel()
		switch {
		case h.ending.Err() != nil:
			return
		case IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_LOST):
			h.lose(err)
			return
		case err == nil:
			ends = asked.Add(h.ttl)
			wait = h.ttl / 3
		default:
			wait = renewAgain
		}
		h.mutex.Lock()
		h.ends, h.failure = ends, err
		h.mutex.Unlock()
	}
}
