package run

import (
	"context"
	"errors"
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/dead"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/virtual/machine"
)

// This file finds out why a run has ended. The error of a phase is often only a symptom: a wait times out because the client program has
// died, or because the backend has broken down. It changes only the record.

// isInterrupted reports whether the run was ended from outside, and not by a backend that cannot continue or whose guard has failed.
func isInterrupted(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return cause != nil && !errors.Is(cause, machine.ErrAborted) && !errors.As(cause, new(guardFailure))
}

// explain returns the best reason for the end of a run, or nil if the checks can give a verdict. It sets the fields of the record that
// classify this reason. Of its sources, each later one overrides those before it.
func (d *teardown) explain(ctx context.Context, r *record.Record, failed error) error {
	o := d.observer
	r.Interrupted = r.Interrupted || isInterrupted(ctx)
	overrule := func(err error, obstacle record.Obstacle) {
		failed = err
		r.Interrupted = false
		r.Obstacle = obstacle
	}

	// The adapter or its client program.
	if adapter, ok := harness.Capability[interface{ Err() error }](o.System); ok {
		err := adapter.Err()
		question, isQuestion := errors.AsType[control.Question](err)
		if isQuestion {
			r.Question = &question
		}

		mayWork := (r.Interrupted || ctx.Err() != nil) && errors.Is(err, harness.ErrStarting) // it was still starting
		isForJudge := isQuestion && failed == nil
		if err != nil && !mayWork && !isForJudge {
			overrule(err, obstacleOf(err, record.ClientProgram))
		}
	}

	// The guard of a private copy, and the connections that it has blocked.
	blocked, unguarded := d.guard.end(ctx)
	if blocked.IsOpen() {
		r.Blocked = blocked
	}
	if unguarded != nil {
		overrule(unguarded, obstacleOf(unguarded, r.Obstacle))
		return failed
	}
	if !r.Interrupted && r.Obstacle == "" && !refused(failed) {
		failed = control.WithBlocked(failed, blocked)
		r.Obstacle = obstacleOf(failed, "")
	}

	// The backend of virtual time.
	exact, isExact := o.Cluster.(control.Exact)
	isBroken := isExact && exact.Broken() != nil
	if isBroken {
		overrule(exact.Broken(), "")
	}
	if errors.As(failed, new(machine.LostNode)) {
		r.Obstacle = record.LostNode
	}
	if halt, ok := errors.AsType[machine.Halt](failed); ok {
		r.Interrupted = !halt.Endless
		r.Halt = &record.Halt{Loop: halt.Loop, Computed: halt.Computed, Endless: halt.Endless}
		if d.clients.Load != nil { // there is a history to judge
			r.Halt.At = halt.At.Sub(o.Zero)
			failed = nil
		}
	}

	// The nodes of a cluster that didn't form.
	if failed == nil || isBroken || isApplication(o.System) {
		return failed
	}
	hasStalled := errors.Is(failed, runbook.ErrBootstrap)
	if o.Cluster != nil && !r.Interrupted {
		failed = dead.Before(ctx, o.Cluster, failed)
	}
	labHasWorked := ctx.Err() == nil && r.Obstacle == "" && r.Halt == nil
	r.Failed.OfNodes = labHasWorked && !refused(failed) && !d.test.isDeclaredExit(failed)
	r.Failed.Bootstrap = r.Failed.OfNodes && hasStalled
	return failed
}

// obstacleOf returns record.WrongDescription for the error of an option, and `otherwise` for any other.
func obstacleOf(err error, otherwise record.Obstacle) record.Obstacle {
	if errors.Is(err, control.ErrOption) {
		return record.WrongDescription
	}
	return otherwise
}

// refused reports whether the schedule or an option is wrong.
func refused(err error) bool {
	return errors.Is(err, schedule.ErrSchedule) || errors.Is(err, control.ErrOption)
}

// isDeclaredExit reports whether the error of a start quotes last words that the project has declared.
func (t Test) isDeclaredExit(failed error) bool {
	declared, _ := t.declaredExits() // checkOptions has reported the error
	return declared.Deliberate != nil && declared.Deliberate.MatchString(failed.Error())
}

// clientEnds says how often the client program has exited by itself, and how. A halt of the run kills the program too, so it says nothing then.
func clientEnds(system harness.System, halt *record.Halt) string {
	client, isProgram := harness.Capability[clients.Program](system)
	if !isProgram || halt != nil {
		return ""
	}

	times, last := client.Ended()
	if times == 0 {
		return ""
	}
	return fmt.Sprintf("%s; last error: %s", humanize.Count(times, "time"), humanize.OneLine(last))
}
