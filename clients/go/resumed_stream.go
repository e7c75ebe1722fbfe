package safefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// resumed yields the messages of a stream until it ends or ctx ends. When the service is UNAVAILABLE, for example
// because its replica drains, the stream resumes after the last message seen, on another replica if the address names
// several. Without positionOf, a stream that has begun is not repeated. An endless stream has heartbeats, so it also
// resumes when it falls silent, and it never gives up once it has begun.
func resumed[M any](
	ctx context.Context,
	conn *conn,
	from string,
	start func(ctx context.Context, position string) (grpc.ServerStreamingClient[M], error),
	positionOf func(*M) string,
	endless bool,
) iter.Seq2[*M, error] {
	return resumedAtMost(ctx, conn, from, start, positionOf, endless, math.MaxInt)
}

// streamOnce yields the messages of a stream that is repeated only before its first message.
func streamOnce[R, M any](
	ctx context.Context,
	conn *conn,
	method func(context.Context, R, ...grpc.CallOption) (grpc.ServerStreamingClient[M], error),
	request R,
) iter.Seq2[*M, error] {
	start := func(ctx context.Context, _ string) (grpc.ServerStreamingClient[M], error) {
		return method(ctx, request)
	}
	return resumed(ctx, conn, "", start, nil, false)
}

// resumedAtMost is resumed for a stream that resumes at most breaksMax times after a message.
func resumedAtMost[M any](
	ctx context.Context,
	conn *conn,
	from string,
	start func(ctx context.Context, position string) (grpc.ServerStreamingClient[M], error),
	positionOf func(*M) string,
	endless bool,
	breaksMax int,
) iter.Seq2[*M, error] {
	if endless {
		ctx = context.WithValue(ctx, endlessKey{}, true)
	}
	return func(yield func(*M, error) bool) {
		retry := conn.newRetry()
		position, canResume, begun := from, true, 0
		// Returns true when the stream has ended, or the caller wants no more messages.
		attempt := func() (bool, error) {
			ctx, cancel := context.WithCancelCause(ctx)
			defer cancel(nil)
			idle := idleTimer{cancel: func() { cancel(silenceError(conn.idle)) }}
			stream, err := start(ctx, position)
			if err != nil {
				return false, err
			}
			for breaks := begun; ; {
				var message *M
				receive := func() (err error) {
					message, err = stream.Recv()
					return err
				}
				if endless {
					err = idle.during(conn.idle, receive)
				} else {
					err = receive()
				}
				if err != nil && idle.expired.Load() {
					return false, silent(conn.idle)
				}
				if errors.Is(err, io.EOF) {
					return true, nil
				}
				if err != nil {
					return false, err
				}
				begun = breaks + 1
				if canResume = positionOf != nil && breaks < breaksMax; canResume {
					position = positionOf(message)
				}
				retry.persist(endless)
				retry.reset()
				if !yield(message, nil) {
					return true, nil
				}
			}
		}
		for {
			done, err := attempt()
			if done {
				return
			}
			if !canResume {
				yield(nil, errorFrom(ctx, err))
				return
			}
			if err := retry.after(ctx, errorFrom(ctx, err), ""); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

func silent(idle time.Duration) *Error {
	message := fmt.Sprintf("The replica sent nothing for %s, not even a heartbeat.", idle)
	return &Error{Code: codes.Unavailable, Message: message, Metadata: map[string]string{}}
}
