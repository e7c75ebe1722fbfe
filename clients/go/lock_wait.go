package safefile

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// lockWait is the time that all attempts of a call together may wait for a lock.
type lockWait struct{ end time.Time }

func (c *conn) beginLockWait(request any) lockWait {
	wait := lockWaitOf(request)
	if _, ok := request.(*safefilev1.AcquireLockRequest); ok && wait == nil {
		// The length of the server's own wait is not known, so the client's deadline limits the repeats.
		wait = durationpb.New(c.deadline)
	}
	return lockWait{time.Now().Add(wait.AsDuration())}
}

func (w lockWait) rest() time.Duration { return max(0, time.Until(w.end)) }

// withRest returns the request for the next attempt.
func (w lockWait) withRest(request any) any {
	message, ok := request.(proto.Message)
	if !ok || lockWaitOf(request).AsDuration() <= 0 {
		return request
	}
	message = proto.Clone(message)
	wait, rest := lockWaitOf(message), durationpb.New(w.rest())
	wait.Seconds, wait.Nanos = rest.Seconds, rest.Nanos
	return message
}

// lockWaitOf returns nil when the request names no wait.
func lockWaitOf(request any) *durationpb.Duration {
	switch request := request.(type) {
	case interface {
		GetOptions() *safefilev1.MutationOptions
	}:
		return request.GetOptions().GetLockWait()
	case interface{ GetLockWait() *durationpb.Duration }:
		return request.GetLockWait()
	}
	return nil
}
