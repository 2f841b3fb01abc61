package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// commandFunction is the function with which a client program executes a command. The value of the operation is its name.
const commandFunction linearizability.Kind = "command"

// Commands adds commands of an administrator to the system that starts the nodes. Pass it to New. The names are declared, so that the lab
// knows them before a node runs, and never sends a command to a program that might mistake it for something else.
//
// The commands transfer, remove, add, learner and member are tasks: see harness.Task.
type Commands struct {
	harness.System
	InContainer map[string][]string // by name: the program and its arguments; the cluster must be a control.Executor
	OfClient    []string            // names of the commands that the client program executes
}

var (
	_ harness.Commander     = (*Commands)(nil)
	_ harness.Administrator = (*Commands)(nil)
	_ harness.Commander     = (*System)(nil)
	_ harness.Administrator = (*System)(nil)
)

// Unwrap returns the system that starts the nodes: see harness.Capability.
func (d *Commands) Unwrap() harness.System { return d.System }

var tasks = []harness.Task{harness.TransferTask, harness.RemoveTask, harness.AddTask, harness.LearnerTask, harness.MemberTask}

var commandName = regexp.MustCompile(`^[a-zA-Z][\w-]*$`)

// Check returns an error if a schedule could not name a command, or if a command is declared twice or lacks its counterpart.
func (d *Commands) Check() error {
	names := d.names()
	for i, name := range names {
		if !commandName.MatchString(name) || name == "all" {
			return fmt.Errorf("%q cannot be the name of a command; use a word such as compact, but not all", name)
		}
		lower := strings.ToLower(name)
		if lower != name && slices.Contains(tasks, harness.Task(lower)) {
			return fmt.Errorf("the command %s would be an ordinary command; did you mean %s?", name, lower)
		}
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("the command %s is declared twice", name)
		}
	}

	adds := d.Performs(harness.AddTask)
	if adds && !d.Performs(harness.MemberTask) || d.Performs(harness.RemoveTask) && !adds {
		return errors.New("the add command requires member, and remove requires both: the lab verifies each change and adds a node after each removal")
	}
	return nil
}

func (d *Commands) names() []string {
	return slices.Concat(slices.Sorted(maps.Keys(d.InContainer)), d.OfClient)
}

