package fault

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/virtual/bubble"
)

const (
	Crash   Kind = "crash"
	Rolling Kind = "rolling"
)

// ifParam is for the run, which decides when a fault begins.
var ifParam = Param{Name: "if", Unit: Word, Default: "due", Words: []string{"due", "recovered"},
	Means: "recovered: skip the fault unless all nodes are running and catch up in time, so that it cannot mask a stuck node"}

func init() {
	Register(Type{
		Kind: Crash, Does: "kills the process and restarts it with its data",
		Impact: Impact{Nodes: Ended}, Timeout: restartMax, Services: true,
		Params: append([]Param{signalParam, ifParam, {Name: "during", Unit: Word, Default: "anything", Words: []string{"anything", "snapshot"},
			Means: "snapshot: kill the node while it takes a snapshot"}}, callParams...),
		Check: func(f Fault) error {
			if f.Word("during") == "snapshot" && f.Word("signal") == "TERM" {
				return errors.New("during=snapshot needs signal=KILL: after SIGTERM a node may complete its snapshot")
			}
			if f.atCall() && (f.Word("during") == "snapshot" || f.Word("signal") == "TERM") {
				return errors.New("before and after cannot be combined with signal=TERM or during=snapshot")
			}
			return checkCall(f)
		},
		Uses: func(f Fault, s harness.System) ([]control.Ability, error) {
			if f.Word("during") == "snapshot" {
				return usesSystem[harness.Snapshotter]("way to request a snapshot", control.Kill, control.KillInSnapshot)(f, s)
			}
			if f.atCall() {
				return []control.Ability{control.Kill, control.StopAtCalls}, nil
			}
			return []control.Ability{control.Kill}, nil
		},
		Draws: []string{"crash leader", "crash follower", "crash all", "crash leader signal=TERM",
			"crash follower during=snapshot", "crash one after=write"},
		New: func() Action { return &crash{} },
	})

	Register(Type{
		Kind: Rolling, Does: "restarts nodes one at a time, waiting for each to be ready",
		Impact: Impact{Nodes: Restarting}, Uses: uses(control.Restart), Timeout: restartMax, Target: All, Params: []Param{signalParam, ifParam},
		New: func() Action { return &rolling{} },
	})
}

type crash struct {
	// For each node that was killed during a snapshot, died contains the time from the snapshot request to the end of the
	// process.
	died map[string]time.Duration
	stop callStop
}

func (c *crash) Apply(ctx context.Context, i *Injection) error {
	if i.order.AtDisk() {
		return i.armTrap()
	}
	if i.Fault.atCall() {
		return c.stop.apply(ctx, i, control.PowerCut{Keep: "all"})
	}
	if i.Fault.Word("during") == "snapshot" {
		return c.inSnapshot(ctx, i)
	}

	err := atOnce(i.Nodes, "kill", func(node string) error {
		_, err := end(ctx, i, node, i.Fault.signal())
		return err
	})
	if err == nil {
		i.exited = lastExit(ctx, i.Cluster, i.Nodes)
	}
	return err
}

// inSnapshot kills each target during a snapshot. For that, it requests snapshots from the node until the process has ended.
func (c *crash) inSnapshot(ctx context.Context, i *Injection) error {
	system, _ := harness.Capability[harness.Snapshotter](i.System)
	c.died = make(map[string]time.Duration)
	return eachEndpoint(ctx, i, "interrupt a snapshot of", func(node, endpoint string) error {
		if err := system.Snapshot(ctx, endpoint); err != nil {
			return fmt.Errorf("request a snapshot: %w", err)
		}

		asking, stop := context.WithCancel(ctx)
		const clients = 3                 // with one client, the signal could arrive between two requests
		var unanswered [clients]time.Time // when each client sent a request without a reply; zero if each request had a reply
		var all sync.WaitGroup
		for n := range clients {
			all.Go(func() {
				bubble.Apart(i.Cluster, "snapshot", node, n)
				for asking.Err() == nil {
					asked := time.Now()
					err := system.Snapshot(ctx, endpoint)
					if errors.Is(err, attempt.ErrNoReply) {
						unanswered[n] = asked
					}
					if err != nil { // for example because the process had ended before the request
						return
					}
				}
			})
		}

		_, killed := end(ctx, i, node, i.Fault.signal())
		at := time.Now()
		stop()
		all.Wait()

		for _, asked := range unanswered {
			if !asked.IsZero() && asked.Before(at) {
				c.died[node] = max(c.died[node], at.Sub(asked))
			}
		}
		return killed
	})
}

func (*crash) Heal(ctx context.Context, i *Injection) error { return startEnded(ctx, i) }

// startEnded starts all targets that have no running process, at the same time.
func startEnded(ctx context.Context, i *Injection) error {
	return atOnce(i.Nodes, "start", func(node string) error { return startIfEnded(ctx, i, node) })
}

