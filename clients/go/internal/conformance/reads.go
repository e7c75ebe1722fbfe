package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
	"github.com/safefile/safefile/clients/go/safefilev1"
)

const pieceBytes = 256 * 1024

type statArgs struct {
	callArgs
	Path string `json:"path"`
}

func stat(ctx context.Context, c *call, args statArgs) (any, error) {
	found, err := c.client.Stat(ctx, args.Path)
	return object{"file": canonical(found)}, err
}

type listArgs struct {
	callArgs
	Path      string `json:"path"`
	Recursive bool   `json:"recursive"`
	PageSize  *int32 `json:"pageSize"`
}

func list(ctx context.Context, c *call, args listArgs) (any, error) {
	var with options[safefile.ListOption]
	if args.Recursive {
		with.add(safefile.Recursive())
	}
	if args.PageSize != nil {
		with.add(safefile.PageSize(*args.PageSize))
	}
	leftOut := []json.RawMessage{}
	with.add(safefile.OnLeftOut(func(entry *safefilev1.LeftOutEntry) { leftOut = append(leftOut, canonical(entry)) }))
	found, err := all(c.client.List(ctx, args.Path, with.list...))
	return object{"files": found, "leftOut": leftOut}, err
}

type revisionsArgs struct {
	callArgs
	Path      string `json:"path"`
	Recursive bool   `json:"recursive"`
	PageSize  *int32 `json:"pageSize"`
}

func revisions(ctx context.Context, c *call, args revisionsArgs) (any, error) {
	var with options[safefile.RevisionsOption]
	if args.Recursive {
		with.add(safefile.Recursive())
	}
	if args.PageSize != nil {
		with.add(safefile.PageSize(*args.PageSize))
	}
	return listedValue("revisions", c.client.Revisions(ctx, args.Path, with.list...))
}

type rangeArgs struct {
	Offset   *integer `json:"offset"`
	Limit    *integer `json:"limit"`
	BytesMax *integer `json:"bytesMax"`
}

func (o *options[O]) part(a rangeArgs) {
	if a.Offset != nil {
		o.add(safefile.Offset(int64(*a.Offset)))
	}
	if a.Limit != nil {
		o.add(safefile.Limit(int64(*a.Limit)))
	}
}

type readArgs struct {
	callArgs
	rangeArgs
	Path string `json:"path"`
}

// read has no deadline, because it is a stream of content.
func read(ctx context.Context, c *call, args readArgs) (any, error) {
	var with options[safefile.ReadOption]
	with.part(args.rangeArgs)
	if args.BytesMax != nil {
		with.add(safefile.MaxBytes(int64(*args.BytesMax)))
	}
	data, file, err := c.client.Read(ctx, args.Path, with.list...)
	return object{"file": canonical(file), "content": contentValue(data)}, err
}

type readRevisionArgs struct {
	callArgs
	rangeArgs
	Path     string  `json:"path"`
	Revision integer `json:"revision"`
}

func readRevision(c *call, args readRevisionArgs) (any, error) {
	var with options[safefile.ReadOption]
	with.part(args.rangeArgs)
	ctx, cancel := args.streamContext(c.ctx)
	defer cancel()
	data, revision, err := c.client.ReadRevision(ctx, args.Path, int64(args.Revision), with.list...)
	return object{"revision": canonical(revision), "content": contentValue(data)}, err
}

type downloadArgs struct {
	callArgs
	rangeArgs
	Path           string       `json:"path"`
	PauseMs        milliseconds `json:"pauseMs"`
	StopAfterBytes *integer     `json:"stopAfterBytes"`
}

func download(c *call, args downloadArgs) (value any, err error) {
	var with options[safefile.DownloadOption]
	with.part(args.rangeArgs)
	ctx, cancel := args.streamContext(c.ctx)
	defer cancel()
	found, err := c.client.Download(ctx, args.Path, with.list...)
	if err != nil {
		return nil, err
	}
	defer func() {
		if failure := found.Close(); err == nil && failure != nil {
			err = failure
		}
	}()
	if args.BytesMax != nil && found.Size() > int64(*args.BytesMax) {
		return nil, safefile.ErrTooLarge
	}
	sum := newContentSum()
	piece := make([]byte, pieceBytes)
	for {
		n, err := found.Read(piece)
		_, _ = sum.Write(piece[:n])
		if errors.Is(err, io.EOF) {
			return object{"file": canonical(found.File()), "content": sum.value()}, nil
		}
		if err != nil {
			return nil, err
		}
		if args.StopAfterBytes != nil && sum.size >= int64(*args.StopAfterBytes) {
			return object{}, nil
		}
		time.Sleep(args.PauseMs.duration())
	}
}
