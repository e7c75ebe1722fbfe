package main

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	safefile "github.com/safefile/safefile/clients/go"
)

type stateArgs struct {
	callArgs
	WithoutContents bool `json:"withoutContents"`
}

func (a stateArgs) options() []safefile.StateOption {
	if a.WithoutContents {
		return []safefile.StateOption{safefile.WithoutContents()}
	}
	return nil
}

type readFilesArgs struct {
	stateArgs
	Paths  []string `json:"paths"`
	TextOf string   `json:"textOf"`
}

func readFiles(ctx context.Context, c *call, args readFilesArgs) (any, error) {
	state, err := c.client.ReadFiles(ctx, args.Paths, args.options()...)
	return stateOrText(state, args.TextOf, err)
}

func stateOrText(state *safefile.State, textOf string, err error) (any, error) {
	if err != nil || textOf == "" {
		return stateValue(state, err)
	}
	text, err := state.Text(textOf)
	if errors.Is(err, fs.ErrNotExist) {
		return object{}, nil
	}
	return object{"text": text}, err
}

type readTreeArgs struct {
	stateArgs
	Path   string `json:"path"`
	TextOf string `json:"textOf"`
}

func readTree(ctx context.Context, c *call, args readTreeArgs) (any, error) {
	state, err := c.client.ReadTree(ctx, args.Path, args.options()...)
	return stateOrText(state, args.TextOf, err)
}

// follower pulls the states of one Follow.
type follower struct {
	sync.Mutex
	next func() (*safefile.State, error, bool)
	stop func()
}

type nextStateArgs struct {
	handleArgs
	Path string `json:"path"`
}

func nextState(c *call, args nextStateArgs) (any, error) {
	stored, _ := c.driver.followers.LoadOrStore(c.key(args.Handle), &follower{})
	found := stored.(*follower)
	found.Lock()
	defer found.Unlock()
	if found.next == nil {
		found.next, found.stop = iter.Pull2(c.client.Follow(c.ctx, args.Path, c.recorder(args.Handle)))
	}
	state, err, ok := found.next()
	if !ok {
		err = errors.New("no more states come")
	}
	return stateValue(state, err)
}

// dropFollowers leaves the loops of a closed client.
func (c *call) dropFollowers() {
	for key, stored := range c.driver.followers.Range {
		if found := stored.(*follower); strings.HasPrefix(key.(string), c.key("")) {
			c.driver.followers.Delete(key)
			found.Lock()
			if found.stop != nil {
				found.stop()
			}
			found.Unlock()
		}
	}
}

func stateValue(state *safefile.State, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	found := []object{}
	for _, path := range slices.Sorted(maps.Keys(state.Files)) {
		file := state.Files[path]
		found = append(found, object{"path": path, "file": canonical(file.Info), "content": contentValue(file.Data)})
	}
	return object{"found": found, "missing": append([]string{}, state.Missing...), "resumeToken": state.ResumeToken}, nil
}

type changesArgs struct {
	callArgs
	Path        string `json:"path"`
	Recursive   bool   `json:"recursive"`
	ResumeToken string `json:"resumeToken"`
	Count       int    `json:"count"`
}

func changes(ctx context.Context, c *call, args changesArgs) (any, error) {
	with := []safefile.WatchOption{safefile.ResumeAfter(args.ResumeToken)}
	if args.Recursive {
		with = append(with, safefile.Recursive())
	}
	found := []object{}
	for change, err := range c.client.Changes(ctx, args.Path, with...) {
		if err != nil {
			return nil, err
		}
		value := object{"path": change.Revision.GetPath(), "deleted": change.Deleted, "endsOperation": change.EndsOperation}
		if found = append(found, value); len(found) == args.Count {
			break
		}
	}
	return object{"changes": found}, nil
}
