package run

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file records the exits of a cluster's nodes, and starts a node again whose exit was allowed, as an operator would.

// declaredExits reads Test.Exits, and what the adapter expects.
func (t Test) declaredExits() (d exits.Declarations, err error) {
	d.Deliberate, err = exits.Compile(t.Exits)
	if err != nil {
		return d, fmt.Errorf("%w: Exits: %w", control.ErrOption, err)
	}

	system, expects := harness.Capability[interface{ ExpectedExits() *regexp.Regexp }](t.System)
	if expects {
		d.Expected = system.ExpectedExits()
	}
	return d, nil
}

// isDeclaredExit reports whether the error of a start quotes last words that the project has declared.
func (t Test) isDeclaredExit(failed error) bool {
	declared, _ := t.declaredExits() // checkOptions has reported the error
	return declared.Deliberate != nil && declared.Deliberate.MatchString(failed.Error())
}

// recordExits precedes the warm-up, in which a node may still fail to join. The returned function follows it. For a cluster, `services` is nil.
func (p *run) recordExits(ctx context.Context, services containers.ExitRecorder) (joined func()) {
	declared, _ := p.declaredExits() // checkOptions has reported the error
	p.exits = exits.NewLog(ctx, exits.Config{
		Cluster: p.Cluster, Zero: p.zero, Began: p.began, Early: p.earlyExits, Declarations: declared, LastWords: logs.LastWords,
		Services: services,
	})
	p.commands.SetExits(p.exits)
	return p.exits.Begin(exits.Cause{Kind: exits.Joining})
}

// exitsEvery has odd nanoseconds, so that nothing else happens at the same moment.
const exitsEvery = 200*time.Millisecond + 719

// watchExits calls reviveExcused until it is stopped.
func (p *run) watchExits(ctx context.Context) (stop func()) {
	if isApplication(p.System) { // only their restart policies start its services again
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			p.reviveExcused(ctx)
			sleep.For(ctx, exitsEvery)
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// reviveExcused starts each node whose exit is excused or declared, unless a fault does that.
func (p *run) reviveExcused(ctx context.Context) {
	mayBeDue := func(node string) bool {
		exit := p.exits.Last(ctx, node)
		return exit.IsAllowed() && !p.belongsToFault(exit)
	}
	excusable := sets.Filter(control.Names(p.Cluster), mayBeDue)
	if len(excusable) == 0 {
		return
	}

	p.reviving <- struct{}{}
	defer func() { <-p.reviving }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	for _, node := range excusable {
		process, err := p.Cluster.Probe(ctx, node)
		if err != nil || process.State != harness.Exited || !mayBeDue(node) {
			continue
		}

		p.say("%s; restarting it", p.exits.Last(ctx, node))
		noteStarted := p.exits.NoteStart(ctx, node)
		err = p.Cluster.Start(ctx, node)
		noteStarted()
		if err == nil { // otherwise the check "everything healed" reports the node
			started, _ := fault.Probe(ctx, p.Cluster, []string{node})
			p.active.recordStarts(started)
		}
	}
}

// belongsToFault reports whether a fault in force decides when the node of an exit runs again. The lab starts each other node at once,
// because the judge counts it as up.
func (p *run) belongsToFault(exit exits.Judged) bool {
	return slices.ContainsFunc(p.active.now(), func(f fault.Record) bool {
		isTarget := slices.Contains(f.Nodes, exit.Node)
		isNew := !slices.Contains(f.Members, exit.Node)

		switch {
		case f.From == 0: // it has not begun
			return false
		case isNew: // a chain looks after all nodes, and any other fault only while it adds or removes one
			return f.Fault.Directs() || p.exits.IsOutside(exit.Node)
		case f.Fault.Kind.Type().Impact.Nodes == fault.Restarting: // until its heal, it starts only a node that it has stopped
			return isTarget && (exit.Cause.Kind == exits.Stop || exit.Cause.Kind == exits.OldBuild)
		}
		return isTarget && f.Fault.MayRestart()
	})
}
