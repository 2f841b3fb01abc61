package anomaly

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability/loss"
)

// This file answers who was the leader when, and what a node reported around an operation.

const (
	leaderRole   = "leader"
	followerRole = "follower"
)

// Trace is a run with indexes for looking up who was the leader at any time, and what the faults did to each node.
type Trace struct {
	Run
	Reports   []monitoring.Sample   // the samples of all nodes that have a status, by time
	Elections []monitoring.Election // by time; a term has two if it had two leaders
	actions   []Action
	ByID      map[int64]operation
	ByKey     map[string][]operation
	asked     map[string]bool // the nodes to which clients have sent operations

	firstWrites map[uint64]operation // of each term; nil until precedesWrites needs them
	reads       []readAfterWrite     // nil until readsAfterWrites is called
}

// NewTrace indexes a run. Its Operations are settled, and its Samples include the leaders that only a plan has seen.
func NewTrace(run Run) *Trace {
	run.Operations = loss.Settled(run.Operations)
	t := &Trace{Run: run, actions: ActionsOf(run.Timeline), ByID: map[int64]operation{}, ByKey: map[string][]operation{}}
	t.asked = map[string]bool{}
	for _, op := range run.Operations {
		t.asked[op.Node] = true
		t.ByID[op.ID] = op
		t.ByKey[op.Key] = append(t.ByKey[op.Key], op)
	}

	for _, node := range slices.Sorted(maps.Keys(run.Samples)) {
		t.Reports = append(t.Reports, run.Samples[node]...)
	}
	t.Reports = slices.DeleteFunc(t.Reports, func(s monitoring.Sample) bool { return s.Status == nil })
	slices.SortStableFunc(t.Reports, func(a, b monitoring.Sample) int { return cmp.Compare(a.At, b.At) })

	for _, s := range t.Reports {
		if s.Status.Role == leaderRole {
			t.noteLeader(monitoring.Election{At: s.At, Term: s.Status.Term, Node: s.Node})
		}
	}
	t.addReigns()
	for _, op := range run.Operations { // a leader may acknowledge a write before its first sample
		if status := t.StatusAfter(op); loss.Wrote(op) && status.Role == leaderRole {
			t.noteLeader(monitoring.Election{At: op.Return, Term: status.Term, Node: t.Server(op)})
		}
	}
	slices.SortStableFunc(t.Elections, func(a, b monitoring.Election) int { return cmp.Compare(a.At, b.At) })
	return t
}

func (t *Trace) noteLeader(e monitoring.Election) {
	i := slices.IndexFunc(t.Elections, func(known monitoring.Election) bool { return known.Node == e.Node && known.Term == e.Term })
	if i < 0 {
		t.Elections = append(t.Elections, e)
	} else {
		t.Elections[i].At = min(t.Elections[i].At, e.At)
	}
}

// LeaderOf returns the first election of a term, or the zero value.
func (t *Trace) LeaderOf(term uint64) monitoring.Election {
	for _, e := range t.Elections {
		if e.Term == term {
			return e
		}
	}
	return monitoring.Election{}
}

// LeaderAt returns the election with the highest term until a time, or the zero value.
func (t *Trace) LeaderAt(at time.Duration) (latest monitoring.Election) {
	for _, e := range t.Elections {
		if e.At <= at && e.Term >= latest.Term {
			latest = e
		}
	}
	return latest
}

// Server returns the node that answered, as far as the client has said. That node may have asked another one.
func (t *Trace) Server(op operation) string {
	if t.Samples[op.ServedBy] != nil || t.asked[op.ServedBy] {
		return op.ServedBy
	}
	return op.Node
}

// SamplesAround divides the samples of a node at a time.
func (t *Trace) SamplesAround(node string, at time.Duration) (before, after []monitoring.Sample) {
	all := t.Samples[node]
	i := sort.Search(len(all), func(i int) bool { return all[i].At > at })
	return all[:i], all[i:]
}

// LastReport returns the last status of a node until a time. Without one, the status is zero.
func (t *Trace) LastReport(node string, at time.Duration) (harness.Status, time.Duration) {
	before, _ := t.SamplesAround(node, at)
	for _, s := range slices.Backward(before) {
		if s.Status != nil {
			return *s.Status, s.At
		}
	}
	return harness.Status{}, 0
}

// StatusBefore returns the last status of the server before the call.
func (t *Trace) StatusBefore(op operation) harness.Status {
	status, _ := t.LastReport(t.Server(op), op.Call)
	return status
}

