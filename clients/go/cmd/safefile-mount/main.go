// Safefile-mount shows the past of a Safefile volume as a read-only directory. docs/internals/mount.md has its design.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
)

const usage = `Usage: safefile-mount [OPTIONS] DIR

Shows the past of a volume in the empty directory DIR, read-only, until Ctrl-C or "fusermount -u DIR":

  snapshots/NAME/   each snapshot; snapshots/KEY=VALUE/ has those with that label
  captures/TIME/    each recent capture that has found a change
  at/TIME/          any time that --as-of takes, such as 2h, 10:30 or 2026-05-04T13:00:00Z

It takes the variables and profiles of the command safefile, and these of its options:

  --address HOST:PORT  --profile NAME  --token-file FILE  --volume NAME
  --ca FILE  --cert FILE  --key FILE  --server-name NAME
  --timeout DURATION   how long a read waits for a replica, as 500ms, 5s, 2m
  --version
`

// The exit codes of the command safefile.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitUnavailable = 5
)

const (
	// A host that dies closes no connection. With one address, such as that of a balancer, only keepalive notices that,
	// after 45 seconds. A call must outlast them to reach the next replica.
	callTimeDefault = 90 * time.Second
	// How long a call is repeated while no replica serves.
	retryTimeDefault = 30 * time.Second
	// A wrong address must not take that long to show.
	startTimeDefault = 10 * time.Second
)

type options struct {
	dir, address, profile, tokenFile, volume string
	tls                                      safefile.TLS
	// Zero for the defaults.
	timeout     time.Duration
	showVersion bool
}

func main() {
	given, err := optionsOf(os.Args[1:])
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Print(usage)
	case err != nil:
		exit(exitUsage, fmt.Errorf("%w. safefile-mount --help lists the options", err))
	case given.showVersion:
		fmt.Println(safefile.Version)
	default:
		if err := connectAndServe(given); isUnanswered(err) {
			exit(exitUnavailable, err)
		} else if err != nil {
			exit(exitFailed, err)
		}
	}
}

func exit(code int, err error) {
	tell("%s", sentenceOf(err))
	os.Exit(code)
}

func connectAndServe(given options) error {
	if err := checkMountPoint(given.dir); err != nil {
		return err
	}
	client, err := safefile.FromEnvironment(given.forClient()...)
	if err != nil {
		return err
	}
	defer client.Close()
	source := newService(client, given.volume, given.orTimeout(retryTimeDefault))
	ctx, cancel := context.WithTimeout(context.Background(), given.orTimeout(startTimeDefault))
	defer cancel()
	if err := source.check(ctx); err != nil {
		return err
	}
	return serve(given.dir, newPast(source))
}

func optionsOf(words []string) (given options, err error) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	for name, value := range map[string]*string{
		"address": &given.address, "profile": &given.profile, "token-file": &given.tokenFile, "volume": &given.volume,
		"ca": &given.tls.CA, "cert": &given.tls.Certificate, "key": &given.tls.Key, "server-name": &given.tls.ServerName,
	} {
		flags.Func(name, "", func(text string) error {
			// Taken for unset, it would send the calls to another replica, or as another caller.
			if *value = text; strings.TrimSpace(text) == "" {
				return errors.New("give it a value, or leave it out")
			}
			return nil
		})
	}
	flags.DurationVar(&given.timeout, "timeout", 0, "")
	flags.BoolVar(&given.showVersion, "version", false, "")
	// Options may stand before and behind the directory.
	if err = flags.Parse(words); err != nil || given.showVersion {
		return given, err
	}
	if given.dir = flags.Arg(0); given.dir != "" {
		err = flags.Parse(flags.Args()[1:])
	}
	if err == nil && (given.dir == "" || flags.NArg() > 0) {
		err = errors.New("name one directory")
	}
	if err == nil && given.timeout < 0 {
		err = errors.New("--timeout is negative")
	}
	return given, err
}

func (o options) orTimeout(otherwise time.Duration) time.Duration {
	if o.timeout > 0 {
		return o.timeout
	}
	return otherwise
}

func (o options) forClient() []safefile.ClientOption {
	all := []safefile.ClientOption{
		safefile.WithAddress(o.address), safefile.WithTokenFile(o.tokenFile), safefile.WithVolume(o.volume),
		safefile.WithDeadline(o.orTimeout(callTimeDefault)), safefile.WithIdle(o.orTimeout(callTimeDefault)),
		safefile.WithRetry(safefile.RetryPolicy{
			AttemptsMax: math.MaxInt, TimeMax: o.orTimeout(retryTimeDefault), BackoffMax: time.Second,
		}),
	}
	if o.profile != "" {
		all = append(all, safefile.WithProfile(o.profile))
	}
	if o.tls != (safefile.TLS{}) {
		all = append(all, safefile.WithTLS(o.tls))
	}
	return all
}
