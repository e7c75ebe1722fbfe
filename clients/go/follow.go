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
// A slow loop skips to the newest one. Follow receives only what has changed, so states share the Info and Data of
// other files: do not alter them. It waits for the service, and after the first state outlasts all trouble; see
// [OnTrouble].
func (c *Client) Follow(ctx context.Context, tree string, options ...StateOption) iter.Seq2[*State, error] {
	return func(yield func(*State, error) bool) {
		take := func(state *State) bool { return yield(copyOf(state), nil) }
		if err := c.follow(ctx, tree, settingsOf(c, options), take); err != nil {
			yield(nil, err)
		}
	}
}

func (c *Client) follow(ctx context.Context, tree string, s *settings, take func(*State) bool) error {
	ctx = withOneAttempt(ctx)
	loop, last := c.conn.newLoop("follow", tree, s), &State{Files: map[string]File{}, tree: tree}
	var receiver *stateReceiver
	defer func() { receiver.end() }()
	for isRefused := false; ; {
		var next *State
		var isCurrent bool
		var err error
		if !loop.isRunning || isRefused {
			next, err = c.readAfter(ctx, s, last)
		} else {
			if receiver == nil {
				receiver = c.receiveStates(ctx, s, last)
			}
			next, isCurrent, err = receiver.next()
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
		if isNew := !loop.isRunning || !maps.EqualFunc(last.Files, next.Files, isSameFile); isNew && !take(next) {
			return nil
		}
		last, loop.isRunning = next, true
		if isCurrent {
			loop.recovered()
		}
	}
}

func (c *Client) readAfter(ctx context.Context, s *settings, last *State) (*State, error) {
	parts, err := c.readParts(ctx, treeRequest(last.tree, s, last.ResumeToken))
	if err != nil {
		return nil, err
	}
	next := copyOf(last)
	return next, applyToFollowed(parts, next)
}

func applyToFollowed(parts *stateParts, state *State) error {
	if err := parts.applyTo(state); err != nil {
		return err
	}
	for _, path := range []string{state.tree, norm.NFC.String(state.tree)} {
		if root := state.Files[path].Info; root.GetType() == safefilev1.FileType_FILE_TYPE_SYMLINK {
			return noContent(state.tree, root)
		}
	}
	return nil
}

func copyOf(state *State) *State {
	return &State{Files: maps.Clone(state.Files), ResumeToken: state.ResumeToken, tree: state.tree}
}

// A file that no delta has replaced is the same entry in both states.
func isSameFile(a, b File) bool {
	return a.Info == b.Info || proto.Equal(a.Info, b.Info) && bytes.Equal(a.Data, b.Data)
}
