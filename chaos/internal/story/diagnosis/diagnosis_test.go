package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

const ms = time.Millisecond

var members = []string{"n1", "n2", "n3"}

func put(node, value string, call time.Duration) operation {
	op := operation{Node: node, Kind: linearizability.Put, Key: "k", Value: value, Call: call * ms, Return: (call + 5) * ms}
	op.Outcome = linearizability.OK
	return op
}

func get(node, value string, call time.Duration) operation {
	op := put(node, "", call)
	op.Kind = linearizability.Get
	op.Got = &value
	return op
}

func final(value string) operation {
	op := get("n2", value, 5500)
	op.Phase = harness.FinalReads
	return op
}

func refused(expect string, op operation) operation {
	op.Kind = linearizability.CAS
	op.Expect = expect
	return op
}

func until(reply time.Duration, op operation) operation {
	op.Return = reply * ms
	return op
}

func elsewhere(op operation) operation {
	op.Key = "other"
	return op
}

// failover returns a run in which n1 leads term 1, writes "a", and is cut off from 1 s to 4 s. From 2 s on, n2 leads term 2.
func failover(ops ...operation) Run {
	run := Run{System: "a raft store", Samples: map[string][]monitoring.Sample{}, Operations: append(ops, put("n1", "a", 200))}
	slices.SortFunc(run.Operations, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
	for i := range run.Operations {
		run.Operations[i].ID = int64(i + 1)
		run.Operations[i].Process = i
	}

	for _, node := range members {
		for at := 100 * ms; at < 6000*ms; at += 100 * ms {
			status := harness.Status{Role: "follower", Term: 1}
			if at > 4000*ms || at >= 2000*ms && node != "n1" {
				status.Term = 2
			}
			if node == members[status.Term-1] {
				status.Role = leaderRole
			}
			run.Samples[node] = append(run.Samples[node], monitoring.Sample{At: at, Node: node, Status: &status})
		}
	}

	cut := injected(fault.Partition, "n1", 1000, 4000)
	cut.Effect.Cut = fault.Partition.Type().Impact.Cut(cut.Fault, cut.Nodes, members)
	run.Timeline = record.TimelineOf(cut)
	return run
}

func injected(kind fault.Kind, node string, from, to time.Duration) fault.Record {
	return fault.Record{
		Fault: fault.Fault{Kind: kind}, Nodes: []string{node}, Members: members, From: from * ms, To: to * ms,
		Evidence: fault.Evidence{Outcome: fault.Verified},
	}
}

func separated(t *testing.T, run Run) (all []Violation) {
	for _, v := range anomaly.Separate(t.Context(), run.Observed(), linearizability.Check(t.Context(), run.Operations, linearizability.Options{})) {
		all = append(all, Violation{Violation: v})
	}
	return all
}

// earliest returns the first violation of a run, without a symptom.
func earliest(t *testing.T, run Run) Violation {
	first, _ := anomaly.Earliest(t.Context(), run.Observed(), linearizability.Check(t.Context(), run.Operations, linearizability.Options{}))
	return Violation{Violation: first}
}

func explained(t *testing.T, run Run) Diagnosis {
	t.Helper()
	all := separated(t, run)
	if len(all) != 1 {
		t.Fatalf("got the violations %+v, want one", all)
	}
	return Explain(run, all[0])
}

func TestEachBugOfAHistoryHasItsOwnSymptom(t *testing.T) {
	besideStaleRead := func(ops ...operation) Run {
		return failover(append(ops, put("n2", "b", 2500), get("n1", "a", 2600))...)
	}
	besideEarlyRead := func(ops ...operation) Run { return failover(append(ops, put("n1", "b", 500), get("n2", "a", 2010))...) }

	for name, c := range map[string]struct {
		run  Run
		want []anomaly.Symptom
	}{
		"an honest history":      {failover(put("n2", "b", 2500), get("n2", "b", 2600), final("b")), nil},
		"a follower that lags":   {failover(put("n1", "b", 500), get("n3", "a", 510), get("n3", "b", 600)), of(anomaly.FollowerRead)},
		"a leader applies late":  {failover(put("n1", "b", 500), get("n1", "a", 510), get("n1", "b", 600)), of(anomaly.LeaderRead)},
		"a deposed leader reads": {besideStaleRead(get("n1", "a", 2700), final("b")), of(anomaly.DeposedRead)},

		"and reuses an index":          {besideStaleRead(until(4050, put("n1", "c", 3500)), final("b")), of(anomaly.DeposedRead, anomaly.DeposedWrite)},
		"and a long wait hides that":   {besideStaleRead(until(4050, put("n1", "c", 2400)), final("b")), of(anomaly.DeposedRead, anomaly.DeposedWrite)},
		"and a cas misses a write":     {besideStaleRead(refused("b", put("n2", "c", 4500))), of(anomaly.DeposedRead, anomaly.Conflict)},
		"and a follower may only lag":  {besideStaleRead(until(4050, put("n1", "c", 3500)), get("n3", "b", 4060)), of(anomaly.DeposedRead)},
		"and forwards a write":         {besideStaleRead(until(4050, put("n1", "c", 2400)), final("c")), of(anomaly.DeposedRead)},
		"and a later write is lost":    {besideStaleRead(put("n2", "c", 4500), final("b")), of(anomaly.DeposedRead, anomaly.LostWrite)},
		"and a value is invented":      {besideStaleRead(get("n2", "x", 4500)), of(anomaly.Symptom(linearizability.NeverWritten), anomaly.DeposedRead)},
		"and goes on to write as well": {besideStaleRead(put("n1", "c", 3000), final("b")), of(anomaly.LostWrite)},

		"a new leader shows the write later":  {besideEarlyRead(get("n2", "b", 2100)), of(anomaly.NewLeaderRead)},
		"it shows a later entry":              {besideEarlyRead(elsewhere(put("n1", "x", 600)), elsewhere(get("n2", "x", 2100))), of(anomaly.NewLeaderRead)},
		"it never shows the write":            {besideEarlyRead(final("a")), of(anomaly.LostWrite)},
		"a client replaces the value at once": {besideEarlyRead(put("n2", "c", 2100), final("c")), of(anomaly.MissedWrite)},
		"it still misses it after its own write": {
			besideEarlyRead(elsewhere(put("n2", "x", 2100)), elsewhere(get("n2", "x", 2200)), get("n2", "a", 2300), put("n2", "c", 2400)),
			of(anomaly.LostWrite),
		},
	} {
		var got []anomaly.Symptom
		for _, v := range separated(t, c.run) {
			got = append(got, v.Symptom)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestStaleReadsHideNoValueThatNoWriteHasLeft(t *testing.T) {
	failed := put("n1", "x", 300)
	failed.Outcome = linearizability.Failed

	for want, ops := range map[linearizability.Pattern][]operation{
		linearizability.NeverWritten:   {elsewhere(get("n3", "x", 700))},
		linearizability.PhantomFailure: {elsewhere(failed), elsewhere(get("n3", "x", 700))},
		linearizability.FutureRead:     {elsewhere(get("n3", "x", 700)), elsewhere(put("n1", "x", 800))},
	} {
		var got []anomaly.Symptom
		for _, v := range separated(t, failover(append(ops, put("n1", "b", 500), get("n3", "a", 510), get("n3", "b", 600))...)) {
			got = append(got, v.Symptom)
		}
		if len(got) != 2 || !slices.Contains(got, anomaly.FollowerRead) || !slices.Contains(got, anomaly.Symptom(want)) {
			t.Errorf("got %q, want a stale read and %s", got, want)
		}
	}
}

func TestAStoryLeadsFromTheOldLeaderToTheWrongRead(t *testing.T) {
	d := explained(t, failover(put("n2", "b", 2500), get("n1", "a", 2600)))
	want := []string{
		"0.100 s  n1 is the leader in term 1",
		"1.000 s  a partition isolates n1",
		"2.000 s  n2 is the leader in term 2",
		"2.505 s  n2 (leader, term 2) acknowledges put k = b",
		"2.605 s  n1 (leader, term 1) returns a for get k: wrong reply",
	}
	if !slices.Equal(d.StoryLines(), want) || d.Title != "A deposed leader served a stale read" {
		t.Errorf("got %s:\n%s", d.Title, strings.Join(d.StoryLines(), "\n"))
	}
}

func TestALongStoryKeepsItsProofsAndSaysWhatItLeavesOut(t *testing.T) {
	run := failover(put("n1", "b", 500), final("a"))
	for i := range time.Duration(20) {
		run = run.with(injected(fault.Crash, "n3", 600+100*i, 650+100*i))
	}

	lines := explained(t, run).StoryLines()
	for _, want := range []string{"acknowledges put k = b", "returns a for get k: wrong reply", "more events, including kill at n3"} {
		if len(lines) != storyLinesMax+1 || !strings.Contains(strings.Join(lines, "\n"), want) {
			t.Errorf("want %d lines with %q, got %q", storyLinesMax+1, want, lines)
		}
	}
}

func reign(node string, term uint64, at time.Duration, words ...chain.Word) chain.Reign {
	r := chain.Reign{Majority: []string{node, "n3"}, Leader: node, Term: term, From: at * ms, Elected: at * ms, To: (at + 800) * ms}
	for i, word := range words {
		r.Events = append(r.Events, chain.Event{At: r.To + time.Duration(i)*ms, What: word, Node: "n3"})
	}
	return r
}

func chainOf(reigns ...chain.Reign) fault.Record {
	f := injected(fault.Chain, "n1", 100, 5000)
	f.Chain = &chain.Record{Rounds: []chain.Round{{From: f.From, Reigns: reigns}}}
	f.Parts = record.PartsFromEvents(f)
	return f
}

// with returns the run with a further fault.
func (r Run) with(f fault.Record) Run {
	r.Timeline = record.TimelineOf(append(r.Scheduled, f)...)
	return r
}

func TestWhatTheLabHasInjectedIsNoCauseOfALoss(t *testing.T) {
	faults := []fault.Record{
		chainOf(reign("n1", 1, 100, chain.Tear, chain.Restart, chain.Rename, chain.LateSnapshot)),
		chainOf(reign("n1", 1, 100, chain.Remove, chain.Remove, chain.RemoveEarly)),
		chainOf(reign("n1", 1, 100, chain.Vote, chain.Restart), reign("n2", 1, 1000)),
		chainOf(reign("n1", 1, 100), reign("n2", 2, 2000), reign("n1", 3, 3000), reign("n2", 4, 4000)),
		injected(fault.DiskError, "n3", 600, 900),
	}
	for kind := range anomaly.FaultClues {
		faults = append(faults, injected(kind, "n3", 600, 900))
	}

	for _, f := range faults {
		run := failover(put("n1", "b", 500), final("a"))
		run.Timeline = record.TimelineOf(f)

		d := explained(t, run)
		if len(d.Causes) > 0 {
			t.Errorf("got %v for %q", d.Causes, d.StoryLines())
		}
	}
}

func TestAWriteThatOnlyADifferentReplicaReturnsWasNotReadTooEarly(t *testing.T) {
	run := failover(put("n1", "b", 500), get("n2", "a", 2010), get("n1", "b", 4500))
	for _, node := range members {
		run.Samples[node][50].Status.Applied = 7
		run.Samples[node][50].Status.Hash = node
	}

	d := explained(t, run)
	if len(d.Causes) > 0 || strings.Contains(d.Title, "stale") {
		t.Errorf("got %q with %v", d.Title, d.Causes)
	}
}

func TestOnlyTheRestartOfTheVoterShowsAVolatileVote(t *testing.T) {
	for node, want := range map[string]string{"n3": volatileVote.name, "n1": ""} {
		run := failover()
		run.Samples["n3"][25].Status.Vote = &members[1]
		run.Samples["n3"][26].Status.Vote = &members[0]
		run.Timeline = record.TimelineOf(injected(fault.Crash, node, 2610, 2650))

		got := firstCause(Explain(run, Violation{Symptom: anomaly.TwoVotes, At: 2700 * ms}))
		if got != want {
			t.Errorf("after a restart of %s, got %q", node, got)
		}
	}
}

func TestNoCauseIsNamedWithoutCluesOrWithoutRaft(t *testing.T) {
	other := failover(put("n1", "b", 500), final("a"))
	other.System = "redis"
	calm := failover(put("n2", "b", 4500), final("a"))
	onlyNewLeader := failover(put("n1", "b", 500), final("a"))

	for _, run := range []Run{other, calm, onlyNewLeader} {
		d := explained(t, run)
		if !strings.HasPrefix(d.Title, "An acknowledged write was lost") || len(d.Causes) > 0 {
			t.Errorf("%s: got %q with %v, want a loss without causes", run.System, d.Title, d.Causes)
		}
	}
}

func TestATitleBlamesARestartOnlyIfTheNodeNeverAnsweredAfterIt(t *testing.T) {
	for samples, want := range map[int]string{20: "n3 fails to restart: bad log", 40: "n3 exited unexpectedly: bad log"} {
		run := failover()
		run.Samples["n3"] = run.Samples["n3"][:samples]
		run.Timeline = record.TimelineOf(injected(fault.Crash, "n3", 2050, 2500))

		d := Explain(run, Violation{Symptom: anomaly.Crashed, Exit: &logs.Exit{Node: "n3", Line: "bad log"}})
		if d.Title != want {
			t.Errorf("got %q, want %q", d.Title, want)
		}
	}
}

func TestATitleBlamesNoRestartForACrashDuringTheStop(t *testing.T) {
	stop := injected(fault.Crash, "n3", 2050, 2500)
	stop.InForce = 2100 * ms
	run := failover()
	run.Samples["n3"] = run.Samples["n3"][:20]
	run.Timeline = record.TimelineOf(stop)

	for at, want := range map[time.Duration]string{2060 * ms: "n3 exited unexpectedly: bad log", 2510 * ms: "n3 fails to restart: bad log"} {
		d := Explain(run, Violation{Symptom: anomaly.Crashed, Exit: &logs.Exit{Node: "n3", Line: "bad log", At: at}})
		if d.Title != want {
			t.Errorf("an exit at %v: got %q, want %q", at, d.Title, want)
		}
	}
}

func TestEachCauseFitsIntoTheLinesOfAConsole(t *testing.T) {
	const width = 92
	for _, r := range rules {
		c := r.cause.because(r.seen)
		if max(len([]rune("Likely: "+c.String())), len(c.Fix), len(c.Observation())) > width || c.Seen == "" {
			t.Errorf("%s has no observation, or a line of more than %d characters", c.Name, width)
		}
	}
}

func TestAnEarlyAcknowledgementIsNamedWithoutAStatus(t *testing.T) {
	for reader, want := range map[string]bool{"n1": true, "n3": false} {
		run := failover(put("n1", "b", 500), get(reader, "a", 510), get(reader, "b", 600))
		run.Samples = nil

		d := Explain(run, earliest(t, run))
		if (firstCause(d) == ackBeforeApply.name) != want {
			t.Errorf("after reads at %s, got %q with %v", reader, d.Title, d.Causes)
		}
	}
}

func TestAnEarlyAcknowledgementIsNamedBehindRedirectsAndWithoutAStatus(t *testing.T) {
	run := failover(put("n2", "b", 500), get("n3", "a", 600), get("n2", "b", 700))
	run.Samples = nil
	run.Timeline = record.Timeline{}
	for i := range run.Operations {
		run.Operations[i].ServedBy = "n1"
	}

	failed := linearizability.Check(t.Context(), run.Operations, linearizability.Options{}).Keys[0]
	d := Explain(run, Violation{Key: failed.Key, Explanation: *failed.Explanation})
	if firstCause(d) != ackBeforeApply.name {
		t.Errorf("got the causes %v, want %v first", d.Causes, ackBeforeApply)
	}
}
