package safefile

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func expectLockLost(t *testing.T, err error) {
	t.Helper()
	if !IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_LOST) {
		t.Errorf("found %v, not LOCK_LOST", err)
	}
}

func TestOnlyALostLockFencesWorkThatOutlivesIt(t *testing.T) {
	p := atReplica(t)
	var ctx context.Context
	_ = p.Locks.With(t.Context(), Paths(p.at("leader")), func(inner context.Context, held *HeldLock) error {
		ctx = context.WithoutCancel(inner)
		must(p.Locks.Break(t.Context(), held.ID(), "a test"))
		p.put("d/a", "other work")
		return nil
	})
	fenced := func(_ any, err error) {
		t.Helper()
		expectLockLost(t, err)
	}
	fenced(p.Write(ctx, p.at("d/a"), nil))
	fenced(p.Pin(ctx, p.at("d/a"), 1))
	fenced(p.ChangeTree(ctx, new(TreeTransaction).Remove(p.at("d/a"))))
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	must(0, errors.Join(writer.WriteHeader(&tar.Header{Name: "a", Mode: 0o644}), writer.Close()))
	fenced(p.ImportTree(ctx, &safefilev1.ImportHeader{Path: p.at("d")}, &archive))
	fenced(p.TreeJobs.Start(ctx, &safefilev1.StartTreeJobRequest{
		Path: p.at("d"), Action: safefilev1.TreeJobAction_TREE_JOB_ACTION_DELETE,
	}))
	fenced(safefilev1.NewFileOpsServiceClient(p.Conn()).WriteFile(ctx, &safefilev1.WriteFileRequest{Path: p.at("d/a")}))
	p.expect("d/a", "other work")
	must(0, p.Locks.With(ctx, Paths(p.at("leader")), func(inner context.Context, _ *HeldLock) error {
		ctx = context.WithoutCancel(inner)
		_, err := p.Write(inner, p.at("d/a"), []byte("next round"))
		return err
	}))
	must(p.Write(ctx, p.at("leader"), nil))
}

func TestALossDuringAChangeLeavesItsOutcomeUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := keeperOfLocks(2*time.Second, 1, failure(codes.Aborted, "LOCK_LOST", nil))
		s.write = func(ctx context.Context, _ *safefilev1.WriteFileRequest) (*safefilev1.WriteFileResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		client := s.client(t)
		expectLockLost(t, client.Locks.With(t.Context(), Paths("a"), func(ctx context.Context, _ *HeldLock) error {
			for _, outcome := range []Outcome{Unknown, NotCommitted} {
				_, err := client.Write(ctx, "b", nil)
				found, _ := errors.AsType[*Error](err)
				if found.Reason != "LOCK_LOST" || found.Outcome != outcome || !errors.Is(err, context.Canceled) {
					t.Errorf("found %v with %s, want %s", err, found.Outcome, outcome)
				}
			}
			return nil
		}))
	})
}

func TestAnUnansweredRenewalDoesNotCostTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, renewed, _ := keeperOfLocks(30*time.Second, 99, nil)
		renew := s.renew
		s.renew = func(request *safefilev1.RenewLockRequest) (*safefilev1.RenewLockResponse, error) {
			if renewed.CompareAndSwap(1, 2) {
				<-t.Context().Done()
			}
			return renew(request)
		}
		must(0, s.client(t).Locks.With(t.Context(), Paths("a"), func(context.Context, *HeldLock) error {
			time.Sleep(time.Minute)
			return nil
		}))
	})
}
