package report

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// Service summarizes the operations of clients between From and To.
type Service struct {
	From, To  time.Duration
	OK        int
	Median    time.Duration
	P99       time.Duration
	Gap       time.Duration // the longest outage that overlaps this time, in its whole length
	GapFrom   time.Duration // start of Gap
	ClientGap time.Duration // the same for a single client
	Client    int           // number of this client
}

func (s Service) PerSecond() float64 {
	if s.To <= s.From {
		return 0
	}
	return float64(s.OK) / (s.To - s.From).Seconds()
}

// Availability describes how the cluster served clients before, during and after a fault.
type Availability struct {
	Fault                 fault.Record
	Before, During, After Service
	NewLeader             time.Duration // from the start of the injection to the next election; zero if there was none
	Leader                string        // the node that won this election
	Term                  uint64
	Again                 time.Duration // from the start of the heal to the next successful operation; zero if there was none
}

// outage returns the longest one during the fault, or between its heal and the next fault.
func (a Availability) outage() time.Duration {
	if a.After.GapFrom+a.After.Gap > a.After.To { // the row of the next fault has it
		return a.During.Gap
	}
	return max(a.During.Gap, a.After.Gap)
}

// electionLag is how long a leader may serve clients before a sample of its status shows it.
const electionLag = 500 * time.Millisecond

// Availability returns a row for each injected fault. During ends when its heal is complete. Before begins at the end of the previous
// fault, and After ends at the start of the next fault.
func (r Run) Availability() []Availability {
	var rows []Availability
	ops := loadgen.LoadByReturn(r.History.Operations)
	end := endOf(ops)
	faults := r.injected()
	outages := r.outages()
	ofClients := outagesByClient(ops)

	for _, f := range faults {
		if !f.Done() {
			continue
		}

		a := Availability{Fault: f}
		healed := flat.End(f)
		before := time.Duration(0)
		after := end
		for _, other := range faults {
			if other.Done() && flat.End(other) <= f.From {
				before = max(before, flat.End(other))
			}
			if other.Done() && other.From >= healed {
				after = min(after, other.From)
			}
		}
		a.Before = service(ops, before, f.From)
		a.During = service(ops, f.InForce, healed)
		a.After = service(ops, healed, after)
		for _, s := range []*Service{&a.Before, &a.During, &a.After} {
			s.setGaps(outages, ofClients)
		}

		recovered := max(healed, a.During.GapFrom+a.During.Gap)
		seen := max(recovered, min(recovered+electionLag, after))
		elected := func(e monitoring.Election) bool { return e.At >= f.From && e.At <= seen && e.Term > f.Term }
		isBystander := f.IsPart() && !f.HitLeader && f.Fault.Kind != fault.Transfer // another fault of its plan causes the election
		i := slices.IndexFunc(r.Observed.Elections, elected)
		if i >= 0 && !isBystander {
			e := r.Observed.Elections[i]
			a.NewLeader, a.Leader, a.Term = e.At-f.From, e.Node, e.Term
		}

		since := loadgen.EndedSince(ops, f.To)
		if i := slices.IndexFunc(since, func(op linearizability.Operation) bool { return op.Outcome == linearizability.OK }); i >= 0 {
			a.Again = since[i].Return - f.To
		}
		rows = append(rows, a)
	}
	return rows
}

// WholeRun summarizes the load from the first successful operation to the end. If no operation succeeded, the whole load is an outage.
func WholeRun(ops []linearizability.Operation) record.Served {
	ops = loadgen.LoadByReturn(ops)
	if len(ops) == 0 {
		return record.Served{}
	}
	from := slices.MinFunc(ops, func(a, b linearizability.Operation) int { return cmp.Compare(a.Call, b.Call) }).Call
	if first := slices.IndexFunc(ops, func(op linearizability.Operation) bool { return op.Outcome == linearizability.OK }); first >= 0 {
		from = ops[first].Return
	}
	s := service(ops, from, endOf(ops))
	s.Gap, s.GapFrom = liveness.OutagesOf(ops, nil).Longest()
	return record.Served{Median: s.Median, P99: s.P99, LongestGap: s.Gap, GapFrom: s.GapFrom}
}

func endOf(ops []linearizability.Operation) (end time.Duration) {
	for _, op := range ops {
		end = max(end, op.Call, op.Return)
	}
	return end
}

// service summarizes the operations that ended between two times. An operation that never returned counts at the time of its
// call. The operations must be in the order of loadgen.LoadByReturn.
func service(ops []linearizability.Operation, from, to time.Duration) Service {
	s := Service{From: from, To: to}
	if to <= from {
		return s
	}

	var took []time.Duration
	for _, op := range loadgen.EndedSince(ops, from) {
		if op.Return > to {
			break
		}
		if op.Outcome == linearizability.OK {
			s.OK++
			took = append(took, op.Return-op.Call)
		}
	}

	if len(took) > 0 {
		slices.Sort(took)
		s.Median, s.P99 = took[len(took)/2], took[len(took)*99/100]
	}
	return s
}

func (s *Service) setGaps(all liveness.Outages, ofClients map[int]liveness.Outages) {
	s.Gap, s.GapFrom = all.Meeting(s.From, s.To).Longest()
	for client, own := range ofClients {
		gap, _ := own.Meeting(s.From, s.To).Longest()
		if gap > s.ClientGap || gap == s.ClientGap && client < s.Client {
			s.ClientGap = gap
			s.Client = client
		}
	}
}

// outages returns those that the judge has measured.
func (r Run) outages() liveness.Outages {
	return liveness.OutagesOf(r.History.Operations, liveness.Reported(r.Gaps, r.Observed))
}

func outagesByClient(ops []linearizability.Operation) map[int]liveness.Outages {
	histories := map[int][]linearizability.Operation{}
	for _, op := range ops {
		histories[op.Client] = append(histories[op.Client], op)
	}

	outages := map[int]liveness.Outages{}
	for client, own := range histories {
		outages[client] = liveness.OutagesOf(own, nil)
	}
	return outages
}
