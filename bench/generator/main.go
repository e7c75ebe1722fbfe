// Command generator sends small durable writes to servers on loopback, and prints their latencies as one line of JSON.
// It shares the processors with the server, so it is written in Go, whose gRPC takes a fraction of what Node's does.
package main

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	protocol  = flag.String("protocol", "safefile", "safefile, etcd, filer (SeaweedFS), or s3 (a bucket with versions)")
	addresses = flag.String("addresses", "", "127.0.0.1:PORT, or several with commas; each caller keeps to one")
	tokens    = flag.String("tokens", "", "bearer tokens for Safefile, with commas; each caller keeps to one")
	isAppend  = flag.Bool("append", false, "append to Safefile's files, and do not replace them")
	directory = flag.String("directory", "load", "what all paths begin with")
	paths     = flag.Int64("paths", 1000, "how many paths are written in turn; with 0, each write has a new one")
	sizeBytes = flag.Int("size", 4096, "bytes of each write, at least 9")
	callers   = flag.Int("callers", 1, "how many callers there are")
	rate      = flag.Float64("rate", 0, "writes a second of each caller; with 0, each sends when it has its answer")
	length    = flag.Duration("for", 2*time.Second, "how long to send")
	countMax  = flag.Int64("count", math.MaxInt64, "the most writes to send")
)

const (
	pathsADirectory = 1000
	// A server that takes longer for the last answers has failed.
	lateMax = 60 * time.Second
)

// A result is what the command prints.
type result struct {
	Seconds     float64   `json:"seconds"`
	LatenciesMs []float64 `json:"latenciesMs"`
	// Writes beyond a caller's limit. Any other failure ends the command.
	Refused int `json:"refused"`
}

type run struct {
	ctx     context.Context
	start   time.Time
	content []byte
	begun   atomic.Int64
	mutex   sync.Mutex
	result  result
}

func pathOf(n int64) string {
	if *paths > 0 {
		n %= *paths
	}
	return fmt.Sprintf("%s/%d/%d", *directory, n/pathsADirectory, n)
}

// once makes one write, unless there have been enough. No two have the same content, which a server could store once.
func (r *run) once(send write) bool {
	n := r.begun.Add(1) - 1
	if n >= *countMax {
		return false
	}
	data := append([]byte(nil), r.content...)
	binary.LittleEndian.PutUint64(data, rand.Uint64())
	began := time.Now()
	err := send(r.ctx, pathOf(n), data)
	latency := time.Since(began)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	switch {
	case err == nil:
		r.result.LatenciesMs = append(r.result.LatenciesMs, latency.Seconds()*1e3)
	case isBeyondLimit(err):
		r.result.Refused++
	default:
		log.Fatal(err)
	}
	return true
}

// inTurn sends each write when the one before is answered.
func (r *run) inTurn(send write) {
	for time.Since(r.start) < *length && r.once(send) {
	}
}

// atRate sends a write at a random moment of each interval, whatever the answers take, so that a stall is not hidden.
func (r *run) atRate(send write) {
	var writes sync.WaitGroup
	for at := range int(*rate * length.Seconds()) {
		time.Sleep(time.Until(r.start.Add(time.Duration((float64(at) + rand.Float64()) / *rate * float64(time.Second)))))
		writes.Go(func() { r.once(send) })
	}
	writes.Wait()
}

// connectAll returns a write for each caller. Callers with the same address and token share a connection.
func connectAll(ctx context.Context) []write {
	servers, names := strings.Split(*addresses, ","), strings.Split(*tokens, ",")
	connected := map[[2]string]write{}
	all := make([]write, *callers)
	for caller := range all {
		address, token := servers[caller%len(servers)], names[caller%len(names)]
		if host, _, _ := net.SplitHostPort(address); !net.ParseIP(host).IsLoopback() {
			log.Fatalf("%q is no loopback address with a port", address)
		}
		key := [2]string{address, token}
		if connected[key] == nil {
			send, err := connect(ctx, address, token)
			if err != nil {
				log.Fatal(err)
			}
			connected[key] = send
		}
		all[caller] = connected[key]
	}
	return all
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	if *sizeBytes < 9 {
		log.Fatal("-size must be at least 9")
	}
	debug.SetGCPercent(800)
	ctx, cancel := context.WithTimeout(context.Background(), *length+lateMax)
	defer cancel()
	sends := connectAll(ctx)
	r := run{ctx: ctx, content: make([]byte, *sizeBytes), result: result{LatenciesMs: []float64{}}}
	crand.Read(r.content)
	r.content[*sizeBytes-1] = '\n'
	call := r.inTurn
	if *rate > 0 {
		call = r.atRate
	}

	var group sync.WaitGroup
	r.start = time.Now()
	for _, send := range sends {
		group.Go(func() { call(send) })
	}
	group.Wait()
	r.result.Seconds = time.Since(r.start).Seconds()
	if err := json.NewEncoder(os.Stdout).Encode(r.result); err != nil {
		log.Fatal(err)
	}
}
