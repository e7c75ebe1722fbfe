// Package safefiletest starts a real cluster for a test, with `safefile-server dev`.
package safefiletest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

const readyMax = 2 * time.Minute

// Options describe a cluster. The zero value is one replica with the default settings.
type Options struct {
	Replicas int
	// Env has further variables for the server, as "SAFEFILE_LEASE_MS=2000". It inherits no SAFEFILE_* variable.
	Env []string
}

// Cluster is a set of running replicas.
type Cluster struct {
	// Client calls all replicas.
	Client    *safefile.Client `json:"-"`
	Addresses []string
	// PIDs has the first process of each replica. A killed replica starts again at its address.
	PIDs []int
	// Console is the URL of the web console.
	Console string
	// Volume is the directory with the files.
	Volume string
}

// Start runs safefile-server from the PATH on an empty volume, until the test ends or its process is killed.
// A failed test shows the server's log.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	replicas := fmt.Sprintf("--replicas=%d", cmp.Or(options.Replicas, 1))
	server := exec.Command("safefile-server", "dev", "--json", "--until-stdin-closes", replicas)
	inherited := slices.DeleteFunc(os.Environ(), func(each string) bool { return strings.HasPrefix(each, "SAFEFILE_") })
	server.Env = append(inherited, options.Env...)
	var log bytes.Buffer
	server.Stderr = &log
	stdin, inErr := server.StdinPipe()
	stdout, outErr := server.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		t.Fatalf("safefiletest: %v", err)
	}
	if err := server.Start(); err != nil {
		t.Fatalf("safefiletest: %v. Install the server, and put it on the PATH.", err)
	}
	t.Cleanup(func() {
		stdin.Close()
		if err := server.Wait(); err != nil || t.Failed() {
			t.Logf("safefile-server dev (%v):\n%s", server.ProcessState, &log)
		}
	})

	late := time.AfterFunc(readyMax, func() { server.Process.Kill() })
	defer late.Stop()
	var cluster Cluster
	err := json.NewDecoder(stdout).Decode(&cluster)
	if err != nil {
		t.Fatalf("safefiletest: safefile-server dev did not start (%v). Its log follows.", err)
	}
	if cluster.Client, err = safefile.New(strings.Join(cluster.Addresses, ",")); err != nil {
		t.Fatalf("safefiletest: %v", err)
	}
	t.Cleanup(func() { cluster.Client.Close() })
	return &cluster
}
