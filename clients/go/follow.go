package safefile

import (
	"bytes"
	"context"
	"iter"
	"maps"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Follow yields the state of a tree, and a new one after each change, until ctx ends. No state has half a transaction.
// A slow loop skips to the newest one. Follow reads only what has changed, so states share the Info and Data of other
// files: do not alter them. It waits for the service, and after the first state outlasts all trouble; see [OnTrouble].
func (c *Client) Follow(ctx context.Context, tree string, options ...StateOption) iter.Seq2[*State, error] {
	return func(yield func(*State, error) bool) {
		take := func(state *State) bool {
			return yield(&State{Files: maps.Clone(state.Files), ResumeToken: state.ResumeToken, tree: tree}, nil)
		}
		if err := c.follow(ctx, tree, settingsOf(c, options), take); err != nil {
			yield(nil, err)
		}
	}
}

// follow uses the watch only to learn when to read. Each state comes from a read, which the service keeps consistent.
func (c *Client) follow(ctx context.Context, tree string, s *settings, take func(*State) bool) error {
	ctx = withOneAttempt(ctx)
	loop, last := c.conn.newLoop("follow", tree, s), &State{}
	trigger := trigger{client: c, tree: tree, volume: s.volume}
	defer trigger.endWatch()
	for isDue := true; ; {
		var next *State
		var err error
		if !isDue {
			err = trigger.next(ctx, last.ResumeToken, loop.isFailing)
		}
		// A follower that gets no stream for its watch still reads after each pause.
		isDue = err == nil || status.Code(err) == codes.ResourceExhausted
		if err == nil {
			next, err = c.readFollowed(ctx, tree, s, last)
		}
		if err != nil {
			trigger.endWatch()
			if err := loop.after(ctx, err, false); err != nil {
				return err
			}
			continue
		}
		if isNew := !loop.isRunning || !maps.EqualFunc(last.Files, next.Files, isSameFile); isNew && !take(next) {
			return nil
		}
		last, isDue, loop.isRunning = next, false, true
		if trigger.isWatching() {
			loop.recovered()
		}
	}
}

func (c *Client) readFollowed(ctx context.Context, tree string, s *settings, last *State) (*State, error) {
	next, err := c.readTreeSince(ctx, tree, s, last)
	if err != nil {
		return nil, err
	}
	for _, path := range []string{tree, norm.NFC.String(tree)} {
		if root := next.Files[path].Info; root.GetType() == safefilev1.FileType_FILE_TYPE_SYMLINK {
			return nil, noContent(tree, root)
		}
	}
	return next, nil
}

// trigger watches a tree in the background, so that any number of changes between two reads cause one read.
type trigger struct {
	client       *Client
	tree, volume string
	// Nil while there is no watch.
	cancel  context.CancelFunc
	changed chan struct{}
	ended   chan error
}

// next returns when the tree may have changed since it last returned. If there is no watch, it begins one at token.
// With isStale, the first message of that watch counts as a change.
func (t *trigger) next(ctx context.Context, token string, isStale bool) error {
	if t.cancel == nil {
		ctx, t.cancel = context.WithCancel(ctx)
		t.changed, t.ended = make(chan struct{}, 1), make(chan error, 1)
		// The goroutine gets a copy, so that it cannot disturb a later watch.
		go func(t trigger) { t.ended <- t.watch(ctx, token, isStale) }(*t)
	}
	select {
	case err := <-t.ended:
		return err
	case <-t.changed:
		return nil
	}
}

func (t *trigger) watch(ctx context.Context, token string, isStale bool) error {
	for event, err := range t.client.Watch(ctx, t.tree, InVolume(t.volume), Recursive(), FollowReleases(), ResumeAfter(token)) {
		if err != nil {
			return err
		}
		if isStale || event.GetGap() != nil || event.GetChange() != nil && changeIn(event).EndsOperation {
			notify(t.changed)
		}
		isStale = false
	}
	return broken("The replica has ended the watch.")
}

func (t *trigger) isWatching() bool { return t.cancel != nil && len(t.ended) == 0 }

func (t *trigger) endWatch() {
	if t.cancel != nil {
		t.cancel()
		t.cancel = nil
	}
}

// A file that no delta has replaced is the same entry in both states.
func isSameFile(a, b File) bool {
	return a.Info == b.Info || proto.Equal(a.Info, b.Info) && bytes.Equal(a.Data, b.Data)
}
