package main

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"

	safefile "github.com/safefile/safefile/clients/go"
)

// treeStepArgs are the arguments of all kinds of steps of a large transaction.
type treeStepArgs struct {
	stepArgs
	LinkTarget  string   `json:"linkTarget"`
	Recursive   bool     `json:"recursive"`
	ReplaceType bool     `json:"replaceType"`
	SizeBytes   *integer `json:"sizeBytes"`
	DeltaBase   string   `json:"deltaBasePath"`
}

type changeTreeArgs struct {
	changeArgs
	Steps []treeStepArgs `json:"steps"`
}

func changeTree(c *call, args changeTreeArgs) (any, error) {
	var tx safefile.TreeTransaction
	for _, step := range args.Steps {
		if err := step.addTo(&tx); err != nil {
			return nil, err
		}
	}
	var with options[safefile.ChangeTreeOption]
	var sent int64
	with.change(args.changeArgs)
	with.add(safefile.OnSent(func(sentBytes, _ int64) { sent = sentBytes }))
	ctx, cancel := args.streamContext(c.ctx)
	defer cancel()
	found, err := c.client.ChangeTree(ctx, &tx, with.list...)
	value := object{"result": canonical(found.GetResult()), "changedCount": found.GetChangedCount(), "sentBytes": sent}
	return value, cmp.Or(with.err, err)
}

// treeOptions returns the options of a step that its method takes.
func treeOptions[O any](s *treeStepArgs) []O {
	var with options[O]
	with.condition(s.conditionArgs)
	with.target(s.targetArgs)
	with.mode(s.Mode)
	with.modifiedTime(s.UpdateTime)
	with.attributes(s.attributeArgs)
	with.add(safefile.FromRevision(int64(s.Revision)))
	if s.Recursive {
		with.add(safefile.Recursive())
	}
	if s.ReplaceType {
		with.add(safefile.ReplaceType())
	}
	if s.DeltaBase != "" {
		with.add(safefile.DeltaBasePath(s.DeltaBase))
	}
	if sum, _ := hex.DecodeString(s.SHA256); s.SizeBytes != nil {
		with.add(safefile.Measured(int64(*s.SizeBytes), sum))
	}
	return with.list
}

func (s *treeStepArgs) addTo(tx *safefile.TreeTransaction) error {
	switch s.Action {
	case "write":
		if s.Content.Text != nil {
			tx.Write(s.Path, []byte(*s.Content.Text), treeOptions[safefile.TreeWriteOption](s)...)
			break
		}
		open := func() (io.ReadCloser, error) {
			reader, err := s.Content.reader()
			return io.NopCloser(reader), err
		}
		tx.WriteFrom(s.Path, open, treeOptions[safefile.TreeWriteOption](s)...)
	case "remove":
		tx.Remove(s.Path, treeOptions[safefile.RemoveOption](s)...)
	case "directory":
		tx.MakeDirectory(s.Path, treeOptions[safefile.TreeDirectoryOption](s)...)
	case "link":
		tx.Link(s.Path, s.LinkTarget, treeOptions[safefile.TreeLinkOption](s)...)
	case "move":
		tx.Move(s.Path, s.Target, treeOptions[safefile.MoveOption](s)...)
	case "copy":
		tx.Copy(s.Path, s.Target, treeOptions[safefile.TreeCopyOption](s)...)
	case "attributes":
		tx.SetAttributes(s.Path, treeOptions[safefile.AttributesOption](s)...)
	case "check":
		tx.Check(s.Path, treeOptions[safefile.ConditionOption](s)...)
	default:
		return fmt.Errorf("the driver does not know the action %q", s.Action)
	}
	return nil
}