// StatusAfter returns the status of the server right after the reply, or else the last one before it. The next sample of an isolated node may
// be from after the heal.
func (t *Trace) StatusAfter(op operation) harness.Status {
	_, later := t.SamplesAround(t.Server(op), end(op))
	if len(later) > 0 && later[0].Status != nil && t.IsolatedUntil(op) < end(op) {
		return *later[0].Status
	}
	status, _ := t.LastReport(t.Server(op), end(op))
	return status
}

// CalledLeader reports whether the server took itself for the leader at the call. The lab only samples the role, so the next sample must
// agree, unless the node was paused or isolated, and could learn nothing.
func (t *Trace) CalledLeader(op operation) bool {
	node := t.Server(op)
	status, at := t.LastReport(node, op.Call)
	if status.Role != leaderRole || t.Happened(Restarted, node, at, op.Call) {
		return false
	}

	_, later := t.SamplesAround(node, op.Call)
	stays := len(later) > 0 && later[0].Status != nil && later[0].Status.Role == leaderRole && later[0].Status.Term == status.Term
	return stays || t.IsolatedUntil(op) > 0 || t.Happened(Paused, node, op.Call, op.Call)
}

// LedThroughout reports whether the server was the leader, in the same term, both before the call and after the reply.
func (t *Trace) LedThroughout(op operation) bool {
	before := t.StatusBefore(op)
	after := t.StatusAfter(op)
	return before.Role == leaderRole && after.Role == leaderRole && before.Term == after.Term
}

// Outdated reports whether the server's term at the call was over at the reply.
func (t *Trace) Outdated(op operation) bool {
	return t.StatusBefore(op).Term < max(t.LeaderAt(end(op)).Term, t.StatusAfter(op).Term)
}

// writeAfterDeposal returns a write that the leader of a term took and acknowledged in that term, although a later term had a leader.
func (t *Trace) writeAfterDeposal(term uint64) (operation, bool) {
	for _, op := range t.Operations {
		if loss.Wrote(op) && t.StatusBefore(op).Term == term && t.LeaderAt(op.Call).Term > term && t.LedThroughout(op) {
			return op, true
		}
	}
	return operation{}, false
}

// IsolatedUntil returns the end of the proven partition that kept the server from a majority at the call, or zero.
func (t *Trace) IsolatedUntil(op operation) time.Duration {
	for _, f := range t.Scheduled {
		during := f.Evidence.Outcome == fault.Verified && f.Began() < op.Call && op.Call < f.To
		if during && f.Fault.Kind == fault.Partition && f.Effect.Loses(t.Server(op), f.Members) {
			return f.To
		}
	}

	for _, r := range t.Reigns {
		if r.From < op.Call && op.Call < reignEnd(r) && !slices.Contains(r.Majority, t.Server(op)) {
			return reignEnd(r)
		}
	}
	return 0
}

// addReigns adds the leaders that chains have seen. Many of them lead for less than the time between two samples. Without a
// status, they are only inferred, and no symptom may rest on them.
func (t *Trace) addReigns() {
	t.Samples = maps.Clone(t.Samples)

	for _, r := range t.Reigns {
		if !HasLeader(r) || t.Samples == nil {
			continue
		}
		t.noteLeader(monitoring.Election{At: r.Elected, Term: r.Term, Node: r.Leader})

		seen := monitoring.Sample{At: r.Elected, Node: r.Leader, Status: &harness.Status{Role: leaderRole, Term: r.Term}}
		before, after := t.SamplesAround(r.Leader, r.Elected)
		t.Samples[r.Leader] = slices.Concat(before, []monitoring.Sample{seen}, after)
	}
}

// HasLeader reports whether a node has won the election of a reign.
func HasLeader(r chain.Reign) bool { return r.Leader != "" && !r.Item.Has(chain.Vote) }

// reignEnd returns when a reign ended. It includes the reads at the deposed leader, which a plan sends before it connects the next majority.
func reignEnd(r chain.Reign) time.Duration {
	for _, e := range r.Events {
		if e.What == chain.Read {
			return max(r.To, e.At)
		}
	}
	return r.To
}

// Divergence returns the first two samples with one applied index and different hashes, or nil.
func (t *Trace) Divergence() *[2]monitoring.Sample {
	firsts := map[uint64]monitoring.Sample{}
	for _, s := range t.Reports {
		first, known := firsts[s.Status.Applied]
		switch {
		case s.Status.Hash == "" || s.Status.Applied == 0:
		case !known:
			firsts[s.Status.Applied] = s
		case first.Status.Hash != s.Status.Hash:
			return &[2]monitoring.Sample{first, s}
		}
	}
	return nil
}
