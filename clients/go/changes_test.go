package safefile

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func TestChangesBeginAtTheCallAndResume(t *testing.T) {
	p := atReplica(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p.put("before", "")
	changes := p.Changes(ctx, p.directory)
	p.put("a", "")
	p.put("b", "")
	for _, name := range []string{"a", "b"} {
		var first *Change
		for change, err := range changes {
			first = must(change, err)
			break
		}
		if first.Revision.GetPath() != p.at(name) {
			t.Fatalf("%v came in place of %s", first, name)
		}
		changes = p.Changes(ctx, p.directory, ResumeAfter(first.ResumeToken))
	}
}

func TestAGapEndsTheChanges(t *testing.T) {
	type event = safefilev1.WatchFilesResponse
	server := &script{watch: func(_ *safefilev1.WatchFilesRequest, stream grpc.ServerStreamingServer[event]) error {
		stream.Send(&event{ResumeToken: "1", Event: &safefilev1.WatchFilesResponse_Heartbeat{}})
		stream.Send(&event{ResumeToken: "2", Event: &safefilev1.WatchFilesResponse_Gap{Gap: &safefilev1.WatchGap{}}})
		change := &safefilev1.WatchFilesResponse_Change{Change: &safefilev1.FileChange{}}
		return stream.Send(&event{ResumeToken: "3", Event: change})
	}}
	var all []error
	for _, err := range server.client(t).Changes(t.Context(), "") {
		all = append(all, err)
	}
	if len(all) != 1 || !errors.Is(all[0], ErrGap) || all[0].(*Error).Metadata["resume_token"] != "2" {
		t.Fatal(all)
	}
}
