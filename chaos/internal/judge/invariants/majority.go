package invariants

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file checks that a majority holds each index that a leader commits (§5.3). A leader that miscounts shows this in the statuses
// long before a client can lose a write.
//
// The check counts in favor of the store. A node holds an index unless its statuses show that it does not, and the number of voters is
// the lowest that the record allows.

// Majority fails if a leader has committed an index that too few voters had. It is absent unless the nodes report the ends of their
// logs, and the record has their exits, because a restart may shorten a log.
func Majority(rec *record.Record) check.Report {
	if rec.Observed.LogsCompared == 0 || rec.Ends == nil || len(rec.Faults) == 0 {
		return check.Absent
	}

	found, checked := withoutMajority(rec)
	c := check.Passing(checked, humanize.Count(checked, "leader commit"))
	if found == nil {
		return c
	}
	c.Attach = func(r *verdict.Result) { r.Observed.Findings = append(slices.Clone(r.Observed.Findings), *found) }
	return c.Fails(fmt.Sprintf("at %v: %s", humanize.Duration(found.At), found.Text))
}

// laterAnswers is the number of answers after a commit that the check compares with it. The first one may belong to a request that was
// sent before the commit, and the second one may have read its fields at different moments.
const laterAnswers = 3

// commit is an index that a leader has committed between two of its answers.
type commit struct {
	control.Interval
	leader      string
	term, index uint64
	voters      int      // the fewest that the leader has reported around this time, or zero
	listed      []string // all that it has reported around this time
}

// commitsOf returns the commits in the samples of one node.
func commitsOf(samples []monitoring.Sample) (commits []commit) {
	for i := 1; i < len(samples); i++ {
		before, now := samples[i-1].Status, samples[i].Status
		if !leads(before) || !leads(now) || before.Term != now.Term {
			continue
		}

		index := min(now.Commit, logEnd(now))
		if index <= before.Commit || now.LastIndex == 0 {
			continue
		}

		// The earlier status may be as old as the answer before it.
		c := commit{leader: samples[i].Node, term: now.Term, index: index, voters: len(before.Voters), listed: before.Voters}
		c.Interval = control.Interval{From: samples[max(0, i-2)].At, To: samples[i].At}
		for _, next := range samples[i:min(len(samples), i+laterAnswers)] {
			if next.Status != nil {
				c.voters = min(c.voters, len(next.Status.Voters))
				c.listed = sets.Union(c.listed, next.Status.Voters)
			}
		}
		commits = append(commits, c)
	}
	return commits
}

func leads(s *harness.Status) bool { return s != nil && s.Role == "leader" && !s.Inferred }

func logEnd(s *harness.Status) uint64 { return max(s.LastIndex, s.Snapshot, s.Applied) }

// lacks reports whether a node cannot have had the index of a commit: one process has answered from before the commit until well after
// it, and its log has never shrunk, and has never reached the index. A node that has lost files may have confirmed the index before that.
func lacks(rec *record.Record, node string, c commit) bool {
	tookFiles := func(f fault.Record) bool {
		return f.From <= c.To && slices.Contains(f.Nodes, node) && record.LosesFiles(f)
	}
	if slices.ContainsFunc(rec.Injections(), tookFiles) {
		return false
	}

	samples := rec.Samples[node]
	byTime := func(s monitoring.Sample, at time.Duration) int { return cmp.Compare(s.At, at) }
	first, _ := slices.BinarySearchFunc(samples, c.From, byTime)
	later, _ := slices.BinarySearchFunc(samples, c.To, byTime)
	if first == 0 || later+laterAnswers > len(samples) {
		return false
	}

	around := samples[first-1 : later+laterAnswers]
	var end uint64
	for _, s := range around {
		if s.Status == nil || s.Status.LastIndex == 0 || logEnd(s.Status) < end {
			return false
		}
		end = logEnd(s.Status)
	}

	endedMeanwhile := func(e exits.Exit) bool {
		return e.Node == node && around[0].At <= e.At && e.At <= around[len(around)-1].At
	}
	return end < c.index && !slices.ContainsFunc(rec.Ends.Exits, endedMeanwhile)
}

