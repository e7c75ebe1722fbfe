package safefile

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// answerOf makes an answer of ReadFiles. An entry is `PATH=ETAG`, `PATH@` for a link, or a path that is gone.
func answerOf(isDelta bool, entries ...string) *stateParts {
	parts := &stateParts{request: treeRequest("t", &settings{}, ""), trailer: &safefilev1.StateTrailer{Delta: isDelta}}
	for _, each := range entries {
		entry := &safefilev1.StateEntry{Path: each}
		if path, etag, ok := strings.Cut(each, "="); ok {
			entry.Path, entry.File = path, &safefilev1.FileInfo{Etag: etag, Type: safefilev1.FileType_FILE_TYPE_FILE}
		} else if path, ok := strings.CutSuffix(each, "@"); ok {
			entry.Path, entry.File = path, &safefilev1.FileInfo{Type: safefilev1.FileType_FILE_TYPE_SYMLINK}
		}
		parts.entries = append(parts.entries, entry)
	}
	return parts
}

func textOf(state *State) string {
	if state == nil {
		return "unchanged"
	}
	var entries []string
	for _, path := range slices.Sorted(maps.Keys(state.Files)) {
		entries = append(entries, path+"="+state.Files[path].Info.GetEtag())
	}
	return strings.Join(entries, " ")
}

func TestAFollowedTreeGivesEachStateThatDiffersFromTheLastOneTaken(t *testing.T) {
	steps := []struct {
		answers []*stateParts
		want    string
	}{
		{[]*stateParts{answerOf(false)}, ""},
		{[]*stateParts{answerOf(true, "t/a=1"), answerOf(true, "t/b=1")}, "t/a=1 t/b=1"},
		{[]*stateParts{answerOf(true, "t/a=1", "t/never")}, "unchanged"},
		{[]*stateParts{answerOf(true, "t/c=1"), answerOf(true, "t/c")}, "unchanged"},
		{[]*stateParts{answerOf(false, "t/a=1", "t/b=1")}, "unchanged"},
		{[]*stateParts{answerOf(true, "t/a=2"), answerOf(true, "t/a=2")}, "t/a=2 t/b=1"},
		{[]*stateParts{answerOf(false, "t/b=1")}, "t/b=1"},
		{[]*stateParts{answerOf(true, "t/b")}, ""},
	}
	tree := &followedTree{path: "t"}
	var taken []*State
	for _, step := range steps {
		for _, answer := range step.answers {
			if err := tree.apply(answer); err != nil {
				t.Fatal(err)
			}
		}
		taken = append(taken, tree.take())
	}
	// Later answers must not have altered an earlier state.
	for at, step := range steps {
		if got := textOf(taken[at]); got != step.want {
			t.Errorf("step %d: got %q, want %q", at, got, step.want)
		}
	}
}

func TestAnAnswerThatIsRefusedLeavesAFollowedTreeAsItWas(t *testing.T) {
	tree := &followedTree{path: "t"}
	if err := tree.apply(answerOf(false, "t/a=1")); err != nil {
		t.Fatal(err)
	}
	short := answerOf(false, "t/b=1", "t/c=1")
	short.entries[1].File.SizeBytes = 1
	for _, answer := range []*stateParts{short, answerOf(false, "t@")} {
		if tree.apply(answer) == nil {
			t.Fatal("the answer was accepted")
		}
	}
	if got := textOf(tree.take()); got != "t/a=1" {
		t.Errorf("got %q", got)
	}
}
