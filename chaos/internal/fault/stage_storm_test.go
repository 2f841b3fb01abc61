package fault

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// inStorm returns a fault of a storm at n1, whose process has run throughout.
func inStorm(t *testing.T, text string, a Action) *part {
	return &part{stage: &stage{}, Injection: Injection{
		Record: Record{Fault: parse(t, text), Nodes: []string{"n1"}, Members: []string{"n1", "n2"}, Brief: true},
		Seen:   Observations{Before: probes(running), During: probes(running), After: probes(running)},
		order:  chain.Order{Step: chain.Step{Timing: chain.Timing{Timed: true}}},
		action: a,
	}}
}

func TestAFaultThatMeetsNothingInAStormIsUnmet(t *testing.T) {
	for text, action := range map[string]Action{
		"clock-skew n1": &wallClock{},
		"clock-jump n1": &changedClock{unreached: true},
		"command n1":    &command{},
		"cpu n1":        &cpu{},
		"memory n1":     &memory{},
	} {
		if e := inStorm(t, text, action).Verify(); e.Outcome != Unmet {
			t.Errorf("%s is %s: %s", text, e.Outcome, e.Says)
		}
	}
}

func TestChanceExplainsAShortDelayOnlyOfFewPackets(t *testing.T) {
	for _, c := range []struct {
		params  string
		packets uint64
		want    Outcome
	}{
		{"jitter=50ms", 3, Unmet}, {"jitter=50ms", certainMin, Indeterminate}, {"jitter=0s", 3, Indeterminate},
		{"spread=random", 3, Verified}, {"spread=random", certainMin, Indeterminate},
	} {
		delay := Delay.Type().New().(*link)
		delay.links = []control.Link{{From: "n1", To: "n2"}}
		delay.passed = map[control.Link]control.Passed{
			delay.links[0]: {Packets: c.packets, Released: c.packets, Held: time.Duration(c.packets) * time.Millisecond},
		}

		if e := inStorm(t, "delay n1 delay=50ms "+c.params, delay).Verify(); e.Outcome != c.want {
			t.Errorf("%+v: got %s: %s", c, e.Outcome, e.Says)
		}
	}
}

func TestOnlyTheLinkOfANodeThatWasDownMayLackItsRule(t *testing.T) {
	for down, want := range map[string]Outcome{"n2": Unmet, "n3": Indeterminate} {
		p := inStorm(t, "partition n1", &partition{links: []control.Link{{From: "n1", To: "n2"}}})
		p.down = []string{down}

		if e := p.Verify(); e.Outcome != want {
			t.Errorf("without %s, the cut is %s: %s", down, e.Outcome, e.Says)
		}
	}
}

// watchedDisk is a cluster whose one node is n1.
type watchedDisk struct{ *oneDisk }

func (watchedDisk) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}} }

func TestOnlyAFaultThatHasMetACallOfTheDiskExcusesAnExit(t *testing.T) {
	before := control.DiskCounters{Held: 1, Failed: 1}
	for _, c := range []struct {
		fault string
		after control.DiskCounters
		want  exits.Verdict
	}{
		{"disk-slow n1 delay=150ms", control.DiskCounters{Held: 2}, exits.Crashed},
		{"disk-slow n1 delay=2s", control.DiskCounters{Held: 2}, exits.Crashed},
		{"disk-hang n1", before, exits.Crashed},
		{"disk-error n1", before, exits.Crashed},
		{"disk-error n1", control.DiskCounters{Failed: 2}, exits.Excused},
	} {
		broken := &brokenDisk{before: disks{"n1": before}}
		node := &oneDisk{process: running, counters: c.after}
		p := inStorm(t, c.fault, broken)
		p.Cluster = watchedDisk{node}
		silent := func(string) (string, []string) { return "", nil }
		p.operator().Log.SetExits(exits.NewLog(t.Context(), exits.Config{Cluster: p.Cluster, Zero: time.Now(), LastWords: silent}))

		broken.noteCause(&p.Injection, "n1")
		node.process = harness.Probe{State: harness.Exited, Exit: 1}
		p.endCauses()

		got := p.exits().Last(t.Context(), "n1").Verdict
		if got != c.want {
			t.Errorf("%s with %+v: got %s, want %s", c.fault, c.after, got, c.want)
		}
	}
}

func TestAHungDiskDoesNotReportTheWaitOfAnEarlierFault(t *testing.T) {
	before := control.DiskCounters{Held: 1, HeldMost: int64(3 * time.Second)}

	for longest, want := range map[time.Duration]string{3 * time.Second: "n1 waited for an fsync", 4 * time.Second: "n1 waited 4s for an fsync"} {
		during := control.DiskCounters{Held: 2, HeldNow: 1, HeldMost: int64(longest)}
		hang := &brokenDisk{before: disks{"n1": before}, during: disks{"n1": during}, after: disks{"n1": {}}}

		if e := inStorm(t, "disk-hang n1", hang).Verify(); !strings.Contains(e.Says, want) {
			t.Errorf("got %q, want %q", e.Says, want)
		}
	}
}

func TestAStepOfAClockIsEitherRandomOrWholeSeconds(t *testing.T) {
	for params, want := range map[string]string{"by=1.5s": "whole seconds", "by=1s up-to=5s": "either by or up-to"} {
		if _, err := ParseFault("clock-skew n1 " + params); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", params, err, want)
		}
	}
}
