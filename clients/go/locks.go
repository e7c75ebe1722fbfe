package safefile

import (
	"context"
	"errors"
	"iter"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Locks makes client locks, which last over several calls; see [Client.Locks].
type Locks struct {
	client *Client
	stub   safefilev1.LockServiceClient
}

// LockTarget is a path to lock, alone or with everything below it, exclusively or shared.
type LockTarget struct {
	// Path need not exist. "" is the root, which can only be locked with everything below it.
	Path string
	// Subtree locks everything below the path, too.
	Subtree bool
	// Shared shares the lock with others who ask for a shared one. Nothing can change the path meanwhile.
	Shared bool
}

// Paths makes targets that lock each path exclusively.
func Paths(paths ...string) []LockTarget {
	found := make([]LockTarget, len(paths))
	for at, path := range paths {
		found[at] = LockTarget{Path: path}
	}
	return found
}

// Acquire locks all of the targets or none. The lock expires after its time to live unless it is renewed; [Locks.Hold]
// does that.
func (l *Locks) Acquire(
	ctx context.Context, targets []LockTarget, options ...LockOption,
) (*safefilev1.Lock, error) {
	granted, err := l.acquire(ctx, targets, settingsOf(l.client, options))
	return granted.lock, err
}

// Renew extends a lock to its [TTL] from now. It fails with LOCK_LOST when the lock has ended.
func (l *Locks) Renew(ctx context.Context, lockID string, options ...RenewOption) (*safefilev1.Lock, error) {
	s := settingsOf(l.client, options)
	request := &safefilev1.RenewLockRequest{LockId: lockID, Ttl: durationOf(s.lock.ttl)}
	answer, err := l.stub.RenewLock(ctx, request)
	return l.lockOf(answer, err)
}

// Release releases a lock. It returns false when the lock had ended before.
func (l *Locks) Release(ctx context.Context, lockID string) (bool, error) {
	held := l.client.conn.locks.takeHeld(lockID)
	if held != nil {
		held.isReleased.Store(held.Err() == nil)
	}
	answer, err := l.stub.ReleaseLock(ctx, &safefilev1.ReleaseLockRequest{LockId: lockID})
	if err == nil {
		l.client.conn.locks.forget(lockID)
		if held != nil && !answer.GetReleased() {
			held.isReleased.Store(false)
		}
	}
	return answer.GetReleased(), err
}

// List yields locks with their holders, and the requests that wait for one, over all pages.
func (l *Locks) List(ctx context.Context, options ...LocksOption) iter.Seq2[*safefilev1.LockEntry, error] {
	s := settingsOf(l.client, options)
	return pages(func(token string) ([]*safefilev1.LockEntry, string, error) {
		answer, err := l.stub.ListLocks(ctx, &safefilev1.ListLocksRequest{
			Volume: s.volume, Path: s.lock.path, ClientLocksOnly: s.lock.clientLocksOnly, PageSize: s.pageSize,
			PageToken: token,
		})
		return answer.GetLocks(), answer.GetNextPageToken(), err
	})
}

// Break ends the lock of another holder, and stops the change that uses it. The reason is recorded.
func (l *Locks) Break(
	ctx context.Context, lockID, reason string, options ...BreakOption,
) (*safefilev1.BreakLockResponse, error) {
	s := settingsOf(l.client, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.BreakLockRequest{LockId: lockID, Reason: reason, RequestId: s.mutation().GetRequestId()}
	answer, err := l.stub.BreakLock(ctx, request)
	if err == nil {
		l.client.conn.locks.forget(lockID)
	}
	return answer, err
}

// Hold acquires a lock and renews it until it is released. ctx limits only the acquiring. Changes use
// the lock through [HeldLock.Context] or [UnderLock].
func (l *Locks) Hold(ctx context.Context, targets []LockTarget, options ...LockOption) (*HeldLock, error) {
	return l.hold(ctx, targets, settingsOf(l.client, options))
}

func (l *Locks) hold(ctx context.Context, targets []LockTarget, s *settings) (*HeldLock, error) {
	granted, err := l.acquire(ctx, targets, s)
	if err != nil {
		return nil, err
	}
	held := newHeldLock(l, granted.lock, granted.ttl, granted.renewed)
	held.session = s.lock.session
	held.keepRenewed()
	return held, nil
}

// With runs work while holding the lock, and releases the lock afterwards. The lock fences all changes with the context
// of work; see [HeldLock.Context]. When the lock is lost, that context ends and With fails even if work succeeds, since
// another holder may have made changes at the same time. If both fail, it returns both errors, that of work first.
func (l *Locks) With(
	ctx context.Context, targets []LockTarget, work func(context.Context, *HeldLock) error, options ...LockOption,
) error {
	held, err := l.Hold(ctx, targets, options...)
	if err != nil {
		return err
	}
	defer held.leave(ctx)
	ctx, cancel := held.Context(ctx)
	defer cancel()
	err = work(ctx, held)
	lost := held.Err()
	switch {
	case lost == nil || errors.Is(err, lost):
		return err
	case err == nil:
		return lost
	}
	return errors.Join(err, lost)
}

// leave releases a lock and ignores errors. It works even when ctx has ended. If it fails, the lock expires by itself.
func (l *Locks) leave(ctx context.Context, lockID string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
	defer cancel()
	_, _ = l.Release(ctx, lockID)
}

func (t LockTarget) message() *safefilev1.LockTarget {
	found := &safefilev1.LockTarget{
		Path:  t.Path,
		Scope: safefilev1.LockScope_LOCK_SCOPE_PATH,
		Mode:  safefilev1.LockMode_LOCK_MODE_EXCLUSIVE,
	}
	if t.Subtree {
		found.Scope = safefilev1.LockScope_LOCK_SCOPE_SUBTREE
	}
	if t.Shared {
		found.Mode = safefilev1.LockMode_LOCK_MODE_SHARED
	}
	return found
}

func (l *Locks) lockOf(answer interface{ GetLock() *safefilev1.Lock }, err error) (*safefilev1.Lock, error) {
	if err != nil {
		return nil, err
	}
	if lock := answer.GetLock(); lock != nil {
		l.client.conn.locks.note(lock)
		return lock, nil
	}
	return nil, lacking("the lock", "")
}
