package safefile

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
)

// loop decides which errors Lead and Follow outlast, reports them, and pauses. See "Trouble" in CONTRACT.md.
type loop struct {
	conn     *conn
	reporter troubleReporter
	pauses   *retry
	// The service has accepted a request, so later errors are no mistakes of the caller.
	isRunning bool
	// There was a failure since the last call of recovered.
	isFailing   bool
	recoveredAt time.Time
}

func (c *conn) newLoop(verb, path string, s *settings) *loop {
	reporter := troubleReporter{subject: fmt.Sprintf("%s of %q", verb, path), handle: s.onTrouble}
	return &loop{conn: c, reporter: reporter, pauses: c.newRetry()}
}

// after pauses after an error that may pass, and returns nil. Otherwise it returns the error that ends the loop.
func (l *loop) after(ctx context.Context, err error, isUrgent bool) error {
	if err := l.ended(ctx); err != nil {
		return err
	}
	failure := errorFrom(ctx, err)
	// A deadlock would come again, because the caller keeps its other locks.
	if failure.Reason == "LOCK_DEADLOCK" || !l.isRunning && !failure.isTransient() {
		return err
	}
	// A replica ends each watch in this way when its credentials are due for a check.
	isRoutine := !l.isFailing && failure.Code == codes.Unavailable && failure.Reason == "UNAUTHENTICATED"
	if isRoutine || !l.isFailing && time.Since(l.recoveredAt) >= recoveredAfter {
		l.pauses.reset()
	}
	l.isFailing = true
	if !isRoutine {
		l.reporter.failed(failure, isUrgent)
	}
	pause := l.pauses.backoff() + l.pauses.spread(failure)
	if failure.RetryAfter != nil {
		// The sum keeps the jitter when the server gives all callers the same delay.
		pause += *failure.RetryAfter
	}
	l.pauses.attempts++
	l.pauses.sleep(ctx, pause)
	return l.ended(ctx)
}

func (l *loop) recovered() {
	if l.isFailing {
		l.recoveredAt = time.Now()
	}
	l.isRunning, l.isFailing = true, false
	l.reporter.recovered()
}

// ended returns an error once ctx has ended or the client is being closed.
func (l *loop) ended(ctx context.Context) error {
	if ctx.Err() != nil {
		return endedBy(ctx)
	}
	if l.conn.isClosing.Load() {
		return &Error{Code: codes.Canceled, Message: "The client was closed.", Metadata: map[string]string{}}
	}
	return nil
}

type oneAttemptKey struct{}

// withOneAttempt marks the requests of a loop, which repeats them by itself so that it sees each failure.
func withOneAttempt(ctx context.Context) context.Context {
	return context.WithValue(ctx, oneAttemptKey{}, true)
}

func hasOneAttempt(ctx context.Context) bool { return ctx.Value(oneAttemptKey{}) != nil }
