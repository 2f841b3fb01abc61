package fault

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// verifying is a fault type that has only a method Verify.
type verifying struct {
	Action
	verify func(*Findings)
}

func (v verifying) Verify(_ *Injection, f *Findings) { v.verify(f) }

// atTwo returns the evidence of a fault at n1 and n2 in a cluster of three nodes that have run all the time.
func atTwo(f Fault, a Action) Evidence {
	alive := map[string]harness.Probe{"n1": running, "n2": running}
	record := Record{Fault: f, Nodes: []string{"n1", "n2"}, Members: []string{"n1", "n2", "n3"}}
	return (&Injection{Record: record, Seen: Observations{Before: alive, During: alive, After: alive}, action: a}).Verify()
}

func TestOnlyAnObservationAtEachTargetProvesAFault(t *testing.T) {
	for name, c := range map[string]struct {
		verify func(*Findings)
		lacks  string
	}{
		"it looks at nothing":         {func(*Findings) {}, "nothing was observed at n1; nothing was observed at n2"},
		"it only talks":               {func(f *Findings) { f.Say("%s and %s were hit", "n1", "n2") }, "nothing was observed at n1"},
		"it drops a target":           {func(f *Findings) { f.At("n1", true, "") }, "nothing was observed at n2"},
		"it looks at another node":    {func(f *Findings) { f.ofCluster([]string{"n1", "n3"}, true) }, "nothing was observed at n2"},
		"it hides what it misses":     {func(f *Findings) { f.ofCluster([]string{"n1", "n2"}, false) }, "nothing was observed at n1"},
		"it requires one, as of old":  {func(f *Findings) { f.Require(true, "%s", "n1") }, "nothing was observed at n2"},
		"it requires both, as of old": {func(f *Findings) { f.Require(true, "%s %s", "n1", "n2") }, ""},
		"it looks at both":            {func(f *Findings) { f.ofCluster([]string{"n1", "n2"}, true) }, ""},
	} {
		e := atTwo(Fault{Kind: Pause}, verifying{verify: c.verify})
		if (e.Outcome == Verified) != (c.lacks == "") || !strings.Contains(e.Says, c.lacks) || (len(e.At) == 2) != (c.lacks == "") {
			t.Errorf("%s: the evidence is %+v, want it to lack %q", name, e, c.lacks)
		}
	}
}

func TestAFaultWithoutATargetIsAnErrorAndIsNeverProven(t *testing.T) {
	for _, kind := range Kinds() {
		i := &Injection{Record: Record{Fault: Fault{Kind: kind}}, Cluster: &slowToEnd{}, action: verifying{verify: func(*Findings) {}}}
		err := i.Inject(context.Background())
		if !errors.Is(err, ErrTarget) || i.Verify().Outcome == Verified {
			t.Errorf("%s without a target returns the error %v, and has the evidence %+v", kind, err, i.Evidence)
		}
	}
}

func TestTheTrafficOfOneTargetProvesNothingAtAnother(t *testing.T) {
	first, second := control.Link{From: "n1", To: "n3"}, control.Link{From: "n2", To: "n3"}
	shaped := func(f Fault, atFirst, atSecond control.Passed) *link {
		l := f.Kind.Type().New().(*link)
		l.links, l.passed = []control.Link{first, second}, map[control.Link]control.Passed{first: atFirst, second: atSecond}
		return l
	}
	loss, reset, names := parse(t, "loss n1,n2"), parse(t, "reset n1,n2"), parse(t, "dns n1,n2")
	answers := []control.Link{{From: control.NameServers, To: "n1"}, {From: control.NameServers, To: "n2"}}
	for _, c := range []struct {
		fault  Fault
		action Action
		lacks  string
	}{
		{loss, shaped(loss, control.Passed{Packets: 1000, Lost: 200}, control.Passed{}), "no packets were sent on n2's links"},
		{loss, shaped(loss, control.Passed{Packets: 1000, Lost: 400}, control.Passed{Packets: 1000}), "none of the 1,000 packets on n2's links"},
		{reset, shaped(reset, control.Passed{Packets: 9, Reset: 1}, control.Passed{Packets: 9}), "none of the 9 packets on n2's links"},
		{names, &dns{link{links: answers, passed: map[control.Link]control.Passed{answers[0]: {Packets: 3, Lost: 3}, answers[1]: {}}}}, "n2 looked up no name"},
		{parse(t, "command n1,n2"), &command{names: []string{"a"}, results: map[string]*executions{"a": {ok: 1, at: []string{"n1"}}}}, "no command succeeded on n2"},
	} {
		e := atTwo(c.fault, c.action)
		if e.Outcome != Indeterminate || !strings.Contains(e.Says, c.lacks) || !slices.Equal(e.At, []string{"n1"}) {
			t.Errorf("%s has the evidence %+v, want it to lack %q", c.fault, e, c.lacks)
		}
	}
}
