package safefile

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func TestEachAttemptWaitsForTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &script{acquire: func(request *safefilev1.AcquireLockRequest) (*safefilev1.AcquireLockResponse, error) {
			wait := request.GetLockWait().AsDuration()
			if time.Sleep(min(wait, 7*time.Second)); wait > 7*time.Second {
				return nil, failure(codes.Unavailable, "REPLICA_DRAINING", nil)
			}
			return nil, failure(codes.Aborted, "LOCK_TIMEOUT", nil)
		}}
		began := time.Now()
		_, err := server.client(t).Locks.Acquire(t.Context(), Paths("a"), LockWait(time.Minute))
		if !errors.Is(err, reasonError("LOCK_TIMEOUT")) || time.Since(began) != time.Minute {
			t.Errorf("ended after %s with %v", time.Since(began), err)
		}
	})
}
