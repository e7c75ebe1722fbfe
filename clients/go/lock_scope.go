package safefile

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// heldKey is the key of the []*HeldLock of one client in a context, the innermost first.
type heldKey struct{ of *ownLocks }

// awaitedKey marks the context of a call that waits for the end of the job that it starts.
type awaitedKey struct{}

// scope returns the locks of this client that ctx carries, the innermost first. A lost lock stays among them, so that a
// change fails instead of going on without it.
func (o *ownLocks) scope(ctx context.Context) []*HeldLock {
	carried, _ := ctx.Value(heldKey{o}).([]*HeldLock)
	return slices.DeleteFunc(slices.Clone(carried), func(held *HeldLock) bool { return held.isReleased.Load() })
}

// carry returns a context whose changes the lock fences. A goroutine that outlives the block of a lost lock may take a
// new one, as a leader does for its next round. The old lock then no longer fences it.
func (o *ownLocks) carry(ctx context.Context, held *HeldLock) context.Context {
	outer := slices.DeleteFunc(o.scope(ctx), func(outer *HeldLock) bool { return outer.ending.Err() != nil })
	return context.WithValue(ctx, heldKey{o}, append([]*HeldLock{held}, outer...))
}

// underHeldLock returns the request with the ids of the locks in ctx. steps are the parts of the request that travel in
// other messages.
func underHeldLock[M proto.Message](ctx context.Context, o *ownLocks, request M, steps ...proto.Message) M {
	scope := o.scope(ctx)
	if len(scope) == 0 {
		return request
	}
	request = proto.CloneOf(request)
	lockID, fencingLockIDs := lockFieldsOf(request)
	if lockID == nil {
		return request
	}
	use := lockUseOf(request)
	scope = slices.DeleteFunc(scope, func(held *HeldLock) bool { return !use.isOnVolumeOf(held.lock) })
	if use.takesLock && *lockID == "" && (!use.isJob || ctx.Value(awaitedKey{}) != nil) {
		*lockID = passedLockID(scope, pathsOf(request, steps))
	}
	for _, held := range scope {
		if fencingLockIDs != nil && held.ID() != *lockID && !slices.Contains(*fencingLockIDs, held.ID()) {
			*fencingLockIDs = append(*fencingLockIDs, held.ID())
		}
	}
	return request
}

// lockFieldsOf returns the fields in which a request names locks, or nil for those that it lacks.
func lockFieldsOf(request proto.Message) (lockID *string, fencingLockIDs *[]string) {
	switch typed := request.(type) {
	case interface {
		GetOptions() *safefilev1.MutationOptions
	}:
		// This creates the options if the request has none.
		message := request.ProtoReflect()
		message.Mutable(message.Descriptor().Fields().ByName("options"))
		return &typed.GetOptions().LockId, &typed.GetOptions().FencingLockIds
	case *safefilev1.StartRestoreRequest:
		return &typed.LockId, &typed.FencingLockIds
	case *safefilev1.ImportHeader:
		return &typed.LockId, &typed.FencingLockIds
	case *safefilev1.StartTreeJobRequest:
		return &typed.LockId, &typed.FencingLockIds
	case *safefilev1.CreateSnapshotRequest:
		return &typed.LockId, nil
	}
	return nil, nil
}

// passedLockID chooses the lock_id of a change: the innermost lock that it would otherwise wait for, or else the
// innermost one without a shared path. A change that passed a shared lock could alter what that lock keeps unchanged.
func passedLockID(scope []*HeldLock, paths []string) string {
	for _, held := range scope {
		if overlap(held.lock, paths, false) != nil {
			return held.ID()
		}
	}
	for _, held := range scope {
		if !slices.ContainsFunc(held.lock.GetTargets(), isShared) {
			return held.ID()
		}
	}
	return ""
}
