package safefile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// A person may have to log in meanwhile.
	tokenCommandTimeMax = 10 * time.Minute
	// How long a child of the command may keep its output open after the command has ended.
	tokenCommandOutputWait = time.Second
)

// tokenCommand gets tokens from a program. A token is kept until the service refuses it.
type tokenCommand struct {
	words []string
	// Holds a value while the program runs. Unlike a mutex, it lets a call give up.
	turn chan struct{}
	kept atomic.Pointer[string]
}

func newTokenCommand(words []string) *tokenCommand {
	return &tokenCommand{words: words, turn: make(chan struct{}, 1)}
}

func (c *tokenCommand) refused() { c.kept.Store(nil) }

func (c *tokenCommand) token(ctx context.Context) (string, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if kept := c.kept.Load(); kept != nil {
		return *kept, nil
	}
	token, err := c.run(ctx)
	if err != nil {
		return "", fmt.Errorf("the tokenCommand %s gave no token: %w", c.words[0], err)
	}
	c.kept.Store(&token)
	return token, nil
}

func (c *tokenCommand) run(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenCommandTimeMax)
	defer cancel()
	var printed limitedText
	command := exec.CommandContext(ctx, c.words[0], c.words[1:]...)
	command.Stdout, command.Stderr, command.WaitDelay = &printed, os.Stderr, tokenCommandOutputWait
	if err := command.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", err
	}
	token := strings.TrimSpace(printed.text.String())
	return token, checkToken(token)
}

// limitedText takes at most textBytesMax bytes.
type limitedText struct{ text strings.Builder }

func (l *limitedText) Write(data []byte) (int, error) {
	if l.text.Len()+len(data) > textBytesMax {
		return 0, fmt.Errorf("it printed more than %d bytes", textBytesMax)
	}
	return l.text.Write(data)
}
