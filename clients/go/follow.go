package safefile

import (
	"context"
	"errors"
	"io"
	"iter"

	"google.golang.org/grpc"
)

// follow yields the messages of a stream until it ends or ctx ends. When the service is UNAVAILABLE, for example
// because its replica drains, the stream resumes after the last message seen, on another replica if the address names
// several. Each message resets the count of attempts. Without positionOf, a stream that has begun is not repeated.
func follow[M any](
	ctx context.Context,
	conn *conn,
	from string,
	start func(ctx context.Context, position string) (grpc.ServerStreamingClient[M], error),
	positionOf func(*M) string,
) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		retry := conn.newRetry()
		position, canResume := from, true
		// Returns true when the stream has ended, or the caller wants no more messages.
		attempt := func() (bool, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			stream, err := start(ctx, position)
			if err != nil {
				return false, err
			}
			for {
				message, err := stream.Recv()
				if errors.Is(err, io.EOF) {
					return true, nil
				}
				if err != nil {
					return false, err
				}
				if canResume = positionOf != nil; canResume {
					position = positionOf(message)
				}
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
