package safefile

import (
	"context"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func TestCloseEndsALeaderAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, _, _ := keeperOfLocks(time.Minute, 9, nil)
		client, began := server.client(t), time.Now()
		err := client.Lead(t.Context(), "a", func(ctx context.Context, _ *HeldLock) error {
			client.Close()
			<-ctx.Done()
			return nil
		})
		if status.Code(err) != codes.Canceled || time.Since(began) > 0 {
			t.Errorf("ended after %s with %v", time.Since(began), err)
		}
	})
}

func collectUntil(t *testing.T, ended context.Context) {
	t.Helper()
	for began := time.Now(); sleep(ended, 10*time.Millisecond); runtime.GC() {
		if time.Since(began) > 20*time.Second {
			t.Fatal("it is still open")
		}
	}
}

func TestADroppedDownloadEndsItsCall(t *testing.T) {
	type answer = safefilev1.ReadFileResponse
	calls := make(chan context.Context, 1)
	server := &script{read: func(_ *safefilev1.ReadFileRequest, stream grpc.ServerStreamingServer[answer]) error {
		calls <- stream.Context()
		stream.Send(&answer{Part: &safefilev1.ReadFileResponse_Header{Header: &safefilev1.ContentHeader{SizeBytes: 1}}})
		<-stream.Context().Done()
		return nil
	}}
	// The runtime may keep a stopped idle timer, and with it the download, until its time.
	must(server.client(t, WithIdle(3*time.Second)).Download(t.Context(), "a"))
	collectUntil(t, <-calls)
}

func TestADroppedClientIsClosed(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	serveMember(t, "a", listener)
	collectUntil(t, func() context.Context {
		client := must(New(listener.Addr().String()))
		expectMember(t, client, "a")
		return client.conn.failover.closed
	}())
}
