package safefile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Appended is what an append did.
type Appended struct {
	Result *safefilev1.MutationResult
	// Offset is the position in the file at which the added bytes begin.
	Offset int64
}

// Edit replaces Length bytes at Offset by Data.
type Edit struct {
	// Offset is a position in the content before any edit. At most the size of the file.
	Offset int64
	// Length is how many bytes to remove. 0 only inserts.
	Length int64
	// Data is inserted in their place. Empty only removes.
	Data []byte
}

// Append adds 1 byte to 1 MiB at the end of a file, which is created if missing. Readers see all added bytes or none.
// [Mode] applies only to a new file. For a log, pass [InPlace].
func (c *Client) Append(ctx context.Context, path string, data []byte, options ...WriteOption) (*Appended, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(data)
	request := &safefilev1.AppendFileRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Data: data, Mode: s.mode, Sha256: sum[:],
		InPlace: s.inPlace,
	}
	if s.updateTime != nil {
		return nil, refusal("update_time", "cannot be given to an append", s.requestID)
	}
	if err := checkSize(len(data), "data", s); err != nil {
		return nil, err
	}
	answer, err := c.files.AppendFile(ctx, request)
	result, err := resultOf(answer, err, s)
	if err != nil {
		return nil, err
	}
	return &Appended{Result: result, Offset: answer.GetOffset()}, nil
}

// Patch replaces parts of a file that exists. Readers see all edits or none. Give 1 to 1,000 edits, by rising offset,
// without overlap, and with at most 1 MiB of data together. Name what the offsets refer to by [IfETag] or [IfRevision]:
// another change may have moved the bytes.
func (c *Client) Patch(
	ctx context.Context, path string, edits []Edit, options ...PatchOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.PatchFileRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Edits: editsOf(edits), Sha256: s.sha256,
	}
	if err := checkSize(bytesOf(edits), "edits", s); err != nil {
		return nil, err
	}
	answer, err := c.files.PatchFile(ctx, request)
	return resultOf(answer, err, s)
}

// SetAttributes changes mode, modification time or extended attributes of a file, as one revision. Give at least one.
func (c *Client) SetAttributes(
	ctx context.Context, path string, options ...AttributesOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.SetAttributesRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Mode: s.mode, UpdateTime: timestampOf(s.updateTime),
		SetXattrs: s.setXattrs, RemoveXattrs: s.removeXattrs,
	}
	answer, err := c.files.SetAttributes(ctx, request)
	return resultOf(answer, err, s)
}

func editsOf(edits []Edit) []*safefilev1.FileEdit {
	found := make([]*safefilev1.FileEdit, len(edits))
	for at, edit := range edits {
		found[at] = &safefilev1.FileEdit{Offset: edit.Offset, Length: edit.Length, Data: edit.Data}
	}
	return found
}

func bytesOf(edits []Edit) int {
	sum := 0
	for _, edit := range edits {
		sum += len(edit.Data)
	}
	return sum
}

// checkSize refuses content too large for a message. gRPC would refuse it without saying what became of the file.
func checkSize(size int, field string, s *settings) error {
	if size <= dataBytesMax {
		return nil
	}
	return refusal(field, fmt.Sprintf("must be at most %d bytes", dataBytesMax), s.requestID)
}

func timestampOf(given *time.Time) *timestamppb.Timestamp {
	if given == nil {
		return nil
	}
	return timestamppb.New(*given)
}
