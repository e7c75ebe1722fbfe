package safefile

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// RetryPolicy says how often, and for how long, an UNAVAILABLE call is repeated. All attempts carry the same request
// id. A field that is zero has its default.
type RetryPolicy struct {
	// AttemptsMax counts the first attempt, too: 1 means no repeats. Default: no limit.
	AttemptsMax int
	// TimeMax is how long after the first failure an attempt may still begin. Default 30 s.
	TimeMax time.Duration
	// BackoffMin is the first pause. Each next one is twice as long, up to BackoffMax, less a random part of up to a
	// half. Default 100 ms.
	BackoffMin time.Duration
	// BackoffMax is the longest pause, unless the server asks for a longer one. Default 5 s.
	BackoffMax time.Duration
}

func (p RetryPolicy) withDefaults() RetryPolicy {
	if p.AttemptsMax <= 0 {
		p.AttemptsMax = math.MaxInt
	}
	if p.TimeMax <= 0 {
		p.TimeMax = 30 * time.Second
	}
	if p.BackoffMin <= 0 {
		p.BackoffMin = 100 * time.Millisecond
	}
	if p.BackoffMax <= 0 {
		p.BackoffMax = 5 * time.Second
	}
	return p
}

// With these codes the service may answer before it has looked up the request id.
var beforeRequestID = []codes.Code{
	codes.Unavailable, codes.Unauthenticated, codes.PermissionDenied, codes.ResourceExhausted,
}

var transient = []codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted}

// isTransient reports whether the error may pass by itself. Unauthenticated has no reason when the token source failed.
func (e *Error) isTransient() bool {
	return slices.Contains(transient, e.Code) || e.Code == codes.Unauthenticated && e.Reason == ""
}

// A stream that fails again within this time has not recovered. Otherwise replicas that each send one message and then
// fail would be tried in turn without any pause.
const recoveredAfter = time.Second

// The longest time over which the watches and loops of a lost replica spread their return.
const spreadMax = time.Second

// retry counts the attempts of one call, and remembers whether one of them may have committed.
type retry struct {
	policy   RetryPolicy
	now      func() time.Time
	random   func() float64
	attempts int
	failed   time.Time
	// The failure of an attempt that may have committed.
	unknown *Error
	// Whether another token can be had when one was refused, which is done once.
	renews  bool
	renewed bool
	// Called before another token is asked for. May be nil.
	onRefused func()
	// May be nil.
	failover *failover
	// The client's moves when the last attempt began.
	moves int
	// The open calls of the first connection, and their number when the last attempt began. Nil without failover.
	openCalls  *atomic.Int64
	callsAhead int64
	// How many replicas have failed this call in a row, and when the last one did.
	tried     int
	triedLast time.Time
	// Until then the limits of the policy do not apply.
	waitEnd time.Time
	// Set once an endless watch has begun.
	reporter *troubleReporter
}

func newRetry(policy RetryPolicy) *retry {
	return &retry{policy: policy, now: time.Now, random: rand.Float64, attempts: 1}
}

// after returns nil after a pause when the call may be repeated. Otherwise it returns the error for the caller.
func (r *retry) after(ctx context.Context, failure *Error, requestID string) error {
	failure = r.note(failure)
	r.explain(failure)
	if failure.Code == codes.Unauthenticated && r.renews && !r.renewed && ctx.Err() == nil {
		r.renewed = true
		if r.onRefused != nil {
			r.onRefused()
		}
		return nil
	}
	pause, ok := r.pause(ctx, failure)
	// A caller that cancels just as its replica goes away gets CANCELLED, as it would a moment later.
	isCancelled := failure.Code == codes.Unavailable && errors.Is(ctx.Err(), context.Canceled)
	if !ok && !isCancelled {
		return failure
	}
	r.attempts++
	if ok && r.reporter != nil {
		r.renewed = false
		r.reporter.failed(failure, false)
	}
	if ok && r.sleep(ctx, pause) {
		r.noteMoves()
		return nil
	}
	// No attempt is running, so only the earlier ones can leave the outcome open.
	return r.note(endedBy(ctx).settle(requestID, false, NotCommitted))
}

// explain names a possible cause of a timeout. gRPC does not tell whether a call has waited for a stream.
func (r *retry) explain(failure *Error) {
	if failure.Code == codes.DeadlineExceeded && failure.Reason == "" && r.callsAhead >= callsMax {
		failure.Message += fmt.Sprintf(" The call may never have started: the client had %d others open on one"+
			" connection, and a proxy may allow no more. Make fewer calls at once, or raise the proxy's limit on streams.",
			r.callsAhead)
	}
}

