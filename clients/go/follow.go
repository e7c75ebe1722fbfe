package safefile

import (
	"bytes"
	"context"
	"iter"
	"maps"

	"google.golang.org/protobuf/proto"
)

// Follow yields the state of a tree, and a new one after each change, until ctx ends. No state has half a transaction.
// A slow loop skips to the newest one. Follow reads only what has changed, so states share the Info and Data of other
// files: do not alter them. After the first state it outlasts gaps, failovers and outages.
func (c *Client) Follow(ctx context.Context, tree string, options ...StateOption) iter.Seq2[*State, error] {
	return func(yield func(*State, error) bool) {
		take := func(state *State) bool {
			return yield(&State{Files: maps.Clone(state.Files), ResumeToken: state.ResumeToken}, nil)
		}
		if err := c.follow(ctx, tree, settingsOf(c, options), take); err != nil {
			yield(nil, err)
		}
	}
}

// follow uses the watch only to learn when to read. Each state comes from a read, which the service keeps consistent.
func (c *Client) follow(ctx context.Context, tree string, s *settings, take func(*State) bool) error {
	last, err := c.readTreeSince(ctx, tree, s, &State{})
	if err != nil || !take(last) {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed, ended, token := make(chan struct{}, 1), make(chan error, 1), last.ResumeToken
	go func() { ended <- c.notifyOfChanges(ctx, tree, s.volume, token, changed) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-changed:
		}
		next, err := c.readTreeSince(ctx, tree, s, last)
		for retry := c.conn.newRetry(); err != nil; next, err = c.readTreeSince(ctx, tree, s, last) {
			if err := retry.afterTransient(ctx, err); err != nil {
				return err
			}
		}
		if !maps.EqualFunc(last.Files, next.Files, isSameFile) && !take(next) {
			return nil
		}
		last = next
	}
}

// notifyOfChanges notifies after each operation and each gap, until ctx ends or the watch fails for good.
func (c *Client) notifyOfChanges(ctx context.Context, tree, volume, token string, changed chan<- struct{}) error {
	for retry := c.conn.newRetry(); ; {
		var failure error = broken("The replica has ended the watch.")
		for event, err := range c.Watch(ctx, tree, InVolume(volume), Recursive(), FollowReleases(), ResumeAfter(token)) {
			if err != nil {
				failure = err
				break
			}
			token = event.GetResumeToken()
			retry.reset()
			if event.GetGap() != nil || event.GetChange() != nil && changeIn(event).EndsOperation {
				notify(changed)
			}
		}
		if err := retry.afterTransient(ctx, failure); err != nil {
			return err
		}
	}
}

func isSameFile(a, b File) bool { return proto.Equal(a.Info, b.Info) && bytes.Equal(a.Data, b.Data) }
