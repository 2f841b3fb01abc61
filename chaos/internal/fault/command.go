package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/internal/text/suggest"
	"raftlab/internal/virtual/bubble"
)

// Command repeats a command of an administrator at its targets, such as compact. It excludes no other fault, because a crash or a
// partition during a command is the case that it is for.
const Command Kind = "command"

const (
	allCommands     = "all"
	declareCommands = "`commands` in x-raftlab, or --client-commands"
)

const (
	commandMax = 30 * time.Second // limits one execution
	// commandPatience is how long the lab repeats a command that has never succeeded. Another fault may hold the node meanwhile.
	commandPatience = 20 * time.Second
	// commandGrace is the least time that the heal gives the last execution. A node that another fault has paused never completes it.
	commandGrace = 3 * time.Second
	retryPause   = 200 * time.Millisecond // after a failure
)

func init() {
	Register(Type{
		Kind: Command, Does: "repeats an admin command, such as compact", Target: One,
		// A command may block a node that still sends heartbeats, as etcd's defragmentation does.
		Impact: Impact{SlowClients: always}, Uses: usesCommand, Timeout: commandMax + ProbeTimeout,
		Params: []Param{{Name: "name", Unit: Text, Default: allCommands,
			Means: "a command that the system offers, or `all` of them in turn"},
			{Name: "pause", Unit: Duration, Default: "100ms", Min: "1ms", Max: "1h", Means: "interval between executions on the same node"}},
		Draws: []string{"command leader", "command follower", "command all"},
		New:   func() Action { return &command{} },
	})
}

func usesCommand(f Fault, s harness.System) ([]control.Ability, error) {
	if s == nil {
		return nil, nil
	}

	name := f.Word("name")
	offered := harness.Commands(s)
	switch {
	case len(offered) == 0:
		return nil, fmt.Errorf("%s has no commands (%s; in Go harness.Commander): %w", s.Name(), declareCommands, harness.ErrUnsupported)
	case name != allCommands && !slices.Contains(offered, name):
		return nil, fmt.Errorf("%s has no command %q; %s: %w", s.Name(), name, suggest.Hint(name, offered, ""), harness.ErrUnsupported)
	}
	return nil, nil
}

// command executes the commands in the background, from Apply until Heal.
type command struct {
	names        []string
	stop, cancel context.CancelFunc // stop lets the running executions complete, and cancel does not
	ended        chan struct{}      // closed when nothing is executed any more

	mu      sync.Mutex
	results map[string]*executions // by name
	longest time.Duration          // of the executions that succeeded
	all     []Execution
}

// Execution is one execution of a command. Its times have the same zero point as those of the Record.
type Execution struct {
	Name  string        `json:"name"`
	Node  string        `json:"node"`
	From  time.Duration `json:"from_ns"`
	To    time.Duration `json:"to_ns"`
	Error string        `json:"error,omitempty"` // the answer, unless it was a success
}

// executions counts the executions of one command at all targets.
type executions struct {
	at         []string // the nodes at which it succeeded
	ok, failed int
	lastError  error
	hopeless   bool
}

func (c *command) Apply(ctx context.Context, i *Injection) error {
	system, _ := harness.Capability[harness.Commander](i.System)
	c.names = []string{i.Fault.Word("name")}
	if c.names[0] == allCommands {
		c.names = system.Commands()
	}

	c.results = map[string]*executions{}
	c.ended = make(chan struct{})
	for _, name := range c.names {
		c.results[name] = &executions{}
	}

	var running, repeating context.Context
	running, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	repeating, c.stop = context.WithCancel(running)

	sender := i.operator()
	sender.TryMax = commandMax
	pause := i.Fault.Duration("pause")
	began := time.Now()
	zero := began.Add(-i.From)
	var all sync.WaitGroup
	for first, node := range i.Nodes {
		all.Go(func() {
			bubble.Apart(sender.Cluster, "command", node)
			for n := first; repeating.Err() == nil; n++ {
				name := c.names[n%len(c.names)]
				from := time.Now()
				request := operator.Request{Name: harness.Task(name), At: node, Routine: harness.Task(name) == operator.Snapshot}
				err := sender.Try(running, request)

				done := Execution{Name: name, Node: node, From: from.Sub(zero), To: time.Since(zero), Error: humanize.Error(err)}
				isLate := err != nil && time.Since(began) > commandPatience && time.Since(began) > sender.Owed(request)
				c.count(done, err, isLate)
				if err != nil { // a long pause would use up the patience
					sleep.For(repeating, retryPause)
				} else {
					sleep.For(repeating, pause)
				}
			}
		})
	}

	go func() {
		all.Wait()
		close(c.ended)
	}()
	return nil
}

