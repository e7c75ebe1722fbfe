package safefile

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// The pause after a failed renewal. Renewals are repeated until the lock expires.
	renewAgain = 200 * time.Millisecond
	// How long a release may take. The lock expires by itself, so the caller need not wait longer.
	releaseWait = 5 * time.Second
)

// HeldLock is a client lock that is renewed, after each third of its time to live, until it is released.
type HeldLock struct {
	locks *Locks
	lock  *safefilev1.Lock
	ttl   time.Duration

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

// holdFrom keeps a lock renewed. The lock lasts for at least ttl after asked, when the last renewal was requested.
func holdFrom(locks *Locks, lock *safefilev1.Lock, ttl time.Duration, asked time.Time) *HeldLock {
	held := newHeldLock(locks, lock, ttl, asked)
	held.renewed.Go(held.renew)
	return held
}

func newHeldLock(locks *Locks, lock *safefilev1.Lock, ttl time.Duration, asked time.Time) *HeldLock {
	held := &HeldLock{locks: locks, lock: lock, ttl: ttl, ends: asked.Add(ttl)}
	held.lost, held.lose = context.WithCancelCause(context.Background())
	held.ending, held.end = context.WithCancel(context.Background())
	return held
}

// ID is the argument of [UnderLock].
func (h *HeldLock) ID() string { return h.lock.GetLockId() }

// Context returns a context that ends when the lock is lost. Until the lock is released, a change of this client with
// that context uses the lock if it would otherwise wait for it. So does a restore, an import or a tree job whose path the
// lock covers; such a job fails if the lock ends first. A shared lock is never used. Call cancel when the work is done.
func (h *HeldLock) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	ctx, end := context.WithCancelCause(h.locks.client.conn.locks.carry(parent, h))
	stop := context.AfterFunc(h.lost, func() { end(h.Err()) })
	return ctx, func() {
		stop()
		end(nil)
	}
}

// Lock is the lock as it was acquired.
func (h *HeldLock) Lock() *safefilev1.Lock { return h.lock }

// FencingToken is that of the first path. It rises with every exclusive holder.
func (h *HeldLock) FencingToken() int64 {
	if targets := h.lock.GetTargets(); len(targets) > 0 {
		return targets[0].GetFencingToken()
	}
	return 0
}

// Lost is closed when the lock is lost, or may be.
func (h *HeldLock) Lost() <-chan struct{} {
	h.notice()
	return h.lost.Done()
}

// Err says why the lock is lost: LOCK_LOST, or why it could not be renewed in time. Nil while the lock is held.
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
	if failure == nil {
		failure = &Error{
			Code: codes.Aborted, Message: "The lock ran out before it was renewed.",
			Metadata: map[string]string{"lock_id": h.ID()},
		}
	}
	h.lose(failure)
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
		case <-timer.C:
		}
		asked := time.Now()
		if h.notice() {
			return
		}
		ctx, cancel := context.WithDeadline(h.ending, ends)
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
