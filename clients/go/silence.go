package safefile

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// Time is counted in ticks of a timer, so a pause of this process never looks like a replica's silence.
	silenceTick = 250 * time.Millisecond
	checkAfter  = 2 * time.Second
	silentAfter = 5 * time.Second
)

// silenceError is the cause with which the client cancels a call at a silent replica. That call is UNAVAILABLE.
type silenceError time.Duration

func (e silenceError) Error() string { return fmt.Sprintf("was silent for %s", time.Duration(e)) }

// silenceDetector finds replicas that owe an answer and send nothing, not even to a health check, and ends their calls.
type silenceDetector struct {
	onSilent func(*subchannel)

	mutex sync.Mutex
	calls map[*openCall]struct{}
	quiet map[*subchannel]*quietPeriod
	// Nil while no answer is owed.
	timer    *time.Timer
	isClosed bool
}

type quietPeriod struct {
	length   time.Duration
	endCheck context.CancelFunc
}

func newSilenceDetector(onSilent func(*subchannel)) *silenceDetector {
	return &silenceDetector{onSilent: onSilent, calls: map[*openCall]struct{}{}, quiet: map[*subchannel]*quietPeriod{}}
}

func (d *silenceDetector) add(call *openCall) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.calls[call] = struct{}{}
	if d.timer == nil {
		d.timer = time.AfterFunc(silenceTick, d.tick)
	}
}

// remove forgets a call. Without an answer the time goes on, so callers with short deadlines fail over, too.
func (d *silenceDetector) remove(call *openCall, isAnswered bool) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if _, isOpen := d.calls[call]; !isOpen {
		return
	}
	delete(d.calls, call)
	if isAnswered {
		d.endPeriod(call.at.Load())
	} else {
		d.beginPeriod(call.at.Load())
	}
}

func (d *silenceDetector) heard(from *subchannel) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.endPeriod(from)
}

func (d *silenceDetector) close() {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.isClosed = true
	for at := range d.quiet {
		d.endPeriod(at)
	}
}

func (d *silenceDetector) beginPeriod(at *subchannel) {
	if d.quiet[at] == nil {
		d.quiet[at] = &quietPeriod{endCheck: func() {}}
	}
}

func (d *silenceDetector) endPeriod(at *subchannel) {
	if period := d.quiet[at]; period != nil {
		period.endCheck()
		delete(d.quiet, at)
	}
}

func (d *silenceDetector) tick() {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	for call := range d.calls {
		d.beginPeriod(call.at.Load())
	}
	if d.isClosed || len(d.quiet) == 0 {
		d.timer = nil
		return
	}
	for at, period := range d.quiet {
		switch period.length += silenceTick; period.length {
		case checkAfter:
			ctx, cancel := context.WithCancel(context.Background())
			period.endCheck = cancel
			go func() {
				if at.answers(ctx) {
					d.heard(at)
				}
			}()
		case silentAfter:
			d.endPeriod(at)
			go d.abandon(at)
		}
	}
	d.timer.Reset(silenceTick)
}

// abandon fails over first, so that no call joins the subchannel after its calls were ended.
func (d *silenceDetector) abandon(silent *subchannel) {
	d.onSilent(silent)
	d.mutex.Lock()
	defer d.mutex.Unlock()
	for call := range d.calls {
		if call.at.Load() == silent {
			call.cancel(silenceError(silentAfter))
		}
	}
}
