package safefile

import (
	"context"
	"sync"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// stateReceiver receives the states of a tree in the background, so that a slow caller skips to the newest one. Its
// first failure ends it.
type stateReceiver struct {
	client   *Client
	settings *settings
	tree     *followedTree
	cancel   context.CancelFunc
	changed  chan struct{}
	// The service has said that it watches the tree.
	isWatched bool

	mutex sync.Mutex
	// A state has come after isWatched was set.
	isCurrent bool
	failure   error
}

func (c *Client) receiveStates(ctx context.Context, s *settings, tree *followedTree) *stateReceiver {
	r := &stateReceiver{client: c, settings: s, tree: tree, changed: make(chan struct{}, 1)}
	ctx, r.cancel = context.WithCancel(ctx)
	go func() {
		err := r.receive(ctx)
		_ = r.publish(func() error { return err })
	}()
	return r
}

// next waits until a state has come since it last returned.
func (r *stateReceiver) next() (isCurrent bool, err error) {
	<-r.changed
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.isCurrent, r.failure
}

func (r *stateReceiver) end() {
	if r != nil {
		r.cancel()
	}
}

func (r *stateReceiver) publish(change func() error) error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.failure, r.isCurrent = change(), r.isWatched
	notify(r.changed)
	return r.failure
}

// receive returns the failure that has ended the stream.
func (r *stateReceiver) receive(ctx context.Context) error {
	request := r.tree.request(r.settings)
	request.Follow = true
	start := func(ctx context.Context, _ string) (grpc.ServerStreamingClient[safefilev1.ReadFilesResponse], error) {
		return r.client.files.ReadFiles(ctx, request)
	}
	parts := &stateParts{request: request}
	for message, err := range resumed(ctx, r.client.conn, "", start, nil, true) {
		if err == nil {
			r.isWatched = r.isWatched || message.GetTrailer() == nil && len(message.GetEntries()) == 0
			err = parts.add(message)
		}
		if err == nil && parts.trailer != nil {
			err = r.publish(func() error { return r.tree.apply(parts) })
			parts = &stateParts{request: request}
		}
		if err != nil {
			return err
		}
	}
	if len(parts.entries) > 0 {
		return damagedState("was cut short")
	}
	return broken("The replica has ended the stream of states.")
}
