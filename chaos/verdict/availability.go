package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/frequent"
	"raftlab/linearizability"
)

// Bounds limit how long clients may wait while a majority of the nodes can reach each other. If a wait exceeds its bound, the
// verdict is FAIL, although no data was lost. A zero field means the default. For a system with slow elections, the default of Leader
// is longer: three times the duration of an election. For a system with slow recoveries, the defaults of Client and Converge are
// longer: three times the duration of a recovery. After a loss of the majority, the time without a leader may exceed Leader by the
// duration of a recovery. Leader and Client ignore a recovery time that the lab has only measured, and that the system does not
// declare. If Test.Rate is so low that clients pause between operations, the default of Client is longer.
//
// The defaults are long enough for a busy machine: raftd and etcd replace a dead leader within 2 s, and within 6 s on a busy machine.
type Bounds struct {
	Leader   time.Duration `json:"leader_ns,omitempty"`   // longest time without a leader; default 10 s
	Client   time.Duration `json:"client_ns,omitempty"`   // longest time without success for a client that tries all nodes; default Leader plus 2 s for each node
	Converge time.Duration `json:"converge_ns,omitempty"` // longest time from the heal until all nodes agree; default 30 s
	// Terms limits the number of new terms during a fault in which the leader keeps its majority; default 5. Such a fault needs
	// no election, but one or two elections can happen if the machine stalls for a second.
	Terms int `json:"terms,omitempty"`
}

// OperationMax is the default timeout of one operation of a client.
const OperationMax = time.Second

// Or returns the bounds with the defaults for a cluster with so many members, and for a system with this pace.
func (b Bounds) Or(members int, pace harness.Pace) Bounds {
	b.Leader = cmp.Or(b.Leader, max(10*time.Second, 3*pace.Election))
	b.Converge = cmp.Or(b.Converge, max(30*time.Second, 3*pace.Recovery))
	b.Terms = cmp.Or(b.Terms, 5)
	b.Client = cmp.Or(b.Client, max(b.Leader+time.Duration(members)*2*OperationMax, 3*pace.Recovery))
	return b
}

// longest contains the longest waits of a run.
type longest struct {
	leader   time.Duration // without a leader, while clients waited
	reported time.Duration // without a leader, according to the nodes
	served   time.Duration // without a successful operation, for one of the clients that try all nodes
	client   int           // this client
	put      time.Duration // without a successful put, from the last heal to the end of the load
}

// within reports whether no wait exceeds its bound.
func (l longest) within(b Bounds) bool {
	return l.leader <= b.Leader && max(l.served, l.put) <= b.Client
}

// longest returns the longest waits. The times `exempt` do not count.
func (j *judge) longest(exempt []harness.Interval) (l longest) {
	exempt = merged(exempt)
	leaderless := j.leaderless()

	if j.leaderKnown() {
		unanswered := unanswered(j.History.Operations)
		for _, gap := range j.result.Gaps {
			exempt := merged(slices.Concat(exempt, recoveries(gap, leaderless, j.Recovery)))
			l.reported = max(l.reported, longestOutside(gap, exempt))
			for _, wait := range unanswered {
				both := harness.Interval{From: max(gap.From, wait.From), To: min(gap.To, wait.To)}
				l.leader = max(l.leader, longestOutside(both, exempt))
			}
		}
	}

	l.served, l.client = longestUnserved(j.TryAll, j.History.Operations, exempt, max(j.Interval, j.OperationTimeout, OperationMax))
	l.put = longestOutside(j.withoutPuts(), exempt)
	return l
}

// plainWrites are the functions that a working store has no reason to refuse.
var plainWrites = []linearizability.Kind{
	linearizability.Put, workload.Append, workload.Add, workload.Enqueue, workload.Change, workload.Grant,
}

