package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

var errResigned = errors.New("the leader has resigned")

func lead(c *call) (any, error) {
	var args struct {
		handleArgs
		Path    string        `json:"path"`
		TTLMs   *milliseconds `json:"ttlMs"`
		Owner   string        `json:"owner"`
		Target  string        `json:"target"`
		PauseMs milliseconds  `json:"pauseMs"`
		Appends int           `json:"appends"`
	}
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	with := []safefile.LeadOption{safefile.Owner(args.Owner)}
	if args.TTLMs != nil {
		with = append(with, safefile.TTL(args.TTLMs.duration()))
	}
	ctx, cancel := args.streamContext(c.ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	c.driver.leads.Store(c.key(args.Handle), end)
	terms := 0
	err := c.client.Lead(ctx, args.Path, func(ctx context.Context, held *safefile.HeldLock) error {
		terms++
		for appends := 1; ; appends++ {
			_, err := c.client.Append(ctx, args.Target, fmt.Appendln(nil, held.FencingToken()))
			if err != nil || appends == args.Appends {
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

func resign(c *call) (any, error) {
	var args handleArgs
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	end, ok := c.driver.leads.LoadAndDelete(c.key(args.Handle))
	if !ok {
		return nil, fmt.Errorf("there is no lead %q", args.Handle)
	}
	end.(context.CancelCauseFunc)(errResigned)
	return object{}, nil
}

func leader(c *call) (any, error) {
	var args struct {
		callArgs
		Path string `json:"path"`
	}
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	ctx, cancel := args.context(c.ctx)
	defer cancel()
	lock, err := c.client.Leader(ctx, args.Path)
	if lock == nil {
		return object{}, err
	}
	return object{"lock": canonical(lock)}, nil
}
