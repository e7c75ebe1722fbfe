package main

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	safefile "github.com/safefile/safefile/clients/go"
	v1 "github.com/safefile/safefile/clients/go/safefilev1"
)

func TestTheMountLeavesARefusingAndASilentReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listeners := map[string]*bufconn.Listener{}
		for address, handler := range map[string]grpc.StreamHandler{
			"a:1": func(any, grpc.ServerStream) error { return status.Error(codes.Unavailable, "no Redis") },
			"b:1": func(_ any, stream grpc.ServerStream) error { <-stream.Context().Done(); return nil },
			"c:1": func(_ any, stream grpc.ServerStream) error {
				stream.SetHeader(metadata.Pairs("safefile-version", safefile.Version))
				return stream.SendMsg(&v1.ListSnapshotsResponse{})
			},
		} {
			listeners[address] = bufconn.Listen(1 << 16)
			server := grpc.NewServer(grpc.UnknownServiceHandler(handler))
			go server.Serve(listeners[address])
			defer server.Stop()
		}
		dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return listeners[address].DialContext(ctx)
		})
		client, err := safefile.New("a:1,b:1,c:1", append(options{}.forClient(), safefile.WithDialOptions(dial))...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		began := time.Now()
		_, err = newService(client, "", retryTimeDefault).states(t.Context(), &v1.ListSnapshotsRequest{})
		if err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("the call took %s (%v)", time.Since(began), err)
		}
	})
}