func startIfEnded(ctx context.Context, i *Injection, node string) error {
	if p, err := i.Cluster.Probe(ctx, node); err == nil && p.State != harness.Exited {
		return nil
	}

	defer i.exits().NoteStart(ctx, node)()
	return i.Cluster.Start(ctx, node)
}

func (c *crash) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, during, after := i.Seen.Before[node], i.Seen.During[node], i.Seen.After[node]
		f.At(node, during.State == harness.Exited, "%s did not exit during the fault", node)
		if during.State == harness.Exited {
			i.verifyExit(f, node, during.Exit)
		}
		i.verifyRestart(f, node)
		f.Say("%s exited with code %d", node, during.Exit)
		f.identify(", %s", succession(before, after))
	}
	if i.Fault.atCall() {
		c.stop.verify(i, f)
	}
	if i.Fault.Word("during") != "snapshot" {
		return
	}
	for _, node := range i.Nodes {
		before, unanswered := c.died[node]
		f.Require(unanswered, "%s had completed every requested snapshot when it exited", node)
		f.Say("%s exited %v into a snapshot that it did not complete", node, humanize.Duration(before))
	}
}

// The function another reports whether the node runs after the fault in a new process.
func another(before, after harness.Probe) bool {
	return after.State == harness.Running && !after.Same(before)
}

// verifyRestart requires a new process after the heal. One that has ended again shows in another exit code.
func (i *Injection) verifyRestart(f *Findings, node string) {
	during := i.Seen.During[node]
	after := i.Seen.After[node]

	endedAgain := during.State == harness.Exited && after.State == harness.Exited && after.Exit != during.Exit
	f.Require(endedAgain || another(i.Seen.Before[node], after), "%s was not restarted", node)
}

// succession returns the ids of the processes before and after a fault, such as "pid 100 → 200".
func succession(before, after harness.Probe) string {
	if before.Container != "" {
		return fmt.Sprintf("container %.12s → %.12s", before.Container, after.Container)
	}
	return fmt.Sprintf("pid %d → %d", before.PID, after.PID)
}

// The type rolling records the final state of each old process during a rolling restart.
type rolling struct{ ended map[string]harness.Probe }

func (r *rolling) Apply(context.Context, *Injection) error {
	r.ended = make(map[string]harness.Probe)
	return nil
}

// restartMax is the time within which a restarted node must be ready. A new pod needs several seconds, and more if its volume moves
// to another machine.
const restartMax = time.Minute

func (r *rolling) Act(ctx context.Context, i *Injection) error {
	for _, node := range i.Nodes {
		if ctx.Err() != nil {
			return nil // no error, because Verify reports the nodes that were not restarted
		}

		limit := restartMax + i.stops.grace()
		if c, ok := i.Cluster.(control.Restarter); ok && i.Fault.signal() == syscall.SIGTERM {
			limit += c.Grace(node)
		}

		// An interrupt must not cancel a restart that has begun, because the node would then stay down. But after an
		// interrupt, the restart may take at most restartMax: a lab in a pod must write its report before the grace period of the pod ends.
		uncancelled, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		stop := context.AfterFunc(ctx, func() { time.AfterFunc(restartMax, cancel) })
		ended, err := restart(uncancelled, i, node)
		stop()
		cancel()

		if ended.State == harness.Exited {
			r.ended[node] = ended
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restart ends the process of a node, starts the node again, and waits until it is ready. restart returns the final state of the
// old process.
func restart(ctx context.Context, i *Injection, node string) (ended harness.Probe, err error) {
	if c, ok := i.Cluster.(control.Restarter); ok {
		restarted := i.exits().Begin(signalCause(node, i.Fault.signal()))
		ended, err = c.Restart(ctx, node, i.Fault.signal())
		restarted()
	} else if ended, err = end(ctx, i, node, i.Fault.signal()); err == nil {
		err = i.Cluster.Start(ctx, node)
	}
	if err == nil {
		err = polling.AwaitReady(ctx, i.Cluster, i.System, node)
	}
	if err != nil {
		err = fmt.Errorf("restart %s: %w", node, err)
	}
	return ended, err
}

func (*rolling) Heal(ctx context.Context, i *Injection) error { return startEnded(ctx, i) }

func (r *rolling) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		ended, reached := r.ended[node]
		f.At(node, reached, "%s was not restarted in time", node)
		if reached {
			f.Require(ended.State == harness.Exited, "%s did not exit on SIG%s", node, i.Fault.Word("signal"))
			i.verifyExit(f, node, ended.Exit)
		}
		f.Require(another(i.Seen.Before[node], i.Seen.After[node]), "%s was not restarted", node)
	}
	f.Say("%s restarted, one at a time", humanize.Count(len(r.ended), "node"))
}
