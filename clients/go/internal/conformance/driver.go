package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/propagation"

	safefile "github.com/safefile/safefile/clients/go"
)

// driver holds what outlives a single command: clients, watches and locks.
type driver struct {
	mutex   sync.Mutex
	clients map[string]*safefile.Client
	watches map[string]*watch
	holds   map[string]*safefile.HeldLock
	// Each *follower, and the context.CancelCauseFunc of each lead.
	followers, leads, troubles sync.Map
	// The options of all clients.
	options []safefile.ClientOption
}

// call is one running command.
type call struct {
	// Carries the locks of the enclosing within commands.
	ctx    context.Context
	driver *driver
	client *safefile.Client
	// The name of the client. It is a prefix of handles, so that two clients may use the same handle.
	name string
	args json.RawMessage
}

// verb runs a command, and returns the value of its answer.
type verb = func(*call) (any, error)

// verbs maps the verbs of PROTOCOL.md to their functions.
var verbs = map[string]verb{
	"stat":           withDeadline(stat),
	"list":           withDeadline(list),
	"read":           withDeadline(read),
	"download":       withArgs(download),
	"readRevision":   withArgs(readRevision),
	"revisions":      withDeadline(revisions),
	"write":          withArgs(write),
	"upload":         withArgs(upload),
	"append":         withArgs(appendBytes),
	"patch":          withArgs(patch),
	"setAttributes":  withDeadline(setAttributes),
	"move":           withDeadline(move),
	"copy":           withDeadline(copyFile),
	"makeDirectory":  withDeadline(makeDirectory),
	"remove":         withDeadline(remove),
	"rollback":       withDeadline(rollback),
	"transaction":    withArgs(transaction),
	"changeTree":     withArgs(changeTree),
	"startRestore":   withDeadline(startRestore),
	"watchRestore":   withDeadline(watchRestore),
	"runRestore":     withDeadline(runRestore),
	"runUndo":        withDeadline(runUndo),
	"waitForRestore": withDeadline(waitForRestore),
	"watch":          withArgs(startWatch),
	"watchNext":      withDeadline(watchNext),
	"watchStop":      withArgs(watchStop),
	"acquire":        withDeadline(acquire),
	"renew":          withDeadline(renew),
	"release":        withDeadline(release),
	"listLocks":      withDeadline(listLocks),
	"breakLock":      withDeadline(breakLock),
	"hold":           withDeadline(hold),
	"held":           withArgs(isHeld),
	"unhold":         withDeadline(unhold),
	"readFiles":      withDeadline(readFiles),
	"readTree":       withDeadline(readTree),
	"nextState":      withArgs(nextState),
	"changes":        withDeadline(changes),
	"lead":           withArgs(lead),
	"leader":         withDeadline(leader),
	"troubles":       withArgs(troubles),
	"time":           withArgs(timing),
}

func (d *driver) run(ctx context.Context, command command) (any, error) {
	if len(command.Args) == 0 {
		command.Args = json.RawMessage("{}")
	}
	c := &call{ctx: ctx, driver: d, name: command.Client, args: command.Args}
	switch command.Verb {
	case "golden":
		return withArgs(golden)(c)
	case "threads":
		return object{"count": runtime.NumGoroutine()}, nil
	case "open":
		return withArgs(open)(c)
	case "resign":
		// A lead may outlast its client.
		return withArgs(resign)(c)
	}
	d.mutex.Lock()
	c.client = d.clients[command.Client]
	d.mutex.Unlock()
	if c.client == nil {
		return nil, fmt.Errorf("there is no client %q", command.Client)
	}
	if command.Verb == "close" {
		d.mutex.Lock()
		delete(d.clients, command.Client)
		d.mutex.Unlock()
		defer c.dropFollowers()
		return object{}, c.client.Close()
	}
	found, ok := verbs[command.Verb]
	if !ok {
		return nil, fmt.Errorf("the driver does not know the verb %q", command.Verb)
	}
	return found(c)
}

// withArgs makes a verb that reads its arguments, and refuses those that it does not have.
func withArgs[A any](run func(*call, A) (any, error)) verb {
	return func(c *call) (any, error) {
		var args A
		decoder := json.NewDecoder(strings.NewReader(string(c.args)))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&args); err != nil {
			return nil, err
		}
		return run(c, args)
	}
}

// withDeadline also starts the call's deadline. A verb that makes content first starts it itself, afterwards.
func withDeadline[A interface {
	context(context.Context) (context.Context, context.CancelFunc)
}](run func(context.Context, *call, A) (any, error)) verb {
	return withArgs(func(c *call, args A) (any, error) {
		ctx, cancel := args.context(c.ctx)
		defer cancel()
		return run(ctx, c, args)
	})
}

