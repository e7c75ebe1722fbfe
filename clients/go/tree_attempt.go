package safefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// A message of operations is sent once it has this size, so it stays below 1 MiB.
const operationsBytes = 256 * 1024

// treeAttempt is one call of ChangeTree.
type treeAttempt struct {
	*treeChange
	stream grpc.BidiStreamingClient[safefilev1.ChangeTreeRequest, safefilev1.ChangeTreeResponse]
	idle   idleTimer
	// How many bytes the server had when this call began, and how many it has been sent with those.
	held, sent int64
	// The outcome without an answer. Only the last message asks for the commit.
	unanswered Outcome
}

func (a *treeAttempt) run(ctx context.Context) (*safefilev1.TreeResult, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.idle.cancel = func() { cancel(silenceError(a.client.conn.idle)) }
	result, err := a.exchange(ctx)
	var ofSource *sourceError
	switch {
	case err == nil:
		// Waits for the status, too: to cancel the call instead would reset its stream.
		_ = a.stream.CloseSend()
		_, _ = a.receive()
		return result, nil
	case errors.As(err, &ofSource):
		return nil, err
	case a.idle.expired.Load():
		err = broken("The server was silent for too long during the transaction.")
	case errors.Is(err, io.EOF):
		err = broken("The server ended the transaction without a result.")
	}
	return nil, errorFrom(ctx, err).settle(a.requestID(), true, a.unanswered)
}

func broken(message string) *Error {
	return &Error{Code: codes.Unavailable, Message: message, Metadata: map[string]string{}}
}

func (a *treeAttempt) exchange(ctx context.Context) (*safefilev1.TreeResult, error) {
	err := a.idle.during(a.client.conn.idle, func() (err error) {
		a.stream, err = a.client.trees.ChangeTree(ctx)
		return err
	})
	if err == nil {
		err = a.sendOperations()
	}
	// A send that returns io.EOF itself has found the stream ended. The answers say why.
	for err == nil || err == io.EOF {
		var answer *safefilev1.ChangeTreeResponse
		if answer, err = a.receive(); err != nil {
			break
		}
		switch event := answer.GetEvent().(type) {
		case *safefilev1.ChangeTreeResponse_Result:
			return event.Result, nil
		case *safefilev1.ChangeTreeResponse_Ready:
			a.held = event.Ready.GetOffset()
			err = a.sendContents()
		case *safefilev1.ChangeTreeResponse_Progress:
			if a.told.onStage != nil {
				a.told.onStage(event.Progress)
			}
		}
	}
	return nil, err
}

func (a *treeAttempt) sendOperations() error {
	err := a.send(&safefilev1.ChangeTreeRequest{Part: &safefilev1.ChangeTreeRequest_Header{Header: a.header}})
	for rest := a.steps; err == nil && len(rest) > 0; {
		message := &safefilev1.TreeOperations{}
		for size := 0; size < operationsBytes && len(rest) > 0; rest = rest[1:] {
			message.Operations = append(message.Operations, rest[0].operation)
			size += proto.Size(rest[0].operation)
		}
		err = a.send(&safefilev1.ChangeTreeRequest{Part: &safefilev1.ChangeTreeRequest_Operations{Operations: message}})
	}
	return err
}

// sendContents sends the joined contents that the server lacks, and asks for the commit.
func (a *treeAttempt) sendContents() error {
	a.sent = a.held
	var chunk []byte
	flushed := time.Now()
	flush := func() error {
		err := a.sendChunk(chunk)
		chunk, flushed = a.client.conn.reusable(chunk)[:0], time.Now()
		return err
	}
	buffer, skip := make([]byte, chunkBytes), a.held
	for _, step := range a.steps {
		size := step.operation.GetWrite().GetSizeBytes()
		if skip >= size {
			skip -= size
			continue
		}
		left := size - skip
		_, err := step.read(skip, buffer, func(data []byte) (err error) {
			if left -= int64(len(data)); left < 0 {
				return resized(step)
			}
			if len(chunk)+len(data) > chunkBytes {
				err = flush()
			}
			chunk = append(chunk, data...)
			if err == nil && len(chunk) > 0 && time.Since(flushed) >= chunkWait {
				err = flush()
			}
			return err
		})
		if err == nil && left > 0 {
			err = resized(step)
		}
		if skip = 0; err != nil {
			return err
		}
	}
	if len(chunk) > 0 {
		if err := a.sendChunk(chunk); err != nil {
			return err
		}
	}
	a.unanswered = Unknown
	commit := &safefilev1.ChangeTreeRequest_Commit{Commit: &safefilev1.TreeCommit{}}
	if err := a.send(&safefilev1.ChangeTreeRequest{Part: commit}); err != nil {
		return err
	}
	return a.stream.CloseSend()
}

func resized(step treeStep) *Error {
	path, size := step.operation.GetPath(), step.operation.GetWrite().GetSizeBytes()
	return &Error{
		Code:     codes.InvalidArgument,
		Message:  fmt.Sprintf("The content of %q no longer has %d bytes. Nothing was changed.", path, size),
		Metadata: map[string]string{"path": path},
	}
}

func (a *treeAttempt) sendChunk(data []byte) error {
	chunk := &safefilev1.ContentChunk{Data: data, Offset: a.sent}
	err := a.send(&safefilev1.ChangeTreeRequest{Part: &safefilev1.ChangeTreeRequest_Chunk{Chunk: chunk}})
	if a.sent += int64(len(data)); err == nil && a.told.onSent != nil {
		a.told.onSent(a.sent, a.totalBytes)
	}
	return err
}

func (a *treeAttempt) send(request *safefilev1.ChangeTreeRequest) error {
	return a.idle.during(a.client.conn.idle, func() error { return a.stream.Send(request) })
}

func (a *treeAttempt) receive() (answer *safefilev1.ChangeTreeResponse, err error) {
	err = a.idle.during(a.client.conn.idle, func() (err error) {
		answer, err = a.stream.Recv()
		return err
	})
	return answer, err
}
