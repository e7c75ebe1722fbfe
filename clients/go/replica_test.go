package safefile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// place is a directory of one test at a real replica, which the conformance suite starts.
type place struct {
	*Client
	t         *testing.T
	directory string
}

func atReplica(t *testing.T) place {
	t.Helper()
	address := os.Getenv("SAFEFILE_TEST_ADDRESS")
	if address == "" {
		t.Skip("needs a replica: run make conformance LANGUAGES=go")
	}
	client := must(New(address))
	t.Cleanup(func() { client.Close() })
	return place{client, t, "go-" + newID()}
}

func (p place) at(name string) string { return p.directory + "/" + name }

func (p place) put(name, text string) { must(p.Write(p.t.Context(), p.at(name), []byte(text))) }

func (p place) onDisk(name string) string {
	return filepath.Join(os.Getenv("SAFEFILE_TEST_VOLUME"), p.at(name))
}

// putOutside writes as another program does.
func (p place) putOutside(name, text string) {
	file := p.onDisk(name)
	must(0, os.MkdirAll(filepath.Dir(file), 0o755))
	must(0, os.WriteFile(file, []byte(text), 0o644))
	// The replica runs as the owner of the volume, also when this test runs as root.
	volume := os.Getenv("SAFEFILE_TEST_VOLUME")
	owner := must(os.Stat(volume)).Sys().(*syscall.Stat_t)
	for at := file; len(at) > len(volume); at = filepath.Dir(at) {
		must(0, os.Chown(at, int(owner.Uid), int(owner.Gid)))
	}
}

func (p place) expect(name, text string) {
	p.t.Helper()
	if data, _, err := p.Read(p.t.Context(), p.at(name)); err != nil || string(data) != text {
		p.t.Fatalf("%s has %.80q (%v), not %.80q", name, data, err, text)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
