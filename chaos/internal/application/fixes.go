package application

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
)

// This file has the usual fixes, and the table that says which one fits a failure. The lab does not read the code, so a fix is only a hint.

// FixesPage is the page of the manual that explains each fix.
const FixesPage = "harness/docs/guides/fixes.md"

// Fix is a usual way to fix a kind of failure.
type Fix struct {
	Name   string `json:"name"` // the anchor of its section in FixesPage
	Advice string `json:"advice"`
}

// Link returns the place of its section.
func (f Fix) Link() string { return FixesPage + "#" + f.Name }

// fixRule says that a fix fits a failure that has one of the clues of `failure`, and one of those of `cause`, unless these are zero.
type fixRule struct {
	failure, cause clue
	Fix
}

// fixRules is the table. The first row that fits counts, so the more telling ones come first.
var fixRules = []fixRule{
	{recoversLate, 0, Fix{"slow-recovery", "Shorten the backoff, lockout or redelivery that delays the recovery, or raise converge-within."}},
	{dropsAtStop, 0, Fix{"graceful-shutdown", "On SIGTERM, stop accepting requests and finish the in-flight ones before exiting."}},
	{staysBehind | unavailable, overload, Fix{"load-shedding", "Reject work early when the queue is full, and limit retries."}},

	{doubledWork | wrongData, race, Fix{"atomic-claim", "Check and write in one statement or transaction, so that two executions cannot both pass."}},
	{doubledWork, 0, idempotencyKey},
	{wrongData, repetition | atWorker, idempotencyKey},
	{undoneWork, atWorker, Fix{"late-acknowledgement", "Acknowledge a job only after its result is stored, and redeliver it otherwise."}},
	{undoneWork, 0, Fix{"outbox", "Store the job in the same transaction as its data, or have a sweeper requeue unfinished work."}},

	{unavailable | stalled, movedServer, Fix{"dns-resolver", "Re-resolve the server's name for new connections; nginx needs a resolver for that."}},
	{unavailable | stalled, silence, Fix{"timeout", "Give each call a timeout, and each waiting connection a heartbeat."}},
	{unavailable | ended, lock, Fix{"lock-expiry", "Let each lock expire, because its holder may die before it releases the lock."}},
	{ended, otherFailed, Fix{"restart-policy", "Retry instead of exiting when a server is down, or give the service a restart policy."}},
	{ended, ownStop, Fix{"leftover-state", "At startup, handle what a killed process leaves behind, such as a pid file or a partially written file."}},
	{stalled, 0, Fix{"health-check", "Resubscribe after every reconnect, and make a worker exit if it stops polling for work."}},
	{unavailable, otherFailed, Fix{"reconnect", "Drop a connection after an error, and open a new one for the next call."}},
}

var idempotencyKey = Fix{"idempotency-key", "If a retry repeated a write, give the write an idempotency key so that the duplicate has no effect."}

// clue is a set of facts about a failure.
type clue uint

const (
	// How the check has failed.
	recoversLate clue = 1 << iota
	dropsAtStop
	staysBehind
	doubledWork
	wrongData   // an invariant in `always`
	undoneWork  // also an invariant in `eventually`
	unavailable // a service runs, but it or the load fails
	stalled     // a service runs, but asks for no work
	ended       // for good, or again and again

	// What has preceded it.
	overload
	race        // two executions have overlapped
	repetition  // a client had reason to send its message again
	atWorker    // the fault has hit a service that asks for work, or one of its messages
	movedServer // a service has got a new address
	silence     // packets were dropped, and no end was told
	lock        // the request, the fault or the error names one
	ownStop     // the fault has stopped the service that has failed
	otherFailed // the fault has hit another service, or a connection
)

