package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	safefile "github.com/safefile/safefile/clients/go"
)

const (
	// The kernel and most programs repeat a call that fails, so a line comes only once in this time.
	repeatTimeMin = time.Minute
	linesKeptMax  = 1024
)

var told = struct {
	sync.Mutex
	at map[string]time.Time
}{at: map[string]time.Time{}}

// tell writes a line to the log, which is stderr. No name can end that line or steer a terminal.
func tell(format string, values ...any) {
	line := strings.Map(func(letter rune) rune {
		if unicode.IsControl(letter) {
			return ' '
		}
		return letter
	}, fmt.Sprintf(format, values...))
	told.Lock()
	isRepeated := time.Since(told.at[line]) < repeatTimeMin
	if len(told.at) >= linesKeptMax {
		clear(told.at)
	}
	if !isRepeated {
		told.at[line] = time.Now()
	}
	told.Unlock()
	if !isRepeated {
		fmt.Fprintln(os.Stderr, "safefile-mount:", line)
	}
}

// sentenceOf is an error for people, without the codes that the client puts in front.
func sentenceOf(err error) string {
	failure, ok := errors.AsType[*safefile.Error](err)
	switch {
	case ok && failure.Reason == "" && isUnanswered(err):
		return "No replica answers: " + failure.Message
	case ok:
		return failure.Message
	}
	return strings.TrimPrefix(err.Error(), "safefile: ")
}
