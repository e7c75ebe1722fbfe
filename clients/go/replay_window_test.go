package safefile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheReplayWindowIsBounded(t *testing.T) {
	for name, each := range map[string]struct {
		answer func(sent int64) confirmation
		stalls bool
	}{
		"confirmed":        {func(sent int64) confirmation { return confirmation{offset: sent} }, false},
		"refusing replica": {func(int64) confirmation { return confirmation{isRefused: true} }, false},
		"never confirmed":  {func(int64) confirmation { return confirmation{} }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int64
			window, beats := replayWindow{source: chunkReader{reader: bytes.NewReader(make([]byte, 2*replayBytes))}}, 0
			window.beginAttempt(func(context.Context) confirmation { return each.answer(sent.Load()) })
			for !window.isWhole {
				must(0, window.makeRoom(t.Context(), func() error { beats++; return nil }))
				sent.Add(int64(len(must(window.read(t.Context())))))
				if len(window.chunks)*chunkBytes > replayBytes {
					t.Fatalf("%s: %d chunks are kept", name, len(window.chunks))
				}
			}
			if each.stalls && beats != int(confirmationWait/chunkWait) || !each.stalls && beats > 0 {
				t.Errorf("%s: it waited for %d s", name, beats)
			}
		})
	}
}

func TestABlockedSourceHoldsBackNeitherBytesNorACancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, writer := io.Pipe()
		defer writer.Close()
		go writer.Write([]byte("abc"))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		began := time.Now()
		_, err := new(keeper).client(t).Upload(ctx, "a", source, OnProgress(func(int64) { cancel() }))
		if !errors.Is(err, context.Canceled) || time.Since(began) != chunkWait {
			t.Errorf("ended after %s with %v", time.Since(began), err)
		}
	})
}
