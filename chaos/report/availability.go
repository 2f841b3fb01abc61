package report

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
	"raftlab/linearizability"
)

// Service summarizes the operations of clients between From and To.
type Service struct {
	From, To  time.Duration
	OK        int
	Median    time.Duration
	P99       time.Duration
	Gap       time.Duration // longest time in which clients tried and no operation succeeded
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

// Availability returns a row for each fault. Before begins at the end of the previous fault, and After ends at the start of the
// next fault.
func (r Run) Availability() []Availability {
	var rows []Availability
	ops := harness.LoadByReturn(r.History.Operations)
	end := endOf(ops)
	for _, f := range r.Faults {
		if !f.Done() {
			continue
		}

		a := Availability{Fault: f}
		before := time.Duration(0)
		after := end
		for _, other := range r.Faults {
			if other.Done() && other.To <= f.From {
				before = max(before, other.To)
			}
			if other.Done() && other.From >= f.To {
				after = min(after, other.From)
			}
		}
		a.Before = service(ops, before, f.From)
		a.During = service(ops, f.InForce, f.To)
		a.After = service(ops, f.To, after)

		elected := func(e harness.Election) bool { return e.At >= f.From && e.At <= f.To && e.Term > f.Term }
		if i := slices.IndexFunc(r.Observed.Elections, elected); i >= 0 {
			e := r.Observed.Elections[i]
			a.NewLeader, a.Leader, a.Term = e.At-f.From, e.Node, e.Term
		}

		since := harness.EndedSince(ops, f.To)
		if i := slices.IndexFunc(since, func(op linearizability.Operation) bool { return op.Outcome == linearizability.OK }); i >= 0 {
			a.Again = since[i].Return - f.To
		}
		rows = append(rows, a)
	}
	return rows
}

// WholeRun summarizes the load from the first successful operation to the end. If no operation succeeded, the whole load is an outage.
func WholeRun(ops []linearizability.Operation) Served {
	ops = harness.LoadByReturn(ops)
	if len(ops) == 0 {
		return Served{}
	}
	from := slices.MinFunc(ops, func(a, b linearizability.Operation) int { return cmp.Compare(a.Call, b.Call) }).Call
	if first := slices.IndexFunc(ops, func(op linearizability.Operation) bool { return op.Outcome == linearizability.OK }); first >= 0 {
		from = ops[first].Return
	}
	s := service(ops, from, endOf(ops))
	return Served{Median: s.Median, P99: s.P99, LongestGap: s.Gap, GapFrom: s.GapFrom}
}

func endOf(ops []linearizability.Operation) (end time.Duration) {
	for _, op := range ops {
		end = max(end, op.Call, op.Return)
	}
	return end
}

// hangMax limits the search for operations that began within a time and ended after it.
const hangMax = time.Minute

// service summarizes the operations that ended between two times. An operation that never returned counts at the time of its
// call. The operations must be in the order of harness.LoadByReturn.
func service(ops []linearizability.Operation, from, to time.Duration) Service {
	s := Service{From: from, To: to}
	if to <= from {
		return s
	}

	var took []time.Duration
	all := outages{served: from}
	ofClient := map[int]*outages{}
	for _, op := range harness.EndedSince(ops, from) {
		if op.Return > to+hangMax {
			break
		}
		if op.Call > to {
			continue
		}
		if ofClient[op.Client] == nil {
			ofClient[op.Client] = &outages{served: from}
		}

		attempt := harness.Interval{From: op.Call, To: min(max(op.Call, op.Return), to)}
		succeeded := op.Outcome == linearizability.OK && op.Return <= to
		all.add(attempt, succeeded)
		ofClient[op.Client].add(attempt, succeeded)
		if succeeded {
			s.OK++
			took = append(took, op.Return-op.Call)
		}
	}

	s.Gap = all.longest
	s.GapFrom = all.longestFrom
	for client, own := range ofClient {
		s.clientGap(client, own.longest)
	}

	if len(took) > 0 {
		slices.Sort(took)
		s.Median, s.P99 = took[len(took)/2], took[len(took)*99/100]
	}
	return s
}

func (s *Service) clientGap(client int, gap time.Duration) {
	if gap > s.ClientGap || gap == s.ClientGap && client < s.Client {
		s.ClientGap, s.Client = gap, client
	}
}

// retryPauseMax is the longest time between two attempts in which clients still count as trying.
const retryPauseMax = time.Second

// outages finds the longest time in which clients tried and did not succeed.
type outages struct {
	served               time.Duration    // the last success
	open                 harness.Interval // the attempts since then
	longest, longestFrom time.Duration
}

// add takes the attempts in the order of their ends.
func (o *outages) add(attempt harness.Interval, succeeded bool) {
	attempt.From = max(attempt.From, o.served)
	continues := o.open.To > 0 && attempt.From <= o.open.To+retryPauseMax
	if continues {
		attempt.From = min(attempt.From, o.open.From)
	}
	o.open = attempt

	if attempt.To-attempt.From > o.longest {
		o.longest = attempt.To - attempt.From
		o.longestFrom = attempt.From
	}
	if succeeded {
		o.served = attempt.To
		o.open = harness.Interval{}
	}
}
