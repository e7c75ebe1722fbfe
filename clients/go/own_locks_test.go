package safefile

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func TestChangesInsideALockUseIt(t *testing.T) {
	p, now := atReplica(t), LockWait(0)
	p.put("free", "moved")
	outer := []LockTarget{{Path: p.at("café"), Subtree: true}}
	must(0, p.Locks.With(t.Context(), outer, func(ctx context.Context, _ *HeldLock) error {
		return p.Locks.With(ctx, Paths(p.at("d/inner")), func(ctx context.Context, _ *HeldLock) error {
			must(p.Write(ctx, p.at("d/inner"), nil, now))
			must(p.UpdateText(ctx, p.at("café/a"), addX, Initial(""), now))
			must(p.Upload(ctx, p.at("café/b"), strings.NewReader("b"), now))
			must(p.Move(ctx, p.at("free"), p.at("café/c"), now))
			must(p.Transaction(ctx, new(Transaction).Write(p.at("other"), nil).Remove(p.at("café/b")), now))
			must(p.ChangeTree(ctx, new(TreeTransaction).Write(p.at("café/d"), []byte("d")), now))
			must(p.Pin(ctx, p.at("café/a"), 1))
			must(p.Remove(ctx, p.at("d"), Recursive(), now))
			request := &safefilev1.StartTreeJobRequest{Path: p.at("café"), Action: safefilev1.TreeJobAction_TREE_JOB_ACTION_DELETE}
			p.expect("café/c", "moved")
			if job := must(p.TreeJobs.Run(ctx, request, nil)); job.GetEndTime() == nil || job.GetError() != nil {
				t.Error(job)
			}
			return nil
		})
	}))
}

func TestAStartedJobOutlivesTheLock(t *testing.T) {
	p := atReplica(t)
	p.put("d/a", "a")
	var job *safefilev1.TreeJob
	must(0, p.Locks.With(t.Context(), []LockTarget{{Path: p.at("d"), Subtree: true}}, func(ctx context.Context, _ *HeldLock) error {
		job = must(p.TreeJobs.Start(ctx, &safefilev1.StartTreeJobRequest{Path: p.at("d"), Action: safefilev1.TreeJobAction_TREE_JOB_ACTION_DELETE}))
		must(p.Append(ctx, p.at("d/a"), []byte("b")))
		p.expect("d/a", "ab")
		return nil
	}))
	for state, err := range p.TreeJobs.Watch(t.Context(), job.GetJobId()) {
		job = must(state, err)
	}
	if job.GetEndTime() == nil || job.GetError() != nil {
		t.Error(job)
	}
}

func TestOtherCallsDoNotGetTheLockAndAreToldWhoHasIt(t *testing.T) {
	p, other, now := atReplica(t), atReplica(t), LockWait(0)
	ownLockIn := func(_ any, err error) string {
		t.Helper()
		found, _ := errors.AsType[*Error](err)
		if found == nil || found.Reason != "LOCK_TIMEOUT" || !strings.Contains(found.Message, found.Metadata["own_lock_id"]) {
			t.Fatal(err)
		}
		return found.Metadata["own_lock_id"]
	}
	targets := []LockTarget{{Path: p.at("a")}, {Path: p.at("shared"), Shared: true}}
	var afterwards context.Context
	must(0, p.Locks.With(t.Context(), targets, func(ctx context.Context, held *HeldLock) error {
		afterwards = context.WithoutCancel(ctx)
		for at, id := range []string{
			ownLockIn(p.Write(t.Context(), p.at("a"), nil, now)),
			ownLockIn(p.Upload(t.Context(), p.at("a"), strings.NewReader("a"), now)),
			ownLockIn(p.Write(ctx, p.at("shared"), nil, now)),
			ownLockIn(p.Locks.Acquire(ctx, Paths(p.at("a")), now)),
		} {
			if id != held.ID() {
				t.Errorf("call %d names the lock %q", at, id)
			}
		}
		if id := ownLockIn(other.Write(ctx, p.at("a"), nil, now)); id != "" {
			t.Errorf("another client names the lock %s", id)
		}
		must(other.Locks.Break(ctx, held.ID(), "a test"))
		if _, err := p.Write(ctx, p.at("a"), nil); !IsReason(err, safefilev1.ErrorReason_ERROR_REASON_LOCK_LOST) {
			t.Errorf("a write under a broken lock: %v", err)
		}
		_, err := p.Write(ctx, p.at("ab"), nil)
		expectLockLost(t, err)
		return nil
	}))
	_, err := p.Write(afterwards, p.at("a"), nil, now)
	expectLockLost(t, err)
}
