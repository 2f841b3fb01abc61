package run

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
)

var five = []string{"n1", "n2", "n3", "n4", "n5"}

type threeNodes struct{ oneNode }

func (threeNodes) Nodes() []harness.Node {
	return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
}

// rig has the parts of a run of a cluster, for a test that calls some of them by itself.
type rig struct {
	parts
	test     *Test
	takeover *takeover
	faults   *active.Faults
	pace     *pace.Pace
}

// assembled returns the parts for a test, with a run directory. None has started.
func assembled(t *testing.T, test Test) rig {
	var err error
	if test.Dir, err = harness.CreateRunDir(t.TempDir(), "test", 1, time.Now()); err != nil {
		t.Fatal(err)
	}
	test.Rate = 100
	test.OperationTimeout = record.OperationMax

	p := test.assemble(nil, func(error) {})
	return rig{p, &test, p.injector.Subject.(*takeover), p.observer.Faults, p.observer.Pace}
}

// opened returns the parts of a run whose history has begun.
func opened(t *testing.T, test Test) rig {
	p := assembled(t, test)
	if err := errors.Join(p.injector.Open(), p.observer.Open(t.Context(), p.test.header(p.observer))); err != nil {
		t.Fatal(err)
	}
	return p
}

// faulted returns the parts of a run that can inject faults into the cluster. Its load sends no operation.
func faulted(t *testing.T, c harness.Cluster) rig {
	p := opened(t, Test{Cluster: c, System: store{}})
	generator, err := workload.Registers.New(workload.Config{})
	if err != nil {
		t.Fatal(err)
	}
	config := loadgen.LoadConfig{Clients: 1, Generator: generator, Recorder: fullDisk{asked: make(chan struct{})}}
	if p.clients.Load, err = loadgen.StartLoad(t.Context(), c, unanswered{}, config); err != nil {
		t.Fatal(err)
	}
	return p
}

// placed selects the targets of a fault, and adds it to the faults in force.
func placed(t *testing.T, b *active.Faults, text, leader string, members ...string) (fault.Record, error) {
	t.Helper()
	f, err := fault.ParseFault(text)
	if err != nil {
		t.Fatal(err)
	}
	i := fault.Injection{Record: fault.Record{Number: len(b.InForce()) + 1, Fault: f, Leader: leader}, Random: schedule.Random(1, schedule.TargetStream)}
	err = b.Activate(fault.View{Members: members, Leader: leader}, &i)
	return i.Record, err
}

// scheduled returns a fault that has been placed, and is planned to last for some time.
func (p rig) scheduled(f fault.Record, lasts time.Duration) *inject.Scheduled {
	injection := fault.Injection{Record: f, Cluster: p.observer.Cluster, System: p.observer.System, Load: p.clients.Load}
	return inject.NewScheduled(schedule.Event{For: lasts}, injection)
}

// injectNow injects a fault and heals it at once.
func injectNow(t *testing.T, p rig, text string) {
	f, err := placed(t, p.faults, text, "", "n1")
	if err != nil {
		t.Fatal(err)
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	injected := p.scheduled(f, 0)
	p.injector.Inject(interrupted, injected)
	p.faults.End(injected.Record)
}
