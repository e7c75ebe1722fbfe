package safefile

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A balancer may give a new connection to a silent replica. So a connection to the only address is begun again this
// often, each time after connectPatience. The last one gets the whole connectTimeout.
const (
	reconnectsMax   = 3
	connectPatience = 2 * time.Second
)

// A busy client would otherwise open a connection for each call that its only replica refuses.
const leavePause = 250 * time.Millisecond

// failover keeps a client at one replica while that works, and moves it to the next one when a call is UNAVAILABLE or
// the replica is silent.
//
// The picker assigns each openCall to a subchannel. When the call fails, leave puts that replica last and begins a new
// generation. replicaResolver hands the new order to pick_first, which connects anew. Calls wait in the picker
// meanwhile. A single address gets a new connection in the same way, because it may be that of a balancer.
type failover struct {
	silence *silenceDetector
	// Asks the resolver to look the name up again.
	lookups chan struct{}
	// Ends when the client is closed.
	closed     context.Context
	markClosed context.CancelFunc
	// The replicas in any order. The silenceDetector reads them under its own mutex, and so cannot take this one.
	known atomic.Pointer[[]string]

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
	// When the last failover was.
	left time.Time
	// How many connections were given up since the last call was sent.
	reconnects int
}

func newFailover() *failover {
	f := &failover{lookups: make(chan struct{}, 1)}
	f.silence = newSilenceDetector(f)
	f.closed, f.markClosed = context.WithCancel(context.Background())
	f.known.Store(new([]string))
	return f
}

func (f *failover) close() {
	f.markClosed()
	f.silence.close()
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
		f.known.Store(&found)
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
	f.present, f.reconnects = to, 0
	call.at.Store(to)
	f.silence.add(call)
	return true
}

// leave does nothing when the client has left that subchannel already, so calls that fail together cause one failover.
func (f *failover) leave(failed *subchannel) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if failed != f.present || !f.hasAlternative(failed) && time.Since(f.left) < leavePause {
		return
	}
	f.left = time.Now()
	f.lookUpAgain()
	if at := slices.Index(f.replicas, failed.address.Addr); at >= 0 {
		f.replicas = append(slices.Delete(f.replicas, at, at+1), failed.address.Addr)
	}
	f.present = nil
	f.generation++
	f.moves++
	notify(f.changed)
}

// onSlowConnection is called when a connection of that generation has not been completed within connectPatience.
func (f *failover) onSlowConnection(generation int) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.lookUpAgain()
	if generation == f.generation && len(f.replicas) == 1 && f.reconnects < reconnectsMax {
		f.present = nil
		f.reconnects++
		f.generation++
		notify(f.changed)
	}
}

func (f *failover) lookUpAgain() { notify(f.lookups) }

func (f *failover) hasAlternative(to *subchannel) bool {
	return slices.ContainsFunc(*f.known.Load(), func(address string) bool { return address != to.address.Addr })
}

// notify adds a notification, unless one is pending.
func notify(notifications chan<- struct{}) {
	select {
	case notifications <- struct{}{}:
	default:
	}
}
