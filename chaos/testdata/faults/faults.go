// Package faults lets the tests of other top folders, which cannot import chaos/internal, use the faults of the lab.
package faults

import (
	"math/rand/v2"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Record is a fault in chaos.Result.Faults.
type Record = fault.Record

// Inject injects a fault, and returns a function that heals it and checks its evidence.
func Inject(t *testing.T, c harness.Cluster, s harness.System, text string) (heal func()) {
	t.Helper()
	f, err := fault.ParseFault(text)
	if err != nil {
		t.Fatal(err)
	}
	i := fault.Injection{Record: fault.Record{Fault: f, Services: control.Services(c)}, Cluster: c, System: s}
	i.Nodes, err = f.Target.Resolve(fault.View{Members: control.Names(c), Services: i.Services}, rand.New(rand.NewPCG(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	i.SetEffects(control.Names(c), fault.Effect{})
	for _, step := range []func() error{func() error { return i.Prepare(t.Context()) }, func() error { return i.Inject(t.Context()) }} {
		if err := step(); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	return func() {
		t.Helper()
		if err := i.Observe(t.Context()); err != nil {
			t.Errorf("observe %s: %v", text, err)
		}
		if err := i.Heal(t.Context()); err != nil {
			t.Errorf("heal %s: %v", text, err)
		}
		if e := i.Verify(); e.Outcome != fault.Verified {
			t.Errorf("the outcome of %s is %s (%s), want %s", text, e.Outcome, e.Says, fault.Verified)
		}
	}
}