// FixFor returns the fix that fits a failed check. It is zero if none does, or if no fault is to blame.
func (r *Record) FixFor(check string, blamed []fault.Record) Fix {
	if len(blamed) == 0 {
		return Fix{}
	}

	failed := r.troubleOf(check)
	clues := r.cluesOfCheck(check) | r.cluesOfTrouble(failed)
	for _, f := range blamed {
		clues |= r.cluesOfFault(f, failed.Service)
	}

	for _, rule := range fixRules {
		if clues&rule.failure != 0 && (rule.cause == 0 || clues&rule.cause != 0) {
			return rule.Fix
		}
	}
	return Fix{}
}

// troubleOf returns the first trouble that fails a check, or the zero value.
func (r *Record) troubleOf(check string) Trouble {
	for _, t := range r.Troubles() {
		if t.Check() == check {
			return t
		}
	}
	return Trouble{}
}

func (r *Record) cluesOfCheck(check string) clue {
	if _, failed := r.FailedStop(check); failed {
		return dropsAtStop
	}

	i := slices.IndexFunc(r.Invariants, func(i Invariant) bool { return i.Name == check })
	switch {
	case i < 0:
		return 0
	case r.Invariants[i].BackAfter > 0:
		return recoversLate
	case r.Invariants[i].Eventually:
		return undoneWork
	}
	return wrongData
}

var symptomClues = map[Symptom]clue{
	Behind: staysBehind, DoublesWork: doubledWork, LosesWork: undoneWork, Stalls: stalled, Down: ended, Restarts: ended,
	Unhealthy: unavailable, Refuses: unavailable, Complains: unavailable, Disconnected: unavailable, LoadFails: unavailable,
}

func (r *Record) cluesOfTrouble(t Trouble) clue {
	clues := symptomClues[t.Symptom]
	if t.BackAfter > 0 {
		clues |= recoversLate
	}
	if namesLock(t.Detail) || t.Logged != nil && namesLock(t.Logged.Text) {
		clues |= lock
	}

	takesLock := func(step steps.Listed) bool { return !step.InBackground() && namesLock(step.Message) }
	if t.Symptom == LoadFails && r.Baseline != nil && slices.ContainsFunc(r.Baseline.Steps.All(), takesLock) {
		clues |= lock
	}
	return clues
}

func namesLock(text string) bool {
	for word := range Words(strings.ToLower(text)) {
		if slices.Contains([]string{"lock", "locks", "locked", "mutex", "lease"}, word) {
			return true
		}
	}
	return false
}

// cluesOfFault describes a fault from the view of the service that has failed.
func (r *Record) cluesOfFault(f fault.Record, failed string) (clues clue) {
	var ends, stopped []string
	for _, c := range r.Containers {
		if slices.Contains(f.Nodes, c.Name) {
			ends = append(ends, c.Service)
		}
	}
	if f.Fault.MayRestart() {
		stopped = ends
	}

	switch f.Fault.Kind {
	case fault.Burst:
		clues = overload
	case fault.SecondCopy:
		clues = race
	case fault.NewAddress:
		clues = movedServer
	case fault.Partition:
		clues = silence | repetition
	case fault.Reset, fault.Pause:
		clues = repetition
	}

	if strike, atStep := StrikeOf(f.Fault); atStep {
		clues = cluesOfStrike(strike)
		ends = []string{strike.Sender, strike.Receiver}
		if strike.Fault.Type().Kills {
			stopped = []string{strike.Victim()}
		}
	}

	if slices.ContainsFunc(r.Containers, func(c Container) bool { return len(c.Asks) > 0 && slices.Contains(ends, c.Service) }) {
		clues |= atWorker
	}
	if slices.Contains(stopped, failed) {
		return clues | ownStop
	}
	return clues | otherFailed
}

func cluesOfStrike(strike steps.Strike) clue {
	clues := repetition
	overlaps := strike.Fault == steps.PauseSender || strike.Fault == steps.Twice && !strike.RepeatsAfterwards()
	if overlaps {
		clues |= race
	}
	if strike.Fault == steps.Mute || strike.Fault == steps.Never {
		clues |= silence
	}
	if namesLock(strike.Message) {
		clues |= lock
	}
	return clues
}
