package safefile

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// updateQueues lets the updates of one path take turns, first in, first out. It only saves conflicts: the etag keeps
// an update correct that runs out of turn.
type updateQueues struct {
	mutex sync.Mutex
	byKey map[updateKey]*updateQueue
}

// updateKey has the lock, because its holder must not queue behind updates that wait for that lock.
type updateKey struct{ volume, path, lockID string }

type updateQueue struct {
	// Full while an update has the turn. A channel serves its blocked senders in order.
	turn      chan struct{}
	members   int
	successes atomic.Int64
}

// join returns the queue of a key, which is kept until leave is called.
func (q *updateQueues) join(key updateKey) (queue *updateQueue, leave func()) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if q.byKey == nil {
		q.byKey = map[updateKey]*updateQueue{}
	}
	if queue = q.byKey[key]; queue == nil {
		queue = &updateQueue{turn: make(chan struct{}, 1)}
		q.byKey[key] = queue
	}
	queue.members++
	return queue, func() {
		q.mutex.Lock()
		defer q.mutex.Unlock()
		if queue.members--; queue.members == 0 {
			delete(q.byKey, key)
		}
	}
}

// wait returns a function that passes the turn on, and may be called several times. It gives up when ctx ends, or when
// no update has succeeded for patience. Otherwise the updates of a locked path would time out one after the other.
func (q *updateQueue) wait(ctx context.Context, patience time.Duration) (pass func()) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A timer in the select below would cost the update its place each time.
	go func() {
		defer cancel()
		for seen := q.successes.Load(); sleep(ctx, patience) && q.successes.Load() > seen; {
			seen = q.successes.Load()
		}
	}()
	select {
	case q.turn <- struct{}{}:
		return sync.OnceFunc(func() { <-q.turn })
	case <-ctx.Done():
		return func() {}
	}
}
