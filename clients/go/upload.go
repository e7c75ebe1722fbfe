package safefile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const (
	// How often the service may name another offset without holding more bytes than before.
	offsetsWithoutProgressMax = 3
	// Stands for an unknown size: the largest integer that all languages hold exactly. No content is that long.
	sizeUnknown = 1<<53 - 1
	// The slowest copy that an attempt allows for: 1 MB a second.
	copyPerByte = time.Microsecond
	// A replica that ends an attempt sooner may have refused it.
	workedAfter = 5 * time.Second
)

// Upload creates or replaces a file of any size. The reader is read no faster than the server takes its bytes, from its
// present position on. After a broken connection the upload goes on at any replica. If the reader cannot seek, the
// client keeps up to 16 MiB for that, and reads it in another goroutine: one Read may be pending when Upload has failed.
//
// Without [Mode], if the reader is a local file, a file that the upload creates gets its mode.
//
// An error of the reader is returned wrapped, and the file is unchanged. Only if an earlier attempt may have committed,
// an [*Error] with the outcome [Unknown] wraps it.
func (c *Client) Upload(
	ctx context.Context, path string, reader io.Reader, options ...UploadOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if s.mode == nil {
		s.mode = modeOf(reader)
		s.keepRights = s.mode != nil
	}
	return c.upload(ctx, path, sourceOf(reader), s)
}

// UploadFrom is like [Client.Upload] for a source that open opens. It is opened again when the upload resumes, and
// closed each time.
func (c *Client) UploadFrom(
	ctx context.Context, path string, open func() (io.ReadCloser, error), options ...UploadOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if s.mode != nil {
		return c.upload(ctx, path, opener(open), s)
	}
	// The source must be opened to learn its mode, so that reader is kept for the first attempt.
	first, err := open()
	if err != nil {
		return nil, &sourceError{path, err}
	}
	s.mode = modeOf(first)
	s.keepRights = s.mode != nil
	var isTaken atomic.Bool
	defer func() {
		if !isTaken.Swap(true) {
			first.Close()
		}
	}()
	return c.upload(ctx, path, opener(func() (io.ReadCloser, error) {
		if isTaken.Swap(true) {
			return open()
		}
		return first, nil
	}), s)
}

func (c *Client) upload(
	ctx context.Context, path string, from source, s *settings,
) (*safefilev1.MutationResult, error) {
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	u := &upload{
		conn: c.conn, files: c.files, path: path, source: from, told: s.upload, size: sizeUnknown,
		answerMax: s.upload.answerWithin,
		header: &safefilev1.UploadHeader{
			Volume: s.volume, Path: path, Options: s.mutation(), Mode: s.mode, UpdateTime: timestampOf(s.updateTime),
			ExplicitEnd: true,
		},
	}
	// With replay_bytes the service keeps a broken upload for minutes only. A caller that names it may come back later.
	if _, isOneShot := from.(once); isOneShot && s.upload.uploadID == "" {
		u.header.ReplayBytes = replayBytes
	}
	u.header = underHeldLock(ctx, c.conn.locks, u.header)
	u.requestID = s.requestID
	if u.answerMax <= 0 {
		u.answerMax = c.conn.deadlineOf(u.header)
	}
	size, digest := s.upload.size, s.sha256
	if memory, ok := from.(*memory); ok {
		if size == nil {
			size = &memory.size
		}
		if len(digest) == 0 {
			var err error
			if digest, err = digestOf(memory); err != nil {
				return nil, &sourceError{path, err}
			}
		}
	}
	if size != nil {
		u.size = *size
		u.header.SizeBytes = size
	}
	u.header.Sha256 = digest
	u.content = sentContent{declared: len(digest) > 0, hash: sha256.New()}
	result, err := u.run(ctx)
	return result, c.conn.locks.explain(err, u.header)
}

func digestOf(from source) ([]byte, error) {
	reader, err := from.open(0)
	if err != nil {
		return nil, err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, reader)
	return sum.Sum(nil), err
}

// upload is one upload with all its attempts.
type upload struct {
	conn      *conn
	files     safefilev1.FileOpsServiceClient
	path      string
	source    source
	told      uploadSettings
	header    *safefilev1.UploadHeader
	requestID string
	// The size of the whole content, or sizeUnknown.
	size int64
	// How long the answer may take after the last byte.
	answerMax time.Duration
	content   sentContent
	// Nil when the source can be read again.
	window *replayWindow
}

