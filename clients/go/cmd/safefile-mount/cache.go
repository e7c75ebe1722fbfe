package main

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// A program that gets a signal waits this much longer. Few expect EINTR from a file, so a short call runs to its end.
const interruptGrace = 2 * time.Second

// cache keeps the values that were used last, up to a size. Those who want the same value share one fetch. It keeps no
// error.
type cache[K comparable, V any] struct {
	bytesMax int
	lifetime time.Duration

	mutex sync.Mutex
	slots map[K]*slot[K, V]
	// The filled slots, the last used one first.
	order list.List
	bytes int
}

// slot is a value that has come, or is on its way.
type slot[K comparable, V any] struct {
	pending[V]
	key K
	// These are set once it is filled.
	place    *list.Element
	bytes    int
	filledAt time.Time
}

func newCache[K comparable, V any](bytesMax int, lifetime time.Duration) *cache[K, V] {
	return &cache[K, V]{bytesMax: bytesMax, lifetime: lifetime, slots: map[K]*slot[K, V]{}}
}

// claim returns the slot of a key. If that is new, the caller must fill it.
func (c *cache[K, V]) claim(key K) (found *slot[K, V], isNew bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if found = c.used(key); found != nil {
		return found, false
	}
	found = &slot[K, V]{key: key, pending: pending[V]{done: make(chan struct{})}}
	c.slots[key] = found
	return found, true
}

// has reports whether a value has come, or is on its way.
func (c *cache[K, V]) has(key K) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.used(key) != nil
}

// peek returns a value that has come.
func (c *cache[K, V]) peek(key K) (value V, ok bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if found := c.used(key); found != nil && found.place != nil {
		return found.value, true
	}
	return value, false
}

func (c *cache[K, V]) fill(filled *slot[K, V], value V, bytes int, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	filled.value, filled.err = value, err
	close(filled.done)
	if err != nil || bytes > c.bytesMax {
		delete(c.slots, filled.key)
		return
	}
	filled.place, filled.bytes, filled.filledAt = c.order.PushFront(filled), bytes, time.Now()
	for c.bytes += bytes; c.bytes > c.bytesMax; {
		c.drop(c.order.Back().Value.(*slot[K, V]))
	}
}

func (c *cache[K, V]) used(key K) *slot[K, V] {
	found := c.slots[key]
	if found == nil || found.place == nil {
		return found
	}
	if time.Since(found.filledAt) > c.lifetime {
		c.drop(found)
		return nil
	}
	c.order.MoveToFront(found.place)
	return found
}

func (c *cache[K, V]) drop(old *slot[K, V]) {
	c.order.Remove(old.place)
	c.bytes -= old.bytes
	delete(c.slots, old.key)
}

// pending is the result of a fetch, which goes on when those who wait for it leave.
type pending[V any] struct {
	done  chan struct{}
	value V
	err   error
}

// wait takes the context of a request of the kernel, which ends when its program gets a signal.
func (p *pending[V]) wait(request context.Context) (none V, err error) {
	select {
	case <-p.done:
		return p.value, p.err
	case <-request.Done():
	}
	select {
	case <-p.done:
		return p.value, p.err
	case <-time.After(interruptGrace):
		return none, errInterrupted
	}
}

// await runs a fetch that nobody shares.
func await[V any](request context.Context, fetch func(context.Context) (V, error)) (V, error) {
	result := pending[V]{done: make(chan struct{})}
	go func() {
		result.value, result.err = fetch(context.Background())
		close(result.done)
	}()
	return result.wait(request)
}