// spread is the random time that a watch or loop adds to its pause. All those of a replica fail at the same moment, and
// would arrive together at the next one. The reason UNAUTHENTICATED marks the routine end of a single watch.
func (r *retry) spread(failure *Error) time.Duration {
	if r.attempts > 1 || failure.Code != codes.Unavailable || failure.Reason == "UNAUTHENTICATED" {
		return 0
	}
	return time.Duration(min(float64(spreadMax), 10*float64(r.policy.BackoffMin)) * r.random())
}

// sleep also ends when the client is closed. The next attempt then fails.
func (r *retry) sleep(ctx context.Context, pause time.Duration) bool {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.failover != nil {
		defer context.AfterFunc(r.failover.closed, cancel)()
	}
	return sleep(limited, pause) || ctx.Err() == nil
}

func (r *retry) repeats(ctx context.Context, failure *Error) bool {
	if ctx.Err() != nil || hasOneAttempt(ctx) {
		return false
	}
	isTokenLate := r.renewed && failure.Metadata["problem"] == "expired"
	return failure.Code == codes.Unavailable || r.reporter != nil && (failure.isTransient() || isTokenLate)
}

// sleep returns false when ctx ends first.
func sleep(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// pause returns how long to wait before the next attempt, or false when there is none.
func (r *retry) pause(ctx context.Context, failure *Error) (time.Duration, bool) {
	now := r.now()
	isLimited := !now.Before(r.waitEnd)
	if !r.repeats(ctx, failure) || isLimited && r.attempts >= r.policy.AttemptsMax {
		return 0, false
	}
	pause := r.backoffAfter(failure)
	if r.reachesUntriedReplica(now) {
		pause = 0
	}
	if r.reporter != nil {
		pause += r.spread(failure)
	}
	if r.failed.IsZero() {
		r.failed = now
	}
	resume := now.Add(pause)
	if isLimited && resume.Sub(r.failed) > r.policy.TimeMax {
		return 0, false
	}
	if end, ok := ctx.Deadline(); ok && !resume.Before(end) {
		return 0, false
	}
	return pause, true
}

func (r *retry) noteMoves() {
	if r.failover != nil {
		r.moves, _ = r.failover.counts()
		r.callsAhead = r.openCalls.Load()
	}
}

// reachesUntriedReplica counts a failed attempt. Failed replicas come last, so the first repeats each reach a new one.
func (r *retry) reachesUntriedReplica(now time.Time) bool {
	if r.failover == nil {
		return false
	}
	if r.attempts == 1 && now.Sub(r.triedLast) > recoveredAfter {
		r.tried = 0
	}
	r.tried++
	r.triedLast = now
	moves, replicas := r.failover.counts()
	return moves > r.moves && r.tried < replicas
}

// reset counts from the first attempt again, because the call made progress.
func (r *retry) reset() {
	r.attempts = 1
	r.failed = time.Time{}
	r.renewed = false
	if r.reporter != nil {
		r.reporter.recovered()
	}
}

// persist is for a watch that has begun, which must outlive a restart: attempts are no longer counted, and for an
// endless one their time is not either. A policy of one attempt still means no repeats.
func (r *retry) persist(endless bool) {
	if r.policy.AttemptsMax == 1 {
		return
	}
	r.policy.AttemptsMax = math.MaxInt
	if endless && r.reporter == nil {
		r.reporter = &troubleReporter{subject: "a watch"}
		r.policy.TimeMax = math.MaxInt64
	}
}

// persistUntil is for a wait for a lock whose last attempt, from began on, has reached a replica.
func (r *retry) persistUntil(waitEnd, began time.Time) {
	if r.policy.AttemptsMax == 1 || !began.Before(waitEnd) {
		return
	}
	r.waitEnd = waitEnd
	if r.now().Sub(began) > recoveredAfter {
		r.reset()
	}
}

func (r *retry) backoffAfter(failure *Error) time.Duration {
	if failure.RetryAfter != nil {
		return max(r.backoff(), *failure.RetryAfter)
	}
	return r.backoff()
}

func (r *retry) backoff() time.Duration {
	pause := r.policy.BackoffMin
	for n := 1; n < r.attempts && pause < r.policy.BackoffMax; n++ {
		pause *= 2
	}
	pause = min(pause, r.policy.BackoffMax)
	return time.Duration(float64(pause) * (1 - r.random()/2))
}

// note returns the error to report. When one attempt may have committed, a later one does not change that if it never
// reached the service or was refused before its request id was looked up: only an answer to the same request id settles
// the outcome.
func (r *retry) note(failure *Error) *Error {
	answered := failure.isAnswer() && !slices.Contains(beforeRequestID, failure.Code)
	if failure.Outcome == Unknown {
		r.unknown = failure
	} else if r.unknown != nil && !answered {
		failure.Outcome = Unknown
	}
	return failure
}
