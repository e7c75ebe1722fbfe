package safefile

import (
	"context"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// State is what some paths held at one moment. It has every change that was acknowledged before the read, and all of a
// transaction or deploy or none of it. Changes by other programs have no such isolation.
type State struct {
	// Files has the files, directories and links by their paths from the root of the volume.
	Files map[string]File
	// Missing has those paths of [Client.ReadFiles] that hold nothing.
	Missing []string
	// ResumeToken is the argument of [ResumeAfter] for a watch that misses no later change.
	ResumeToken string
}

// File is an entry of a [State].
type File struct {
	Info *safefilev1.FileInfo
	// Data is the content of a regular file. Empty with [WithoutContents].
	Data []byte
}

// StateOption is taken by [Client.ReadFiles], [Client.ReadTree] and [Client.Follow]: [InVolume], [WithoutContents].
type StateOption interface {
	apply(*settings)
	isState()
}

type inState struct{}

func (inState) isState() {}

// ContentsOption is taken by the reads of a [State].
type ContentsOption struct {
	option
	inState
}

// WithoutContents only describes the files.
func WithoutContents() ContentsOption {
	return ContentsOption{option: func(s *settings) { s.noContents = true }}
}

// ReadFiles reads up to 10,000 paths and 64 MiB as one state, which has them in the spelling of paths. A missing path
// is no error.
func (c *Client) ReadFiles(ctx context.Context, paths []string, options ...StateOption) (*State, error) {
	s := settingsOf(c, options)
	request := &safefilev1.ReadFilesRequest{Volume: s.volume, Paths: paths, WithoutContents: s.noContents}
	return c.readState(ctx, request, nil)
}

// ReadTree is [Client.ReadFiles] for all that lies below a directory; "" is the root. A missing tree has no files.
func (c *Client) ReadTree(ctx context.Context, tree string, options ...StateOption) (*State, error) {
	return c.readTreeSince(ctx, tree, settingsOf(c, options), &State{})
}

// readTreeSince returns the whole tree, but may transfer only what has changed since last.
func (c *Client) readTreeSince(ctx context.Context, tree string, s *settings, last *State) (*State, error) {
	return c.readState(ctx, &safefilev1.ReadFilesRequest{
		Volume: s.volume, Tree: &tree, WithoutContents: s.noContents, ChangedSince: last.ResumeToken,
	}, last.Files)
}

// readState applies a delta to a copy of base.
func (c *Client) readState(
	ctx context.Context, request *safefilev1.ReadFilesRequest, base map[string]File,
) (*State, error) {
	for retry := c.conn.newRetry(); ; {
		parts := stateParts{request: request}
		err := parts.receive(ctx, c)
		if err == nil {
			return parts.state(base)
		}
		if err := retry.after(ctx, errorFrom(ctx, err), ""); err != nil {
			return nil, err
		}
	}
}