// certainVotersUntil returns, for each initial voter, the time until which it certainly had a vote. It's empty for a store with an
// autopilot, which can remove a voter at any time.
func certainVotersUntil(rec *record.Record) map[string]time.Duration {
	votesUntil := map[string]time.Duration{}
	if rec.Autopilot {
		return votesUntil
	}
	for _, node := range sets.Except(rec.Faults[0].Voters(), rec.Unjoined) {
		votesUntil[node] = intervals.Always.To
	}

	mayLoseVote := func(node string, from time.Duration) {
		if at, isFirstVoter := votesUntil[node]; isFirstVoter {
			votesUntil[node] = min(at, from)
		}
	}
	for _, f := range rec.Injections() {
		if f.RemovesNodes() || f.Fault.Kind.Type().Impact.Members == fault.Rejoins {
			for _, node := range f.Nodes {
				mayLoseVote(node, f.From)
			}
		}
	}
	for _, c := range rec.Commands.Commands {
		if c.Name == harness.RemoveTask || c.Name == harness.LearnerTask {
			mayLoseVote(c.Other, c.From)
		}
	}
	for _, change := range rec.Members {
		if change.Standing != roster.Voter {
			mayLoseVote(change.Node, change.From)
		}
	}
	return votesUntil
}

// lacksVoteAt reports whether the store had removed a node or made it a learner before a commit, and nothing can have given it a vote since.
func lacksVoteAt(rec *record.Record, node string, c commit) bool {
	demotion := rec.Members.Known(c.From).Last(node)
	if rec.Autopilot || demotion.Standing == roster.Voter || rec.Members.Possible(c.To).Last(node) != demotion {
		return false
	}

	startedSince := func(e exits.Exit) bool { return e.Node == node && demotion.From <= e.At && e.At <= c.To }
	if demotion.Standing == roster.Outside && slices.ContainsFunc(rec.Ends.Exits, startedSince) {
		return false // it may have asked to join
	}

	for _, command := range rec.Commands.Commands {
		mayAddLater := !command.Acknowledged() || command.To >= demotion.From // even one that has failed may take effect at any time
		if command.Name == harness.AddTask && command.Other == node && command.From <= c.To && mayAddLater {
			return false
		}
	}
	return true
}

// withoutMajority returns a finding for the first commit that too few nodes can have stored, and the number of commits that it checked.
func withoutMajority(rec *record.Record) (first *monitoring.Finding, checked int) {
	nodes := sets.Union(rec.Faults[0].Members, slices.Sorted(maps.Keys(rec.Samples)))
	var commits []commit
	for _, node := range nodes {
		commits = append(commits, commitsOf(rec.Samples[node])...)
	}
	slices.SortStableFunc(commits, func(a, b commit) int { return cmp.Compare(a.To, b.To) })

	votesUntil := certainVotersUntil(rec)
	for _, c := range commits {
		certain := sets.Filter(nodes, func(node string) bool { return votesUntil[node] > c.To })
		voters := cmp.Or(c.voters, len(certain))
		if voters < 2 || c.From < rec.Faults[0].From { // before the first fault, the cluster may still be forming
			continue
		}
		checked++

		exists := func(node string) bool {
			return len(rec.Samples[node]) == 0 || rec.Samples[node][0].At <= c.To+time.Second
		}
		mayVote := sets.Filter(nodes, func(node string) bool { return exists(node) && !lacksVoteAt(rec, node, c) })
		lacking := sets.Filter(mayVote, func(node string) bool { return node != c.leader && lacks(rec, node, c) })
		holders := max(len(mayVote), voters) - len(lacking) // a voter that the lab does not know may have it

		isListed := func(node string) bool {
			return slices.Contains(c.listed, node) || slices.Contains(c.listed, rec.Addresses[node])
		}
		if listed := sets.Filter(lacking, isListed); c.voters > 0 && len(c.listed)-len(listed) < holders {
			lacking = listed
			holders = len(c.listed) - len(listed)
		}

		if len(lacking) > 0 && 2*holders <= voters {
			text := fmt.Sprintf("%s committed index %d in term %d, although at most %d of %d voters had it; the logs of %s ended before it",
				c.leader, c.index, c.term, holders, voters, humanize.List(lacking))
			return &monitoring.Finding{At: c.To, Rule: checklist.Majority, Text: text}, checked
		}
	}
	return nil, checked
}
