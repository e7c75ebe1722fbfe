package safefile

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const updateAttemptsDefault = 20

// ErrNotText is the cause of a failed [Client.UpdateText] whose file or result is not UTF-8.
var ErrNotText = errors.New("safefile: the content is not UTF-8")

// Updated is what an update did.
type Updated struct {
	// Changed is false when the function returned the content of the file, so that nothing was written.
	Changed bool
	// File is the file after the update.
	File *safefilev1.FileInfo
	// Result is the write. Nil when nothing was written.
	Result *safefilev1.MutationResult
}

// Update reads a file, calls change with its content, and writes the result unless the file has changed meanwhile. If
// it has, Update begins again, so change may be called several times. After [Attempts] rounds it returns the last
// conflict. Any other error ends it at once, also one with the outcome [Unknown]: read the file to see whether it has
// the change.
//
// Updates of one path take turns within a client. After two conflicts, each round locks the path for some seconds.
//
// An error of change is returned as it is, and nothing is written. A missing file is an error unless [Initial] is given.
func (c *Client) Update(
	ctx context.Context, path string, change func(content []byte) ([]byte, error), options ...UpdateOption,
) (*Updated, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	if s.update.attempts < 1 {
		return nil, refusal("attempts", "must be at least 1", "")
	}
	u := update{client: c, path: path, change: change, settings: s}
	return u.run(ctx)
}

// UpdateText is [Client.Update] for a file in UTF-8. Other bytes are never replaced: they fail with [ErrNotText].
func (c *Client) UpdateText(
	ctx context.Context, path string, change func(text string) (string, error), options ...UpdateOption,
) (*Updated, error) {
	return c.Update(ctx, path, func(content []byte) ([]byte, error) {
		if !utf8.Valid(content) {
			return nil, notText(path, "The content of")
		}
		text, err := change(string(content))
		if err == nil && !utf8.ValidString(text) {
			err = notText(path, "The new text for")
		}
		return []byte(text), err
	}, options...)
}

// readToUpdate reads the file, and gives write the condition that it is still so. The file is nil when it is missing.
func (c *Client) readToUpdate(ctx context.Context, path string, write *settings) ([]byte, *safefilev1.FileInfo, error) {
	content, file, err := c.Read(ctx, path, InVolume(write.volume), MaxBytes(write.bytesMax))
	switch {
	case write.update.hasInitial && IsReason(err, safefilev1.ErrorReason_ERROR_REASON_PATH_NOT_FOUND):
		write.ifRevision = new(int64)
		return write.update.initial, nil, nil
	case err != nil:
		return nil, nil, err
	case file.GetEtag() == "":
		return nil, nil, lacking("the etag", "")
	}
	// A file that another program wrote has an etag, but no revision.
	write.etag = file.GetEtag()
	return content, file, nil
}

// isConflict reports whether a write has certainly changed nothing, because somebody else was faster.
func isConflict(err error) bool {
	failure, ok := errors.AsType[*Error](err)
	return ok && failure.Outcome == NotCommitted &&
		(failure.Reason == "PRECONDITION_FAILED" || failure.Reason == "ALREADY_EXISTS")
}

func notText(path, what string) *Error {
	return &Error{
		Code:     codes.InvalidArgument,
		Message:  fmt.Sprintf("%s %s is not UTF-8. Nothing was changed; use Update for other bytes.", what, path),
		Outcome:  NotCommitted,
		Metadata: map[string]string{"path": path},
		cause:    ErrNotText,
	}
}
