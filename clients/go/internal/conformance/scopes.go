package main

import (
	"context"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

// These verbs are added here, because within itself refers to the table of verbs.
func init() {
	verbs["within"] = withDeadline(within)
	verbs["sleep"] = withArgs(sleep)
	verbs["update"] = withDeadline(update)
}

type withinArgs struct {
	lockArgs
	Steps []command `json:"steps"`
}

func within(ctx context.Context, c *call, args withinArgs) (any, error) {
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

type sleepArgs struct {
	Ms milliseconds `json:"ms"`
}

func sleep(c *call, args sleepArgs) (any, error) {
	time.Sleep(args.Ms.duration())
	return object{}, nil
}

type updateArgs struct {
	callArgs
	Path     string `json:"path"`
	Suffix   string `json:"suffix"`
	Attempts *int   `json:"attempts"`
}

func update(ctx context.Context, c *call, args updateArgs) (any, error) {
	add := func(text string) (string, error) { return text + args.Suffix, nil }
	with := []safefile.UpdateOption{safefile.Initial("")}
	if args.Attempts != nil {
		with = append(with, safefile.Attempts(*args.Attempts))
	}
	_, err := c.client.UpdateText(ctx, args.Path, add, with...)
	return object{}, err
}
