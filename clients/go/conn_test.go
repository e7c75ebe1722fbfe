package safefile

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"testing"

	"google.golang.org/grpc"
)

// watchedReader notes the buffers that it is asked to fill.
type watchedReader struct {
	io.Reader
	buffers map[*byte]bool
}

func (w watchedReader) Read(into []byte) (int, error) {
	w.buffers[&into[len(into)-1]] = true
	return w.Reader.Read(into)
}

func TestAnUploadHasOneBufferUnlessAHandlerMayKeepMessages(t *testing.T) {
	p := atReplica(t)
	content := make([]byte, 8*chunkBytes+1)
	rand.Read(content)
	handled := must(New(os.Getenv("SAFEFILE_TEST_ADDRESS"), WithDialOptions(grpc.WithStatsHandler(sentHandler{}))))
	defer handled.Close()
	for client, buffers := range map[*Client]int{p.Client: 1, handled: 9} {
		source := watchedReader{bytes.NewReader(content), map[*byte]bool{}}
		must(client.UploadFrom(t.Context(), p.at("a"), func() (io.ReadCloser, error) { return io.NopCloser(source), nil }))
		if p.expect("a", string(content)); len(source.buffers) != buffers {
			t.Errorf("%d buffers, not %d", len(source.buffers), buffers)
		}
	}
	must(p.ChangeTree(t.Context(), new(TreeTransaction).Write(p.at("b"), content)))
	p.expect("b", string(content))
}
