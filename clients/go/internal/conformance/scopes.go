package main

import (
	"context"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

// These verbs are added here, because within itself refers to the table of verbs.
func init() {
	verbs["within"] = within
	verbs["sleep"] = sleep
	verbs["update"] = update
}

func within(c *call) (any, error) {
	var args struct {
		lockArgs
		Steps []command `json:"steps"`
	}
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	ctx, cancel := args.context(c.ctx)
	defer cancel()
	values := []any{}
	err := c.client.Locks.With(ctx, args.targets(), func(ctx context.Context, _ *safefile.HeldLock) error {
		for _, step := range args.Steps {
			step.Client = c.name
			value, err := c.driver.run(ctx, step)
			if err != nil {
				return err
			}
			values = append(values, value)
		}
		return nil
	}, args.options()...)
	return object{"values": values}, err
}

func sleep(c *call) (any, error) {
	var args struct {
		Ms milliseconds `json:"ms"`
	}
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	time.Sleep(args.Ms.duration())
	return object{}, nil
}

func update(c *call) (any, error) {
	var args struct {
		callArgs
		Path     string `json:"path"`
		Suffix   string `json:"suffix"`
		Attempts *int   `json:"attempts"`
	}
	if err := c.decode(&args); err != nil {
		return nil, err
	}
	ctx, cancel := args.context(c.ctx)
	defer cancel()
	add := func(text string) (string, error) { return text + args.Suffix, nil }
	with := []safefile.UpdateOption{safefile.Initial("")}
	if args.Attempts != nil {
		with = append(with, safefile.Attempts(*args.Attempts))
	}
	_, err := c.client.UpdateText(ctx, args.Path, add, with...)
	return object{}, err
}
