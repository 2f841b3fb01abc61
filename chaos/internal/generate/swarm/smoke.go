package swarm

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
)

// SmokeTest is a short run in which no other fault gives the store a reason to refuse a command, or the functions of a workload.
type SmokeTest struct {
	Run
	Calls []string // see package calls
}

// SmokeTests returns one for each workload and each command of the subject, as far as Only and NotPromised allow the fault that sends it.
// The command member has none, because each change of the members needs it.
func (s *Space) SmokeTests() (tests []SmokeTest) {
	for _, w := range workload.All() {
		if !slices.Contains(s.Workloads, w.Name) {
			continue
		}

		test := SmokeTest{Run: s.smokeRun("the workload " + w.Name)}
		test.Schedule.Workload = w.Name
		test.Calls = sets.Map(slices.Concat(w.Functions, w.Optional), calls.Function)
		tests = append(tests, test)
	}

	for _, name := range s.Commands {
		tests = s.withSmokeTest(tests, harness.Task(name), "command all pause=300ms name="+name)
	}
	tests = s.withSmokeTest(tests, harness.TransferTask, "transfer leader")
	tests = s.withSmokeTest(tests, harness.RemoveTask, "leave follower", "remove follower", "leave one", "remove one")
	tests = s.withSmokeTest(tests, harness.AddTask, "leave follower", "add", "leave one")
	return s.withSmokeTest(tests, harness.LearnerTask, "chain all plan=learner:b rounds=1")
}

// withSmokeTest adds a test with the first of the faults that is possible, if any.
func (s *Space) withSmokeTest(tests []SmokeTest, command harness.Task, faults ...string) []SmokeTest {
	for _, text := range faults {
		f, err := fault.ParseFault(text)
		if err != nil {
			panic(fmt.Sprintf("swarm: %s: %v", text, err))
		}

		run := s.smokeRun(calls.Command(command))
		run.Schedule.Events = []schedule.Event{{When: schedule.Trigger{Time: 300 * time.Millisecond}, Fault: f, For: time.Second}}
		run.Schedule.End = 2 * time.Second
		run.Schedule = s.describe(s.Clusters[0]).CompleteChains(run.Schedule)

		lacksStatus := f.Target.NeedsLeader() || f.Kind == fault.Chain
		if s.Admits(run.Schedule) && (s.Leader || !lacksStatus) {
			return append(tests, SmokeTest{Run: run, Calls: []string{run.About}})
		}
	}
	return tests
}

func (s *Space) smokeRun(about string) Run {
	run := schedule.Schedule{End: time.Second, Load: s.withFixedValues(schedule.Load{Clients: FewClients, Rate: 40})}
	if s.Resizes {
		run.Nodes = len(s.Clusters[0])
	}
	return Run{Schedule: run, About: about}
}

// SmokeSeed returns the seed for the nth smoke test of a hunt. No other run has it.
func SmokeSeed(first uint64, nth int) uint64 { return first + 9_000_000 + uint64(nth) }
