package safefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// runOneShot uploads a source that can be read only once. Each attempt begins at the first byte of the replayWindow;
// the service skips those that it holds.
func (u *upload) runOneShot(ctx context.Context, reader io.Reader) (*safefilev1.MutationResult, error) {
	window := &replayWindow{source: chunkReader{reader: reader, path: u.path}}
	defer window.source.stop()
	u.window = window
	var probe func(context.Context) confirmation
	if u.header.ReplayBytes > 0 {
		probe = u.probe
	}
	for retry := u.conn.newRetry(); ; {
		window.beginAttempt(probe)
		start, end, began := window.first, window.end, time.Now()
		result, err := (&attempt{upload: u}).run(ctx, start)
		if err == nil {
			return result, nil
		}
		if _, ok := errors.AsType[*sourceError](err); ok {
			return nil, err
		}
		failure := errorFrom(ctx, err)
		if held, ok := offsetIn(failure); ok && held < start {
			lost := broken(fmt.Sprintf("The upload of %s broke. The service holds %d bytes, the client has kept only those "+
				"from %d on, and the source cannot be read again. Upload it anew.", u.path, held, start))
			return nil, retry.note(lost.settle(u.requestID, true, NotCommitted))
		}
		if window.confirmed > start || window.end > end && time.Since(began) > recoveredAfter || wasDrained(failure, began) {
			retry.reset()
		}
		if err := retry.after(ctx, failure, u.requestID); err != nil {
			return nil, err
		}
		if window.first > 0 && u.told.onResume != nil {
			u.told.onResume(window.first)
		}
	}
}

// sendOneShot sends the kept chunks, and then the rest of the source.
func (a *attempt) sendOneShot(unanswered context.Context) error {
	window := a.window
	a.sent = window.first
	for _, data := range window.chunks {
		if err := a.writeData(data, a.sent); err != nil {
			return err
		}
	}
	for !window.isWhole {
		if err := window.makeRoom(unanswered, func() error { return a.writeData(nil, a.sent) }); err != nil {
			return err
		}
		data, err := window.read(unanswered)
		if err == nil && len(data) > 0 {
			a.content.add(data, a.sent)
			err = a.writeData(data, a.sent)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// probe asks on a second stream how many bytes are durable. A chunk behind every content commits nothing.
func (u *upload) probe(ctx context.Context) confirmation {
	ctx, cancel := context.WithTimeout(ctx, confirmationWait)
	defer cancel()
	asking := &upload{
		conn: u.conn, files: u.files, header: u.header, requestID: u.requestID, size: sizeUnknown, answerMax: u.answerMax,
	}
	_, err := (&attempt{upload: asking}).run(ctx, sizeUnknown)
	if err == nil {
		return confirmation{isRefused: true}
	}
	failure := errorFrom(ctx, err)
	offset, err := strconv.ParseInt(failure.Metadata["upload_durable_offset"], 10, 64)
	mayPass := failure.Code == codes.Unavailable || failure.Code == codes.DeadlineExceeded
	return confirmation{offset: offset, isRefused: err != nil && !mayPass}
}
