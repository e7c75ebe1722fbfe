package safefile

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// The short first term of a lock. A caller that never gets the answer blocks others only so long.
	firstTTL = 3 * time.Second
	// How often a lock that ends before its first renewal is acquired again: in any case, and while the wait lasts.
	reacquisitionsMin = 2
	reacquisitionsMax = 8
	// How long a failed call waits for the release of its request, so that a program that exits then has sent it.
	abandonWait = 250 * time.Millisecond
	// How long that release is tried, which includes a failover from a silent replica.
	abandonMax = 10 * time.Second
)

// grant is an acquired lock. It lasts for at least ttl from renewed on.
type grant struct {
	lock    *safefilev1.Lock
	ttl     time.Duration
	renewed time.Time
}

// acquire gets a lock, and renews it if it has a short first term, or if its answer was late.
func (l *Locks) acquire(ctx context.Context, targets []LockTarget, s *settings) (grant, error) {
	if err := s.checkGuards(); err != nil {
		return grant{}, err
	}
	request := l.requestOf(ctx, targets, s)
	wait := l.client.conn.beginLockWait(request)
	for round := 0; ; round++ {
		request.FirstTtl = durationpb.New(firstTTL << round)
		sent := time.Now()
		answer, err := l.stub.AcquireLock(ctx, request)
		lock, err := l.lockOf(answer, err)
		if err != nil {
			if request.GetReleasesUnanswered() && isUnanswered(err) {
				l.abandon(ctx, request.GetRequestId())
			}
			return grant{}, err
		}
		// The term began at an unknown time after the request was sent.
		granted := grant{lock: lock, ttl: answer.GetTtl().AsDuration(), renewed: sent}
		if lock.GetRemaining().AsDuration() >= granted.ttl && time.Since(sent) <= granted.ttl/10 {
			return granted, nil
		}
		granted.renewed = time.Now()
		if granted.lock, err = l.Renew(ctx, lock.GetLockId(), TTL(granted.ttl)); err == nil {
			return granted, nil
		}
		isLost := IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_LOST)
		isAway := status.Code(err) == codes.Unavailable && l.client.conn.retry.AttemptsMax > 1
		goesOn := isLost && round < reacquisitionsMin || (isLost || isAway) && wait.rest() > 0
		if !goesOn || round == reacquisitionsMax || ctx.Err() != nil {
			l.leave(ctx, lock.GetLockId())
			return grant{}, err
		}
		request = wait.withRest(proto.Clone(request)).(*safefilev1.AcquireLockRequest)
	}
}

// isUnanswered says whether a call that failed so may have got its lock. After UNAVAILABLE, an earlier attempt may have.
func isUnanswered(err error) bool {
	var failure *Error
	return !errors.As(err, &failure) || failure.Reason == "" || failure.Code == codes.Unavailable
}

// abandon releases the lock that a request may have got. If that fails, the lock expires.
func (l *Locks) abandon(ctx context.Context, requestID string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonMax)
	go func() {
		defer cancel()
		_, _ = l.stub.ReleaseLock(ctx, &safefilev1.ReleaseLockRequest{AcquireRequestId: requestID})
	}()
	select {
	case <-ctx.Done():
	case <-time.After(abandonWait):
	}
}

// requestOf leaves the session that it has chosen in s.
func (l *Locks) requestOf(ctx context.Context, targets []LockTarget, s *settings) *safefilev1.AcquireLockRequest {
	// Another call may hold the lock of a request id that the caller has chosen.
	releasesUnanswered := s.requestID == ""
	requestID := s.mutation().GetRequestId()
	if scope := l.client.conn.locks.scope(ctx); len(scope) > 0 {
		s.lock.session = cmp.Or(s.lock.session, scope[0].session)
	}
	s.lock.session = cmp.Or(s.lock.session, requestID)
	request := &safefilev1.AcquireLockRequest{
		Volume: s.volume, Ttl: durationOf(s.lock.ttl), LockWait: durationOf(s.lockWait), Priority: s.priority,
		RequestId: requestID, OwnerName: s.lock.owner, ProcessName: ownerName(),
		Session: s.lock.session, Labels: s.labels, ReleasesUnanswered: releasesUnanswered,
	}
	for _, target := range targets {
		request.Targets = append(request.Targets, target.message())
	}
	return request
}
