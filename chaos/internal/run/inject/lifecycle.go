package inject

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/pace"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/bubble"
)

// This file takes one fault whose trigger has fired from its injection to its heal. It changes the cluster, the record of this fault,
// the journal, and the phase and the rate of the clients.

// runFault injects a fault as soon as it has targets, or else skips it.
func (in *Injector) runFault(ctx context.Context, t *Scheduled) {
	bubble.Apart(t.Cluster, "trigger", t.Number)
	limited, release := in.withinLimit(ctx)
	defer release()

	if err := in.awaitTarget(limited, t); err != nil {
		in.skip(t, err)
	} else {
		in.Inject(ctx, t)
		in.Faults.End(t.Record)
	}
	t.Load.Phase(in.Faults.Phase(t.Number))
}

// skip ends a fault that can't begin.
func (in *Injector) skip(t *Scheduled, why error) {
	t.Evidence = skipped(why)
	t.From = in.Observer.Now()
	t.InForce = t.From
	t.To = t.From

	in.writeJournal(t, fault.Observed, nil)
	in.Console.Say("fault #%d %s skipped: %s", t.Number, console.FaultName(t.Record), t.Evidence.Says)
	in.Faults.End(t.Record)
}

func skipped(why error) fault.Evidence {
	return fault.Evidence{Outcome: fault.Skipped, Says: humanize.Error(why), Missing: []string{humanize.Error(why)}}
}

// Inject applies a fault that has its targets, holds it, heals it, and verifies its evidence. If ctx ends, it heals the fault at once.
func (in *Injector) Inject(ctx context.Context, t *Scheduled) {
	uncancelled := context.WithoutCancel(ctx)
	in.Keeper.Revive(ctx)
	preparing := in.Observer.Now()
	prepared := t.Prepare(uncancelled)
	t.Seen.HeldBefore = stoppedNodes(in.Faults.Since(preparing, t.Number))
	if err := in.writeJournal(t, fault.Intent, prepared); err != nil {
		t.Evidence = skipped(err) // without a journal entry, `raftlab clean` could not report the fault after a crash of the lab
		return
	}

	in.Subject.Strike(t)
	t.begin(in.moment())
	in.Faults.Change(&t.Injection, func(f *fault.Record) { f.From = in.Observer.Now() })

	line := fmt.Sprintf("fault #%d %s%s%s", t.Number, console.FaultName(t.Record), console.Targets(t.Record), verdict.LeaderBefore(t.Record))
	announce := in.Console.Postpone(t.Number, line)
	if isProcedure(t.Fault) { // it acts from its first step on
		t.takeEffect()
		announce()
	}

	// The clients have their full rate during the injection, and longer if the fault needs their operations.
	calm := in.Clients.Hurry()
	if awaitsFsync(t.Fault) {
		defer time.AfterFunc(hurryForFsync, calm).Stop()
	}
	injected := t.Inject(uncancelled)
	if letsWritesPileUp(t) {
		enough := in.Clients.Hurry()
		defer enough()
		defer time.AfterFunc(t.Event.For, enough).Stop() // the lab may extend the fault
	}
	if !keepsStriking(t) {
		calm()
	}

	in.Faults.Change(&t.Injection, func(f *fault.Record) { f.InForce = t.InForceSince(in.Observer.Now()) })
	announce()
	t.takeEffect()
	t.Load.Phase(in.Faults.Phase(t.Number))
	in.writeJournal(t, fault.Applied, injected)
	in.Agents.renewFor(t.others())
	if t.Impact().Nodes == fault.Ended && !t.Fault.Directs() { // a fault with a plan reads before it writes
		in.Clients.PreserveKeys()
	}

	if injected == nil {
		in.hold(ctx, t)
	}
	if isSlowDisk(t.Record) {
		in.awaitUnshared(ctx, t)
	}
	calm()

	in.heal(ctx, t)
}

