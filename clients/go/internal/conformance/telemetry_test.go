package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"go.opentelemetry.io/otel/propagation"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	safefile "github.com/safefile/safefile/clients/go"
)

// recorder keeps the traceparents that were sent, by method, and the spans that were exported.
type recorder struct {
	mutex    sync.Mutex
	sent     map[string][]string
	exported []byte
}

func (*recorder) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*recorder) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*recorder) HandleConn(context.Context, stats.ConnStats)                       {}

func (r *recorder) HandleRPC(_ context.Context, event stats.RPCStats) {
	if header, ok := event.(*stats.OutHeader); ok {
		r.sent[header.FullMethod] = header.Header.Get("traceparent")
	}
}

func (r *recorder) ServeHTTP(_ http.ResponseWriter, request *http.Request) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if body, _ := io.ReadAll(request.Body); request.URL.Path == "/v1/traces" {
		r.exported = append(r.exported, body...)
	}
}

func TestEachKindOfCallCarriesItsClientSpan(t *testing.T) {
	address := os.Getenv("SAFEFILE_TEST_ADDRESS")
	if address == "" {
		t.Skip("needs a replica: run make conformance LANGUAGES=go")
	}
	seen := &recorder{sent: map[string][]string{}}
	receiver := httptest.NewServer(seen)
	defer receiver.Close()
	d := &driver{options: []safefile.ClientOption{safefile.WithDialOptions(grpc.WithStatsHandler(seen))}}
	flush, err := d.instrument(receiver.URL)
	if err != nil {
		t.Fatal(err)
	}
	client, err := safefile.New(address, d.options...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const trace = "00-0af7651916cd43dd8448eb211c80319c-"
	const caller = trace + "b7ad6b7169203331-01"
	ctx := propagation.TraceContext{}.Extract(t.Context(), propagation.MapCarrier{"traceparent": caller})
	path := "go-" + rand.Text()
	_, ofWrite := client.Write(ctx, path, nil)
	_, ofUpload := client.Upload(ctx, path, strings.NewReader("a"))
	_, _, ofRead := client.Read(ctx, path)
	_, ofTree := client.ChangeTree(ctx, new(safefile.TreeTransaction).Remove(path))
	if err := errors.Join(ofWrite, ofUpload, ofRead, ofTree, flush()); err != nil || len(seen.sent) != 4 {
		t.Fatal(err, seen.sent)
	}
	seen.mutex.Lock()
	defer seen.mutex.Unlock()
	for method, sent := range seen.sent {
		if len(sent) != 1 || sent[0] == caller || !strings.HasPrefix(sent[0], trace) {
			t.Fatalf("%s carried %q", method, sent)
		}
		if span, _ := hex.DecodeString(strings.Split(sent[0], "-")[2]); !bytes.Contains(seen.exported, span) {
			t.Errorf("the span of %s was not exported", method)
		}
	}
}
