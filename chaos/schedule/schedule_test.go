package schedule

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/internal/harness/control"
)

// anyFault returns a random fault. It sets a random selection of the parameters to their default values.
func anyFault(t *rapid.T) fault.Fault {
	faultType := rapid.SampledFrom(fault.Types()).Draw(t, "type")
	text := string(faultType.Kind) + " " + string(rapid.SampledFrom(slices.DeleteFunc(append([]fault.Target{"n1", "n2,n5"}, fault.Targets...), fault.Target.NeedsPrevious)).Draw(t, "target"))
	for _, p := range faultType.Params {
		if p.Default != "" && rapid.Bool().Draw(t, p.Name) {
			text += " " + p.Name + "=" + p.Default
		}
	}
	f, err := fault.ParseFault(text)
	if err != nil { // the parameters cannot be combined, or a required one is missing
		t.Skip()
	}
	return f
}

func anyTrigger(t *rapid.T, at time.Duration) Trigger {
	n := rapid.Uint64Range(1, 1e6).Draw(t, "n")
	return rapid.SampledFrom([]Trigger{At(at), {On: AtOps, N: n}, {On: AtCommit, N: n}, {On: AtTerm, N: n}, {On: WhenLeader},
		{On: WhenLeader, Node: "n2", After: time.Millisecond}, {On: WhenSnapshot}, {On: WhenRestart, After: time.Second, Within: time.Minute}, {On: WhenHeal, Within: 1}}).Draw(t, "trigger")
}

func TestAPrintedScheduleParsesToTheSameSchedule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Schedule{Seed: rapid.Uint64Range(0, 1<<63-1).Draw(t, "seed")}
		s.Load = Load{
			Clients: rapid.IntRange(0, 200).Draw(t, "clients"), Keys: rapid.IntRange(0, 1000).Draw(t, "keys"),
			Rate: rapid.Float64Range(0, 1e5).Draw(t, "rate"), AtLeader: rapid.IntRange(0, 200).Draw(t, "at leader"),
			ValueSize: rapid.IntRange(0, 1<<20).Draw(t, "value size"),
		}
		s.Nodes, s.Workload = rapid.IntRange(0, 9).Draw(t, "nodes"), rapid.SampledFrom([]string{"", "lists"}).Draw(t, "workload")
		for range rapid.IntRange(1, 6).Draw(t, "events") {
			at := s.End + time.Duration(rapid.Int64Range(0, 1e10).Draw(t, "gap"))
			lasts := time.Duration(rapid.Int64Range(1, 1e10).Draw(t, "for"))
			s.Events = append(s.Events, Event{When: anyTrigger(t, at), For: lasts, Fault: anyFault(t)})
			s.End = at + lasts
		}
		s.End += time.Duration(rapid.Int64Range(0, 1e10).Draw(t, "quiet"))
		got, err := ParseSchedule(strings.NewReader("# a comment\n\n" + strings.ReplaceAll(s.String(), "\n", "  # n1 led\n")))
		if err != nil || !reflect.DeepEqual(got, s) {
			t.Fatalf("printed\n%sparsed to\n%s(%v)", s, got, err)
		}
	})
}

func FuzzParseSchedule(f *testing.F) {
	f.Add("seed 7\nat 2.1s partition leader for 4.5s\nat ops 4 one-way n1 direction=in for 1s # why\nwhen leader n2 crash one for 1s\nend 9s")
	f.Add("seed 1\nload clients=3 rate=0.5 at-leader=0\nat 1s crash one for 1s\nend 9s")
	f.Add("seed 1\nat term 4 ring for 1s\nend 0s")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSchedule(strings.NewReader(text))
		if err != nil {
			return
		}
		again, err := ParseSchedule(strings.NewReader(s.String()))
		if err != nil || !reflect.DeepEqual(again, s) {
			t.Fatalf("%q printed\n%sparsed to\n%s(%v)", text, s, again, err)
		}
	})
}

var fiveNodes = []string{"n1", "n2", "n3", "n4", "n5"}

// anything is a cluster whose backend supports all faults.
type anything struct {
	harness.Cluster
}

func (anything) Backend() string { return "any" }

func (anything) Abilities() control.Abilities {
	offers := map[control.Ability]control.Offer{}
	for _, a := range []control.Ability{
		control.Kill, control.KillInSnapshot, control.Restart, control.Pause, control.Resize,
		control.CutLinks, control.DirectLinks, control.DisturbClients,
		control.ShapeLinks, control.MixPackets, control.BreakLinks, control.SelectPorts, control.ChangeNames,
		control.BreakDisks, control.SimulateDisks, control.DelaySyncs,
	} {
		offers[a] = control.Offer{}
	}
	return control.Abilities{Backend: "any", Offers: offers}
}