// hold keeps a fault in force for its planned time, and then for as long as the system or the faults inside of it need.
func (in *Injector) hold(ctx context.Context, t *Scheduled) {
	if err := t.Hold(ctx, in.plannedLength(t)); err != nil {
		in.writeJournal(t, fault.Applied, err)
	}

	if t.Impact().Later { // the kernel may have killed the leader at any time
		in.writeJournal(t, fault.Applied, t.Observe(context.WithoutCancel(ctx)))
		in.Faults.Combine(&t.Injection, !in.Observer.HasMonitor())
	}

	limited, release := in.withinLimit(ctx)
	defer release()
	in.Subject.Outlast(limited, t)
	in.awaitInner(limited, t)
}

// plannedLength returns the length of a fault in the schedule, up to the time limit. If the system elects slowly, a fault that can cause an
// election is longer.
func (in *Injector) plannedLength(t *Scheduled) time.Duration {
	length := t.Event.For
	mayCauseElection := t.HitLeader && t.Quorum || t.Impact().Cut != nil || t.Impact().Nodes == fault.Paused
	if mayCauseElection && !t.Brief {
		length += pace.Extension(in.Pace.Election())
	}

	if in.Schedule.Limit == 0 {
		return length
	}
	return max(0, min(length, time.Until(in.start.Add(in.Schedule.Limit))))
}

// heal ends a fault, waits for the recovery, and verifies the evidence.
func (in *Injector) heal(ctx context.Context, t *Scheduled) {
	bubble.Apart(t.Cluster, "heal", t.Number)
	uncancelled := context.WithoutCancel(ctx)
	observed := t.Observe(uncancelled)
	in.Faults.Change(&t.Injection, func(f *fault.Record) { f.To = in.Observer.Now() })

	// If the restart may lose data, clients read each key before they overwrite it.
	mayLoseData := in.Faults.MayLoseData(t.Record)
	if mayLoseData {
		t.Load.ReadFirst(in.Pace.Patience().Leader)
	}
	calm := in.Clients.Hurry()
	healed := t.Heal(uncancelled)
	calm()
	in.Agents.renewFor(t.others())
	in.Faults.Change(&t.Injection, func(f *fault.Record) {
		f.HealedAt = in.Observer.Now()
		if left := in.Observer.BackOff(); left > 0 && dropsPackets(*f) {
			f.ResentAt = f.HealedAt + left
		}
	})
	if mayLoseData {
		t.Load.ReadFirst(in.Pace.Patience().Leader)
	}

	if t.Impact().Later {
		in.Faults.Combine(&t.Injection, !in.Observer.HasMonitor())
	}
	if t.Fault.MayRestart() {
		in.Keeper.NoteStarts(t.Seen.After)
	}
	t.Seen.HeldAfter = stoppedNodes(in.Faults.Since(t.To, t.Number))
	t.restarted = healed == nil && hasRestarted(t)
	in.writeJournal(t, fault.Healed, healed)

	if healed == nil && t.Fault.MayRestart() {
		if err := in.slowAgain(ctx, t); err != nil && ctx.Err() == nil {
			in.Console.Say("a disk is no longer slow after fault #%d: %s", t.Number, humanize.Error(err))
		}
	}
	t.Unsettled = t.awaited() || in.Faults.Disturbed(t.Number)
	in.Subject.Recover(ctx, t, healed)
	in.verify(t, observed)
}

// verify decides whether a healed fault has evidence, and reports it. `observed` is the error of the last look at the fault.
func (in *Injector) verify(t *Scheduled, observed error) {
	t.Seen.Hushed = hushed(t.Record, in.Faults.Since(t.From-burstGap, t.Number))
	t.Verify()

	evidence := cmp.Or(t.Evidence.Short, t.Evidence.Says)
	proven := sets.Filter(t.Parts, func(part fault.Record) bool { return part.Evidence.Outcome == fault.Verified })
	if len(proven) > 1 { // the verdict counts each of them
		evidence += fmt.Sprintf("; %d faults in total", len(proven))
	}
	if t.untriggered != "" {
		evidence += "; " + t.untriggered
		t.Evidence.Says += "; " + t.untriggered
	}

	in.writeJournal(t, fault.Observed, observed)
	in.Console.Say("healed #%d %s; %s: %s", t.Number, console.FaultName(t.Record), t.Evidence.Outcome.Word(), evidence)
}
