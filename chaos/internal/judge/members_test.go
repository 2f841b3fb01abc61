package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// says adds a change that has happened between two seconds.
func (c *cluster) says(node string, standing roster.Standing, from, to int) *cluster {
	between := fromSecond(from, to)
	c.Members = append(c.Members, roster.Change{Node: node, Standing: standing, From: between.From, At: between.To, Witness: "n1"})
	return c
}

func (c *cluster) notReady(nodes ...string) *cluster {
	for _, node := range nodes {
		c.report(node, func(s *harness.Status) { s.Unready = true })
	}
	return c
}

func withAutopilot(r *record.Record) { r.Autopilot = true }

func stalledWithoutN3(t *testing.T) *cluster { return healthy(t).inject("pause n3").refuseWrites() }

func TestAStallThatTheMembersExplainIsAWarning(t *testing.T) {
	for want, run := range map[string]*cluster{
		"n1 reported at 5s that n2 was a learner":    stalledWithoutN3(t).says("n2", roster.Learner, 5, 5),
		"n1 reported at 51s that n2 was not a voter": stalledWithoutN3(t).says("n2", roster.Outside, 10, 51),
		"n1 reported at 52s that n2 was not a voter": healthy(t).chain(without("n3")).refuseWrites().says("n2", roster.Outside, 10, 52),
		"n1 reported at 14s that n2 was not a voter": healthy(t).freeze("n2").says("n2", roster.Outside, 11, 14),
		"n2 reported that it was not ready":          stalledWithoutN3(t).notReady("n2"),
		"autopilot is declared":                      stalledWithoutN3(t).with(withAutopilot),
		"autopilot is declared, and no leader":       stalledWithoutN3(t).freeze("n2").with(withAutopilot),
	} {
		result, got := run.judged()
		if got.Verdict != verdict.Pass || !strings.Contains(strings.Join(result.Warnings, "\n"), "tolerated because "+want) {
			t.Errorf("%s: got %+v, and the warnings %q", want, got, result.Warnings)
		}
	}
}

func TestAStallJustBeyondWhatTheMembersExplainFails(t *testing.T) {
	for name, run := range map[string]*cluster{
		"the absent node has no vote":                  stalledWithoutN3(t).says("n3", roster.Outside, 10, 51),
		"the vote is lost afterwards":                  stalledWithoutN3(t).says("n2", roster.Outside, 51, 55),
		"the vote has returned":                        stalledWithoutN3(t).says("n2", roster.Learner, 5, 5).says("n2", roster.Voter, 15, 15),
		"the other voters are connected":               healthy(t).refuseWrites().says("n2", roster.Outside, 5, 5),
		"a learner is stuck":                           healthy(t).freeze("n2").says("n2", roster.Learner, 5, 5),
		"another node is outside":                      healthy(t).freeze("n2").says("n3", roster.Outside, 5, 5),
		"no connected voter is ready":                  stalledWithoutN3(t).notReady("n1", "n2"),
		"two are unready without a fault":              healthy(t).refuseWrites().notReady("n2", "n3"),
		"an unready follower is stuck":                 healthy(t).freeze("n2").notReady("n2"),
		"an autopilot has all nodes":                   healthy(t).refuseWrites().with(withAutopilot),
		"an autopilot commits beside a stuck follower": healthy(t).inject("pause n3").freeze("n2").with(withAutopilot),
	} {
		_, got := run.judged()
		if got.Verdict != verdict.Fail {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAStoreMayUndoOnlyAChangeThatItCannotHaveLost(t *testing.T) {
	restartOfAll := fault.Record{Fault: fault.Fault{Kind: fault.Crash}, Nodes: five[:3], From: 26 * time.Second, To: 27 * time.Second}
	restartOfAll.Evidence.Outcome = fault.Verified

	for name, c := range map[string]struct {
		change func(*trial)
		want   verdict.Verdict
	}{
		"the store drops the node": {func(*trial) {}, verdict.Pass},
		"it declares no autopilot": {func(j *trial) { j.Autopilot = false }, verdict.Fail},
		"the add was never seen":   {func(j *trial) { j.Commands.Commands[0].Effect = "" }, verdict.Fail},
		"its leader fell at once":  {func(j *trial) { j.Observed.Elections = []monitoring.Election{{At: 22 * time.Second, Node: "n1"}} }, verdict.Fail},
		"only a follower says so":  {func(j *trial) { j.Commands.Views[0].Leads = false }, verdict.Fail},
		"all nodes have restarted": {func(j *trial) { j.Faults = []fault.Record{restartOfAll} }, verdict.Fail},
	} {
		j := withCommands(commandAboutN3(harness.AddTask, linearizability.OK, 20, 22))
		j.Nodes = five[:3]
		j.Autopilot = true
		j.Commands.Commands[0].Effect = operator.Seen
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n1", Leads: true, Term: 2, Node: "n3"}}
		c.change(j)

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != c.want || c.want == verdict.Pass && len(j.result.Warnings) == 0 {
			t.Errorf("%s: got %+v and the warnings %q, want %s", name, j.result.Checks, j.result.Warnings, c.want)
		}
	}
}