func drawn(s Scenario, seed uint64) Schedule {
	schedule, _ := s.Schedule(seed, anything{}, nil)
	return schedule
}

func TestTheScenarioEverythingDrawsAllSupportedFaults(t *testing.T) {
	everything, err := FindScenario("everything")
	if err != nil {
		t.Fatal(err)
	}
	overlaps := 0
	for seed := range uint64(50) {
		s, cannot := everything.Schedule(seed, anything{}, nil)
		if len(cannot) != 0 && seed == 0 {
			t.Logf("left out: %q", cannot)
		}
		if len(s.Events) < 8 || s.End > everything.total+10*time.Second {
			t.Errorf("seed %d: want at least 8 faults in at most %v, got\n%s", seed, everything.total+10*time.Second, s)
		}
		for i := range s.Events[1:] {
			if s.Events[i+1].overlaps(s.Events[i]) {
				overlaps++
			}
		}
	}
	if overlaps < 50 {
		t.Errorf("%d faults overlap in 50 schedules, want at least 50", overlaps)
	}
	faults, cannot := Drawable(&process.Cluster{}, nil)
	if len(faults) == 0 || !strings.Contains(strings.Join(cannot, "; "), "duplicate, reorder: proxy: TCP streams cannot be") {
		t.Errorf("Drawable must say that local processes do not support the faults duplicate and reorder; it says %q", cannot)
	}
	if !strings.Contains(strings.Join(cannot, "; "), "power-cut: process: the nodes have no simulated disks") {
		t.Errorf("Drawable must say that processes without simulated disks do not support the fault power-cut; it says %q", cannot)
	}
	for _, f := range faults {
		if f.Kind == fault.Reorder || f.Kind == fault.Duplicate {
			t.Errorf("Drawable returned %s for local processes, whose TCP streams do not support it", f)
		}
	}
}

func TestAFaultInAListMayOmitItsTarget(t *testing.T) {
	got, err := parseFaults("ring, crash n1,n3,delay all delay=80ms")
	if err != nil || len(got) != 3 || got[0].String() != "ring all" || got[1].String() != "crash n1,n3" || got[2].String() != "delay all delay=80ms" {
		t.Errorf("parseFaults returned %v (error %v), want the faults ring, crash and delay", got, err)
	}
	for _, bad := range []string{"", "crsh", "crash,", "n1,n2", "ring,,pause"} {
		if got, err := parseFaults(bad); err == nil {
			t.Errorf("want an error for the list %q, got %v", bad, got)
		}
	}
}

func TestEveryScenarioDrawsAValidScheduleFromEverySeed(t *testing.T) {
	for _, scenario := range Scenarios {
		for seed := range uint64(200) {
			s := drawn(scenario, seed)
			if err := s.Validate(); err != nil {
				t.Fatalf("%s, seed %d: %v", scenario.Name, seed, err)
			}
			if again := drawn(scenario, seed); !reflect.DeepEqual(s, again) {
				t.Fatalf("the scenario %s with seed %d must always draw the same schedule, but drew\n%sand then\n%s", scenario.Name, seed, s, again)
			}
			if s.Fits(fiveNodes) != nil {
				t.Fatalf("%s, seed %d: %v", scenario.Name, seed, s.Fits(fiveNodes))
			}
			if s.End > 40*time.Second && scenario.total == 0 {
				t.Fatalf("the schedule of %s with seed %d takes %v, want at most 40 s", scenario.Name, seed, s.End)
			}
		}
		if scenario.calm == 0 && reflect.DeepEqual(drawn(scenario, 1).Events, drawn(scenario, 2).Events) {
			t.Errorf("scenario %s has the same schedule for two different seeds", scenario.Name)
		}
	}
}

func TestTheDefaultScenarioIsolatesAndKillsTheLeaderAndPausesAFollower(t *testing.T) {
	scenario, err := FindScenario("default")
	if err != nil {
		t.Fatal(err)
	}
	var faults []string
	for _, e := range drawn(scenario, 7).Events {
		faults = append(faults, e.Fault.String())
	}
	if got := strings.Join(faults, "; "); got != "partition leader; crash leader; pause follower" {
		t.Errorf("the scenario default has the faults %q", got)
	}
}

func TestTheErrorForAMisspeltScenarioSuggestsTheRightName(t *testing.T) {
	_, err := FindScenario("defualt")
	if !errors.Is(err, ErrScenario) || !strings.Contains(err.Error(), "did you mean default?") {
		t.Errorf("want an error that suggests the scenario default, got %v", err)
	}
}

