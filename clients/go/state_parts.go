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

func (p *stateParts) state() (*State, error) {
	state := &State{Files: map[string]File{}, isNamed: p.request.Tree == nil, tree: p.request.GetTree()}
	if err := p.applyTo(state); err != nil {
		return nil, err
	}
	return state, nil
}

// applyTo changes state into the one that was received. After an error it is no state of the files.
func (p *stateParts) applyTo(state *State) error {
	isTree := p.request.Tree != nil
	if p.trailer == nil || !isTree && len(p.entries) != len(p.request.GetPaths()) {
		return damagedState("was cut short")
	}
	state.ResumeToken = p.trailer.GetResumeToken()
	if !p.trailer.GetDelta() {
		clear(state.Files)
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
			return dataLoss(path, fmt.Sprintf("came with %d bytes of %d", len(entry.GetData()), size))
		case file != nil:
			state.Files[path] = File{Info: file, Data: slices.Clip(entry.GetData())}
		case isTree:
			delete(state.Files, path)
		default:
			state.Missing = append(state.Missing, path)
		}
	}
	return nil
}

func damagedState(what string) *Error {
	message := fmt.Sprintf("The state of the files %s. Read them again.", what)
	return &Error{Code: codes.DataLoss, Message: message, Metadata: map[string]string{}}
}
