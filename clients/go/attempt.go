package safefile

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// attempt is one stream of an upload.
type attempt struct {
	*upload
	// How far the source was handed to the connection, or was already held by the service.
	sent int64
	// Whether the empty last chunk was sent, which asks for the commit. Until then a broken stream changes nothing.
	ended  bool
	stream grpc.ClientStreamingClient[safefilev1.UploadFileRequest, safefilev1.UploadFileResponse]
	idle   idleTimer
	// A replica copies the kept bytes before it reads on, so each wait of a resumed attempt may take this much longer.
	copyMax time.Duration
}

// errAnswered ends the sending, because the server has answered or the stream is broken. The answer tells which.
var errAnswered = errors.New("the server has answered")

// run sends the source from start on. When it fails before the requests were ended, it cancels the stream.
func (a *attempt) run(ctx context.Context, start int64) (*safefilev1.MutationResult, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.idle.cancel = cancel
	if start < sizeUnknown {
		a.copyMax = time.Duration(start) * copyPerByte
	}
	result, err := a.exchange(ctx, start)
	var ofSource *sourceError
	switch {
	case err == nil:
		return result, nil
	case errors.As(err, &ofSource):
		return nil, err
	}
	unanswered := NotCommitted
	if a.ended {
		unanswered = Unknown
	}
	failure := errorFrom(ctx, err)
	if a.idle.expired.Load() && failure.Reason == "" && failure.Code == codes.Canceled {
		failure = &Error{
			Code:     codes.DeadlineExceeded,
			Message:  "The server took too long for the upload.",
			Metadata: map[string]string{},
		}
	}
	return nil, failure.settle(a.requestID, true, unanswered)
}

func (a *attempt) exchange(ctx context.Context, start int64) (*safefilev1.MutationResult, error) {
	err := a.idle.during(a.conn.idle, func() (err error) {
		a.stream, err = a.files.UploadFile(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	answer := &safefilev1.UploadFileResponse{}
	unanswered, awaitAnswer := receiveMeanwhile(ctx, a.stream, answer)
	err = a.send(unanswered, start)
	switch {
	case err == nil:
		a.ended = true
		if err := a.stream.CloseSend(); err != nil {
			return nil, err
		}
	case !errors.Is(err, errAnswered):
		return nil, err
	}
	// A replica also copies the whole content before it answers.
	a.copyMax += time.Duration(a.sent) * copyPerByte
	err = a.idle.during(extended(a.answerMax, a.copyMax), awaitAnswer)
	if err != nil {
		return nil, err
	}
	result := answer.GetResult()
	if result == nil {
		return nil, lacking("the result", a.requestID)
	}
	if !a.ended {
		// An answer before the last byte is final: the server has not been asked to commit.
		return result, nil
	}
	return result, a.compare(result)
}

// extended adds more to a limit, unless the sum overflows.
func extended(limit, more time.Duration) time.Duration { return max(limit, limit+more) }

// receiveMeanwhile receives the answer of a stream beside the sending, so that a sender that waits for its source
// notices a broken stream. The context ends with the answer, and the function waits for it.
func receiveMeanwhile(ctx context.Context, stream grpc.ClientStream, answer any) (context.Context, func() error) {
	unanswered, cancel := context.WithCancel(ctx)
	received := make(chan error, 1)
	go func() {
		defer cancel()
		received <- stream.RecvMsg(answer)
	}()
	return unanswered, func() error { return <-received }
}

// send sends the header, the source, and the empty chunk that ends the upload.
func (a *attempt) send(unanswered context.Context, start int64) error {
	header := &safefilev1.UploadFileRequest_Header{Header: a.header}
	if err := a.write(&safefilev1.UploadFileRequest{Part: header}); err != nil {
		return err
	}
	end := start
	if a.window != nil {
		if err := a.sendOneShot(unanswered); err != nil {
			return err
		}
		end = a.window.end
	} else if start > 0 && start == a.size {
		// The service may hold the whole content, so the source is not read yet.
		a.content.unread = a.content.unread || a.content.hashed < start
	} else {
		var err error
		if end, err = a.sendSource(start); err != nil {
			return err
		}
	}
	return a.writeChunk(&safefilev1.ContentChunk{Offset: end})
}

// sendSource sends the chunks behind start. It returns where the last one ended, or start when there was none.
func (a *attempt) sendSource(start int64) (end int64, err error) {
	at := a.content.readFrom(start)
	reader, err := a.source.open(at)
	if err != nil {
		return start, &sourceError{a.path, err}
	}
	defer reader.Close()
	buffer := make([]byte, chunkBytes)
	// Bytes that the server holds are read only to complete the digest.
	for at < start {
		data, last, err := fill(reader, buffer[:min(chunkBytes, start-at)], a.path)
		if err != nil {
			return start, err
		}
		a.content.add(data, at)
		at += int64(len(data))
		a.sent = max(a.sent, at)
		if last {
			return start, nil
		}
	}
	end = start
	for last := false; !last; {
		var data []byte
		if data, last, err = fill(reader, buffer, a.path); err != nil {
			return end, err
		}
		if len(data) == 0 {
			break
		}
		a.content.add(data, end)
		if err := a.writeData(data, end); err != nil {
			return end, err
		}
		end += int64(len(data))
		if !last {
			buffer = a.conn.reusable(buffer)
		}
	}
	return end, nil
}

func (a *attempt) writeData(data []byte, offset int64) error {
	sum := crc32.Checksum(data, castagnoli)
	if err := a.writeChunk(&safefilev1.ContentChunk{Data: data, Offset: offset, Crc32C: &sum}); err != nil {
		return err
	}
	end := offset + int64(len(data))
	a.sent = max(a.sent, end)
	if a.told.onProgress != nil && len(data) > 0 {
		a.told.onProgress(end)
	}
	return nil
}

func (a *attempt) writeChunk(chunk *safefilev1.ContentChunk) error {
	return a.write(&safefilev1.UploadFileRequest{Part: &safefilev1.UploadFileRequest_Chunk{Chunk: chunk}})
}

// write returns when the connection has room for another message, or the server has answered.
func (a *attempt) write(message proto.Message) error {
	err := a.idle.during(extended(a.conn.idle, a.copyMax), func() error { return a.stream.SendMsg(message) })
	if errors.Is(err, io.EOF) {
		return errAnswered
	}
	return err
}
