package safefile

import (
	"context"
	"iter"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Follow yields the state of a tree, and a new one after each change, until ctx ends. No state has half a transaction.
// A slow loop skips to the newest one. Follow receives only what has changed, so states share the Info and Data of
// other files: do not alter them. It waits for the service, and after the first state outlasts all trouble; see
// [OnTrouble].
func (c *Client) Follow(ctx context.Context, tree string, options ...StateOption) iter.Seq2[*State, error] {
	return func(yield func(*State, error) bool) {
		take := func(state *State) bool { return yield(state, nil) }
		if err := c.follow(ctx, tree, settingsOf(c, options), take); err != nil {
			yield(nil, err)
		}
	}
}

func (c *Client) follow(ctx context.Context, path string, s *settings, take func(*State) bool) error {
	ctx = withOneAttempt(ctx)
	loop, tree := c.conn.newLoop("follow", path, s), &followedTree{path: path}
	var receiver *stateReceiver
	defer func() { receiver.end() }()
	for isRefused := false; ; {
		var isCurrent bool
		var err error
		if !loop.isRunning || isRefused {
			err = c.readInto(ctx, s, tree)
		} else {
			if receiver == nil {
				receiver = c.receiveStates(ctx, s, tree)
			}
			isCurrent, err = receiver.next()
		}
		// A follower that gets no stream to keep open still reads after each pause.
		isRefused = status.Code(err) == codes.ResourceExhausted
		if err != nil {
			receiver.end()
			receiver = nil
			if err := loop.after(ctx, err, false); err != nil {
				return err
			}
			continue
		}
		if state := tree.take(); state != nil && !take(state) {
			return nil
		}
		loop.isRunning = true
		if isCurrent {
			loop.recovered()
		}
	}
}

func (c *Client) readInto(ctx context.Context, s *settings, tree *followedTree) error {
	parts, err := c.readParts(ctx, tree.request(s))
	if err != nil {
		return err
	}
	return tree.apply(parts)
}
