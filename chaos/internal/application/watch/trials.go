package watch

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
)

// This file keeps the trials of a run. It changes the trialLog, and suspectHung adds suspicions.

// trialLog has the faults at steps that a run has tried, and its second copies.
type trialLog struct {
	all          []steps.Trial
	unchecked    []time.Time // the ends of the latest trials, after which no recovery has come yet
	repeated     repetitions
	stepsChanged bool // this version of the application has other steps than the replayed run
	secondCopies []steps.SecondCopy
}

func (l *trialLog) add(trial steps.Trial, ended time.Time) {
	l.all = append(l.all, trial)
	l.unchecked = append(l.unchecked, ended)
}

// batch returns the trials since the last recovery.
func (l *trialLog) batch() []steps.Trial { return l.all[len(l.all)-len(l.unchecked):] }

// lastBegan returns when the last trial of a batch began. It is zero unless the batch has several.
func (l *trialLog) lastBegan() time.Time {
	if len(l.unchecked) < 2 {
		return time.Time{}
	}
	return l.unchecked[len(l.unchecked)-2]
}

// endBatch closes a batch after its recovery. It marks each trial after which a later one has made a container restart, because the restart
// may have hidden its effect.
func (l *trialLog) endBatch(f fleet) {
	batch := l.batch()
	for i := range max(0, len(batch)-1) {
		hasRestarted := func(c *container) bool { return len(c.restartsSince(l.unchecked[i])) > 0 }
		batch[i].Overtaken = f.any(hasRestarted)
	}
	l.unchecked = nil
}

// suspectHung adds a suspicion for each client in the batch that hasn't given up its connection under the fault `mute`. The connection stays
// silent during the recovery. If all works nevertheless, only one request or thread hangs.
func (l *trialLog) suspectHung(f fleet, found *findings) {
	for _, trial := range l.batch() {
		if c := f.containerNamed(trial.Hung); c != nil {
			found.suspect(trial.Number, c.service, "never gave up on a silent connection, which may block a request or thread forever; "+
				"give it a timeout or a heartbeat, or with libpq a tcp_user_timeout")
		}
	}
}

// listsOnlyHungWork reports whether each line of an output names a request that may hang on a muted connection. Its work must be done only
// after the mute has ended.
func (l *trialLog) listsOnlyHungWork(output string) bool {
	for line := range strings.Lines(output) {
		if !slices.ContainsFunc(l.all, func(t steps.Trial) bool { return t.Hung != "" && t.NamedIn(line) }) {
			return false
		}
	}
	return true
}

// record adds the trials to a record that has all else. It drops the message diagrams that no failure or suspicion needs.
func (l *trialLog) record(r *application.Record, broken bool) {
	if len(l.all) == 0 {
		return
	}

	r.StepsChanged = l.stepsChanged
	lastRecovered := 0
	for _, recovery := range r.Recoveries {
		if len(recovery.Troubles) == 0 {
			lastRecovered = max(lastRecovered, recovery.Fault)
		}
	}
	failed := broken || len(r.Damage) > 0

	for _, trial := range l.all {
		// A long run has hundreds of diagrams that nobody needs.
		isNamed := func(i application.Invariant) bool { return trial.NamedIn(i.Output) }
		mayHaveHarmed := failed && (trial.Number > lastRecovered-2*steps.BatchMax || slices.ContainsFunc(r.Invariants, isNamed))
		isSuspected := slices.ContainsFunc(r.Suspicions, func(s application.Suspicion) bool { return trial.NamedIn(s.Text) })
		if !mayHaveHarmed && !isSuspected && len(l.all) > 1 {
			trial.Lines = nil
		}
		r.Trials = append(r.Trials, trial)
	}
}
