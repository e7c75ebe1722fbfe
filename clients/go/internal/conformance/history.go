package main

import (
	"context"
	"encoding/json"
	"io"
	"maps"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

// withRequest makes a verb whose arguments are a request in protobuf's JSON.
func withRequest[R proto.Message](run func(context.Context, *safefile.Client, R) (any, error)) verb {
	return func(c *call) (any, error) {
		var none R
		request := none.ProtoReflect().New().Interface().(R)
		if err := protojson.Unmarshal(c.args, request); err != nil {
			return nil, err
		}
		return run(c.ctx, c.client, request)
	}
}

func messageValue[M proto.Message](message M, err error) (any, error) { return canonical(message), err }

func policiesValue(found []*v1.RetentionPolicy, err error) (any, error) {
	return object{"policies": canonicals(found)}, err
}

func init() {
	maps.Copy(verbs, map[string]verb{
		"getRevision": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.GetRevisionRequest,
		) (any, error) {
			return messageValue(c.GetRevision(ctx, r.Path, r.Revision))
		}),
		"diff": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.DiffRevisionsRequest) (any, error) {
			return messageValue(c.Diff(ctx, r))
		}),
		"undelete": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.UndeleteFileRequest) (any, error) {
			return messageValue(c.Undelete(ctx, r.Path, r.Revision))
		}),
		"pin": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.PinRevisionRequest) (any, error) {
			return messageValue(c.Pin(ctx, r.Path, r.Revision))
		}),
		"unpin": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.PinRevisionRequest) (any, error) {
			return messageValue(c.Unpin(ctx, r.Path, r.Revision))
		}),
		"getRetention": withRequest(func(
			ctx context.Context, c *safefile.Client, _ *v1.GetRetentionRequest,
		) (any, error) {
			return policiesValue(c.GetRetention(ctx))
		}),
		"setRetention": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.SetRetentionRequest,
		) (any, error) {
			return policiesValue(c.SetRetention(ctx, r))
		}),
		"applyRetention": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.ApplyRetentionRequest,
		) (any, error) {
			return messageValue(c.ApplyRetention(ctx, r))
		}),
		"purge": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.PurgeRevisionsRequest) (any, error) {
			return messageValue(c.Purge(ctx, r))
		}),
		"verifyStore": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.VerifyStoreRequest,
		) (any, error) {
			return listedValue("events", c.VerifyStore(ctx, r))
		}),
		"getMirror": withRequest(func(ctx context.Context, c *safefile.Client, _ *v1.GetMirrorRequest) (any, error) {
			return messageValue(c.GetMirror(ctx))
		}),
		"waitForMirror": withRequest(func(
			ctx context.Context, c *safefile.Client, _ *v1.WaitForMirrorRequest,
		) (any, error) {
			return messageValue(c.WaitForMirror(ctx))
		}),
		"pruneMirror": withRequest(func(
			ctx context.Context, c *safefile.Client, _ *v1.PruneMirrorRequest,
		) (any, error) {
			return messageValue(c.PruneMirror(ctx))
		}),
		"verifyMirror": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.VerifyMirrorRequest,
		) (any, error) {
			return listedValue("events", c.VerifyMirror(ctx, r))
		}),
		"undo": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.StartRestoreRequest) (any, error) {
			return messageValue(c.Undo(ctx, r.Path, r.GetUndo()))
		}),
		"startPlan": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.StartRestoreRequest) (any, error) {
			return messageValue(c.StartPlan(ctx, r.GetPlanId()))
		}),
		"getRestore": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.GetRestoreRequest) (any, error) {
			return messageValue(c.GetRestore(ctx, r.RestoreId))
		}),
		"restores": withRequest(func(ctx context.Context, c *safefile.Client, r *v1.ListRestoresRequest) (any, error) {
			return listedValue("restores", c.Restores(ctx, r))
		}),
		"cancelRestore": withRequest(func(
			ctx context.Context, c *safefile.Client, r *v1.CancelRestoreRequest,
		) (any, error) {
			return messageValue(c.CancelRestore(ctx, r.RestoreId))
		}),
		"importTree": withArgs(importTree),
	})
}

type importTreeArgs struct {
	Header  json.RawMessage `json:"header"`
	Export  json.RawMessage `json:"export"`
	Content *content        `json:"content"`
}

func importTree(c *call, args importTreeArgs) (any, error) {
	header, export := &v1.ImportHeader{}, &v1.ExportTreeRequest{}
	err := protojson.Unmarshal(args.Header, header)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	var archive io.Reader
	if args.Export == nil {
		archive, err = args.Content.reader()
	} else if err = protojson.Unmarshal(args.Export, export); err == nil {
		archive, err = c.client.ExportTree(ctx, export)
	}
	if err != nil {
		return nil, err
	}
	return messageValue(c.client.ImportTree(ctx, header, archive))
}
