package record

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file answers the questions about a record that several checks ask.

// WithFaults returns a copy of the record with these faults.
func (r Record) WithFaults(faults []fault.Record) *Record {
	r.Faults = faults
	r.injections = r.Timeline().Injections
	return &r
}

// Injections returns Timeline.Injections, which WithFaults has computed once.
func (r *Record) Injections() []fault.Record {
	if r.injections == nil {
		return r.Timeline().Injections
	}
	return r.injections
}

// WithoutInferred returns the record as the checks see it: it knows no leader if the lab has only inferred one. A wrong guess must neither
// break a rule nor keep a failure from being tolerated.
func (r Record) WithoutInferred() *Record {
	if !r.Observed.Inferred {
		return r.WithFaults(r.Faults)
	}

	r.Samples = nil
	r.inferred = r.WithFaults(r.Faults)
	r.Observed = monitoring.Observed{}
	faults := slices.Clone(r.Faults)
	for i := range faults {
		faults[i].Leader = ""
		faults[i].Term = 0
		faults[i].HitLeader = false
	}
	return r.WithFaults(faults)
}

// WithInferred restores the leaders that WithoutInferred has removed.
func (r *Record) WithInferred() *Record { return cmp.Or(r.inferred, r) }

// KnowsLeader reports whether nodes have reported which of them is the leader.
func (r *Record) KnowsLeader() bool {
	return r.NoMonitor == "" && !(r.Observed.Samples > 0 && r.Observed.Failed == r.Observed.Samples)
}

// IsCalm reports whether the schedule has no faults, for example because the user tries a new client.
func (r *Record) IsCalm() bool { return len(r.Planned) == 0 && len(r.Faults) == 0 }

// BrokeOff reports whether the lab could not finish the run.
func (r *Record) BrokeOff() bool { return r.Failed.Run != "" }

// NodeBound is the time that a single node has to get back to work.
func (r *Record) NodeBound() time.Duration { return max(r.Bounds.Converge, r.Bounds.Client) }

// Hangs reports whether an operation got no answer within the timeout of this run.
func (r *Record) Hangs(op *linearizability.Operation) bool {
	return liveness.Hangs(op, cmp.Or(r.OperationTimeout, OperationMax))
}

// AnswersIn returns the statuses that a node has reported in a time.
func (r *Record) AnswersIn(node string, during control.Interval) []monitoring.Sample {
	return sets.Filter(r.Samples[node], func(s monitoring.Sample) bool { return s.Status != nil && during.From <= s.At && s.At <= during.To })
}

// TermsDuring counts the terms that began during a fault.
func (r *Record) TermsDuring(f fault.Record) int {
	last := f.Term
	for _, t := range r.Observed.Terms {
		if t.At <= f.To {
			last = max(last, t.Term)
		}
	}
	return int(last - f.Term)
}

// LogTexts returns the log of each node.
func (r *Record) LogTexts() map[string]string {
	texts := map[string]string{}
	for _, log := range r.NodeLogs {
		texts[log.Node] = log.Text
	}
	return texts
}

// MayHaveLostData reports whether the lab may have destroyed durable data: a power cut failed, or a repair took writes from a node although
// the user had not asked for a fault that does so.
func (r *Record) MayHaveLostData() bool {
	return r.Failed.Disk != "" || slices.ContainsFunc(r.Injections(), func(f fault.Record) bool {
		return !f.Fault.Kind.Type().Impact.Forgets && slices.ContainsFunc(f.Refusals, func(r fault.Refusal) bool { return r.Undone })
	})
}

// IsIdle reports whether a fault has stopped the clients, or their writes.
func IsIdle(f fault.Record) bool {
	return f.Fault.Kind == fault.Idle && f.Evidence.Outcome != fault.Skipped
}

// Disrupts reports whether a fault can make a correct store begin an election or a recovery anew.
func Disrupts(f fault.Record) bool {
	e := f.AtWorst()
	impact := f.Fault.Kind.Type().Impact
	takesNodes := len(e.Down)+len(e.Cut) > 0 || impact.StopsProcess()
	return f.Evidence.Outcome != fault.Skipped && (takesNodes || ChangesRoles(f))
}

// ChangesRoles reports whether a fault changes the members or transfers the leadership.
func ChangesRoles(f fault.Record) bool {
	return f.Fault.Kind.Type().Impact.Members != fault.Unchanged || f.Fault.Kind == fault.Transfer
}

// LosesFiles reports whether a fault takes data from the disks of its nodes.
func LosesFiles(f fault.Record) bool {
	impact := f.Fault.Kind.Type().Impact
	replacesData := slices.Contains([]fault.Kind{fault.Wipe, fault.WrongVolume, fault.Restore}, f.Fault.Kind)
	return impact.Forgets || impact.Disk == fault.DamagedFiles || replacesData
}

// AimedAtUnknownLeader reports whether the fault targeted the leader of a system that does not report its leader.
func AimedAtUnknownLeader(f fault.Record) bool {
	return f.Leader == "" && (f.Fault.Target == fault.Leader || f.Fault.Target == fault.LeaderMinority)
}

// Overlapped reports whether another fault was in force at the same time as f.
func Overlapped(f fault.Record, all []fault.Record) bool {
	return slices.ContainsFunc(all, func(o fault.Record) bool {
		return o.Number != f.Number && o.Evidence.Outcome != fault.Skipped && o.From < f.To && f.From < o.To
	})
}

// TimesOf returns the times in which some of the faults may have had an effect.
func TimesOf(faults []fault.Record, wanted func(fault.Record) bool) (times []control.Interval) {
	for _, f := range faults {
		if wanted(f) {
			times = append(times, control.Interval{From: f.From, To: max(f.To, f.HealedAt, f.ResentAt)})
		}
	}
	return times
}
