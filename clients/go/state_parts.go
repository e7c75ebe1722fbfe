package safefile

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// stateParts collects and checks the messages of one state.
type stateParts struct {
	request *safefilev1.ReadFilesRequest
	// Each has the data of its continuations.
	entries []*safefilev1.StateEntry
	trailer *safefilev1.StateTrailer
}

func (p *stateParts) receive(ctx context.Context, c *Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idle := idleTimer{cancel: cancel}
	stream, err := c.files.ReadFiles(ctx, p.request)
	for err == nil {
		err = idle.during(c.conn.idle, func() error {
			message, err := stream.Recv()
			if err != nil {
				return err
			}
			return p.add(message)
		})
	}
	switch {
	case err == io.EOF:
		return nil
	case idle.expired.Load():
		message := fmt.Sprintf("The server sent nothing of the files for %s. Read them again.", c.conn.idle)
		return &Error{Code: codes.DeadlineExceeded, Message: message, Metadata: map[string]string{}}
	}
	return err
}

func (p *stateParts) add(message *safefilev1.ReadFilesResponse) error {
	if p.trailer != nil {
		return damagedState("went on after its end")
	}
	p.trailer = message.GetTrailer()
	for _, part := range message.GetEntries() {
		if !part.GetContinued() {
			p.entries = append(p.entries, part)
		} else if len(p.entries) == 0 {
			return damagedState("began in the middle of a file")
		}
		entry := p.entries[len(p.entries)-1]
		if crc32.Checksum(part.GetData(), castagnoli) != part.GetCrc32C() {
			return dataLoss(entry.GetPath(), "was damaged on the way")
		}
		if entry != part {
			entry.Data = append(entry.Data, part.GetData()...)
		}
	}
	return nil
}

// state returns what was received. Of a delta, that is only the files that have changed.
func (p *stateParts) state() (*State, error) {
	isTree := p.request.Tree != nil
	if p.trailer == nil || !isTree && len(p.entries) != len(p.request.GetPaths()) {
		return nil, damagedState("was cut short")
	}
	state := &State{
		Files:       make(map[string]File, len(p.entries)),
		ResumeToken: p.trailer.GetResumeToken(),
		isNamed:     !isTree,
		tree:        p.request.GetTree(),
	}
	for at, entry := range p.entries {
		path, file, size := entry.GetPath(), entry.GetFile(), int64(0)
		if !isTree {
			path = p.request.GetPaths()[at]
		}
		if file.GetType() == safefilev1.FileType_FILE_TYPE_FILE && !p.request.GetWithoutContents() {
			size = file.GetSizeBytes()
		}
		switch {
		case int64(len(entry.GetData())) != size:
			return nil, dataLoss(path, fmt.Sprintf("came with %d bytes of %d", len(entry.GetData()), size))
		case file != nil:
			state.Files[path] = File{Info: file, Data: slices.Clip(entry.GetData())}
		case !isTree:
			state.Missing = append(state.Missing, path)
		}
	}
	return state, nil
}

// removedFrom returns the paths of a tree that are gone: those that a delta names without a file, or else those of
// earlier that the new state lacks.
func (p *stateParts) removedFrom(earlier map[string]File, arrived *State) (paths []string) {
	if p.trailer.GetDelta() {
		for _, entry := range p.entries {
			if entry.GetFile() == nil {
				paths = append(paths, entry.GetPath())
			}
		}
		return paths
	}
	for path := range earlier {
		if _, ok := arrived.Files[path]; !ok {
			paths = append(paths, path)
		}
	}
	return paths
}

func damagedState(what string) *Error {
	message := fmt.Sprintf("The state of the files %s. Read them again.", what)
	return &Error{Code: codes.DataLoss, Message: message, Metadata: map[string]string{}}
}
