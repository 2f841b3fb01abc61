package watch

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
)

// trialLog has the faults at steps that a run has tried. Watch.mu guards it.
type trialLog struct {
	all          []steps.Trial
	unjudged     []time.Time // the ends of the latest trials, after which no recovery has come yet
	repeated     repetitions
	stepsChanged bool // see application.Record
}

func (l *trialLog) add(trial steps.Trial, ended time.Time) {
	l.all = append(l.all, trial)
	l.unjudged = append(l.unjudged, ended)
}

// batch returns the trials since the last recovery.
func (l *trialLog) batch() []steps.Trial { return l.all[len(l.all)-len(l.unjudged):] }

// lastBegan returns when the last trial of a batch began. It is zero unless the batch has several.
func (l *trialLog) lastBegan() time.Time {
	if len(l.unjudged) < 2 {
		return time.Time{}
	}
	return l.unjudged[len(l.unjudged)-2]
}

// endBatch follows a recovery. It marks the trials after which a later one has made a container restart.
func (l *trialLog) endBatch(f fleet) {
	batch := l.batch()
	for i := range max(0, len(batch)-1) {
		hasRestarted := func(c *container) bool { return len(c.restartsSince(l.unjudged[i])) > 0 }
		batch[i].Overtaken = slices.ContainsFunc(f.running(), hasRestarted)
	}
	l.unjudged = nil
}

// numberOf returns the number of the trial that has made a request.
func (l *trialLog) numberOf(id int64) (number int, found bool) {
	for _, trial := range l.all {
		if slices.ContainsFunc(trial.Requests, func(e steps.Execution) bool { return e.ID == id }) {
			return trial.Number, true
		}
	}
	return 0, false
}

// record adds the trials to a record that has all else.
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