func TestAScheduleWithoutASeedGetsARandomOne(t *testing.T) {
	seeds := map[uint64]bool{}
	for range 10 {
		s, err := ParseSchedule(strings.NewReader("at 1s crash n2 for 2s\nend 5s"))
		if err != nil {
			t.Fatal(err)
		}
		seeds[s.Seed] = true
	}
	if len(seeds) == 1 || seeds[0] {
		t.Errorf("ten schedules without a seed got the seeds %v, want different seeds above 0", seeds)
	}
}

func TestAScheduleWithoutAnEndEndsWithItsLastHeal(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"at 2s crash n1 for 9s\nat 3s pause n2 for 1s":         11 * time.Second,
		"at 2s crash n1 for 3s\nwhen heal +1s pause n2 for 2s": 8 * time.Second,
		"when leader within 4s crash n1 for 3s":                7 * time.Second,
	} {
		s, err := ParseSchedule(strings.NewReader(text))
		if err != nil || s.End != want {
			t.Errorf("%q ends at %v, want %v: %v", text, s.End, want, err)
		}
	}
}

func TestAScheduleWhoseFaultWaitsWithoutALimitNeedsAnEnd(t *testing.T) {
	for _, trigger := range []string{"at ops 500", "at commit 1200", "at term 4", "when leader", "when snapshot +1s"} {
		_, err := ParseSchedule(strings.NewReader("at 1s crash n1 for 1s\n" + trigger + " pause n2 for 3s"))

		want := "`" + trigger + "` has no planned time, so the schedule needs an end"
		if !errors.Is(err, ErrSchedule) || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

func TestTheErrorForAnInvalidScheduleNamesTheLineAndTheReason(t *testing.T) {
	for text, want := range map[string]string{
		"seed 1":                                                          "there is no fault",
		"seed x\nend 1s":                                                  `line 1: seed "x" is not a whole number`,
		"seed -1\nend 1s":                                                 `line 1: seed "-1" is not a whole number`,
		"seed 1\nseed 2\nend 1s":                                          "line 2: line 1 already sets the seed",
		"seed 1\nload clients=0":                                          `line 2: invalid load setting "clients=0"`,
		"seed 1\nload rate=fast":                                          `line 2: invalid load setting "rate=fast"`,
		"seed 1\nload users=5":                                            `line 2: invalid load setting "users=5"`,
		"seed 1\nat 1s kilt leader for 2s\nend 5s":                        `schedule: line 2: unknown fault "kilt"; did you mean kill?`,
		"seed 1\n\n# x\nat 1s crash leadr for 2s\nend 5s":                 `line 4: unknown target "leadr"; did you mean leader?`,
		"seed 1\nat 1 crash leader for 2s\nend 5s":                        `line 2: "1" is not a time`,
		"seed 1\nat 1s crash leader for -2s\nend 5s":                      `line 2: "-2s" is not a time`,
		"seed 1\nat 1s crash leader for 0s\nend 5s":                       "event 1 (at 1s kill leader for 0s): the duration must be longer than 0s",
		"seed 1\nat 1s crash leader\nend 5s":                              `line 2: "at 1s crash leader" does not say how long the fault lasts`,
		"seed 1\nat 1s crash leader for 2s\nend 2s":                       "end 2s is too early: the last fault ends at 3s",
		"seed 1\nat 1s crash n1 for 2s\nat 2s pause n1,n2 for 1s\nend 9s": "event 2 (at 2s pause n1,n2 for 1s): this fault must not overlap with `at 1s kill n1 for 2s` on n1",
		"seed 1\nat 1s crash all for 2s\nat 2s pause one for 1s\nend 9s":  "event 2 (at 2s pause one for 1s): this fault must not overlap with `at 1s kill all for 2s`, which affects all nodes",
		"seed 1\nat ops 0 crash one for 2s\nend 9s":                       `line 2: at ops "0": want a whole number above 0`,
		"seed 1\nat ops\nend 9s":                                          `line 2: "at ops" does not say when the fault starts; use a trigger such as at 2s, at ops 500`,
		"seed 1\nwhen follower crash one for 2s\nend 9s":                  `line 2: "when follower crash one for 2s" does not say when the fault starts`,
		"seed 1\nwen leader crash one for 2s\nend 9s":                     `line 2: unknown keyword "wen"; did you mean when?`,
		"seed 1\nat 1s one-way n1 direction=up for 2s\nend 9s":            "line 2: fault one-way: direction=up is not one of out, in",
	} {
		_, err := ParseSchedule(strings.NewReader(text))
		if !errors.Is(err, ErrSchedule) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v; want %q", text, err, want)
		}
	}
}

func TestAnErrorNamesTheMistakeOfTheUser(t *testing.T) {
	for line, want := range map[string]string{
		"at 6s heal":                       "the lab heals each fault at the end of its `for`",
		"at 6s heal all for 1s":            "the lab heals each fault at the end of its `for`",
		"at 6s start n1":                   "the lab heals each fault at the end of its `for`",
		"at 6s resume n1":                  "the lab heals each fault at the end of its `for`",
		"at 6s isolate n1":                 "write partition",
		"at 6s kil leader":                 `unknown fault "kil"`,
		"at 6s kill leadr":                 "did you mean leader?",
		"at 6s":                            "names no fault",
		"at 6s for 2s":                     "names no fault",
		"at 6s kill leader 2s":             "does not say how long the fault lasts",
		"at 6s kill leader for":            "does not say how long the fault lasts",
		"at 6s delay all for 2s delay=1ms": "has a parameter in the wrong place",
		"at 6s kill n1 n2 for 2s":          "separate several nodes with commas, as in n1,n2",
		"at 6s delay all 50ms for 2s":      "write parameters as name=value, before `for`",
		"at 3s add n6 for 5s":              "write add count=1",
		"end":                              "wrong number of values; write it as in `end 20s`",
		"nodes 3 5":                        "wrong number of values; write it as in `nodes 3`",
		"sleep 5s":                         "a fault line looks like `at 2s kill leader for 4s`",
		"kill leader for 2s":               "begin the line with its time, as in `at 2s kill leader for 2s`",
	} {
		_, err := ParseSchedule(strings.NewReader(line))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v; want %q", line, err, want)
		}
	}
}

