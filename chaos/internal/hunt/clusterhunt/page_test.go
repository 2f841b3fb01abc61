package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/control"
)

func TestADelayThatLastedForAWholeRunIsReachedButIsNoProvenFault(t *testing.T) {
	s := summary.Summary{Runs: map[string]int{}, Faults: map[string]summary.Injections{"delay": {}}}
	delay := fault.Fault{Kind: fault.Delay, Target: fault.All}
	var o hunt.Outcome
	o.Verdict, o.Faults = verdict.Pass, []fault.Record{{Number: 1, Fault: delay, Evidence: fault.Evidence{Outcome: fault.Verified}}}
	o.Run.Events = []schedule.Event{{When: schedule.At(0), Fault: delay}}
	d := drawing{State: &hunt.State{Summary: s}}
	d.AddRun(&o)
	d.addFaults(&o)
	packed, err := d.Summary.Pack(2900)
	if err == nil {
		s, err = summary.Join(summary.Summary{}, [][]byte{packed}, t.TempDir(), nil)
	}
	if page := s.Page(); err != nil || s.Verdict != verdict.Unknown || strings.Contains(page, "Not verified") || !strings.Contains(page, "targeted fault: delay") {
		t.Errorf("%v\n%s", err, page)
	}
}

func TestAHuntThatJudgesFewRunsSaysWhy(t *testing.T) {
	s, dir, _ := hunted(t, healthy, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		h.Deadline, subject.Virtual = time.Now().Add(4*time.Second), true
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			r.Speed = &control.Speed{Virtual: 11 * time.Second, CPU: 10 * time.Second, Busiest: "n1", MessagesPerSecond: 30}
			if r.Interrupted {
				r.Speed.Busiest, r.Speed.MessagesPerSecond = "n2", 9000
			}
			return r, err
		}
	})
	var said strings.Builder
	s.Print(&said, dir)
	lines := strings.Split(strings.TrimSpace(said.String()), "\n")
	last := lines[len(lines)-1]
	if !strings.HasPrefix(last, "UNKNOWN") || !strings.Contains(strings.Join(strings.Fields(said.String()), " "), "1.1 virtual seconds per CPU second; the busiest node, n2, sent 9000") {
		t.Errorf("want the speed, the busiest node, and then the verdict:\n%s", said.String())
	}
}

func TestTheEndOfAHuntPrintsTheCommandThatTriesAFix(t *testing.T) {
	s, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"))

	var said strings.Builder
	s.Print(&said, dir)

	if want := "raftlab replay " + s.Findings[0].Dir + " --system FIXED\n"; !strings.Contains(said.String(), want) {
		t.Errorf("seed 1: want %q in:\n%s", want, &said)
	}
}
