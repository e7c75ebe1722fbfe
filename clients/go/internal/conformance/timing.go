package main

import (
	"fmt"
	"io"
	"os"
	"time"
)

type timingArgs struct {
	Call  string   `json:"call"`
	Path  string   `json:"path"`
	Files []string `json:"files"`
	Times int      `json:"times"`
}

// timing is the verb time.
func timing(c *call, args timingArgs) (any, error) {
	ms, received := []float64{}, int64(0)
	for at := range args.Times {
		var data []byte
		var err error
		if args.Call == "write" {
			if data, err = os.ReadFile(args.Files[at]); err != nil {
				return nil, err
			}
		}
		start := time.Now()
		count, err := timedCall(c, args, at, data)
		if err != nil {
			return nil, err
		}
		ms, received = append(ms, time.Since(start).Seconds()*1000), received+count
	}
	return object{"ms": ms, "received": received}, nil
}

func timedCall(c *call, args timingArgs, at int, data []byte) (received int64, err error) {
	switch args.Call {
	case "write":
		_, err = c.client.Write(c.ctx, args.Path, data)
		return 0, err
	case "upload":
		file, err := os.Open(args.Files[at])
		if err != nil {
			return 0, err
		}
		defer file.Close()
		_, err = c.client.Upload(c.ctx, args.Path, file)
		return 0, err
	case "read":
		data, _, err = c.client.Read(c.ctx, args.Path)
		return int64(len(data)), err
	case "download":
		found, err := c.client.Download(c.ctx, args.Path)
		if err != nil {
			return 0, err
		}
		defer found.Close()
		return io.Copy(io.Discard, found)
	case "list":
		for _, err := range c.client.List(c.ctx, args.Path) {
			if err != nil {
				return 0, err
			}
			received++
		}
		return received, nil
	}
	return 0, fmt.Errorf("%s cannot be timed", args.Call)
}