// withoutPuts returns the time after the last heal in which a store that once took writes has taken none, until the end of the load. Its reads may
// still succeed. The interval is empty unless a client has tried so often that it has asked every node.
func (j *judge) withoutPuts() harness.Interval {
	var healed time.Duration
	members := 0
	for _, f := range j.Faults {
		healed = max(healed, f.To, f.HealedAt, f.ResentAt)
		members = max(members, len(f.Members))
	}

	var refused harness.Interval
	tries := map[int]int{} // by client, since the last success
	most := 0
	worked := false
	for _, op := range harness.LoadByReturn(j.History.Operations) {
		switch {
		case !slices.Contains(plainWrites, op.Kind) || op.Starting:
		case op.Outcome == linearizability.OK:
			refused.From = max(healed, op.Return)
			most = 0
			worked = true
			clear(tries)
		case op.Call >= healed && slices.Contains(j.TryAll, op.Client):
			tries[op.Client]++
			refused.To = max(op.Call, op.Return)
			most = max(most, tries[op.Client])
		}
	}

	if !worked || members == 0 || most < 2*members {
		return harness.Interval{}
	}
	return refused
}

// checkAvailability compares the longest waits with their bounds. The table of excuses says which times do not count, and which faults
// may have caused a wait. Clients decide how long clients waited: a time without a leader counts only while no call of some function
// succeeded. The leader may be a node that the lab does not know.
func (j *judge) checkAvailability() Check {
	var uncounted []harness.Interval
	for _, e := range excuses {
		if e.verdicts[waits] == Pass {
			uncounted = append(uncounted, e.during(j)...)
		}
	}

	c := j.checkWaits(j.longest(slices.Clone(uncounted)))
	if c.Verdict == Fail {
		c.Reason += j.complaints(uncounted)
	}
	for _, e := range excuses {
		mayExcuse := c.Verdict == Fail && e.verdicts[waits] == Unknown
		if mayExcuse && j.longest(slices.Concat(uncounted, e.during(j))).within(j.Bounds) {
			c = e.apply(waits, c)
		}
	}
	if lost := total(j.interrupted()); lost > 0 {
		c.Looked += fmt.Sprintf("; %v do not count, because the lab did not forward the connections of clients", humanize.Duration(lost))
	}

	c = j.withNeedlessTerms(c)
	switch {
	case c.Verdict != Pass:
		return c
	case len(j.TryAll) == 0:
		return c.with(Unknown, "no client tried all nodes")
	case j.NoMonitor == "" && !j.leaderKnown():
		return c.with(Unknown, "no node ever reported its status, so the times without a leader are not known")
	}
	return c
}

// checkWaits compares the longest waits with their bounds. If several are too long, the last one in this order is the reason.
func (j *judge) checkWaits(l longest) Check {
	b := j.Bounds
	c := Check{Verdict: Pass, Looked: j.lookedAt(l)}

	if l.put > b.Client {
		c.Looked += fmt.Sprintf("; %v without a successful write", humanize.Duration(l.put))
		c = c.with(Fail, fmt.Sprintf("no write succeeded in the last %v, although all faults were healed and a client tried all nodes; "+
			"the bound is %v", humanize.Duration(l.put), b.Client))
	}
	if l.served > b.Client {
		c = c.with(Fail, fmt.Sprintf("client %d was not served for %v although it tried all nodes, "+
			"and a majority of the nodes could reach each other; the bound is %v", l.client, humanize.Duration(l.served), b.Client))
	}
	if l.leader > b.Leader {
		c = c.with(Fail, fmt.Sprintf("no leader for %v although a majority of the nodes could reach each other; the bound is %v",
			humanize.Duration(l.leader), b.Leader))
	}
	return c
}

// withNeedlessTerms adds to the check of availability the elections that no fault made necessary.
func (j *judge) withNeedlessTerms(c Check) Check {
	n, during := needlessTerms(j.Faults, j.Observed.Terms)
	if n <= 0 {
		return c
	}

	newTerms := humanize.Count(n, "new term")
	c.Looked += fmt.Sprintf("; %s during fault #%d (%s), although the leader could reach a majority (bound %d)",
		newTerms, during.Number, during.Fault, j.Bounds.Terms)
	if n <= j.Bounds.Terms || c.Verdict == Fail {
		return c
	}

	c = c.with(Fail, fmt.Sprintf("%s in %v of fault #%d (%s), although the leader %s could reach a majority; the bound is %d",
		newTerms, humanize.Duration(during.To-during.From), during.Number, during.Fault, during.Leader, j.Bounds.Terms))
	return j.excused(terms, harness.Interval{From: during.From, To: during.To}, c)
}

