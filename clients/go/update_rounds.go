package safefile

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/text/unicode/norm"
)

const (
	// The next update goes on when the function has run for this long, because that function may be waiting for it.
	functionTurn        = 2 * time.Second
	conflictsBeforeLock = 2
	// A turn lock is never renewed. It lasts for this many times the round before, within these bounds.
	turnLockRounds = 4
	turnLockMin    = 2 * time.Second
	turnLockMax    = 10 * time.Second
)

// The pauses between the rounds of an update. The first is about as long as the write that it has lost to.
var updatePauses = RetryPolicy{BackoffMin: 10 * time.Millisecond, BackoffMax: time.Second}

// update is one call of [Client.Update] with all its rounds. One that keeps losing to other clients takes a turn lock:
// an exclusive lock of its path, for one round.
type update struct {
	client   *Client
	path     string
	change   func([]byte) ([]byte, error)
	settings *settings

	passTurn  func()
	lastRound time.Duration
	// The last write that another writer has overtaken.
	conflict error
}

func (u *update) run(ctx context.Context) (*Updated, error) {
	s, scope := u.settings, u.client.conn.locks.scope(ctx)
	key, patience := updateKey{s.volume, norm.NFC.String(u.path), s.lockID}, u.client.conn.deadline
	if len(scope) > 0 {
		key.lockID = cmp.Or(s.lockID, scope[0].ID())
	}
	if s.lockWait != nil {
		patience = max(*s.lockWait, functionTurn)
	}
	queue, leave := u.client.updates.join(key)
	defer leave()
	u.passTurn = queue.wait(ctx, patience)
	defer u.passTurn()

	covers := func(held *HeldLock) bool { return overlap(held.lock, []string{key.path}, true) != nil }
	mayLock := s.lockID == "" && !s.validateOnly && !slices.ContainsFunc(scope, covers)
	pauses := newRetry(updatePauses)
	for conflicts := range s.update.attempts {
		turnLockID := ""
		if mayLock && conflicts > 0 && conflicts >= min(conflictsBeforeLock, s.update.attempts-1) {
			turnLockID = u.lockTurn(ctx)
			mayLock = turnLockID != ""
		}
		if turnLockID == "" {
			if pauses.attempts = conflicts; ctx.Err() != nil || conflicts > 0 && !sleep(ctx, pauses.backoff()) {
				return nil, endedBy(ctx).settle(newID(), false, NotCommitted)
			}
		}
		updated, err := u.round(ctx, turnLockID)
		if err != nil {
			return nil, err
		}
		if updated != nil {
			queue.successes.Add(1)
			return updated, nil
		}
	}
	return nil, u.conflict
}

// lockTurn returns "" when the lock is refused, for example because the caller may not lock.
func (u *update) lockTurn(ctx context.Context) (lockID string) {
	locks, s := u.client.Locks, *u.settings
	s.lock.ttl = new(min(max(turnLockRounds*u.lastRound, turnLockMin), turnLockMax))
	answer, _ := locks.stub.AcquireLock(ctx, locks.requestOf(ctx, Paths(u.path), &s))
	return answer.GetLock().GetLockId()
}

// round returns neither a result nor an error after a conflict. It releases the turn lock, if there is one.
func (u *update) round(ctx context.Context, turnLockID string) (*Updated, error) {
	write, began := *u.settings, time.Now()
	if turnLockID != "" {
		write.lockID = turnLockID
		defer u.client.Locks.leave(ctx, turnLockID)
	}
	content, file, err := u.client.readToUpdate(ctx, u.path, &write)
	if err != nil {
		return nil, err
	}
	slow := time.AfterFunc(functionTurn, u.passTurn)
	// The function gets a copy, because it may change its argument and return that.
	changed, err := u.change(bytes.Clone(content))
	slow.Stop()
	if err != nil {
		return nil, err
	}
	if file != nil && bytes.Equal(changed, content) {
		return &Updated{File: file}, nil
	}
	result, err := u.client.write(ctx, u.path, changed, &write)
	if err != nil && turnLockID != "" && isFenced(errorFrom(ctx, err)) {
		// A function that outlasts its turn lock may still commit, by the etag. A lost enclosing lock fails this, too.
		write.lockID, write.requestID = "", ""
		result, err = u.client.write(ctx, u.path, changed, &write)
	}
	u.lastRound = time.Since(began)
	switch {
	case err == nil:
		return &Updated{Changed: true, File: result.GetFile(), Result: result}, nil
	case isConflict(err):
		u.conflict = err
		return nil, nil
	}
	return nil, err
}

func isFenced(failure *Error) bool {
	return failure.Outcome == NotCommitted && (failure.Reason == "LOCK_LOST" || failure.Reason == "LOCK_FENCED")
}
