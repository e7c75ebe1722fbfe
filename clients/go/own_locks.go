package safefile

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// ownLocks are the client locks that one client has acquired. A change gets the lock that its context carries. Any other
// call that waits for one of them in vain gets an error that says so.
type ownLocks struct {
	mutex sync.Mutex
	byID  map[string]ownLock
	// Those that the client renews, until they are released or lost.
	held map[string]*HeldLock
}

func newOwnLocks() *ownLocks {
	return &ownLocks{byID: map[string]ownLock{}, held: map[string]*HeldLock{}}
}

type ownLock struct {
	*safefilev1.Lock
	ends time.Time
}

// note records a lock that was acquired or renewed, and forgets those that have expired.
func (o *ownLocks) note(lock *safefilev1.Lock) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	now := time.Now()
	if _, known := o.byID[lock.GetLockId()]; !known {
		maps.DeleteFunc(o.byID, func(_ string, own ownLock) bool { return own.ends.Before(now) })
	}
	o.byID[lock.GetLockId()] = ownLock{lock, now.Add(lock.GetRemaining().AsDuration())}
}

func (o *ownLocks) forget(lockID string) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	delete(o.byID, lockID)
}

func (o *ownLocks) addHeld(held *HeldLock) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.held[held.ID()] = held
}

// takeHeld forgets a held lock and returns it. Nil when there is none.
func (o *ownLocks) takeHeld(lockID string) *HeldLock {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	held := o.held[lockID]
	delete(o.held, lockID)
	return held
}

// explain adds to a LOCK_TIMEOUT that this client holds a lock on a path of the request.
func (o *ownLocks) explain(err error, request proto.Message, steps ...proto.Message) error {
	failure, ok := errors.AsType[*Error](err)
	if !ok || failure.Reason != "LOCK_TIMEOUT" {
		return err
	}
	use, paths := lockUseOf(request), pathsOf(request, steps)
	o.mutex.Lock()
	defer o.mutex.Unlock()
	for id, own := range o.byID {
		target := overlap(own.Lock, paths, true)
		if target == nil || !use.isOnVolumeOf(own.Lock) || id == use.lockID || own.ends.Before(time.Now()) {
			continue
		}
		advice := "If this call belongs to its holder, make it with the context of Locks.With, or give UnderLock."
		if use.lockID != "" {
			advice = "A call can use only one lock, so acquire its paths together."
		} else if !use.takesLock || target.GetMode() == safefilev1.LockMode_LOCK_MODE_SHARED {
			advice = "Release it first."
		}
		failure.Message += fmt.Sprintf(" This client itself holds the lock %s on %q. %s", id, target.GetPath(), advice)
		failure.Metadata["own_lock_id"] = id
		break
	}
	return err
}

// lockUse is how a request deals with client locks.
type lockUse struct {
	volume    string
	takesLock bool
	lockID    string
	// A job outlasts its call and fails when its lock ends. So it takes a lock without being told only if the caller
	// waits for its end.
	isJob bool
}

func lockUseOf(request proto.Message) (use lockUse) {
	if named, ok := request.(interface{ GetVolume() string }); ok {
		use.volume = named.GetVolume()
	}
	switch request := request.(type) {
	case *safefilev1.PinRevisionRequest:
		// It has the options of a change, and refuses a lock.
	case interface {
		GetOptions() *safefilev1.MutationOptions
	}:
		use.takesLock, use.lockID = true, request.GetOptions().GetLockId()
	case *safefilev1.CreateSnapshotRequest:
		use.takesLock, use.lockID = true, request.GetLockId()
	case *safefilev1.StartRestoreRequest:
		use.takesLock, use.lockID, use.isJob = true, request.GetLockId(), true
	case *safefilev1.StartTreeJobRequest:
		use.takesLock, use.lockID, use.isJob = true, request.GetLockId(), true
	}
	return use
}

func (u lockUse) isOnVolumeOf(lock *safefilev1.Lock) bool {
	return u.volume == "" || u.volume == lock.GetVolume()
}

func isShared(held *safefilev1.HeldTarget) bool {
	return held.GetTarget().GetMode() == safefilev1.LockMode_LOCK_MODE_SHARED
}

// overlap returns the target of the lock that covers one of the paths, or lies below one. Nil when there is none.
func overlap(lock *safefilev1.Lock, paths []string, alsoShared bool) *safefilev1.LockTarget {
	for _, held := range lock.GetTargets() {
		target := held.GetTarget()
		if isShared(held) && !alsoShared {
			continue
		}
		locked, isTree := target.GetPath(), target.GetScope() == safefilev1.LockScope_LOCK_SCOPE_SUBTREE
		for _, path := range paths {
			if path == locked || isTree && isBelow(path, locked) || isBelow(locked, path) {
				return target
			}
		}
	}
	return nil
}

func isBelow(path, directory string) bool {
	rest, ok := strings.CutPrefix(path, directory)
	return ok && (directory == "" || strings.HasPrefix(rest, "/"))
}

// pathsOf returns the paths and target paths of a request and its steps.
func pathsOf(request proto.Message, steps []proto.Message) (paths []string) {
	// A restore to another path does not change its source.
	if restore, ok := request.(*safefilev1.StartRestoreRequest); ok && restore.GetTargetPath() != "" {
		return []string{restore.GetTargetPath()}
	}
	var visit func(protoreflect.Message)
	visit = func(message protoreflect.Message) {
		// An empty path is the root, and Range leaves it out.
		if field := message.Descriptor().Fields().ByName("path"); field != nil {
			paths = append(paths, message.Get(field).String())
		}
		message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
			switch {
			case field.Name() == "target_path":
				paths = append(paths, value.String())
			case field.Message() == nil || field.IsMap():
			case field.IsList():
				for at := range value.List().Len() {
					visit(value.List().Get(at).Message())
				}
			default:
				visit(value.Message())
			}
			return true
		})
	}
	visit(request.ProtoReflect())
	for _, step := range steps {
		visit(step.ProtoReflect())
	}
	return paths
}
