package safefile

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// State is what some paths held at one moment. It has every change that was acknowledged before the read, and all of a
// transaction or deploy or none of it. Changes by other programs have no such isolation.
type State struct {
	// Files has the files, directories and links by their paths from the root of the volume.
	Files map[string]File
	// Missing has those paths of [Client.ReadFiles] that hold nothing.
	Missing []string
	// ResumeToken is the argument of [ResumeAfter] for a watch that misses no later change.
	ResumeToken string

	// What was read: named paths, or else this tree.
	isNamed bool
	tree    string
}

// Text returns the content of a file, which must be UTF-8. A missing file is PATH_NOT_FOUND. A link, a directory, and a
// path that the read did not cover are PATH_INVALID.
func (s *State) Text(path string) (string, error) {
	switch file, ok := s.Files[path]; {
	case !ok:
		return "", s.whyAbsent(path)
	case file.Info.GetType() != safefilev1.FileType_FILE_TYPE_FILE || int64(len(file.Data)) != file.Info.GetSizeBytes():
		return "", noContent(path, file.Info)
	case !utf8.Valid(file.Data):
		return "", fmt.Errorf("safefile: %s is not UTF-8: use its Data", path)
	default:
		return string(file.Data), nil
	}
}

// whyAbsent is PATH_NOT_FOUND only if the read has shown that nothing is at the path.
func (s *State) whyAbsent(path string) error {
	problem := spellingProblem(path)
	switch {
	case problem != "" || slices.Contains(s.Missing, path):
	case s.isNamed:
		problem = "is not among the paths that were read. Name it in the read"
	case path != s.tree && !isBelow(path, s.tree):
		problem = "is outside the tree " + s.tree + " that was read. Give the whole path from the volume's root"
	}
	if problem != "" {
		return entryError(codes.InvalidArgument, "PATH_INVALID", path, problem)
	}
	for at, letter := range path {
		if above := s.Files[path[:at]].Info; letter == '/' && above.GetType() == safefilev1.FileType_FILE_TYPE_SYMLINK {
			return noContent(path[:at], above)
		}
	}
	return entryError(codes.NotFound, "PATH_NOT_FOUND", path, "is not in the state")
}

// spellingProblem says why the service would never spell a path so. It is "" if it might.
func spellingProblem(path string) string {
	isNoName := func(part string) bool { return part == "" || part == "." || part == ".." }
	switch {
	case strings.HasPrefix(path, "/"):
		return "is absolute; give it relative to the volume's root"
	case slices.ContainsFunc(strings.Split(path, "/"), isNoName):
		return "has a component that is empty, . or ..; leave that out"
	case strings.ContainsFunc(path, unicode.IsControl):
		return "has a control character"
	case !norm.NFC.IsNormalString(path):
		return "is not in Unicode normal form NFC"
	}
	return ""
}

// noContent is the error for an entry that must not pass for an empty file or tree.
func noContent(path string, info *safefilev1.FileInfo) error {
	problem := "is a special file, and has no text"
	switch info.GetType() {
	case safefilev1.FileType_FILE_TYPE_FILE:
		problem = "was read without its content. Read the state with contents"
	case safefilev1.FileType_FILE_TYPE_DIRECTORY:
		problem = "is a directory, and has no text. Name a file in it"
	case safefilev1.FileType_FILE_TYPE_SYMLINK:
		problem = fmt.Sprintf(
			"is a symbolic link to %s, which the service does not resolve. Use the path of its target", info.GetLinkTarget())
	}
	return entryError(codes.InvalidArgument, "PATH_INVALID", path, problem)
}

func entryError(code codes.Code, reason, path, problem string) error {
	metadata := map[string]string{"path": path}
	return &Error{Code: code, Reason: reason, Message: path + " " + problem + ".", Metadata: metadata, hasOwnReason: true}
}

// File is an entry of a [State].
type File struct {
	Info *safefilev1.FileInfo
	// Data is the content of a regular file. Empty for a link or directory, and with [WithoutContents].
	Data []byte
}

// StateOption is taken by [Client.ReadFiles], [Client.ReadTree] and [Client.Follow]: [InVolume], [WithoutContents],
// and for Follow [OnTrouble].
type StateOption interface {
	apply(*settings)
	isState()
}

type inState struct{}

func (inState) isState() {}

// ContentsOption is taken by the reads of a [State].
type ContentsOption struct {
	option
	inState
}

// WithoutContents only describes the files.
func WithoutContents() ContentsOption {
	return ContentsOption{option: func(s *settings) { s.noContents = true }}
}

// ReadFiles reads up to 10,000 paths and 64 MiB as one state, which has them in the spelling of paths. A missing path
// is no error.
func (c *Client) ReadFiles(ctx context.Context, paths []string, options ...StateOption) (*State, error) {
	s := settingsOf(c, options)
	request := &safefilev1.ReadFilesRequest{Volume: s.volume, Paths: paths, WithoutContents: s.noContents}
	parts, err := c.readParts(ctx, request)
	if err != nil {
		return nil, err
	}
	return parts.state()
}

// ReadTree is [Client.ReadFiles] for all that lies below a directory; "" is the root. A missing tree has no files.
func (c *Client) ReadTree(ctx context.Context, tree string, options ...StateOption) (*State, error) {
	parts, err := c.readParts(ctx, treeRequest(tree, settingsOf(c, options), ""))
	if err != nil {
		return nil, err
	}
	return parts.state()
}

func treeRequest(tree string, s *settings, since string) *safefilev1.ReadFilesRequest {
	return &safefilev1.ReadFilesRequest{Volume: s.volume, Tree: &tree, WithoutContents: s.noContents, ChangedSince: since}
}

func (c *Client) readParts(ctx context.Context, request *safefilev1.ReadFilesRequest) (*stateParts, error) {
	for retry := c.conn.newRetry(); ; {
		parts := &stateParts{request: request}
		err := parts.receive(ctx, c)
		if err == nil {
			return parts, nil
		}
		if err := retry.after(ctx, errorFrom(ctx, err), ""); err != nil {
			return nil, err
		}
	}
}
