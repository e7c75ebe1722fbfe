package safefile

import (
	"bytes"
	"maps"
	"sync"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// followedTree is the newest state of a tree that has arrived. A delta changes it in place, so the files are copied only
// once for each state that the caller takes.
type followedTree struct {
	path string

	mutex sync.Mutex
	files map[string]File
	token string
	// What each path held in the last state taken, if it differs now. Nil before the first state is taken.
	before map[string]File
}

func (t *followedTree) request(s *settings) *safefilev1.ReadFilesRequest {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return treeRequest(t.path, s, t.token)
}

// apply changes nothing if it returns an error.
func (t *followedTree) apply(parts *stateParts) error {
	arrived, err := parts.state()
	if err != nil {
		return err
	}
	for _, path := range []string{t.path, norm.NFC.String(t.path)} {
		if root := arrived.Files[path].Info; root.GetType() == safefilev1.FileType_FILE_TYPE_SYMLINK {
			return noContent(t.path, root)
		}
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.token = arrived.ResumeToken
	if t.files == nil {
		t.files = arrived.Files
		return nil
	}
	for _, path := range parts.removedFrom(t.files, arrived) {
		t.set(path, File{})
	}
	for path, file := range arrived.Files {
		t.set(path, file)
	}
	return nil
}

// set removes the path if file has no Info.
func (t *followedTree) set(path string, file File) {
	old, isKnown := t.before[path]
	if !isKnown {
		old = t.files[path]
	}
	if isSameFile(old, file) {
		delete(t.before, path)
	} else if t.before != nil {
		t.before[path] = old
	}
	if file.Info == nil {
		delete(t.files, path)
	} else {
		t.files[path] = file
	}
}

// take returns a copy of the state, or nil if that equals the last one taken.
func (t *followedTree) take() *State {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.before != nil && len(t.before) == 0 {
		return nil
	}
	t.before = map[string]File{}
	return &State{Files: maps.Clone(t.files), ResumeToken: t.token, tree: t.path}
}

func isSameFile(a, b File) bool {
	return a.Info == b.Info || proto.Equal(a.Info, b.Info) && bytes.Equal(a.Data, b.Data)
}