// milliseconds is a duration in JSON.
type milliseconds float64

func (m milliseconds) duration() time.Duration {
	return time.Duration(float64(m) * float64(time.Millisecond))
}

// integer is a number in JSON, or its text as protobuf's JSON has it.
type integer int64

func (i *integer) UnmarshalJSON(text []byte) error {
	return json.Unmarshal([]byte(strings.Trim(string(text), `"`)), (*int64)(i))
}

func (i *integer) pointer() *int64 { return (*int64)(i) }

// callArgs are the arguments of every call.
type callArgs struct {
	DeadlineMs    *milliseconds `json:"deadlineMs"`
	CancelAfterMs *milliseconds `json:"cancelAfterMs"`
	Traceparent   string        `json:"traceparent"`
}

// context returns the context of a call with a deadline.
func (a callArgs) context(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := a.streamContext(parent)
	if a.DeadlineMs == nil {
		return ctx, cancel
	}
	ctx, end := context.WithTimeout(ctx, a.DeadlineMs.duration())
	return ctx, func() { end(); cancel() }
}

// streamContext returns the context of a stream of content or a watch, which have no deadline.
func (a callArgs) streamContext(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	if a.Traceparent != "" {
		carrier := propagation.MapCarrier{"traceparent": a.Traceparent}
		ctx = propagation.TraceContext{}.Extract(ctx, carrier)
	}
	if a.CancelAfterMs != nil {
		timer := time.AfterFunc(a.CancelAfterMs.duration(), cancel)
		return ctx, func() { timer.Stop(); cancel() }
	}
	return ctx, cancel
}

type openArgs struct {
	Addresses []string `json:"addresses"`
	Retry     struct {
		AttemptsMax  int          `json:"attemptsMax"`
		TimeMsMax    milliseconds `json:"timeMsMax"`
		BackoffMsMin milliseconds `json:"backoffMsMin"`
		BackoffMsMax milliseconds `json:"backoffMsMax"`
	} `json:"retry"`
	DeadlineMs  *milliseconds `json:"deadlineMs"`
	IdleMs      *milliseconds `json:"idleMs"`
	CA          string        `json:"ca"`
	Certificate string        `json:"certificate"`
	Key         string        `json:"key"`
	ServerName  string        `json:"serverName"`
	Token       string        `json:"token"`
	Tokens      []string      `json:"tokens"`
	TokenFile   string        `json:"tokenFile"`
}

func open(c *call, args openArgs) (any, error) {
	options := []safefile.ClientOption{safefile.WithRetry(safefile.RetryPolicy{
		AttemptsMax: args.Retry.AttemptsMax,
		TimeMax:     args.Retry.TimeMsMax.duration(),
		BackoffMin:  args.Retry.BackoffMsMin.duration(),
		BackoffMax:  args.Retry.BackoffMsMax.duration(),
	})}
	if args.DeadlineMs != nil {
		options = append(options, safefile.WithDeadline(args.DeadlineMs.duration()))
	}
	if args.IdleMs != nil {
		options = append(options, safefile.WithIdle(args.IdleMs.duration()))
	}
	files := safefile.TLS{CA: args.CA, Certificate: args.Certificate, Key: args.Key, ServerName: args.ServerName}
	if files != (safefile.TLS{}) {
		options = append(options, safefile.WithTLS(files))
	}
	if args.Token != "" {
		options = append(options, safefile.WithToken(args.Token))
	}
	if len(args.Tokens) > 0 {
		options = append(options, safefile.WithTokenSource(inTurn(args.Tokens)))
	}
	if args.TokenFile != "" {
		options = append(options, safefile.WithTokenSource(func(context.Context) (string, error) {
			token, err := os.ReadFile(args.TokenFile)
			return string(token), err
		}))
	}
	client, err := safefile.New(strings.Join(args.Addresses, ","), append(options, c.driver.options...)...)
	if err != nil {
		return nil, err
	}
	c.driver.mutex.Lock()
	defer c.driver.mutex.Unlock()
	if _, taken := c.driver.clients[c.name]; taken {
		client.Close()
		return nil, fmt.Errorf("there is a client %q already", c.name)
	}
	c.driver.clients[c.name] = client
	return object{}, nil
}

// inTurn returns the next token each time, and the last one for ever.
func inTurn(tokens []string) func(context.Context) (string, error) {
	var asked atomic.Int64
	return func(context.Context) (string, error) {
		return tokens[min(int(asked.Add(1)), len(tokens))-1], nil
	}
}