// complaints names the most frequent error of the operations that began outside of the times that do not count.
func (j *judge) complaints(uncounted []harness.Interval) string {
	var errs frequent.Errors
	for _, op := range j.History.Operations {
		during := func(i harness.Interval) bool { return i.From <= op.Call && op.Call < i.To }
		if op.Outcome != linearizability.OK && !op.Starting && !slices.ContainsFunc(uncounted, during) {
			errs.Add(op.Error)
		}
	}
	if errs.String() == "" {
		return ""
	}
	return "; the most frequent error was: " + humanize.Printable(errs.String())
}

func (j *judge) lookedAt(l longest) string {
	b := j.Bounds
	clients := humanize.Count(len(j.TryAll), "client")
	if j.NoMonitor != "" {
		return fmt.Sprintf("longest time without a successful operation: %v, for one of %s (bound %v); "+
			"the system does not report its leader", humanize.Duration(l.served), clients, b.Client)
	}

	text := fmt.Sprintf("longest times: %v without a leader (bound %v), %v without a successful operation for one of %s (bound %v)",
		humanize.Duration(l.leader), b.Leader, humanize.Duration(l.served), clients, b.Client)
	if l.reported > b.Leader && l.leader <= b.Leader {
		text += fmt.Sprintf("; the nodes reported no leader for %v, but clients were served", humanize.Duration(l.reported))
	}
	if j.Converged != nil && j.Converged.To > 0 {
		text += fmt.Sprintf(", %v until the nodes agreed (bound %v)", humanize.Duration(j.Converged.To-j.Converged.From), b.Converge)
	}
	return text
}

// leaderKnown reports whether nodes have reported which of them leads.
func (j *judge) leaderKnown() bool {
	return j.NoMonitor == "" && !(j.Observed.Samples > 0 && j.Observed.Failed == j.Observed.Samples)
}

// unanswered returns the times in which clients called a function, such as put, and no such call succeeded. Each interval begins with a
// call, and ends with the next success. Even without a leader, some stores can still execute reads, but no writes.
func unanswered(ops []linearizability.Operation) (waits []harness.Interval) {
	type function struct {
		tried       bool
		since, last time.Duration // the first call after the last success, and this success
	}
	functions := map[linearizability.Kind]*function{}
	ops = slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b linearizability.Operation) int {
		return cmp.Compare(max(a.Call, a.Return), max(b.Call, b.Return))
	})

	var end time.Duration
	for _, op := range ops {
		end = max(end, op.Call, op.Return)
		f := functions[op.Kind]
		if f == nil {
			f = &function{}
			functions[op.Kind] = f
		}

		if op.Starting {
			continue
		}
		if !f.tried {
			f.tried = true
			f.since = max(f.last, op.Call)
		}
		if op.Outcome == linearizability.OK {
			waits = append(waits, harness.Interval{From: f.since, To: op.Return})
			f.tried = false
			f.last = op.Return
		}
	}

	for _, f := range functions {
		if f.tried {
			waits = append(waits, harness.Interval{From: f.since, To: end})
		}
	}
	return waits
}

// The monitor notices within noticedWithin that no node leads.
const noticedWithin = time.Second

// recoveries returns the parts of a gap without a leader in which restarted nodes may still load their data. The parameter `down`
// contains the times in which no node could lead. A recovery begins at the end of each of these times, if there was no leader then.
func recoveries(gap harness.Interval, down []harness.Interval, recovery time.Duration) (times []harness.Interval) {
	for _, d := range down {
		if gap.From <= d.To+noticedWithin && d.To < gap.To {
			times = append(times, harness.Interval{From: d.To, To: d.To + recovery})
		}
	}
	return times
}

// needlessTerms finds elections that no fault made necessary. It examines the faults that spared the leader, while no other fault was
// in force. needlessTerms returns the fault with the most new terms, and their number. It does not count leaders, because the monitor can
// miss a short leadership.
func needlessTerms(faults []fault.Record, terms []harness.Term) (most int, during fault.Record) {
	for _, f := range faults {
		if f.Evidence.Outcome != fault.Verified || !f.SparesLeader() || overlapped(f, faults) {
			continue
		}

		last := f.Term
		for _, t := range terms {
			if t.At <= f.To {
				last = max(last, t.Term)
			}
		}
		if n := int(last - f.Term); n > most {
			most = n
			during = f
		}
	}
	return most, during
}

