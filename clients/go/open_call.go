package safefile

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A send that takes this long has waited for the replica to take earlier messages.
const blockedAfter = 20 * time.Millisecond

// openCall is one attempt of a call. The innermost interceptors make it, and report its messages and end to failover.
type openCall struct {
	failover *failover
	ctx      context.Context
	cancel   context.CancelCauseFunc
	// Nil until the picker has chosen a replica.
	at atomic.Pointer[subchannel]
	// Tells that subchannel that the call has its stream.
	started atomic.Pointer[func()]
}

type openCallKey struct{}

func openCallOf(ctx context.Context) *openCall {
	call, _ := ctx.Value(openCallKey{}).(*openCall)
	return call
}

func (f *failover) open(ctx context.Context) *openCall {
	call := &openCall{failover: f}
	call.ctx, call.cancel = context.WithCancelCause(context.WithValue(ctx, openCallKey{}, call))
	return call
}

func (f *failover) interceptUnary(
	ctx context.Context, method string, request, answer any,
	conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	call := f.open(ctx)
	var headers metadata.MD
	err := invoke(call.ctx, method, request, answer, conn, append(slices.Clip(options), grpc.Header(&headers))...)
	if err == nil {
		err = checkVersion(method, headers)
	}
	return call.end(err)
}

func (f *failover) interceptStream(
	ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	start grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	call := f.open(ctx)
	// This also reports the end of a stream that its reader cancels and never reads again.
	options = append(slices.Clip(options), grpc.OnFinish(func(err error) { _ = call.end(err) }))
	stream, err := start(call.ctx, description, conn, method, options...)
	if err != nil {
		return nil, call.end(err)
	}
	open := &openStream{ClientStream: stream, call: call, method: method}
	// A download that is dropped without Close would keep its stream for as long as the server waits.
	runtime.AddCleanup(open, func(cancel context.CancelCauseFunc) { cancel(nil) }, call.cancel)
	return open, nil
}

// onStream is called when gRPC has made the stream of the call, on a connection to that address.
func (c *openCall) onStream(address net.Addr) {
	if started := c.started.Load(); started != nil {
		(*started)()
	}
	if peer, ok := address.(*net.TCPAddr); ok && c.at.Load() != nil {
		c.at.Load().peer.Store(peer)
	}
}

// end returns the error for the caller. It may be called several times.
func (c *openCall) end(err error) error {
	defer c.cancel(nil)
	at := c.at.Load()
	if at == nil {
		return err
	}
	code := codes.OK
	if err != nil {
		code = statusOf(err).Code
	}
	if silence, ok := errors.AsType[silenceError](context.Cause(c.ctx)); ok && code == codes.Canceled {
		code = codes.Unavailable
		err = status.Errorf(code, "The replica at %s %v.", at.address.Addr, silence)
	}
	c.failover.silence.remove(c, code != codes.Canceled && code != codes.DeadlineExceeded)
	if code == codes.Unavailable {
		c.failover.leave(at)
	}
	return err
}

type openStream struct {
	grpc.ClientStream
	call   *openCall
	method string
	// Whether a message has come from a replica that is not too old.
	isCurrent bool
}

func (s *openStream) SendMsg(message any) error {
	began := time.Now()
	err := s.ClientStream.SendMsg(message)
	if err == nil && time.Since(began) > blockedAfter {
		s.call.failover.silence.heard(s.call.at.Load())
	}
	return s.checked(err)
}

func (s *openStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil {
		s.call.failover.silence.heard(s.call.at.Load())
	}
	if err == nil && !s.isCurrent {
		// After a message, the headers are there.
		headers, _ := s.Header()
		err = checkVersion(s.method, headers)
		s.isCurrent = err == nil
	}
	return s.checked(err)
}

func (s *openStream) checked(err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return s.call.end(err)
}
