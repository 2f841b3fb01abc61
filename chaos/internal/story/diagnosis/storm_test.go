package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// pausedUnderTransfers returns a storm in which n1 is paused from its first second to its end.
func pausedUnderTransfers(count int) Run {
	f := roundAt(time.Second, append([]chain.Word{chain.Pause}, slices.Repeat([]chain.Word{chain.Transfer}, count)...)...)
	round := &f.Chain.Rounds[0]
	round.Storms = []control.Interval{{From: f.From, To: f.To}}
	for _, e := range round.Steps {
		round.Began = append(round.Began, e.At)
	}
	return Run{Timeline: record.TimelineOf(f)}
}

func TestTheStoryOfAStormHasEndsAndAnswers(t *testing.T) {
	run := pausedUnderTransfers(1)
	run.Commands = []operator.Command{{
		Request:  operator.Request{Name: harness.TransferTask, At: "n1"},
		Interval: control.Interval{From: 2 * time.Second, To: 2500 * time.Millisecond},
		Outcome:  linearizability.Failed, Error: "busy",
	}}

	story := strings.Join(Explain(run, Violation{At: 3 * time.Second}).StoryLines(), "\n")
	if !strings.Contains(story, "pauses n1, until 3.000 s") || !strings.Contains(story, "refused at 2.500 s (busy)") {
		t.Errorf("got:\n%s", story)
	}
}

func TestTheStoryOfALongStormHasItsEndAndTheFaultsInForce(t *testing.T) {
	lines := Explain(pausedUnderTransfers(90), Violation{At: 80 * time.Second}).StoryLines()
	story := strings.Join(lines, "\n")
	if len(lines) > storyLinesMax+1 || !strings.Contains(story, "pauses n1") || !strings.Contains(story, "79.000 s") {
		t.Errorf("got:\n%s", story)
	}
}

func TestTheStoryOfALongStormHasAnEarlyAcceptedCommandAndTheLastRestart(t *testing.T) {
	run := pausedUnderTransfers(60)
	for _, asked := range run.Scheduled[0].Chain.Rounds[0].Steps[1:] {
		run.Commands = append(run.Commands, operator.Command{
			Request:  operator.Request{Name: harness.TransferTask, At: "n1"},
			Interval: control.Interval{From: asked.At, To: asked.At + ms},
			Outcome:  linearizability.Failed,
		})
	}
	run.Commands[0].Outcome = linearizability.OK
	run = run.with(injected(fault.Crash, "n2", 3000, 3500))

	requireTold(t, Explain(run, Violation{At: 61 * time.Second}), "ok at 2.001 s", "the lab kills n2, until 3.500 s")
}
