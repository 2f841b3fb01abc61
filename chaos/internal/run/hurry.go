package run

import (
	"context"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
)

// This file tells a calm load where operations can see something: see schedule.Load.Calm.

const (
	// hurryBefore is how long before a planned fault the clients get their full rate, so that the fault meets operations on their way.
	hurryBefore = 150 * time.Millisecond
	// hurryForFsync ends the full rate of a fault that waits for an fsync. A store that has called none by then does not sync for its clients.
	hurryForFsync = time.Second
	// longAbsence is the longest planned time for which a node is away without the full rate.
	longAbsence = 3 * time.Second
)

// hurryBriefly gives the clients their full rate for a moment. The monitor may call it before the load has started.
func (p *run) hurryBriefly() {
	if load := p.calmLoad.Load(); load != nil {
		load.Hurry()()
	}
}

// awaitPlanned waits until a fault is due.
func (p *run) awaitPlanned(ctx context.Context, due time.Time) {
	if p.calmLoad.Load() != nil && time.Until(due) > hurryBefore {
		sleep.For(ctx, time.Until(due)-hurryBefore)
		p.hurryBriefly()
	}
	sleep.For(ctx, time.Until(due))
}

// hurryFor keeps the full rate until the call of `end`, if `needed` is true.
func (p *run) hurryFor(needed bool) (end func()) {
	if load := p.calmLoad.Load(); load != nil && needed {
		return load.Hurry()
	}
	return func() {}
}

// needsOperations reports whether operations bring a trigger about.
func needsOperations(t schedule.Trigger) bool {
	return t.On == schedule.AtOps || t.On == schedule.AtCommit || t.On == schedule.WhenSnapshot
}

func awaitsFsync(f fault.Fault) bool { return f.Params["before"]+f.Params["after"] == "fsync" }

// keepsStriking reports whether a fault acts again and again while it is in force, at times that the lab does not plan.
func keepsStriking(f fault.Fault) bool {
	return f.Kind == fault.Command || f.Kind.Type().Impact.Nodes == fault.Restarting
}

// letsWritesPileUp reports whether a fault keeps a node away for longer than an election needs, while the others go on. The node must
// then miss many writes, to be far behind when it returns.
func letsWritesPileUp(t *scheduledFault) bool {
	return t.Fault.Kind.Type().Impact.Nodes != fault.Working && t.Quorum && t.event.For > longAbsence
}

// watchRoles returns the function for the samples of the monitor. It stores each, and hurries when a node gains or loses the lead.
func (p *run) watchRoles() func(monitoring.Sample) {
	leads := map[string]uint64{} // by node: 1 plus the term in which it leads
	return func(s monitoring.Sample) {
		p.samples.Write(s)
		p.tracker.Sample(s)
		if s.Status == nil {
			return
		}
		p.commands.Roster().NoteStatus(s.Node, *s.Status, s.At)

		var lead uint64
		if s.Status.Role == "leader" {
			lead = 1 + s.Status.Term
		}
		if leads[s.Node] != lead {
			leads[s.Node] = lead
			p.hurryBriefly()
		}
	}
}
