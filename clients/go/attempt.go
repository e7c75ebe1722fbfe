package safefile

import (
	"context"
	"errors"
	"hash/crc32"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// attempt is one stream of an upload.
type attempt struct {
	*upload
	// Whether the source has been read.
	began bool
	// How far the source was handed to the connection, or was already held by the service.
	sent int64
	// Whether the empty last chunk was sent, which asks for the commit. Until then a broken stream changes nothing.
	ended  bool
	stream grpc.ClientStreamingClient[safefilev1.UploadFileRequest, safefilev1.UploadFileResponse]
	idle   idleTimer
}

// A reader that returns neither bytes nor an error this often in a row is broken. bufio has the same limit.
const emptyReadsMax = 100

// errAnswered ends the sending, because the server has answered or the stream is broken. The answer tells which.
var errAnswered = errors.New("the server has answered")

// run sends the source from start on. When it fails before the requests were ended, it cancels the stream: a replica of
// version 0.2 would take an orderly end for the end of the file.
func (a *attempt) run(ctx context.Context, start int64) (*safefilev1.MutationResult, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.idle.cancel = cancel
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
	err = a.send(start)
	switch {
	case err == nil:
		a.ended = true
		if err := a.stream.CloseSend(); err != nil {
			return nil, err
		}
	case !errors.Is(err, errAnswered):
		return nil, err
	}
	answer := &safefilev1.UploadFileResponse{}
	err = a.idle.during(a.answerMax, func() error { return a.stream.RecvMsg(answer) })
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

// send sends the header, the source, and the empty chunk that ends the upload.
func (a *attempt) send(start int64) error {
	header := &safefilev1.UploadFileRequest_Header{Header: a.header}
	if err := a.write(&safefilev1.UploadFileRequest{Part: header}); err != nil {
		return err
	}
	end := start
	if start > 0 && start == a.size {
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
	a.began = true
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
		sum := crc32.Checksum(data, castagnoli)
		if err := a.writeChunk(&safefilev1.ContentChunk{Data: data, Offset: end, Crc32C: &sum}); err != nil {
			return end, err
		}
		end += int64(len(data))
		a.sent = max(a.sent, end)
		if a.told.onProgress != nil {
			a.told.onProgress(end)
		}
		if !last {
			buffer = a.conn.reusable(buffer)
		}
	}
	return end, nil
}

// fill reads until data is full, or to the end of the source.
func fill(reader io.Reader, data []byte, path string) (piece []byte, last bool, err error) {
	filled := 0
	for empty := 0; filled < len(data); {
		n, err := reader.Read(data[filled:])
		filled += n
		switch {
		// Only io.EOF itself is the end. io.ErrUnexpectedEOF, or an error that wraps io.EOF, comes from a truncated
		// source, which must not become a shorter file.
		case err == io.EOF:
			return data[:filled], true, nil
		case err != nil:
			return nil, true, &sourceError{path, err}
		case n > 0:
			empty = 0
		default:
			if empty++; empty == emptyReadsMax {
				return nil, true, &sourceError{path, io.ErrNoProgress}
			}
		}
	}
	return data, false, nil
}

func (a *attempt) writeChunk(chunk *safefilev1.ContentChunk) error {
	return a.write(&safefilev1.UploadFileRequest{Part: &safefilev1.UploadFileRequest_Chunk{Chunk: chunk}})
}

// write returns when the connection has room for another message, or the server has answered.
func (a *attempt) write(message proto.Message) error {
	err := a.idle.during(a.conn.idle, func() error { return a.stream.SendMsg(message) })
	if errors.Is(err, io.EOF) {
		return errAnswered
	}
	return err
}
