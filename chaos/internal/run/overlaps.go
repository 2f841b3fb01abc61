package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/sleep"
)

// This file keeps the overlaps of a schedule. An inner fault is planned to begin while an outer fault is in force, and either of them may
// need seconds to take effect. So the time of the inner fault counts from the effect of the outer one (see follows), and the outer fault
// lasts until the inner one has had its planned time in it. The record says which overlaps were missed all the same.

// innerBeginMax limits how long an outer fault waits for the beginning of an inner one. The inner fault may wait for an election.
const innerBeginMax = measureMax

// inside reports whether t is planned to begin while `outer` is in force. Two faults with the same time are inside each other.
func (t *scheduledFault) inside(outer *scheduledFault) bool {
	timed := t.event.When.On == schedule.AtTime && outer.event.When.On == schedule.AtTime
	offset := t.event.When.Time - outer.event.When.Time
	return t != outer && timed && offset >= 0 && offset < outer.event.For
}

// others returns the other lines of the schedule.
func (t *scheduledFault) others() []*scheduledFault { return slices.Concat(t.before, t.after) }

// isProcedure reports whether the injection of a fault is work of the system, such as a change of the members. Such a fault takes effect
// when it begins, because a fault inside of it aims at this work, and because the work may need the heal of a fault around it.
func isProcedure(f fault.Fault) bool {
	return f.Kind == fault.Transfer || f.Kind.Type().Impact.Members != fault.Unchanged
}

// effectOf returns when a fault took effect.
func effectOf(f fault.Record) time.Duration {
	if isProcedure(f.Fault) {
		return f.From
	}
	return f.InForce
}

// takeEffect closes t.effective at its first call.
func (t *scheduledFault) takeEffect() {
	if !isClosed(t.effective) {
		t.effectiveAt = time.Now()
		close(t.effective)
	}
}

// awaitInner keeps `outer` in force for its inner faults. A fault with a trigger such as `when leader` has no planned time, so it counts
// as an inner fault if its trigger has fired by now.
func (p *run) awaitInner(ctx context.Context, outer *scheduledFault) {
	ctx, release := p.withinLimit(ctx)
	defer release()

	for _, inner := range outer.others() {
		planned := inner.inside(outer)
		triggered := inner.event.When.On != schedule.AtTime && inner.due.Load()
		if !planned && !triggered {
			continue
		}

		if !p.awaitEffect(ctx, outer, inner) {
			return // the later faults follow this one, so they wait for the heal too
		}
		if planned {
			// An enclosed fault ends first, but a long outer fault need not make up for all of its delay.
			rest := outer.event.When.Time + outer.event.For - inner.event.When.Time
			rest = min(rest, inner.event.For+burstGap)
			sleep.For(ctx, time.Until(inner.effectiveAt.Add(rest)))
		}
	}
}

// awaitEffect waits until `inner` has taken effect or was skipped. It returns false if that takes too long, or needs the heal of `outer`.
func (p *run) awaitEffect(ctx context.Context, outer, inner *scheduledFault) bool {
	if isClosed(inner.effective) {
		return true
	}
	defer p.waiting(fmt.Sprintf("fault #%d to take effect before #%d heals", inner.Number, outer.Number), nil)()

	beginning, cancel := context.WithTimeout(ctx, innerBeginMax)
	defer cancel()
	obstacle := mayObstruct(outer.Record, inner.event.Fault.Kind)
	p.awaitCondition(beginning, func() bool { return isClosed(inner.begun) || obstacle && inner.obstructed.Load() })
	if !isClosed(inner.begun) {
		return false
	}

	injecting, cancel := context.WithDeadline(ctx, inner.at.Add(effectMax(inner.event.Fault)))
	defer cancel()
	return closed(injecting, inner.effective)
}

// mayObstruct reports whether a fault in force can be the reason why a new fault finds no target or no leader.
func mayObstruct(f fault.Record, next fault.Kind) bool {
	return f.Fault.Bars(next) || isProcedure(f.Fault) || hushes(f) && f.Fault.Kind != fault.Idle
}

// effectMax limits how long an outer fault waits for an injection. The injection may need the heal, as a clean stop may need a majority,
// so at least half of its own timeout is left for the time after the heal.
func effectMax(f fault.Fault) time.Duration {
	timeout := cmp.Or(f.Kind.Type().Timeout, fault.ProbeTimeout)
	within, _ := time.ParseDuration(f.Params["within"]) // zero without this parameter, whose default is short
	return timeout/2 + within
}

// overlapsOf returns the planned overlaps of the faults that were injected. Other checks report a fault that was not.
func overlapsOf(all []*scheduledFault) (overlaps []record.Overlap) {
	injected := slices.DeleteFunc(slices.Clone(all), func(t *scheduledFault) bool { return !t.Done() })
	for _, inner := range injected {
		for _, outer := range injected {
			listedAlready := outer.inside(inner) && inner.Number < outer.Number
			if !inner.inside(outer) || listedAlready {
				continue
			}

			apart := max(effectOf(inner.Record)-outer.To, effectOf(outer.Record)-inner.To)
			overlaps = append(overlaps, record.Overlap{Outer: outer.Number, Inner: inner.Number, MissedBy: max(0, apart)})
		}
	}
	return overlaps
}

// presentNodes is the system, except that it does not ask absent nodes for their status. Each such question would last until its timeout.
type presentNodes struct {
	harness.System
	run *run
}

var errAbsent = errors.New("a fault keeps the node from answering")

// errCampaigns hides the term of a candidate during a partition. Without PreVote it rises, although the majority keeps its leader.
var errCampaigns = errors.New("the node is a candidate")

// Unwrap gives access to the optional interfaces of the system: see harness.Capability.
func (s presentNodes) Unwrap() harness.System { return s.System }

func (s presentNodes) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	for _, node := range s.run.absentNodes() {
		if own, err := s.run.Cluster.Endpoint(ctx, node); err == nil && own == endpoint {
			return harness.Status{}, errAbsent
		}
	}

	inspector, _ := harness.Capability[harness.Inspector](s.System) // the monitor uses it too
	status, err := inspector.Inspect(ctx, endpoint)
	if status.Role == "candidate" && len(effect(s.run.active.now()).Cut) > 0 {
		return harness.Status{}, errCampaigns
	}
	return status, err
}

// absentNodes returns the targets of the faults in force that are paused, or that have not answered the last question of the monitor.
func (p *run) absentNodes() (absent []string) {
	for _, f := range p.active.now() {
		if f.InForce == 0 || f.HealedAt > 0 {
			continue
		}

		paused := f.Fault.Kind.Type().Impact.Nodes == fault.Paused
		last := p.monitor.Observed().Last
		for _, node := range f.Nodes {
			if paused || last[node].Error != "" {
				absent = append(absent, node)
			}
		}
	}
	return absent
}
