package watch

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/linearizability"
)

// This file runs the commands of the load, as the clients of package loadgen. It draws request ids, counts the workload's requests in
// flight, and records each result in its load. Its methods acquire the lock themselves.

// IDVariable is the environment variable with a number that no other execution of a load has.
const IDVariable = "RAFTLAB_ID"

// idsMax is the number of ids that a run has for its requests.
const idsMax = 1e6

// places is the cluster as package loadgen sees it: its nodes are the services beside which a load runs.
type places struct {
	harness.Cluster
	nodes []harness.Node
}

func (p places) Nodes() []harness.Node { return p.nodes }

// driver adapts the user's load to package loadgen. It is both the harness.System, whose clients run commands, and the generator, which
// says when the next one is due.
type driver struct {
	*application.System
	workload *workload
}

// Next begins a request if one is due.
func (d *driver) Next(*rand.Rand, int) (linearizability.Operation, bool) {
	wl := d.workload
	wl.lock()
	defer wl.unlock()
	if len(d.Load) == 0 || wl.paused || wl.bursts.lockedOut || !wl.wantsRequest() {
		return linearizability.Operation{}, false
	}

	wl.requested = time.Now()
	wl.inFlight++
	id := wl.ids.next()
	wl.damages.noteRequest(id)
	return linearizability.Operation{Kind: "load", Key: strconv.FormatInt(id, 10)}, true
}

// Observe ends a request.
func (d *driver) Observe(linearizability.Operation) {
	d.workload.lock()
	defer d.workload.unlock()
	d.workload.inFlight--
}

func (*driver) Final(string) (linearizability.Operation, bool) {
	return linearizability.Operation{}, false
}

// Dial returns a client for the load beside a service.
func (d *driver) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	return &client{workload: d.workload, load: d.workload.loadOf(node)}, nil
}

// client runs the commands of one load, one at a time, in a shell of its own.
type client struct {
	workload *workload
	load     *load
	shell    containers.Shell // nil before the first operation, and after one that was killed
}

// Do runs the next command of the load. One that fails has the outcome Unknown, because it may have done a part of its work.
func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	wl := c.workload
	l := c.load
	began := time.Now()

	wl.lock()
	l.running[op.ID] = execution{began, kill}
	command := l.commands[l.begun%len(l.commands)]
	l.begun++
	wl.unlock()

	id, _ := strconv.ParseInt(op.Key, 10, 64) // Next has written it
	exit, problem := c.tracedRequest(ctx, command, id)

	wl.lock()
	defer wl.unlock()
	delete(l.running, op.ID)
	l.exit = exit
	l.note(command.Request, began, problem, wl.timeline)
	if problem != "" {
		return linearizability.Result{Outcome: linearizability.Unknown, Error: problem}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

// tracedRequest is like request, but also lets the listener collect the writes of the request.
func (c *client) tracedRequest(ctx context.Context, command application.Command, id int64) (exit int, problem string) {
	listener := c.workload.listener
	listener.BeginRequest(command.Request, id)
	exit, problem = c.request(ctx, command, id)
	listener.EndRequest(id, problem == "")
	return exit, problem
}

// request runs a command with a request id, and says how it has failed.
func (c *client) request(ctx context.Context, command application.Command, id int64) (exit int, problem string) {
	defer time.AfterFunc(slowRequest, func() { c.workload.adviseShorter(command) }).Stop()

	out, err := c.execute(ctx, command.Args, strconv.FormatInt(id, 10))
	problem = humanize.Error(cmp.Or(context.Cause(ctx), err))
	if problem == "" && out.Exit != 0 {
		problem = exitText(out)
	}

	if problem != "" && command.Request != "" {
		problem += " (in the request " + command.Request + ")"
	}
	return out.Exit, problem
}

// slowRequest is the time from which an execution of the load looks like a whole test suite.
const slowRequest = 15 * time.Second

// adviseShorter tells the user once that the load is slow, unless a fault may be the cause.
func (wl *workload) adviseShorter(command application.Command) {
	wl.lock()
	warm := wl.timeline.warm
	wl.unlock()
	if warm || wl.system.Advise == nil {
		return
	}

	wl.advised.Do(func() {
		wl.system.Advise(fmt.Sprintf("the load of %s takes more than %v, and runs several times for each fault. Pick one request from it: "+
			"a single test, as with pytest -k test_checkout, or one curl. Move what it prepares to `setup` in x-raftlab",
			command.Service, slowRequest))
	})
}

// execute runs a command in the client's shell, which it opens if necessary.
func (c *client) execute(ctx context.Context, args []string, id string) (out containers.Output, err error) {
	if c.shell == nil {
		if c.shell, err = c.load.twin.Open(ctx); err != nil {
			return out, err
		}
	}
	out, err = c.shell.Run(ctx, containers.Request{Args: withID(args, id), Env: []string{IDVariable + "=" + id}})
	if err != nil || ctx.Err() != nil {
		c.Close()
	}
	return out, err
}

var idUse = regexp.MustCompile(`\$` + IDVariable + `\b|\$\{` + IDVariable + `\}`)

// withID puts the id into a command that has no shell to do so. Otherwise, all its executions would repeat one request.
func withID(args []string, id string) (filled []string) {
	if args[0] == "/bin/sh" {
		return args
	}
	for _, arg := range args {
		filled = append(filled, idUse.ReplaceAllLiteralString(arg, id))
	}
	return filled
}

func (c *client) Close() error {
	if c.shell != nil {
		c.shell.Close()
		c.shell = nil
	}
	return nil
}
