package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// watch starts the monitor and prints elections, if the system reports its state.
func (p *run) watch(ctx context.Context) error {
	config := monitoring.MonitorConfig{Now: p.recorder.Now, Sample: p.watchRoles()}
	m, err := monitoring.Watch(context.WithoutCancel(ctx), p.Cluster, p.System, config)
	if errors.Is(err, harness.ErrUnsupported) {
		p.noMonitor = err
		return nil
	}
	if err != nil {
		return err
	}

	p.monitor = m
	p.noMonitor = nil
	p.endAnnounce = p.announce(m)
	p.led.Store(m)
	return nil
}

// findLeader starts the monitor if the client program reports the leader, or if the lab can infer it. The judge takes an inferred leader
// for unknown.
func (p *run) findLeader(ctx context.Context, finder harness.LeaderFinder) error {
	found := p.waiting("the client program to report the leader", nil)
	system, err := finder.FindLeader(ctx, p.Cluster)
	found()
	if ctx.Err() != nil { // an interrupt says nothing about the client program
		return nil
	}
	if errors.Is(err, control.ErrOption) {
		return err
	}
	if err != nil {
		p.noMonitor = err
		p.say("the leader is unknown: %s", strings.TrimPrefix(humanize.Error(err), harness.ErrUnsupported.Error()+": "))
		return nil
	}

	p.System = system
	err = p.watch(ctx)
	if source := inferred.Source(system); source != "" {
		p.noMonitor = errors.New("the client reports no status, so the leader is only inferred from " + source)
		p.say("%v", p.noMonitor)
	}
	return err
}

const announceEvery = 100 * time.Millisecond

// announce starts a goroutine that prints elections and calls Progress. The returned function ends the goroutine.
func (p *run) announce(m *monitoring.Monitor) (end func()) {
	stop := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() {
		ticker := time.NewTicker(announceEvery)
		defer ticker.Stop()
		for printed := 0; ; {
			select {
			case <-stop:
				return
			case <-ticker.C:
			}

			seen := m.Observed()
			for _, e := range seen.Elections[printed:] {
				p.announceFaults()
				p.say("leader %s term %d", e.Node, e.Term)
			}
			printed = len(seen.Elections)
			if p.Progress != nil {
				p.Progress(p.progress(m))
			}
		}
	})

	return func() {
		close(stop)
		done.Wait()
	}
}

// announceFaults prints the faults whose injection has not returned yet. An election can be faster, but must not precede its cause.
func (p *run) announceFaults() {
	for _, announce := range p.unannounced.Range {
		announce.(func())()
	}
}

// Progress is the state of a run.
type Progress struct {
	At        time.Duration // time since the start of the load
	OK, Total int           // number of successful operations, and of all operations
	Leader    string        // the node that won the latest election
	Fault     string        // the active fault that began last; empty if no fault is active
}

func (p *run) progress(m *monitoring.Monitor) Progress {
	counts := p.recorder.Counts()
	now := Progress{At: p.recorder.Now(), OK: counts.OK, Total: counts.Operations, Leader: m.Led()}
	for _, f := range p.active.now() {
		if f.From > 0 {
			now.Fault = fmt.Sprintf("fault #%d %s", f.Number, inWords(f))
		}
	}
	return now
}

// inWords names a fault on the console. A plan is left to the report, because its evidence tells what has happened.
func inWords(f fault.Record) string {
	plan := f.Fault.Plan()
	switch {
	case len(plan) == 0 || plan.HasStorm():
		return flat.Name(f)
	case !plan.HasSteps():
		return fmt.Sprintf("partitions that force %s in a row", humanize.Count(len(plan), "leader"))
	}

	kinds := flat.PlannedKinds(f.Fault)
	if len(kinds) == 0 {
		return "client operations in a fixed order"
	}
	return strings.Join(kinds, " + ")
}

// targetsInWords continues inWords. It is empty if the fault finds or creates its nodes only later.
func targetsInWords(f fault.Record) string {
	switch f.Fault.Kind {
	case fault.Add, fault.Chain:
		return ""
	case fault.AtStep:
		return ": waiting for the message"
	}
	return ": " + strings.Join(f.Nodes, " ")
}

// leaderTarget returns the node for clients that query the leader. While a fault affects the leader, these clients continue to
// query this node, because only an old leader can return stale reads.
func (p *run) leaderTarget() string {
	hit := ""
	for _, f := range p.active.now() {
		if f.From > 0 && f.HitLeader {
			hit = f.Leader
		}
	}
	if m := p.led.Load(); hit == "" && m != nil {
		return m.Led()
	}
	return hit
}
