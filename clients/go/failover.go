package safefile

import (
	"slices"
	"sync"
)

// failover keeps a client at one replica while that works, and moves it to the next one when a call is UNAVAILABLE or
// the replica is silent.
//
// The picker assigns each openCall to a subchannel. When the call fails, leave puts that replica last and begins a new
// generation. replicaResolver hands the new order to pick_first, which connects anew. Calls wait in the picker
// meanwhile.
type failover struct {
	silence *silenceDetector
	// Asks the resolver to look the name up again.
	lookups chan struct{}

	mutex sync.Mutex
	// Tells the resolver that the order has changed.
	changed chan struct{}
	// The addresses in the order of connecting. The most recent failure is last.
	replicas   []string
	generation int
	// Where the last call went. Nil after a failover.
	present *subchannel
	// How often the client has left a replica, by a failover or after a closed connection.
	moves int
}

func newFailover() *failover {
	f := &failover{lookups: make(chan struct{}, 1)}
	f.silence = newSilenceDetector(f.leave)
	return f
}

// subscribe returns the notifications for a new resolver. There is none before a replica is known.
func (f *failover) subscribe() <-chan struct{} {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.changed = make(chan struct{}, 1)
	if len(f.replicas) > 0 {
		notify(f.changed)
	}
	return f.changed
}

// setReplicas keeps the order of the known replicas. New ones have not failed, so they come first.
func (f *failover) setReplicas(found []string) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	var replicas []string
	for _, address := range found {
		if !slices.Contains(replicas, address) {
			replicas = append(replicas, address)
		}
	}
	rank := func(address string) int { return slices.Index(f.replicas, address) }
	slices.SortStableFunc(replicas, func(a, b string) int { return rank(a) - rank(b) })
	if !slices.Equal(replicas, f.replicas) {
		f.replicas = replicas
		notify(f.changed)
	}
}

func (f *failover) order() (replicas []string, generation int) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return slices.Clone(f.replicas), f.generation
}

func (f *failover) counts() (moves, replicas int) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return f.moves, len(f.replicas)
}

// assign records where a call goes. It returns false when the client has left that subchannel.
func (f *failover) assign(call *openCall, to *subchannel, generation int) bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if generation != f.generation {
		return false
	}
	if f.present != nil && f.present != to {
		f.moves++
	}
	f.present = to
	call.at.Store(to)
	if f.hasAlternative(to) {
		f.silence.add(call)
	}
	return true
}

// leave does nothing when the client has left that subchannel already, so calls that fail together cause one failover.
func (f *failover) leave(failed *subchannel) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if failed != f.present {
		return
	}
	// A name that had one address may have more by now.
	notify(f.lookups)
	if !f.hasAlternative(failed) {
		return
	}
	if at := slices.Index(f.replicas, failed.address.Addr); at >= 0 {
		f.replicas = append(slices.Delete(f.replicas, at, at+1), failed.address.Addr)
	}
	f.present = nil
	f.generation++
	f.moves++
	notify(f.changed)
}

func (f *failover) hasAlternative(to *subchannel) bool {
	return slices.ContainsFunc(f.replicas, func(address string) bool { return address != to.address.Addr })
}

// notify adds a notification, unless one is pending.
func notify(notifications chan<- struct{}) {
	select {
	case notifications <- struct{}{}:
	default:
	}
}