// run uploads the source. When the service is UNAVAILABLE or the connection breaks, the upload resumes at the last byte
// that the service holds.
func (u *upload) run(ctx context.Context) (*safefilev1.MutationResult, error) {
	u.header.UploadId = cmp.Or(u.told.uploadID, newID())
	if stream, ok := u.source.(once); ok {
		return u.runOneShot(ctx, stream.reader)
	}
	var start, held int64
	if u.told.uploadID != "" {
		// How much an earlier process has uploaded is not known. A first chunk behind it makes the service answer with
		// its offset.
		start = u.size
	}
	retry := u.conn.newRetry()
	fruitless := 0
	for {
		attempt, began := attempt{upload: u}, time.Now()
		result, err := attempt.run(ctx, start)
		if err == nil {
			return result, nil
		}
		var ofSource *sourceError
		if errors.As(err, &ofSource) {
			// The source could not be read again. The earlier attempt may have committed, so its outcome stays open.
			if retry.unknown != nil {
				return nil, retry.unknown.because(err)
			}
			return nil, err
		}
		failure := errorFrom(ctx, err)
		if offset, ok := offsetIn(failure); ok && fruitless < offsetsWithoutProgressMax {
			fruitless++
			if offset > held {
				// The service holds more than before, so the attempts are counted from one again.
				fruitless = 0
				retry.reset()
			}
			// held is the most that the service ever held, so that one which loses and regains bytes makes no progress.
			held, start = max(held, offset), offset
			if offset > 0 && u.told.onResume != nil {
				u.told.onResume(offset)
			}
			continue
		}
		if wasDrained(failure, began) {
			retry.reset()
		}
		if err := retry.after(ctx, failure, u.requestID); err != nil {
			return nil, err
		}
		// This offset is a guess. When the service holds less than was handed to the connection, it names its own
		// offset. An attempt that never reached the service leaves the guess as it was.
		start = max(start, attempt.sent)
	}
}

// wasDrained reports whether a replica worked on the attempt until it shut down. Its copy of the kept bytes shows no
// other progress.
func wasDrained(failure *Error, began time.Time) bool {
	return failure.Reason == "REPLICA_DRAINING" && time.Since(began) >= workedAfter
}

// offsetIn returns how much of the upload the service holds, when the error names it.
func offsetIn(failure *Error) (int64, bool) {
	if failure.Code != codes.InvalidArgument {
		return 0, false
	}
	offset, err := strconv.ParseInt(failure.Metadata["upload_offset"], 10, 64)
	return offset, err == nil && offset >= 0
}

// sentContent is the digest of the content over all attempts. Bytes that are read again are not hashed again.
type sentContent struct {
	// Whether the header has a digest, which the server compares itself.
	declared bool
	// Whether the service may hold the whole content without this process having read it.
	unread bool
	hashed int64
	hash   hash.Hash
}

// readFrom returns where to begin reading, so that the content can be sent from start on and the digest is complete.
func (c *sentContent) readFrom(start int64) int64 {
	if c.declared {
		return start
	}
	return min(start, c.hashed)
}

func (c *sentContent) add(data []byte, offset int64) {
	c.unread = false
	if c.declared {
		return
	}
	fresh := data[min(int64(len(data)), c.hashed-offset):]
	c.hash.Write(fresh)
	c.hashed += int64(len(fresh))
}

// is reports whether the revision holds what was sent. This is the only check when the digest was not known before.
func (c *sentContent) is(sum []byte) bool {
	return c.declared || c.unread || len(sum) == 0 || bytes.Equal(c.hash.Sum(nil), sum)
}

func (u *upload) compare(result *safefilev1.MutationResult) error {
	revision := result.GetRevision()
	if u.content.is(revision.GetSha256()) {
		return nil
	}
	return &Error{
		Code: codes.DataLoss,
		Message: fmt.Sprintf("Revision %d of %s does not hold the bytes that were sent. Upload it again.",
			revision.GetRevision(), revision.GetPath()),
		Outcome:  Committed,
		Metadata: map[string]string{requestIDKey: u.requestID, "path": u.path},
	}
}
