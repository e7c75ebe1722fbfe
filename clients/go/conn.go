package safefile

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// conn adds the client's deadline, repeats and errors to every call. Generated stubs can use it, too.
type conn struct {
	pool *connectionPool
	// That of the first connection.
	failover *failover
	retry    RetryPolicy
	deadline time.Duration
	idle     time.Duration
	// Whether another token can be had when one was refused.
	renews bool
	// Called before that. May be nil.
	onRefused func()
	locks     *ownLocks
	// Whether the caller's dial options may have added an interceptor, a stats handler or a codec.
	mayKeepMessages bool
	// Closes the connection when no client, stub or stream refers to this conn any more.
	closeDropped runtime.Cleanup
	// The *HeldLock of each present leader, by its id.
	leads     sync.Map
	isClosing atomic.Bool
	// Makes another client with the same settings, for a release after Close.
	reopen func() (*Client, error)
}

// reusable returns a buffer like one whose message SendMsg has taken. gRPC has encoded the message by then, so the same
// buffer will do, unless tracing or the caller's own handlers may still look at it.
func (c *conn) reusable(sent []byte) []byte {
	if c.mayKeepMessages || grpc.EnableTracing {
		return make([]byte, len(sent), cap(sent))
	}
	return sent
}

// newRetry counts the attempts of a call.
func (c *conn) newRetry() *retry {
	found := newRetry(c.retry)
	found.renews, found.onRefused = c.renews, c.onRefused
	found.failover, found.openCalls = c.failover, &c.pool.first.openCalls
	found.noteMoves()
	return found
}

// Invoke makes a unary call, and repeats it while the service is UNAVAILABLE.
func (c *conn) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	message, ok := request.(proto.Message)
	if !ok {
		return c.invoke(ctx, method, request, answer, options)
	}
	message = underHeldLock(ctx, c.locks, message)
	return c.locks.explain(c.noticed(c.invoke(ctx, method, message, answer, options)), message)
}

func (c *conn) invoke(ctx context.Context, method string, request, answer any, options []grpc.CallOption) error {
	request, requestID := withRequestID(request)
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.deadlineOf(request))
		defer cancel()
	}
	retry, wait := c.newRetry(), c.beginLockWait(request)
	for {
		var sent sentMark
		began := time.Now()
		picked, done := c.pool.pick(ctx, method)
		err := picked.Invoke(context.WithValue(ctx, sentKey{}, &sent), method, request, answer, options...)
		done()
		if err == nil {
			return nil
		}
		failure := errorFrom(ctx, err).settle(requestID, sent.Load(), Unknown)
		if sent.Load() && failure.Code == codes.Unavailable {
			retry.persistUntil(wait.end, began)
		}
		if err := retry.after(ctx, failure, requestID); err != nil {
			return err
		}
		request = wait.withRest(request)
	}
}

// NewStream starts a stream. It is not repeated, because only its reader knows where to resume.
func (c *conn) NewStream(
	ctx context.Context, description *grpc.StreamDesc, method string, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	picked, done := c.pool.pick(ctx, method)
	options = append(slices.Clip(options), grpc.OnFinish(func(error) { done() }))
	stream, err := picked.NewStream(ctx, description, method, options...)
	if err != nil {
		done()
		return nil, errorFrom(ctx, err)
	}
	return &errorStream{stream, c}, nil
}

// treeDeadline is the default of a call that may move or delete a directory with 250,000 entries.
const treeDeadline = time.Hour

// deadlineOf adds the time that a request allows for waiting for a lock.
func (c *conn) deadlineOf(request any) time.Duration {
	_, isMove := request.(*safefilev1.MoveFileRequest)
	removal, _ := request.(*safefilev1.DeleteFileRequest)
	if (isMove || removal.GetRecursive()) && c.deadline == deadlineDefault {
		return treeDeadline
	}
	wait := lockWaitOf(request)
	if request, ok := request.(interface{ GetDrainWait() *durationpb.Duration }); ok {
		wait = request.GetDrainWait()
	}
	return c.deadline + max(0, wait.AsDuration())
}

