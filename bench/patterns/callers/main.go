// Command callers runs one pattern of what programs do with a coordination service, and prints its latencies as JSON.
// Each caller has a client of its own, and the callers are spread over the addresses.
package main

import (
	"context"
	crand "crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	peer      = flag.String("peer", "safefile", "safefile, etcd, or hand (the address is a directory)")
	addresses = flag.String("addresses", "", "on loopback, separated by commas")
	callers   = flag.Int("callers", 12, "how many call at once")
	files     = flag.Int64("files", 5000, "files of the data set, 100 in each directory")
	length    = flag.Duration("for", 4*time.Second, "how long new calls begin")
	first     = flag.Int64("first", 0, "the number of the first call")
	count     = flag.Int64("count", 1e6, "the most calls")
	run       = time.Now().UnixMilli()
)

func content() []byte    { data := make([]byte, 1024); crand.Read(data); return data }
func key(n int64) string { return fmt.Sprintf("data/d%d/f%d", n%(*files/100), n) }

// step makes call number n of a pattern.
func step(ctx context.Context, s store, pattern string, caller int, n int64) error {
	some := rand.N(*files)
	writeLocked := func(path string) error {
		return s.locked(ctx, path, func(ctx context.Context) error { return s.put(ctx, path, content()) })
	}
	switch pattern {
	case "rested": // Each file once.
		return s.put(ctx, key(n), content())
	case "busy":
		return s.put(ctx, key(rand.N[int64](200)), content())
	case "create":
		return s.put(ctx, fmt.Sprintf("new/d%d/%d-%d", n%20, run, n), content())
	case "read":
		return errOf(s.get(ctx, key(some)))
	case "mixed":
		if n%2 == 0 {
			return errOf(s.get(ctx, key(some)))
		}
		return s.put(ctx, key(some), content())
	case "list":
		listed, err := s.list(ctx, fmt.Sprintf("data/d%d", some/100))
		if err == nil && listed != 100 {
			err = fmt.Errorf("%d of 100 listed", listed)
		}
		return err
	case "counter":
		return s.increment(ctx, fmt.Sprint("counters/", run))
	case "transaction":
		return s.putTwo(ctx, key(some), key((some+1)%*files), content())
	case "own-lock":
		return writeLocked(fmt.Sprint("own/", caller))
	case "one-lock":
		return writeLocked("shared/one")
	case "queue":
		ready, taken, data := fmt.Sprintf("queue/ready/%d-%d", run, n), fmt.Sprintf("queue/taken/%d-%d", run, n), content()
		if err := s.put(ctx, ready, data); err != nil {
			return err
		}
		if err := s.move(ctx, ready, taken, data); err != nil {
			return err
		}
		return s.remove(ctx, taken)
	}
	log.Fatalf("no pattern %q", pattern)
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

type result struct {
	sync.Mutex
	latenciesMs []float64
}

func (r *result) add(took time.Duration) {
	r.Lock()
	defer r.Unlock()
	r.latenciesMs = append(r.latenciesMs, float64(took.Microseconds())/1000)
}

func (r *result) count() int {
	r.Lock()
	defer r.Unlock()
	return len(r.latenciesMs)
}

func loop(ctx context.Context, stores []store, pattern string, r *result) {
	var next atomic.Int64
	var group sync.WaitGroup
	start := time.Now()
	for caller, s := range stores {
		group.Go(func() {
			for time.Since(start) < *length {
				n, began := next.Add(1)-1, time.Now()
				if n >= *count {
					return
				}
				check(step(ctx, s, pattern, caller, *first+n))
				r.add(time.Since(began))
			}
		})
	}
	group.Wait()
}

// watch times each event from the start of its write: one writer, 20 changes a second, and each caller watches.
func watch(ctx context.Context, stores []store, r *result) {
	var begun atomic.Int64
	for _, s := range stores {
		begin := sync.OnceFunc(func() { begun.Add(1) })
		s.watch(ctx, "watched", func(key string) {
			begin()
			if sent, err := strconv.ParseInt(strings.TrimPrefix(key, "watched/"), 10, 64); err == nil {
				r.add(time.Since(time.Unix(0, sent)))
			}
		})
	}
	const pause = 50 * time.Millisecond
	for ; begun.Load() < int64(len(stores)); time.Sleep(pause) {
		check(stores[0].put(ctx, "watched/begin", content()))
	}
	events := 0
	for start := time.Now(); time.Since(start) < *length; time.Sleep(pause) {
		check(stores[0].put(ctx, fmt.Sprint("watched/", time.Now().UnixNano()), content()))
		events += len(stores)
	}
	for ; r.count() < events; time.Sleep(pause) {
		check(ctx.Err())
	}
}

func main() {
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), *length+time.Minute)
	defer cancel()
	pattern, all, stores := flag.Arg(0), strings.Split(*addresses, ","), []store{}
	for caller := range *callers {
		address := all[caller%len(all)]
		if *peer != "hand" && !strings.HasPrefix(address, "127.") {
			log.Fatal("-addresses must be on loopback")
		}
		s, err := connect(*peer, address)
		check(err)
		// This only opens the connection. The file need not exist.
		_, _ = s.get(ctx, key(0))
		stores = append(stores, s)
	}
	r, start := &result{}, time.Now()
	switch pattern {
	case "watch":
		watch(ctx, stores, r)
	case "fleet":
		fleet(ctx, stores, r)
	default:
		loop(ctx, stores, pattern, r)
	}
	seconds := time.Since(start).Seconds()
	if pattern == "counter" {
		if text, _ := stores[0].get(ctx, fmt.Sprint("counters/", run)); string(text) != fmt.Sprint(r.count()) {
			log.Fatalf("the counter is %s after %d updates", text, r.count())
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"seconds": seconds, "latenciesMs": r.latenciesMs}))
}
