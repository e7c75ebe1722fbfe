package safefile

import (
	"cmp"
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
	// With several addresses: how long the check on the connection itself may take before another connection gets one.
	checkApartAfter = 500 * time.Millisecond

	// With one address. A working connection answers its check before the first new connection is made.
	checkAnewAfter = checkAfter + silenceTick
	checkAnewEvery = time.Second
	// A replica that wakes up answers all its connections within this time.
	answerSpread       = time.Second
	patienceMin        = silentAfter - checkAfter
	patienceResetAfter = 30 * time.Second
)

// silenceError is the cause with which the client cancels a call at a silent replica. That call is UNAVAILABLE.
type silenceError time.Duration

func (e silenceError) Error() string { return fmt.Sprintf("was silent for %s", time.Duration(e)) }

// silenceDetector finds replicas that owe an answer and send nothing, not even to a health check, and ends their calls.
//
// A single address may be a balancer or one slow replica. Its calls are ended only when their own connection leaves a
// check unanswered, while a new connection gets an answer.
type silenceDetector struct {
	failover *failover

	mutex sync.Mutex
	calls map[*openCall]struct{}
	quiet map[*subchannel]*quietPeriod
	// Nil while no answer is owed.
	timer    *time.Timer
	isClosed bool
	// How long the check of a single address may take. It doubles at each failover, since the link may only be slow.
	patience    time.Duration
	lastSilence time.Time
}

type quietPeriod struct {
	length time.Duration
	// The context of the health checks. Nil before checkAfter.
	checks   context.Context
	endCheck context.CancelFunc
	// The length at which a new connection to a single address has answered. Zero before that.
	answeredAnew time.Duration
}

func newSilenceDetector(of *failover) *silenceDetector {
	return &silenceDetector{failover: of, calls: map[*openCall]struct{}{}, quiet: map[*subchannel]*quietPeriod{}}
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
		if period.length += silenceTick; d.isSilent(at, period) {
			d.endPeriod(at)
			go d.abandon(at, period.length)
		}
	}
	d.timer.Reset(silenceTick)
}

// isSilent starts the checks that are due, and reports whether their time is over.
func (d *silenceDetector) isSilent(at *subchannel, period *quietPeriod) bool {
	hasAlternative := d.failover.hasAlternative(at)
	if period.length == checkAfter {
		period.checks, period.endCheck = context.WithCancel(context.Background())
		go d.check(period.checks, at, hasAlternative)
	}
	if hasAlternative || period.length < checkAnewAfter {
		return period.length >= silentAfter
	}
	if time.Since(d.lastSilence) > patienceResetAfter {
		d.patience = patienceMin
	}
	d.lastSilence = time.Now()
	if period.answeredAnew == 0 {
		if (period.length-checkAnewAfter)%checkAnewEvery == 0 {
			d.failover.lookUpAgain()
			go d.checkAnew(at, period, d.patience)
		}
		return false
	}
	if period.length < checkAfter+d.patience || period.length <= period.answeredAnew+answerSpread {
		return false
	}
	d.patience *= 2
	return true
}

// check asks on the connection itself first. A healthy replica answers there, so an idle client opens no connections.
func (d *silenceDetector) check(ctx context.Context, at *subchannel, hasAlternative bool) {
	if hasAlternative {
		go func() {
			if sleep(ctx, checkApartAfter) && at.answers(ctx) {
				d.heard(at)
			}
		}()
	}
	// A connection that drains takes no check, and a broken one has ended its calls. At one address, neither is silent.
	if err := checkHealth(ctx, at.SubConn); ctx.Err() == nil && (err == nil || !hasAlternative) {
		d.heard(at)
	}
}

func (d *silenceDetector) checkAnew(at *subchannel, period *quietPeriod, limit time.Duration) {
	ctx, cancel := context.WithCancel(period.checks)
	defer cancel()
	// A deadline would travel to the server, whose own timeout could pass for an answer.
	defer time.AfterFunc(limit, cancel).Stop()
	if own, err := at.checkAnew(ctx, at.address); err == nil {
		go own.Shutdown()
		d.mutex.Lock()
		defer d.mutex.Unlock()
		period.answeredAnew = cmp.Or(period.answeredAnew, period.length)
	}
}

// abandon fails over first, so that no call joins the subchannel after its calls were ended.
func (d *silenceDetector) abandon(silent *subchannel, length time.Duration) {
	d.failover.leave(silent)
	d.mutex.Lock()
	defer d.mutex.Unlock()
	for call := range d.calls {
		if call.at.Load() == silent {
			call.cancel(silenceError(length))
		}
	}
}
