package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
)

// This file has the steps that the faults of an operator share: Restore, Rotate and WrongVolume.

// procedureTimeout only ends a lab that hangs, because each wait of a procedure has its own limit.
const procedureTimeout = time.Hour

var usesGuide = usesSystem[runbook.Guided]("operator's guide that the lab can follow", runbook.Operate)

// FollowsGuide reports whether faults of this type take the steps of an operator's guide.
func (k Kind) FollowsGuide() bool { return k == Restore || k == Rotate || k == WrongVolume }

// procedure takes the steps of one fault. After a step has failed, the later ones do nothing.
type procedure struct {
	i        *Injection
	guide    runbook.Guide
	machines runbook.Machines
	starter  runbook.Starter

	err       error
	said      []string
	cutsPower bool
	isHealed  bool
}

// breach is the error of a step in which the store has contradicted its guide. Any other error is the lab's.
type breach struct{ error }

func (p *procedure) Prepare(_ context.Context, i *Injection) error {
	p.i = i
	p.guide = runbook.GuideOf(i.System) // Inject refuses the fault if it or the machines are missing
	p.machines, _ = i.Cluster.(runbook.Machines)
	p.starter = runbook.Starter{Cluster: i.Cluster, System: i.System}
	return nil
}

func (p *procedure) step(do func() error) {
	if p.err == nil {
		p.err = do()
	}
}

// require notes a breach unless the condition holds.
func (p *procedure) require(holds bool, format string, args ...any) {
	if p.err == nil && !holds {
		p.err = breach{fmt.Errorf(format, args...)}
	}
}

func (p *procedure) say(format string, args ...any) {
	if p.err == nil {
		p.said = append(p.said, fmt.Sprintf(format, args...))
	}
}

// patient returns the context of one wait. Its limit covers a join timeout, TCP's longest back-off, and several recoveries.
func (p *procedure) patient(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 45*time.Second+4*p.guide.Pace().Recovery)
}

// await waits for a condition. The text says what it means if the condition never holds.
func (p *procedure) await(ctx context.Context, holds func(context.Context) bool, format string, args ...any) {
	if p.err != nil {
		return
	}

	ctx, cancel := p.patient(ctx)
	defer cancel()
	err := polling.Await(ctx, "", func(ctx context.Context) (bool, string, error) { return holds(ctx), "", nil })
	p.require(err == nil, format, args...)
}

// awaitReady restarts the nodes that exit meanwhile.
func (p *procedure) awaitReady(ctx context.Context, nodes ...string) {
	if p.err != nil {
		return
	}

	ctx, cancel := p.patient(ctx)
	defer cancel()
	err := p.starter.AwaitReady(ctx, nodes...)
	p.require(err == nil, "%v", err)
}

// awaitUnready waits until nodes have noticed that their logs are gone.
func (p *procedure) awaitUnready(ctx context.Context, nodes ...string) {
	for _, node := range nodes {
		p.await(ctx, func(ctx context.Context) bool { return !p.isReady(ctx, node) }, "%s stays ready without its log files", node)
	}
}

// node returns the zero value if another fault has removed the node, so that the next request fails.
func (p *procedure) node(name string) harness.Node {
	node, _ := sets.Find(p.i.Cluster.Nodes(), func(n harness.Node) bool { return n.Name == name })
	return node
}

func (p *procedure) isReady(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, polling.InspectTimeout)
	defer cancel()
	return p.i.System.Ready(ctx, p.node(node).Address) == nil
}

// isRejected reports whether a node on the wrong data has exited, or says that it no longer serves.
func (p *procedure) isRejected(ctx context.Context, node string) bool {
	return p.starter.HasExited(ctx, node) || p.guide.IsExcluded(ctx, p.node(node).Address)
}

// commits returns the lowest and the highest commit index of some nodes. It counts zero for a node that does not answer.
func (p *procedure) commits(ctx context.Context, nodes ...string) (lowest, highest uint64) {
	ctx, cancel := context.WithTimeout(ctx, polling.InspectTimeout)
	defer cancel()
	statuses, _ := polling.AskAll(ctx, p.i.Cluster, nodes, p.guide.Inspect)

	lowest = statuses[nodes[0]].Commit
	for _, node := range nodes {
		lowest = min(lowest, statuses[node].Commit)
		highest = max(highest, statuses[node].Commit)
	}
	return lowest, highest
}

