package safefile

import (
	"context"
	"time"
)

const (
	replayBytes = 16 * 1024 * 1024
	// A full window waits this long for a confirmation.
	confirmationWait = 10 * time.Second
	// The pause before a probe doubles while the probes confirm nothing new.
	probePauseMin = 10 * time.Millisecond
	probePauseMax = 500 * time.Millisecond
)

// replayWindow keeps the bytes of a one-shot source that the service has not confirmed as durable, to send them again.
// Without confirmations it keeps the newest ones, so an upload never fails only for lack of them.
type replayWindow struct {
	source chunkReader
	// The bytes from first to end. isWhole says that the source has no more.
	chunks     [][]byte
	first, end int64
	isWhole    bool
	confirmed  int64

	// Asks how many bytes are durable. Nil when the present replica does not say.
	probe func(context.Context) confirmation
	// Nil while no probe is under way.
	probed     chan confirmation
	probePause time.Duration
	// Whether confirmationWait has passed since the last confirmation.
	isOverdue bool
}

type confirmation struct {
	offset    int64
	isRefused bool
}

// beginAttempt forgets what it has learned about the last replica.
func (w *replayWindow) beginAttempt(probe func(context.Context) confirmation) {
	w.probe, w.probed, w.probePause, w.isOverdue = probe, nil, 0, false
}

// read adds the next chunk of the source and returns it. It may be empty.
func (w *replayWindow) read(ctx context.Context) (data []byte, err error) {
	if data, w.isWhole, err = w.source.next(ctx); len(data) > 0 {
		w.chunks = append(w.chunks, data)
		w.end += int64(len(data))
	}
	return data, err
}

// makeRoom returns when another chunk fits, or errAnswered when ctx ends. It calls keepAlive while it waits.
func (w *replayWindow) makeRoom(ctx context.Context, keepAlive func() error) error {
	if len(w.probed) > 0 {
		w.confirm(<-w.probed)
	}
	began, beats := time.Now(), time.Tick(chunkWait)
	for w.beginProbe(ctx); w.end-w.first+chunkBytes > replayBytes; w.beginProbe(ctx) {
		if w.probe == nil || w.isOverdue {
			w.forgetChunk()
			continue
		}
		select {
		case <-ctx.Done():
			return errAnswered
		case found := <-w.probed:
			w.confirm(found)
		case <-beats:
			w.isOverdue = time.Since(began) >= confirmationWait
			if err := keepAlive(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *replayWindow) beginProbe(ctx context.Context) {
	if w.probe == nil || w.probed != nil || w.end-w.first <= replayBytes/2 {
		return
	}
	probe, pause, probed := w.probe, w.probePause, make(chan confirmation, 1)
	w.probed = probed
	go func() {
		if sleep(ctx, pause) {
			probed <- probe(ctx)
		}
	}()
}

func (w *replayWindow) confirm(found confirmation) {
	w.probed, w.probePause = nil, min(max(2*w.probePause, probePauseMin), probePauseMax)
	if found.isRefused {
		w.probe = nil
	}
	for len(w.chunks) > 0 && w.first+int64(len(w.chunks[0])) <= found.offset {
		w.forgetChunk()
		w.confirmed, w.probePause, w.isOverdue = w.first, 0, false
	}
}

func (w *replayWindow) forgetChunk() {
	w.first += int64(len(w.chunks[0]))
	w.chunks[0] = nil
	w.chunks = w.chunks[1:]
}
