package inject

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

func TestAReplayOfTheExecutedScheduleHitsTheSameTargets(t *testing.T) {
	nodes, services := []string{"leader", "follower", "1db", "n2"}, []string{"reader", "worker"}
	for _, c := range []struct {
		planned, aimed, leader string
		hit                    []string
		want                   string
	}{
		{"crash work*", "crash work*", "", []string{"worker"}, "crash worker"},
		{"crash read*", "crash read*", "", []string{"reader"}, "crash [r]eader"},
		{"pause half", "pause half", "", []string{"follower", "1db"}, "pause [f]ollower,[1]db"},
		{"partition one from=leader", "partition one from=[l]eader", "leader", []string{"n2"}, "partition n2 from=[l]eader"},
		{"partition follower from=leader", "partition follower from=n2", "n2", []string{"1db"}, "partition follower from=leader"},
		{"transfer leader", "transfer leader", "", []string{"n2"}, "transfer leader"},
	} {
		planned, err1 := fault.ParseFault(c.planned)
		aimed, err2 := fault.ParseFault(c.aimed)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		record := fault.Record{Number: 1, Fault: aimed, Nodes: c.hit, Services: services, Leader: c.leader, To: time.Second}
		text := Executed(schedule.Schedule{Seed: 7, Events: []schedule.Event{{Fault: planned}}}, nodes, []fault.Record{record}, 0, time.Second)
		s, err := schedule.ParseSchedule(strings.NewReader(text))
		if err != nil || s.Fits(nodes, services...) != nil || s.Events[0].Fault.String() != c.want {
			t.Errorf("%s gives this schedule (error %v), want one with %s that fits:\n%s", c.planned, err, c.want, text)
			continue
		}
		if target := s.Events[0].Fault.Target; target.Names() != nil {
			hit, err := target.Resolve(fault.View{Members: nodes, Services: services}, nil)
			if err != nil || !slices.Equal(hit, c.hit) {
				t.Errorf("%s has hit %v, but its replay hits %v (error %v)", c.planned, c.hit, hit, err)
			}
		}
	}
}

func TestTheExecutedScheduleNamesOnlyNodesThatAReplayHas(t *testing.T) {
	initial := []string{"n1", "n2", "n3", "n4", "n5"}
	at := func(second time.Duration, target fault.Target, nodes ...string) fault.Record {
		return fault.Record{Fault: fault.Fault{Kind: fault.Crash, Target: target}, Nodes: nodes, From: second * time.Second, InForce: second * time.Second, To: (second + 1) * time.Second}
	}
	text := Executed(schedule.Schedule{Seed: 7, Load: schedule.Load{Clients: 32, Rate: 600}}, initial, []fault.Record{at(1, fault.Minority, "n2", "n4"), at(3, fault.Minority, "n2", "n8")}, 0, 5*time.Second)
	const want = "seed 7\nload clients=32 rate=600\nat 1s kill n2,n4 for 1s  # minority\nat 3s kill minority for 1s  # n2 n8\nend 5s\n"
	if text != want {
		t.Errorf("n8 joined during the run; got the schedule\n%swant\n%s", text, want)
	}
	s, err := schedule.ParseSchedule(strings.NewReader(text))
	if err == nil {
		err = s.Fits(initial)
	}
	if err != nil {
		t.Errorf("a replay refuses the schedule: %v", err)
	}
}

func TestTheExecutedScheduleKeepsAFaultInsideOneThatWasSlowToTakeEffect(t *testing.T) {
	const s = time.Second
	slow := fault.Record{Fault: fault.Fault{Kind: fault.Crash, Target: "n1"}, Nodes: []string{"n1"}, From: s, InForce: 8 * s, To: 10 * s}
	inner := fault.Record{Fault: fault.Fault{Kind: fault.Pause, Target: "n2"}, Nodes: []string{"n2"}, From: 9 * s, InForce: 9 * s, To: 11 * s}

	text := Executed(schedule.Schedule{Seed: 7}, []string{"n1", "n2", "n3"}, []fault.Record{slow, inner}, 0, 12*s)
	if !strings.Contains(text, "at 1s kill n1 for 2s") || !strings.Contains(text, "at 2s pause n2 for 2s") {
		t.Errorf("the pause began 1s after the crash had taken effect, but the schedule is\n%s", text)
	}
}
