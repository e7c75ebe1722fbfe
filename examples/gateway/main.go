// The gateway checks passwords, and passes requests on to the web service. It follows its configuration, which is
// several files, and so never needs a restart.
package main

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

// A password may have been revoked while the gateway could not read its configuration. It accepts that risk so long.
const staleMax = 5 * time.Minute

// config is config/gateway.json, and the password of each user from config/keys/USER.
type config struct {
	Upstream string
	Writers  []string
	keys     map[string][]byte
	proxy    http.Handler
}

func parse(state *safefile.State) (*config, error) {
	c := &config{keys: map[string][]byte{}}
	text, err := state.Text("config/gateway.json")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("config/gateway.json: %w", err)
	}
	for path := range state.Files {
		if user, ok := strings.CutPrefix(path, "config/keys/"); ok {
			// One bad key must not keep the revocation of another from taking effect.
			key, err := state.Text(path)
			if err != nil {
				fmt.Println("ignoring a key:", err)
				continue
			}
			c.keys[user] = []byte(strings.TrimSpace(key))
		}
	}
	upstream, err := url.Parse(c.Upstream)
	if err != nil || upstream.Host == "" {
		return nil, fmt.Errorf("the upstream %q is no URL", c.Upstream)
	}
	c.proxy = httputil.NewSingleHostReverseProxy(upstream)
	return c, nil
}

type gateway struct {
	config atomic.Pointer[config]
	// Nil while the configuration is current.
	trouble atomic.Pointer[safefile.Trouble]
}

func (g *gateway) onTrouble(trouble *safefile.Trouble) {
	if g.trouble.Store(trouble); trouble == nil {
		fmt.Println("the configuration is current again")
	} else {
		fmt.Printf("the configuration may be stale since %s: %v\n", trouble.Since.Format(time.TimeOnly), trouble.Err)
	}
}

// follow applies one state after another, and reports each. No state has half a transaction. After a mistake in the
// files, the last good configuration stays.
func (g *gateway) follow(ctx context.Context, client *safefile.Client, report func(error)) error {
	for state, err := range client.Follow(ctx, "config", safefile.OnTrouble(g.onTrouble)) {
		if err != nil {
			return err
		}
		next, err := parse(state)
		if err == nil {
			g.config.Store(next)
		}
		report(err)
	}
	return nil
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	switch c, trouble := g.config.Load(), g.trouble.Load(); {
	case c == nil:
		http.Error(w, "The gateway has no configuration yet.", http.StatusServiceUnavailable)
	case trouble != nil && time.Since(trouble.Since) > staleMax:
		http.Error(w, "The gateway cannot read its configuration.", http.StatusServiceUnavailable)
	case password == "" || subtle.ConstantTimeCompare(c.keys[user], []byte(password)) == 0:
		w.Header().Set("WWW-Authenticate", `Basic realm="documents"`)
		http.Error(w, "Wrong user or password.", http.StatusUnauthorized)
	case r.Method != http.MethodGet && !slices.Contains(c.Writers, user):
		http.Error(w, "This user may only read.", http.StatusForbidden)
	default:
		c.proxy.ServeHTTP(w, r)
	}
}

func main() {
	client, err := safefile.FromEnvironment()
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("GATEWAY_PORT"))
	if err != nil {
		log.Fatal(err)
	}
	var g gateway
	go func() { log.Fatal(http.Serve(listener, &g)) }()
	log.Fatal(g.follow(context.Background(), client, func(err error) {
		if err != nil {
			fmt.Println("ignoring the new configuration:", err)
		} else {
			fmt.Printf("users: %d, listening on http://%s\n", len(g.config.Load().keys), listener.Addr())
		}
	}))
}
