package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

var errResigned = errors.New("the leader has resigned")

type leadArgs struct {
	handleArgs
	Path          string        `json:"path"`
	TTLMs         *milliseconds `json:"ttlMs"`
	Owner         string        `json:"owner"`
	Target        string        `json:"target"`
	PauseMs       milliseconds  `json:"pauseMs"`
	Appends       int           `json:"appends"`
	LastError     string        `json:"lastError"`
	IgnoresErrors bool          `json:"ignoresErrors"`
	Lingers       bool          `json:"lingers"`
}

func lead(c *call, args leadArgs) (any, error) {
	with := []safefile.LeadOption{safefile.Owner(args.Owner), c.recorder(args.Handle)}
	if args.TTLMs != nil {
		with = append(with, safefile.TTL(args.TTLMs.duration()))
	}
	ctx, cancel := args.streamContext(c.ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	c.driver.leads.Store(c.key(args.Handle), end)
	terms, resigned := 0, ctx.Done()
	err := c.client.Lead(ctx, args.Path, func(ctx context.Context, held *safefile.HeldLock) (err error) {
		if args.LastError != "" {
			defer func() { err = errors.New(args.LastError) }()
		}
		if args.Lingers {
			defer func() { <-resigned }()
		}
		terms++
		for appends := 1; ; appends++ {
			_, err := c.client.Append(ctx, args.Target, fmt.Appendln(nil, held.FencingToken()))
			if err != nil && !args.IgnoresErrors || appends == args.Appends {
				return err
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(args.PauseMs.duration()):
			}
		}
	}, with...)
	if errors.Is(err, context.Canceled) && context.Cause(ctx) == errResigned {
		err = nil
	}
	return object{"terms": terms}, err
}

func (c *call) recorder(handle string) safefile.TroubleOption {
	var words []string
	return safefile.OnTrouble(func(trouble *safefile.Trouble) {
		word := "over"
		if trouble != nil {
			word = cmp.Or(trouble.Err.Reason, "unanswered")
			if trouble.WorkErr != nil {
				word += "+work"
			}
		}
		words = append(words, word)
		c.driver.troubles.Store(c.key(handle), strings.Join(words, " "))
	})
}

func troubles(c *call, args handleArgs) (any, error) {
	words, _ := c.driver.troubles.LoadOrStore(c.key(args.Handle), "")
	return object{"troubles": words}, nil
}

func resign(c *call, args handleArgs) (any, error) {
	end, ok := c.driver.leads.LoadAndDelete(c.key(args.Handle))
	if !ok {
		return nil, fmt.Errorf("there is no lead %q", args.Handle)
	}
	end.(context.CancelCauseFunc)(errResigned)
	return object{}, nil
}

type leaderArgs struct {
	callArgs
	Path string `json:"path"`
}

func leader(ctx context.Context, c *call, args leaderArgs) (any, error) {
	lock, err := c.client.Leader(ctx, args.Path)
	if lock == nil {
		return object{}, err
	}
	return object{"lock": canonical(lock)}, nil
}