// Commands returns the names of the commands that are no tasks, including those of the wrapped system.
func (d *Commands) Commands() []string {
	names := slices.DeleteFunc(append(d.names(), harness.Commands(d.System)...), func(name string) bool {
		return slices.Contains(tasks, harness.Task(name)) && d.Performs(harness.Task(name))
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// Performs takes learner for an ordinary command unless add can promote the node again.
func (d *Commands) Performs(t harness.Task) bool {
	if t == harness.LearnerTask && !d.Performs(harness.AddTask) {
		return false
	}
	return slices.Contains(d.names(), string(t)) || harness.Performs(d.System, t)
}

func (d *Commands) RunCommand(ctx context.Context, c harness.Cluster, node, name string) error {
	if d.InContainer[name] != nil {
		return execute(ctx, c, d.InContainer[name], node, "")
	}
	return runCommand(ctx, d.System, c, node, name)
}

func (d *Commands) Perform(ctx context.Context, c harness.Cluster, t harness.Task, node, other string) error {
	if d.InContainer[string(t)] != nil {
		return execute(ctx, c, d.InContainer[string(t)], node, other)
	}
	return perform(ctx, d.System, c, t, node, other)
}

var shell = regexp.MustCompile(`^(\S*/)?(a|ba|da|k|z)?sh$`)

// execute runs a program in the container of a node. The names of the nodes reach a shell only as variables, so they stay text. Any other
// program cannot expand variables, so execute replaces them inside each argument.
func execute(ctx context.Context, c harness.Cluster, args []string, node, other string) error {
	executor, ok := c.(control.Executor)
	if !ok {
		return control.Cannot(c.Backend(), "run a command in a container")
	}

	var env, pairs []string
	for _, n := range c.Nodes() {
		for variable, name := range map[string]string{"RAFTLAB_NODE": node, "RAFTLAB_OTHER": other} {
			if name == n.Name {
				env = append(env, variable+"_ADDRESS="+n.Address, variable+"="+n.Name) // the longer name first, for the replacer
			}
		}
	}
	for _, pair := range env {
		name, value, _ := strings.Cut(pair, "=")
		pairs = append(pairs, "${"+name+"}", value, "$"+name, value)
	}

	if !slices.ContainsFunc(args, shell.MatchString) {
		args = slices.Clone(args)
		for i := range args {
			args[i] = strings.NewReplacer(pairs...).Replace(args[i])
		}
	}
	return executor.Execute(ctx, node, args, env)
}

func runCommand(ctx context.Context, s harness.System, c harness.Cluster, node, name string) error {
	if commander, ok := harness.Capability[harness.Commander](s); ok {
		return commander.RunCommand(ctx, c, node, name)
	}
	return fmt.Errorf("%w: %s has no command %s", harness.ErrUnsupported, s.Name(), name)
}

func perform(ctx context.Context, s harness.System, c harness.Cluster, t harness.Task, node, other string) error {
	if administrator, ok := harness.Capability[harness.Administrator](s); ok {
		return administrator.Perform(ctx, c, t, node, other)
	}
	return fmt.Errorf("%w: %s has no command %s", harness.ErrUnsupported, s.Name(), t)
}

// Commands returns the commands of the system that starts the nodes: see the type Commands.
func (s *System) Commands() []string { return harness.Commands(s.System) }

func (s *System) Performs(t harness.Task) bool { return harness.Performs(s.System, t) }

func (s *System) RunCommand(ctx context.Context, c harness.Cluster, node, name string) error {
	if s.executes(name) {
		return s.command(ctx, c, name, node, "")
	}
	return runCommand(ctx, s.System, c, node, name)
}

func (s *System) Perform(ctx context.Context, c harness.Cluster, t harness.Task, node, other string) error {
	if s.executes(string(t)) {
		return s.command(ctx, c, string(t), node, other)
	}
	return perform(ctx, s.System, c, t, node, other)
}

// executes reports whether the client program executes a command.
func (s *System) executes(name string) bool {
	d, ok := harness.Capability[*Commands](s.System)
	return ok && slices.Contains(d.OfClient, name)
}

// lockIdleWorker returns a worker for a command at a node. Commands that overlap get different processes, so that a slow one delays no
// other. Those that follow each other get the same, because its start costs more than most commands.
func (s *System) lockIdleWorker(node string) *worker {
	for number := 1; ; number++ {
		w := s.worker(fmt.Sprintf("commands %d at %s", number, node), nil)
		if w.mu.TryLock() {
			return w
		}
	}
}

// command sends a command to the program.
func (s *System) command(ctx context.Context, c harness.Cluster, name, node, other string) error {
	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return err
	}

	// The addresses of the clients may lead through a proxy that a fault cuts.
	to := server{node: node, other: other, endpoint: s.ClientAddress(endpoint), endpoints: map[string]string{}}
	for _, name := range control.Names(c) {
		if endpoint, err := c.Endpoint(ctx, name); err == nil {
			to.endpoints[name] = s.ClientAddress(endpoint)
		}
	}

	w := s.lockIdleWorker(node)
	defer w.mu.Unlock()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	op := linearizability.Operation{ID: s.commands.Add(1), Kind: commandFunction, Key: "raftlab-command", Value: name}
	result, err := w.do(ctx, s.options, op, to)
	s.noteEnd(err)
	if w.process != nil && w.process.owes { // otherwise the program would execute the command after the fault
		w.process.end(0)
		w.process = nil
	}

	switch {
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("%w: %w", err, context.Cause(ctx))
	case err == nil && result.Outcome == linearizability.Failed:
		return refusedCommand(cmp.Or(result.Error, "the outcome was failed"))
	case err == nil && result.Outcome != linearizability.OK:
		return errors.New(cmp.Or(result.Error, "the outcome was "+string(result.Outcome)))
	}
	return err
}

// refusedCommand tells the judge of commands that the request is no longer on its way.
type refusedCommand string

func (r refusedCommand) Error() string { return string(r) }

func (refusedCommand) Refused() {}