// withoutFailover returns the times of long faults that stopped or isolated the leader, while no node started an election. The store may
// have no failover, so the availability check ignores these times, unless the system declares how long an election takes. The coverage
// check reports the missing election.
func (j *judge) withoutFailover() (faults []harness.Interval) {
	if j.HasFailover {
		return nil
	}
	for _, f := range outages(j.Faults) {
		began := max(f.From, f.InForce)
		if f.To-began < j.Bounds.Leader || f.Fault.Kind == fault.Chain { // a chain may leave no majority connected
			continue
		}

		idle := f.HitLeader && !slices.ContainsFunc(j.Observed.Terms, func(t harness.Term) bool { return t.Term > f.Term && t.At <= f.To })
		if j.NoMonitor != "" { // the system reports no elections, but a successful operation shows that another node took over
			idle = !slices.ContainsFunc(j.History.Operations, func(op linearizability.Operation) bool {
				return op.Outcome == linearizability.OK && !listened(op) && op.Call >= began && op.Return <= f.To
			})
		}
		if idle {
			faults = append(faults, harness.Interval{From: f.From, To: max(f.To, f.HealedAt)})
		}
	}
	return faults
}

// noTakeover returns Summary.NoTakeover. A leader that still runs does not count: its heartbeats may keep the others from an election.
func (j *judge) noTakeover() bool {
	noChance := slices.Concat(j.slowed(), withoutMajority(j.Faults, possible), j.idle(), j.bursts())
	for _, f := range j.Faults {
		if len(f.Effect.Cut) > 0 { // the only node that reaches a majority may lack entries
			noChance = append(noChance, harness.Interval{From: f.From, To: f.To})
		}
	}
	noChance = merged(noChance)

	return slices.ContainsFunc(j.withoutFailover(), func(gone harness.Interval) bool {
		stops := func(f fault.Record) bool { return f.From == gone.From && f.Fault.Kind.Type().Impact.StopsProcess() }
		return slices.ContainsFunc(j.Faults, stops) && longestOutside(gone, noChance) >= j.Bounds.Leader
	})
}

// listened reports whether an operation is a successful watch. It shows neither that the store works nor that the client waits, because it
// succeeds as long as its stream is open.
func listened(op linearizability.Operation) bool {
	return op.Outcome == linearizability.OK && op.Kind == workload.Watch
}

// longestUnserved returns the longest time that one client waited for a successful operation during the load. The start of a
// client program does not count as waiting. Of the time between two operations, only `pause` counts: a client keeps this pause after a
// quick refusal, and is idle for longer only if the workload has no operation for it.
func longestUnserved(clients []int, ops []linearizability.Operation, exempt []harness.Interval,
	pause time.Duration) (longest time.Duration, client int) {
	type wait struct {
		since, last time.Duration      // the start of the wait, and the end of the client's last operation
		idle        []harness.Interval // times without work since the start of the wait
	}
	waits := map[int]*wait{}
	var end time.Duration

	idleUntil := func(w *wait, call time.Duration) {
		if w.last+pause < call {
			w.idle = append(w.idle, harness.Interval{From: w.last + pause, To: call})
		}
	}
	measure := func(c int, to time.Duration) {
		for _, part := range outside(harness.Interval{From: waits[c].since, To: to}, exempt) {
			if gap := total(outside(part, waits[c].idle)); gap > longest {
				longest = gap
				client = c
			}
		}
	}

	for _, op := range harness.LoadByReturn(ops) {
		end = max(end, op.Call, op.Return)
		if !slices.Contains(clients, op.Client) || listened(op) {
			continue
		}

		w := waits[op.Client]
		if w == nil {
			w = &wait{since: op.Call, last: op.Call}
			waits[op.Client] = w
		}
		idleUntil(w, op.Call)
		w.last = max(op.Call, op.Return)
		if op.Starting { // the client waited for its own program to start, not for the system
			measure(op.Client, op.Call)
			w.since = op.Return
			w.idle = nil
		} else if op.Outcome == linearizability.OK {
			measure(op.Client, op.Return)
			w.since = op.Return
			w.idle = nil
		}
	}

	for _, c := range clients {
		if w := waits[c]; w != nil {
			idleUntil(w, end)
			measure(c, end)
		}
	}
	return longest, client
}
