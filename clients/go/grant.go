package safefile

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// A lock lasts this long until its first renewal. A caller that is cancelled while the answer is on its way has no
	// id to release.
	firstTTL = 3 * time.Second
	// How often a lock that ends before its first renewal is acquired again: in any case, and while the wait lasts.
	reacquisitionsMin = 2
	reacquisitionsMax = 8
)

// grant is an acquired lock. It lasts for at least ttl from renewed on.
type grant struct {
	lock    *safefilev1.Lock
	ttl     time.Duration
	renewed time.Time
}

// acquire gets a lock for a short first term, and extends that.
func (l *Locks) acquire(ctx context.Context, targets []LockTarget, s *settings) (grant, error) {
	if err := s.checkGuards(); err != nil {
		return grant{}, err
	}
	request := l.requestOf(ctx, targets, s)
	wait := l.client.conn.beginLockWait(request)
	for round := 0; ; round++ {
		request.FirstTtl = durationpb.New(firstTTL << round)
		answer, err := l.stub.AcquireLock(ctx, request)
		lock, err := l.lockOf(answer, err)
		if err != nil {
			return grant{}, err
		}
		granted := grant{ttl: answer.GetTtl().AsDuration(), renewed: time.Now()}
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

// requestOf leaves the session that it has chosen in s.
func (l *Locks) requestOf(ctx context.Context, targets []LockTarget, s *settings) *safefilev1.AcquireLockRequest {
	requestID := s.mutation().GetRequestId()
	if scope := l.client.conn.locks.scope(ctx); len(scope) > 0 {
		s.lock.session = cmp.Or(s.lock.session, scope[0].session)
	}
	s.lock.session = cmp.Or(s.lock.session, requestID)
	request := &safefilev1.AcquireLockRequest{
		Volume: s.volume, Ttl: durationOf(s.lock.ttl), LockWait: durationOf(s.lockWait), Priority: s.priority,
		RequestId: requestID, OwnerName: s.lock.owner, ProcessName: ownerName(),
		Session: s.lock.session, Labels: s.labels,
	}
	for _, target := range targets {
		request.Targets = append(request.Targets, target.message())
	}
	return request
}
