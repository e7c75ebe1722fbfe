package safefile

import (
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func addX(text string) (string, error) { return text + "x", nil }

func TestUpdatesAtOnceLoseNothing(t *testing.T) {
	p := atReplica(t)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for range 3 {
				if _, err := p.UpdateText(t.Context(), p.at("a"), addX, Initial("")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	p.expect("a", strings.Repeat("x", 12))
}

func TestAnUpdateWithinAnUpdateGetsItsTurn(t *testing.T) {
	p := atReplica(t)
	inner := sync.OnceFunc(func() { must(p.UpdateText(t.Context(), p.at("a"), addX, Initial(""))) })
	must(p.UpdateText(t.Context(), p.at("a"), func(text string) (string, error) {
		inner()
		return text + "y", nil
	}, Initial("")))
	if p.expect("a", "xy"); len(p.updates.byKey) > 0 {
		t.Error("an empty queue is kept")
	}
}

func TestALostEnclosingLockIsNoConflict(t *testing.T) {
	p, calls := atReplica(t), 0
	_ = p.Locks.With(t.Context(), Paths(p.at("leader")), func(ctx context.Context, held *HeldLock) error {
		_, err := p.UpdateText(ctx, p.at("a"), func(string) (string, error) {
			if calls++; calls <= conflictsBeforeLock {
				p.put("a", strings.Repeat("x", calls))
			} else {
				must(p.Locks.Break(t.Context(), held.ID(), "a test"))
			}
			return "deposed", nil
		}, Initial(""), Attempts(3))
		expectLockLost(t, err)
		return nil
	})
	p.expect("a", "xx")
}

func TestUpdatesOfAStuckQueueFailTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &script{}
		server.read = func(*safefilev1.ReadFileRequest, grpc.ServerStreamingServer[safefilev1.ReadFileResponse]) error {
			time.Sleep(20 * time.Second)
			return failure(codes.Aborted, "LOCK_TIMEOUT", nil)
		}
		client, began := server.client(t), time.Now()
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() { client.UpdateText(t.Context(), "a", addX) })
		}
		if all.Wait(); time.Since(began) > time.Minute {
			t.Errorf("they took %s", time.Since(began))
		}
	})
}

func TestUpdateBeginsAgainAfterEachKindOfConflict(t *testing.T) {
	p, ctx := atReplica(t), t.Context()
	rivals := []func(){
		func() { p.putOutside("a", "created") },
		func() { p.put("a", "written") },
		func() { p.putOutside("a", "changed outside") },
		// This waits until the turn lock has expired.
		func() { must(p.Remove(ctx, p.at("a"))) },
		func() {},
	}
	var seen []string
	must(p.UpdateText(ctx, p.at("a"), func(text string) (string, error) {
		rivals[len(seen)]()
		seen = append(seen, text)
		return addX(text)
	}, Initial("none")))
	if got := strings.Join(seen, ","); got != "none,created,written,changed outside,none" {
		t.Fatal(got)
	}
	p.expect("a", "nonex")
}

func TestUpdateEndsWithoutWriting(t *testing.T) {
	p, ctx := atReplica(t), t.Context()
	if _, err := p.UpdateText(ctx, p.at("a"), addX); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	p.put("a", "one")
	same := must(p.UpdateText(ctx, p.at("a"), func(text string) (string, error) { return text, nil }))
	if same.Changed || same.File.GetRevision() != 1 {
		t.Fatal(same)
	}
	// A conflict that the function returns is its own error, and begins no round.
	calls, own := 0, &Error{Reason: "PRECONDITION_FAILED", Outcome: NotCommitted}
	_, err := p.Update(ctx, p.at("a"), func([]byte) ([]byte, error) { calls++; return nil, own })
	if err != own || calls != 1 {
		t.Fatal(err, calls)
	}
	if _, err := p.UpdateText(ctx, p.at("a"), func(string) (string, error) { return "\xff", nil }); !errors.Is(err, ErrNotText) {
		t.Fatal(err)
	}
	calls = 0
	_, err = p.UpdateText(ctx, p.at("a"), func(text string) (string, error) {
		calls++
		p.put("a", "caf\xe9"[:2+calls])
		return addX(text)
	}, Attempts(2))
	if !isConflict(err) || calls != 2 {
		t.Fatal(err, calls)
	}
	if _, err := p.UpdateText(ctx, p.at("a"), addX); !errors.Is(err, ErrNotText) {
		t.Fatal(err)
	}
	ending, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err = p.Update(ending, p.at("a"), func([]byte) ([]byte, error) { cancel(); return nil, nil })
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	p.expect("a", "caf\xe9")
}

func TestUpdateWritesWhatWasChangedInPlace(t *testing.T) {
	p := atReplica(t)
	p.put("a", "one")
	must(p.Update(t.Context(), p.at("a"), func(data []byte) ([]byte, error) { data[0] = 'O'; return data, nil }))
	p.expect("a", "One")
}

func TestUpdateDoesNotBeginAgainAfterAnUnknownOutcome(t *testing.T) {
	type answer = safefilev1.ReadFileResponse
	sum := sha256.Sum256(nil)
	server := &script{
		read: func(_ *safefilev1.ReadFileRequest, stream grpc.ServerStreamingServer[answer]) error {
			header := &safefilev1.ContentHeader{File: &safefilev1.FileInfo{Etag: "e"}}
			stream.Send(&answer{Part: &safefilev1.ReadFileResponse_Header{Header: header}})
			trailer := &safefilev1.ContentTrailer{Sha256: sum[:]}
			return stream.Send(&answer{Part: &safefilev1.ReadFileResponse_Trailer{Trailer: trailer}})
		},
		write: func(context.Context, *safefilev1.WriteFileRequest) (*safefilev1.WriteFileResponse, error) {
			return nil, failure(codes.Aborted, "PRECONDITION_FAILED", map[string]string{"outcome": "UNKNOWN"})
		},
	}
	calls := 0
	_, err := server.client(t).UpdateText(t.Context(), "a", func(string) (string, error) { calls++; return "x", nil })
	if found, _ := errors.AsType[*Error](err); found == nil || found.Outcome != Unknown || calls != 1 {
		t.Fatal(err, calls)
	}
}