// stop ends those of the nodes that run, at the same time.
func (p *procedure) stop(ctx context.Context, signal syscall.Signal, nodes ...string) {
	p.step(func() error {
		ctx, cancel := p.patient(ctx)
		defer cancel()

		return atOnce(nodes, "stop", func(node string) (err error) {
			if !p.starter.HasExited(ctx, node) {
				_, err = end(ctx, p.i, node, signal)
			}
			return err
		})
	})
}

func (p *procedure) start(ctx context.Context, node string) {
	p.step(func() error { return startIfEnded(ctx, p.i, node) })
}

// mislead lets a node refuse to run, until the call of the result.
func (p *procedure) mislead(node string) (end func()) {
	return p.i.noteCause(exits.Cause{Kind: exits.Mistake, Node: node})
}

// startFirst is the first start on a data directory, which may be interrupted.
func (p *procedure) startFirst(ctx context.Context, node string) {
	p.step(func() error {
		interruption, err := p.starter.Start(ctx, node, p.i.Random)
		if interruption != runbook.Uninterrupted {
			p.say("%s was %s in its first start", node, interruption)
		}
		p.cutsPower = p.cutsPower || interruption == runbook.PoweredOff
		return err
	})
}

func (p *procedure) wipe(ctx context.Context, node string) {
	p.step(func() error { return p.i.Cluster.(control.ResizableCluster).Wipe(ctx, node) })
}

// join adds stopped nodes that are no members, each with an empty directory.
func (p *procedure) join(ctx context.Context, nodes ...string) {
	for _, node := range nodes {
		p.wipe(ctx, node)
		p.i.noteCause(exits.Cause{Kind: exits.Joining, Node: node})
		p.startFirst(ctx, node)
	}
	p.awaitReady(ctx, nodes...)
	p.say("%s joined with no data", strings.Join(nodes, " and "))
}

func (p *procedure) changeFiles(node, pattern string, change runbook.Change) (count int) {
	p.step(func() (err error) {
		count, err = p.machines.ChangeFiles(node, pattern, change)
		return err
	})
	return count
}

// try runs a command, whatever its exit code.
func (p *procedure) try(ctx context.Context, node string, c runbook.Command) (result runbook.Result) {
	p.step(func() (err error) {
		ctx, cancel := p.patient(ctx)
		defer cancel()

		result, err = p.machines.RunCommand(ctx, node, c)
		if errors.Is(err, context.DeadlineExceeded) {
			return breach{fmt.Errorf("the command %s hangs on %s", c.Args[0], node)}
		}
		return err
	})
	return result
}

// execute runs a command that must succeed, and returns its output.
func (p *procedure) execute(ctx context.Context, node string, c runbook.Command) []byte {
	result := p.try(ctx, node, c)
	p.require(result.Exit == 0, "the command %s exited with code %d on %s: %.300s", c.Args[0], result.Exit, node, result.Stderr)
	return result.Stdout
}

// requireRefusal runs a command that must fail. `although` says why.
func (p *procedure) requireRefusal(ctx context.Context, node string, c runbook.Command, although string) {
	result := p.try(ctx, node, c)
	p.require(result.Exit == 1, "the command %s exited with code %d on %s, although %s: %.300s", c.Args[0], result.Exit, node, although, result.Stderr)
	p.say("%s was refused on %s because %s", c.Args[0], node, although)
}

// heal takes the remaining steps once. If one has failed, it starts the nodes as they are.
func (p *procedure) heal(ctx context.Context, steps func(context.Context)) error {
	if !p.isHealed && p.err == nil {
		steps(ctx)
	}
	p.isHealed = true

	for _, node := range p.i.Nodes {
		p.guide.SetJoin(node, runbook.JoinAsUsual)
	}
	return errors.Join(p.err, startEnded(ctx, p.i))
}

// Verify needs no probes, because each step has observed its own effect. A breach proves nothing if another fault may explain it,
// or if virtual time has stopped the nodes, as at an interrupt.
func (p *procedure) Verify(i *Injection, f *Findings) {
	found, isBreach := errors.AsType[breach](p.err)
	if isBreach && !i.Seen.Hushed && i.Cluster.(control.Exact).Broken() == nil {
		f.breach = found.Error()
	}
	f.cutsPower = p.cutsPower

	isComplete := p.isHealed && p.err == nil
	f.Require(isComplete, "the procedure did not complete")
	f.ofCluster(i.Nodes, isComplete)
	for _, text := range p.said {
		f.Say("%s", text)
	}
}

// onlyAll is the Check of a fault that concerns the whole cluster.
func onlyAll(f Fault) error {
	if f.Target != All {
		return errors.New("it concerns all nodes, so omit the target")
	}
	return nil
}
