package schedule

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/harness/systems/etcd"
)

var three = []string{"n1", "n2", "n3"}

func everything(t *testing.T, seed uint64) Schedule {
	t.Helper()
	scenario, err := FindScenario("everything")
	if err != nil {
		t.Fatal(err)
	}
	return drawn(scenario, seed)
}

func TestARandomScheduleLeavesOutWhatTheClusterDoesNotAllow(t *testing.T) {
	leftOut := 0
	for seed := range uint64(100) {
		for n := 1; n <= len(three); n++ {
			fitted, cannot := everything(t, seed).FittedTo(three[:n])
			if err := fitted.Fits(three[:n]); err != nil {
				t.Errorf("seed %d, %d nodes: %v", seed, n, err)
			}
			if n == 3 && strings.Contains(strings.Join(cannot, " "), "ring all") {
				leftOut++
			}
		}
	}
	if leftOut == 0 {
		t.Error("no schedule says that it leaves out the ring on three nodes")
	}
}

func TestAWrittenScheduleLosesNoFault(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("at 1s ring for 1s\nat 3s crash n1 for 1s\nend 5s"))
	if err != nil {
		t.Fatal(err)
	}
	if fitted, _ := s.FittedTo(three); fitted.Fits(three) == nil {
		t.Errorf("a ring of three nodes must be refused, but the schedule became\n%s", fitted)
	}
}

func TestEverythingKillsIsolatesAndPausesTheLeader(t *testing.T) {
	for seed := range uint64(100) {
		s := everything(t, seed)
		for _, kind := range []fault.Kind{fault.Crash, fault.Partition, fault.Pause} {
			if !slices.ContainsFunc(s.Events, func(e Event) bool {
				return e.Fault.Kind == kind && (e.Fault.Target == fault.Leader || e.Fault.Target == fault.All)
			}) {
				t.Errorf("seed %d: no %s hits the leader in\n%s", seed, kind, s)
			}
		}
	}
}

func TestOneUnsupportedFaultDoesNotStandForItsType(t *testing.T) {
	system := etcd.New(etcd.Options{})
	t.Cleanup(system.Close)
	_, cannot := Drawable(anything{}, system)
	if text := strings.Join(cannot, "\n"); !strings.Contains(text, "kill follower during=snapshot") || strings.Contains(text, "kill:") {
		t.Errorf("etcd lacks only the kill during a snapshot, but the list is\n%s", text)
	}
	faults, err := ParseSupportedFaults("crash", func(f fault.Fault) error { return f.Supports(anything{}, system) })
	if err != nil || len(faults) == 0 || slices.ContainsFunc(faults, func(f fault.Fault) bool { return f.Params["during"] == "snapshot" }) {
		t.Errorf("the type crash stands for %v, with the error %v", faults, err)
	}
}

func TestAFaultFitsIfItIsPossibleUnderSomeLeader(t *testing.T) {
	for _, text := range []string{"delay leader from=n1", "delay leader from=follower", "partition one from=leader", "one-way follower from=follower"} {
		s, err := ParseSchedule(strings.NewReader("at 1s " + text + " for 2s\nend 4s"))
		if err == nil {
			err = s.Fits(three)
		}
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestARoleAtTheOtherEndSelectsOneLink(t *testing.T) {
	for _, text := range []string{"partition leader from=follower", "partition one from=leader"} {
		f, err := fault.ParseFault(text)
		if err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(20) {
			var r fault.Record
			if r.Fault, r.Nodes, err = f.Aim(fault.View{Members: three, Leader: "n2"}, Random(seed, TargetStream)); err != nil {
				t.Fatalf("%s, seed %d: %v", text, seed, err)
			}
			r.SetEffects(three, fault.Effect{})
			if cut := r.Effect.Cut; len(cut) != 2 || cut[0].From != "n2" && cut[0].To != "n2" {
				t.Errorf("%s, seed %d: the fault cuts %v, want both directions of one link of n2", text, seed, cut)
			}
		}
	}
}

func TestALineBeyondTheLimitIsRefusedWithItsNumber(t *testing.T) {
	long := strings.Repeat("x", 70_000)
	if _, err := ParseSchedule(strings.NewReader("end 4s\n" + long)); err == nil || !strings.Contains(err.Error(), "line 2 has 70000 bytes") {
		t.Errorf("the error is %.200v", err)
	}
	if _, err := ParseSchedule(strings.NewReader("end 4s # " + long)); err != nil {
		t.Errorf("a long comment is refused: %v", err)
	}
}