func (c *command) count(done Execution, err error, late bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.all = append(c.all, done)
	e := c.results[done.Name]
	if err == nil {
		e.ok++
		e.at = sets.With(e.at, done.Node)
		c.longest = max(c.longest, done.To-done.From)
		return
	}

	e.failed++
	if e.lastError == nil || !errors.Is(err, context.Canceled) { // the heal cancels, which says nothing about the cause
		e.lastError = fmt.Errorf("%s: %w", done.Node, err)
	}
	e.hopeless = e.hopeless || late || errors.Is(err, harness.ErrUnsupported)
}

// Act keeps the fault in force until a command has succeeded, or until none can be expected to.
func (c *command) Act(ctx context.Context, _ *Injection) error {
	_ = poll(ctx, "", func() (bool, error) { // no error, because Verify reports what is missing
		c.mu.Lock()
		defer c.mu.Unlock()
		hopeless := true
		for _, e := range c.results {
			if e.ok > 0 {
				return true, nil
			}
			hopeless = hopeless && e.hopeless
		}
		return hopeless, nil
	})
	return nil
}

// Heal waits for the running executions, so that the time in which they stall a node belongs to the fault.
func (c *command) Heal(ctx context.Context, _ *Injection) error {
	c.stop()
	c.mu.Lock()
	grace := max(commandGrace, 2*c.longest)
	c.mu.Unlock()
	defer time.AfterFunc(grace, c.cancel).Stop()
	defer c.cancel()
	select {
	case <-c.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("a command did not finish: %w", context.Cause(ctx))
	}
}

// Verify needs one success at each target. A failure proves nothing against the system, because another fault may have caused it.
// A store may skip a snapshot, which leaves the fault unmet.
func (c *command) Verify(i *Injection, f *Findings) {
	c.mu.Lock()
	defer c.mu.Unlock()

	i.Executions = slices.Clone(c.all)
	sent := i.Commands.Record()
	skipping := sets.Filter(i.Nodes, func(node string) bool { return sent.SkippedSnapshots(i.Number, node) })
	succeeded := len(skipping) > 0
	for _, name := range c.names {
		e := c.results[name]
		if e.ok > 0 {
			succeeded = true
			f.Say("%s succeeded %s (sent to %s)", name, humanize.Count(e.ok, "time"), humanize.List(inOrder(i.Nodes, e.at)))
		}
		if e.failed > 0 {
			f.Say("%s failed %s (last at %s)", name, humanize.Count(e.failed, "time"), humanize.Error(e.lastError))
		}
	}

	if succeeded && i.Seen.HealError == "" {
		// The states of the processes are no evidence here: other faults may end a target at any time. If a command has ended
		// one, the check "healed" reports it.
		f.missing, f.skipped = nil, nil
	}
	if !succeeded && i.order.Timed { // a storm does not wait for a success
		f.ofCluster(i.Nodes, false)
		f.Met(false, "no command succeeded")
		return
	}
	f.Require(succeeded, "no command succeeded")
	for _, node := range i.Nodes {
		skips := slices.Contains(skipping, node)
		done := slices.ContainsFunc(c.names, func(name string) bool {
			isSkipped := skips && harness.Task(name) == operator.Snapshot
			return !isSkipped && slices.Contains(c.results[name].at, node)
		})

		switch {
		case skips && !done:
			f.look(node, false)
			f.unmet = append(f.unmet, node+" reported no new snapshot")
		case succeeded:
			f.MetAt(node, done, "no command succeeded on %s", node)
		}
	}
}

// MadeUpFor reports whether the run can do without the evidence of r: r is a command or a transfer that may have failed because of
// another fault, and the same one succeeded at another time.
func (r Record) MadeUpFor(all []Record) bool {
	disturbed := slices.ContainsFunc(all, func(o Record) bool {
		return o.Fault.Kind != r.Fault.Kind && o.Evidence.Outcome != Skipped && o.From < r.To && r.From < max(o.To, o.HealedAt)
	})
	asksNodes := r.Fault.Kind == Command || r.Fault.Kind == Transfer
	return asksNodes && disturbed && slices.ContainsFunc(all, func(o Record) bool {
		return o.Fault.Kind == r.Fault.Kind && o.Evidence.Outcome == Verified && o.Fault.Params["name"] == r.Fault.Params["name"]
	})
}
