package live

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
)

// This file starts and stops the monitor. While it runs, its statuses go into the sample files, the tracker and the roster, and its
// elections to the console.

// Monitor returns nil if the system reports no status, and before Open.
func (o *Observer) Monitor() *monitoring.Monitor { return o.monitor.Load() }

// HasMonitor reports whether the lab has statuses of the nodes, if only inferred ones.
func (o *Observer) HasMonitor() bool { return o.Monitor() != nil }

// ReportsStatus reports whether the statuses come from the system itself.
func (o *Observer) ReportsStatus() bool { return o.HasMonitor() && o.NoMonitor == nil }

// startMonitor starts the monitor if the system reports statuses. The monitor outlasts an interrupt, so that it sees the last heals.
func (o *Observer) startMonitor(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	m, err := monitoring.Watch(ctx, o.Cluster, o.System, monitoring.MonitorConfig{Now: o.Now, Sample: o.sampleTaker()})
	if errors.Is(err, harness.ErrUnsupported) {
		o.NoMonitor = err
		return nil
	}
	if err != nil {
		return err
	}

	o.NoMonitor = nil
	o.monitor.Store(m)
	o.stopAnnouncing = poll.InBackground(ctx, o.announce)
	return nil
}

// StopMonitor stops the monitor if there is one, and returns all that it has seen.
func (o *Observer) StopMonitor() monitoring.Observed {
	if !o.HasMonitor() {
		return monitoring.Observed{}
	}
	o.stopAnnouncing()
	return o.Monitor().Stop()
}

// FindLeader starts the monitor of a system that can tell only under load whether it has statuses: its client program may report them, or
// the lab may infer the leader. The checks treat an inferred leader as unknown. For other systems, FindLeader does nothing.
func (o *Observer) FindLeader(ctx context.Context) (tried bool, err error) {
	finder, canFind := harness.Capability[harness.LeaderFinder](o.System)
	if !canFind || o.HasMonitor() {
		return false, nil
	}

	found := o.Console.Waiting(nil, "the client program to report the leader")
	system, err := finder.FindLeader(ctx, o.Cluster)
	found()

	switch {
	case ctx.Err() != nil: // an interrupt says nothing about the client program
		return true, nil
	case errors.Is(err, control.ErrOption):
		return true, err
	case err != nil:
		o.NoMonitor = err
		o.Console.Say("the leader is unknown: %s", reasonOf(err))
		return true, nil
	}

	o.System = system
	err = o.startMonitor(ctx)
	if source := inferred.Source(system); source != "" {
		o.NoMonitor = errors.New("the client reports no status, so the leader is only inferred from " + source)
		o.Console.Say("%v", o.NoMonitor)
	}
	return true, err
}

// reasonOf returns the reason in an error that wraps harness.ErrUnsupported, or an empty string for nil.
func reasonOf(err error) string {
	return strings.TrimPrefix(humanize.Error(err), harness.ErrUnsupported.Error()+": ")
}

// sampleTaker returns the function that the monitor calls with each answer of a node.
func (o *Observer) sampleTaker() func(monitoring.Sample) {
	leads := map[string]uint64{} // by node: 1 plus the term in which it is the leader, or zero
	return func(s monitoring.Sample) {
		o.samples.Write(s)
		o.Tracker.Sample(s)
		if s.Status == nil {
			return
		}
		o.Roster().NoteStatus(s.Node, *s.Status, s.At)

		var lead uint64
		if s.Status.Role == "leader" {
			lead = 1 + s.Status.Term
		}
		if leads[s.Node] != lead {
			leads[s.Node] = lead
			o.OnLeaderChange()
		}
	}
}

const announceEvery = 100 * time.Millisecond

// announce prints each election and calls Observer.Progress, until ctx ends.
func (o *Observer) announce(ctx context.Context) {
	for printed := 0; sleep.For(ctx, announceEvery); {
		for _, e := range o.Observed().Elections[printed:] {
			o.Console.Flush()
			o.Console.Say("leader %s term %d", e.Node, e.Term)
			printed++
		}
		if o.Progress != nil {
			o.Progress(o.progress())
		}
	}
}

// Progress is the state of a run.
type Progress struct {
	At        time.Duration // time since the start of the load
	OK, Total int           // number of successful operations, and of all operations
	Leader    string        // the node that won the latest election
	Fault     string        // the active fault that began last; empty if no fault is active
}

func (o *Observer) progress() Progress {
	counts := o.History.Counts()
	now := Progress{At: o.Now(), OK: counts.OK, Total: counts.Operations, Leader: o.LastElected()}
	for _, f := range o.Faults.InForce() {
		if f.From > 0 {
			now.Fault = fmt.Sprintf("fault #%d %s", f.Number, console.FaultName(f))
		}
	}
	return now
}
