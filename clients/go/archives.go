package safefile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// ExportTree opens a file or a tree as a tar archive. It is complete only once it has ended without an error.
func (c *Client) ExportTree(ctx context.Context, request *safefilev1.ExportTreeRequest) (*Download, error) {
	request = inVolume(c, request)
	type stream = interface {
		Recv() (*safefilev1.ExportTreeResponse, error)
	}
	return c.open(ctx, func() (*Download, error) {
		return openDownload(ctx, c.conn, request.GetPath(), func(ctx context.Context) (stream, error) {
			return c.recovery.ExportTree(ctx, request)
		})
	})
}

// ImportTree sends a tar archive. It returns once the service has checked all of it and has started the job that writes
// the files; [Client.WatchRestore] follows that job. The archive is sent once: after a failure, call again with the
// same request id. It is read in another goroutine, so one Read may be pending after a failure.
func (c *Client) ImportTree(
	ctx context.Context, header *safefilev1.ImportHeader, archive io.Reader,
) (*safefilev1.ImportTreeResponse, error) {
	header = underHeldLock(ctx, c.conn.locks, inVolume(c, header))
	header.RequestId = cmp.Or(header.RequestId, newID())
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sender := &importSender{conn: c.conn, idle: idleTimer{cancel: cancel}, unanswered: NotCommitted}
	err := sender.idle.during(c.conn.idle, func() (err error) {
		sender.stream, err = c.recovery.ImportTree(ctx)
		return err
	})
	answer := &safefilev1.ImportTreeResponse{}
	if err == nil {
		unanswered, awaitAnswer := receiveMeanwhile(ctx, sender.stream, answer)
		if err = sender.sendAll(unanswered, header, archive); err == nil {
			err = sender.stream.CloseSend()
		}
		// A send returns io.EOF itself when the server has answered.
		if err == nil || err == io.EOF || err == errAnswered {
			// A replica flushes the whole archive before it answers.
			err = sender.idle.during(extended(c.conn.deadline, time.Duration(sender.sent)*copyPerByte), awaitAnswer)
		}
	}
	if _, ok := errors.AsType[*sourceError](err); ok {
		return nil, err
	}
	if err == nil {
		return answer, nil
	}
	failure := errorFrom(ctx, err)
	if sender.idle.expired.Load() {
		message := "The server took too long for the import."
		failure = &Error{Code: codes.DeadlineExceeded, Message: message, Metadata: map[string]string{}}
	}
	return nil, failure.settle(header.RequestId, true, sender.unanswered)
}

// importSender sends the requests of one import.
type importSender struct {
	conn   *conn
	stream grpc.ClientStreamingClient[safefilev1.ImportTreeRequest, safefilev1.ImportTreeResponse]
	idle   idleTimer
	// How many bytes of the archive the connection has taken.
	sent int64
	// The outcome without an answer. Only the trailer can start the job.
	unanswered Outcome
}

func (s *importSender) sendAll(unanswered context.Context, header *safefilev1.ImportHeader, archive io.Reader) error {
	type request = safefilev1.ImportTreeRequest
	if err := s.send(&request{Part: &safefilev1.ImportTreeRequest_Header{Header: header}}); err != nil {
		return err
	}
	digest, chunks := sha256.New(), &chunkReader{reader: archive, path: header.GetPath()}
	defer chunks.stop()
	for {
		data, last, err := chunks.next(unanswered)
		if err != nil {
			return err
		}
		if len(data) == 0 && !last {
			continue
		}
		digest.Write(data)
		chunk := &safefilev1.ContentChunk{Data: data, Offset: s.sent}
		if err := s.send(&request{Part: &safefilev1.ImportTreeRequest_Chunk{Chunk: chunk}}); err != nil {
			return err
		}
		s.sent += int64(len(data))
		if last {
			s.unanswered = Unknown
			trailer := &safefilev1.ContentTrailer{Sha256: digest.Sum(nil), SizeBytes: s.sent}
			return s.send(&request{Part: &safefilev1.ImportTreeRequest_Trailer{Trailer: trailer}})
		}
	}
}

func (s *importSender) send(request *safefilev1.ImportTreeRequest) error {
	return s.idle.during(s.conn.idle, func() error { return s.stream.Send(request) })
}