// withRequestID returns the request with a request id, if it can have one. All attempts of a call share it. The id
// itself is returned only for changes, whose errors have an outcome.
func withRequestID(request any) (any, string) {
	message, ok := request.(proto.Message)
	if !ok {
		return request, ""
	}
	switch typed := request.(type) {
	case interface {
		GetOptions() *safefilev1.MutationOptions
	}:
		if typed.GetOptions().GetRequestId() == "" {
			message = proto.Clone(message)
			held := message.ProtoReflect()
			options := held.Mutable(held.Descriptor().Fields().ByName("options")).Message()
			setRequestID(options)
			request = message
			typed = message.(interface {
				GetOptions() *safefilev1.MutationOptions
			})
		}
		return request, typed.GetOptions().GetRequestId()
	case interface{ GetRequestId() string }:
		if typed.GetRequestId() == "" {
			message = proto.Clone(message)
			setRequestID(message.ProtoReflect())
			request = message
			typed = message.(interface{ GetRequestId() string })
		}
		// The other requests with an id change no file.
		switch request.(type) {
		case *safefilev1.StartRestoreRequest, *safefilev1.StartTreeJobRequest:
			return request, typed.GetRequestId()
		}
	}
	return request, ""
}

func setRequestID(message protoreflect.Message) {
	message.Set(message.Descriptor().Fields().ByName("request_id"), protoreflect.ValueOfString(newID()))
}

// newID makes a UUID of version 7. It begins with the time, by which a replica can tell that it is new.
func newID() string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(time.Now().UnixMilli())<<16)
	rand.Read(id[6:]) // It never fails.
	id[6] = id[6]&0x0f | 0x70
	id[8] = id[8]&0x3f | 0x80
	text := hex.EncodeToString(id[:])
	return text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]
}

// errorStream converts errors to *Error, except io.EOF.
type errorStream struct {
	grpc.ClientStream
	// Keeps the connection of a dropped client open.
	conn *conn
}

func (s *errorStream) Header() (metadata.MD, error) {
	found, err := s.ClientStream.Header()
	return found, s.typed(err)
}

func (s *errorStream) CloseSend() error          { return s.typed(s.ClientStream.CloseSend()) }
func (s *errorStream) SendMsg(message any) error { return s.typed(s.ClientStream.SendMsg(message)) }
func (s *errorStream) RecvMsg(message any) error { return s.typed(s.ClientStream.RecvMsg(message)) }

func (s *errorStream) typed(err error) error {
	runtime.KeepAlive(s.conn)
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return s.conn.noticed(errorFrom(s.Context(), err))
}

// sentMark records that a request was handed to a connection. Until then it cannot have had any effect.
type sentMark struct{ atomic.Bool }

type sentKey struct{}

// sentHandler gives a call its traceparent, and records where and whether it was sent.
type sentHandler struct{}

func (sentHandler) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	return traced(ctx)
}

func (sentHandler) HandleRPC(ctx context.Context, event stats.RPCStats) {
	switch event := event.(type) {
	case *stats.OutHeader:
		if call := openCallOf(ctx); call != nil {
			call.onStream(event.RemoteAddr)
		}
	case *stats.OutPayload:
		if sent, ok := ctx.Value(sentKey{}).(*sentMark); ok {
			sent.Store(true)
		}
	}
}

func (sentHandler) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (sentHandler) HandleConn(context.Context, stats.ConnStats)                       {}

// idleTimer ends a stream that makes no progress. Only the time spent waiting for the other side counts.
type idleTimer struct {
	expired atomic.Bool
	cancel  context.CancelFunc
}

// during runs step, and cancels the stream when it takes longer than limit.
func (t *idleTimer) during(limit time.Duration, step func() error) error {
	timer := time.AfterFunc(limit, func() {
		t.expired.Store(true)
		t.cancel()
	})
	defer timer.Stop()
	return step()
}
