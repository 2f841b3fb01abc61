package chain

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
)

// membersOf returns a cluster of voters whose leader is the first.
func membersOf(nodes ...string) *members {
	return newMembers(&roster.Roster{}, &view{nodes: nodes, leader: nodes[0]}, false)
}

func TestProgressIsDemandedOnlyFromAMajorityOfEachPossibleConfiguration(t *testing.T) {
	for _, test := range []struct {
		third roster.Standing
		group []string
		want  bool
	}{
		{voter, []string{"n1", "n3"}, true},
		{learner, []string{"n1", "n3"}, false},
		{outside, []string{"n1", "n3"}, false},
		{inDoubt, []string{"n1", "n3"}, false},
		{inDoubt, []string{"n1", "n2"}, true},
	} {
		m := membersOf("n1", "n2", "n3")
		if test.third == inDoubt {
			m.doubt("n3")
		} else {
			m.roster.NoteCommand("n1", "n3", test.third, 0)
		}
		if m.hasQuorum(test.group) != test.want {
			t.Errorf("%+v: got the opposite", test)
		}
	}
}

func TestLearnersBelongToNoMajority(t *testing.T) {
	m := membersOf("n1", "n2", "n3", "n4", "n5")
	m.roster.NoteStatus("n4", harness.Status{Role: "learner"}, 0)
	m.roster.NoteStatus("n5", harness.Status{Role: "learner"}, 0)

	if !m.hasQuorum([]string{"n1", "n2"}) || m.hasQuorum([]string{"n1", "n4", "n5"}) {
		t.Errorf("the voters are %v", m.voters())
	}
}

// withoutN4 is a system in which each command succeeds, unless it is about n4.
type withoutN4 struct{ harness.System }

func (withoutN4) Performs(harness.Task) bool { return true }

func (withoutN4) Perform(_ context.Context, _ harness.Cluster, _ harness.Task, _, other string) error {
	if other == "n4" {
		return errors.New("no voter")
	}
	return nil
}

func TestANodeWhoseAddHasFailedMayStillGetItsVote(t *testing.T) {
	m := membersOf("n1", "n2", "n3", "n4")
	add := &command{task: harness.AddTask, at: "n1", node: "n4"}
	add.result.Store(new(errors.New("not ready yet")))
	m.noteCommand(add)
	sender := &commands{base: operator.Operator{System: withoutN4{}, Log: operator.NewLog(time.Now())}}
	s := settler{journal: inRound(), view: m.view, members: m, commands: sender}

	s.settle(t.Context(), "n4", m.commands, m.view.nodes)
	if m.hasQuorum([]string{"n1", "n2"}) {
		t.Error("progress is demanded from two of four possible voters")
	}
}

func TestARoundRecordsARefusalUnlessTheCommandIsAboutItsReceiver(t *testing.T) {
	var round Round
	for _, node := range []string{"n1", "n2"} {
		transfer := &command{task: harness.TransferTask, at: "n1", node: node}
		transfer.result.Store(new(errors.New("not to " + node)))
		round.noteAnswer(transfer)
	}

	want := Answer{Command: Transfer, Error: "not to n2"}
	if got := round.Answers; len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want only %+v", got, want)
	}
}

func TestTheChainWaitsForALateAnswerOfAHealthyNodeOnly(t *testing.T) {
	for at, want := range map[string]bool{"n1": true, "n3": false} {
		synctest.Test(t, func(t *testing.T) {
			cmd := &command{task: harness.AddTask, at: at, node: "n2"}
			m := members{commands: []*command{cmd}}
			defer time.AfterFunc(3*asking, func() { cmd.result.Store(new(error)) }).Stop()

			m.awaitChangesAt(t.Context(), []string{"n1"})
			if cmd.ended() != want {
				t.Errorf("the command at %s has ended: %v, want %v", at, cmd.ended(), want)
			}
		})
	}
}
