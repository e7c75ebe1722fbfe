package safefile

import (
	"log/slog"
	"time"
)

const (
	// A restart or failover is over sooner, and needs no line in the log.
	troubleLasting  = 10 * time.Second
	troubleReminder = 5 * time.Minute
)

// Trouble says why [Client.Follow] may have a stale state, or [Client.Lead] cannot stand for election. Both keep trying.
type Trouble struct {
	// Since is the time of the first failure.
	Since time.Time
	Err   *Error
	// WorkErr is the error of its own with which a leader's work ended after the lead was lost. Usually nil.
	WorkErr error
}

// TroubleOption is taken by [Client.Follow] and [Client.Lead].
type TroubleOption struct {
	option
	inState
	inLead
}

// OnTrouble calls handle when trouble begins or its reason changes, and with nil when it is over. Default: trouble that
// lasts for 10 s goes to log/slog. A single read returns its error instead.
func OnTrouble(handle func(*Trouble)) TroubleOption {
	return TroubleOption{option: func(s *settings) { s.onTrouble = handle }}
}

// troubleReporter tells the handler, or else the log, of the trouble of one loop or watch.
type troubleReporter struct {
	subject string
	handle  func(*Trouble)
	// Its Err is nil while all is well.
	trouble  Trouble
	logsAt   time.Time
	isLogged bool
}

func (r *troubleReporter) failed(failure *Error, isUrgent bool) {
	before, now := r.trouble.Err, time.Now()
	if before == nil {
		r.trouble.Since, r.logsAt = now, now.Add(troubleLasting)
	}
	r.trouble.Err = failure
	if r.handle != nil {
		if before == nil || before.Code != failure.Code || before.Reason != failure.Reason {
			r.handle(new(r.trouble))
		}
	} else if isUrgent || !now.Before(r.logsAt) {
		r.logsAt, r.isLogged = now.Add(troubleReminder), true
		r.log("has been failing, and keeps trying", "since", r.trouble.Since, "error", failure)
	}
	r.trouble.WorkErr = nil
}

// workFailed logs the error that a leader's work had after the loss, and adds it to the report of that loss.
func (r *troubleReporter) workFailed(err error) {
	r.trouble.WorkErr = err
	r.log("was lost, and then its work failed", "error", err)
}

func (r *troubleReporter) recovered() {
	if r.trouble.Err == nil {
		return
	}
	if r.isLogged {
		r.log("works again")
	}
	r.trouble.Err, r.isLogged = nil, false
	if r.handle != nil {
		r.handle(nil)
	}
}

func (r *troubleReporter) log(text string, attributes ...any) {
	slog.Warn("safefile: "+r.subject+" "+text, attributes...)
}