func TestAScheduleThatNamesUnknownNodesIsRefused(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("seed 1\nat 1s crash follower for 1s\nat 3s pause n2,n9 for 1s\nend 5s"))
	if err != nil {
		t.Fatal(err)
	}
	err = s.Fits([]string{"n1", "n2", "n3"})
	const want = "schedule: event 2 (at 3s pause n2,n9 for 1s): target n2,n9: there is no node n9 among n1 n2 n3"
	if !errors.Is(err, ErrSchedule) || !errors.Is(err, fault.ErrTarget) || err.Error() != want {
		t.Errorf("Fits returned the error %v, want %s", err, want)
	}
	s.Events = s.Events[:1]
	if err := s.Fits([]string{"n1", "n2", "n3"}); err != nil {
		t.Errorf("Fits refused a fault at a follower in a cluster of three nodes: %v", err)
	}
	if err := s.Fits([]string{"n1"}); err == nil {
		t.Error("Fits returned no error for a fault at a follower in a cluster of one node")
	}
}

func TestAScheduleWithAnImpossibleMembershipChangeIsRefused(t *testing.T) {
	for _, text := range []string{"wipe majority", "remove n1,n2,n3", "replace all"} {
		s, err := ParseSchedule(strings.NewReader("seed 1\nat 1s " + text + " for 1s\nend 3s"))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Fits(fiveNodes); err == nil || !strings.Contains(err.Error(), "leaves no majority") {
			t.Errorf("%s: want an error because the fault leaves no majority, got %v", text, err)
		}
	}
	for _, name := range []string{"member-churn", "replace-under-partition", "wipe-rejoin", "replace-all"} {
		s, err := FindScenario(name)
		if err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(20) {
			if err := drawn(s, seed).Fits(fiveNodes); err != nil {
				t.Errorf("%s, seed %d: %v", name, seed, err)
			}
		}
	}
}

func TestARingPartitionNeedsFourNodes(t *testing.T) {
	if _, err := ParseSchedule(strings.NewReader("seed 1\nat 1s ring for 2s\nend 4s")); err != nil {
		t.Error(err)
	}
	s := Schedule{Seed: 1, Events: []Event{{When: At(1), For: 1, Fault: fault.Fault{Kind: fault.Ring, Target: fault.All}}}, End: 2}
	if err := s.Fits([]string{"n1", "n2", "n3"}); err == nil || !strings.Contains(err.Error(), "ring at n1 n2 n3 cuts no link") || !strings.Contains(err.Error(), "needs at least four nodes") {
		t.Errorf("want an error for a ring of three nodes, got %v", err)
	}
}

func TestOnlySchedulesWithDiskFaultsNeedSimulatedDisks(t *testing.T) {
	for _, s := range Scenarios {
		want := strings.Contains(" everything lost-writes torn-write disk-full disk-filled hung-disk slow-disk disk-error bit-flip ", " "+s.Name+" ")
		schedule, _ := s.Schedule(1, anything{}, nil)
		if got := schedule.BreaksDisks(); got != want {
			t.Errorf("for the scenario %s, BreaksDisks returned %v; want true only for scenarios with disk faults", s.Name, got)
		}
	}
}

func parseFaults(list string) ([]fault.Fault, error) {
	return ParseSupportedFaults(list, func(fault.Fault) error { return nil })
}
