package watch

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file executes the load. What its results mean is in load.go.

// IDVariable is the environment variable with a number that no other execution of a load has.
const IDVariable = "RAFTLAB_ID"

// idsMax is the number of ids that a run has for its requests.
const idsMax = 1e6

// StartLoad prepares the load, which begins in WarmUp, and starts the invariants. Without a load, the clients do nothing. The caller sets the
// rate, the seed and the recorder.
func (w *Watch) StartLoad(ctx context.Context, c harness.Cluster, config loadgen.LoadConfig) (*loadgen.Load, error) {
	w.mu.Lock()
	w.single = true
	w.loadPaused = true
	w.clients = config.Clients
	if config.Calm > 0 {
		w.calm = time.Duration(float64(time.Second) / config.Calm)
		config.Calm = 0 // wantsRequest decides
	}
	// Nine digits fit into any integer column, and no log has them by chance.
	w.ids.last = 1e8 + rand.New(rand.NewPCG(config.Seed, 0)).Int64N(800)*idsMax
	w.ids.first = w.ids.last + 1
	w.listener.ExpectIDs(w.ids.last, w.ids.last+idsMax-1)
	w.mu.Unlock()

	if err := w.setUp(ctx); err != nil {
		return nil, err
	}
	if err := w.startInvariants(ctx); err != nil {
		return nil, err
	}

	places := places{Cluster: c}
	for _, service := range application.LoadServices(w.system.Load) {
		if err := w.addLoad(ctx, service); err != nil {
			return nil, err
		}
		places.nodes = append(places.nodes, harness.Node{Name: service})
	}
	if len(places.nodes) == 0 {
		places.nodes = c.Nodes()
	}

	d := &driver{System: w.system, w: w}
	config.Clients = max(config.Clients, 2*len(w.loads)-1) // each load needs a client that stays with it
	config.Generator, config.Timeout = d, 24*time.Hour
	return loadgen.StartLoad(context.WithoutCancel(ctx), places, d, config)
}

// addLoad starts the twin of a service for its commands.
func (w *Watch) addLoad(ctx context.Context, service string) error {
	l := &load{Service: service, running: map[int64]execution{}, proven: map[string]time.Time{}, refuted: map[string]loadFailure{}}
	var files []string
	for _, command := range w.system.Load {
		if command.Service == service {
			l.commands = append(l.commands, command)
			files = sets.Union(files, command.Files(w.system.Dir))
		}
	}

	w.mu.Lock()
	hosts, err := w.containersOf(l.commands[0])
	w.mu.Unlock()
	if err != nil {
		return err
	}
	l.twin, err = w.inside.Twin(ctx, hosts[0].name, w.system.Dir, files)
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	l.enough = w.bound / 3
	w.loads = append(w.loads, l)
	return nil
}

// places is a cluster whose nodes are the services that have a load.
type places struct {
	harness.Cluster
	nodes []harness.Node
}

func (p places) Nodes() []harness.Node { return p.nodes }

// driver is the system and the generator of the clients.
type driver struct {
	*application.System
	w *Watch
}

func (d *driver) Next(*rand.Rand, int) (linearizability.Operation, bool) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	if len(d.Load) == 0 || d.w.loadPaused || d.w.bursts.lockedOut || !d.w.wantsRequest() {
		return linearizability.Operation{}, false
	}

	d.w.requested = time.Now()
	d.w.ids.last++
	d.w.requests++
	d.w.damages.noteRequest(d.w.ids.last, d.w.timeline, time.Now())
	return linearizability.Operation{Kind: "load", Key: strconv.FormatInt(d.w.ids.last, 10)}, true
}

func (d *driver) Observe(linearizability.Operation) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	d.w.requests--
}

func (*driver) Final(string) (linearizability.Operation, bool) {
	return linearizability.Operation{}, false
}

func (d *driver) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	c := &client{w: d.w}
	if i := slices.IndexFunc(d.w.loads, func(l *load) bool { return l.Service == node }); i >= 0 {
		c.load = d.w.loads[i]
	}
	return c, nil
}

// client is one copy of a load.
type client struct {
	w     *Watch
	load  *load
	shell containers.Shell // nil before the first operation, and after one that was killed
}

// Do has the outcome Unknown for a command that fails, because it may have done a part of its work.
func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	w := c.w
	began := time.Now()

	w.mu.Lock()
	c.load.running[op.ID] = execution{began, kill}
	command := c.load.commands[c.load.begun%len(c.load.commands)]
	c.load.begun++
	w.mu.Unlock()

	id, _ := strconv.ParseInt(op.Key, 10, 64) // Next has written it
	w.listener.BeginRequest(command.Request, id)
	exit, problem := c.request(ctx, command, op.Key)
	w.listener.EndRequest(id, problem == "")

	w.mu.Lock()
	defer w.mu.Unlock()
	delete(c.load.running, op.ID)
	c.load.exit = exit
	c.load.note(began, problem, !w.warm)
	c.load.noteRequest(command.Request, began, problem, w.loadBegan)
	if problem != "" {
		return linearizability.Result{Outcome: linearizability.Unknown, Error: problem}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

// request executes a command, and says how it has failed.
func (c *client) request(ctx context.Context, command application.Command, id string) (exit int, problem string) {
	defer time.AfterFunc(slowRequest, func() { c.w.adviseShorter(command) }).Stop()

	out, err := c.execute(ctx, command.Args, id)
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
func (w *Watch) adviseShorter(command application.Command) {
	w.mu.Lock()
	warm := w.warm
	w.mu.Unlock()
	if warm || w.system.Advise == nil {
		return
	}

	w.advised.Do(func() {
		w.system.Advise(fmt.Sprintf("the load of %s takes more than %v, and runs several times for each fault. Pick one request from it: "+
			"a single test, as with pytest -k test_checkout, or one curl. Move what it prepares to `setup` in x-raftlab",
			command.Service, slowRequest))
	})
}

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

// awaitLoad waits for the first success of each command of the load. A command that has failed for the time of a recovery is wrong, or the application is.
func (w *Watch) awaitLoad(ctx context.Context, patience time.Duration) error {
	began := time.Now()
	var failing *load
	w.until(ctx, func() bool {
		i := slices.IndexFunc(w.loads, func(l *load) bool { return len(l.proven) < len(l.commands) })
		if i < 0 {
			return true
		}
		if l := w.loads[i]; time.Since(began) > patience+time.Duration(len(l.commands)-1)*l.longest || l.failures >= streak && time.Since(began) > w.bound {
			failing = l
		}
		return failing != nil
	})
	if failing == nil {
		return context.Cause(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Errorf("%s, even before any fault; %s", failing.trouble(), failing.advice())
}

// awaitSecondFailure prolongs the warm-up of a load that has failed between successes, until it fails again or is no longer flaky. A flaky
// load recovers with one success, and a timeout among the first, cold requests must not earn that.
func (w *Watch) awaitSecondFailure(ctx context.Context) {
	began := time.Now()
	isUndecided := func(l *load) bool { return l.flaky && l.failed.Before(began) }
	w.until(ctx, func() bool { return !slices.ContainsFunc(w.loads, isUndecided) || time.Since(began) > 2*w.bound })
}

// advice names the usual causes of a load that has never worked. A shell exits with 126 or 127 if it cannot start a program.
func (l *load) advice() string {
	if l.exit == 126 || l.exit == 127 {
		return fmt.Sprintf("the image of %s must contain every command, and a script must be executable and have LF line endings", l.Service)
	}
	return fmt.Sprintf("it runs in its own container next to %s, so address services by name, not as localhost", l.Service)
}

// pauseLoad begins no further execution of a load, and waits for those that run. It kills the ones that hang.
func (w *Watch) pauseLoad(ctx context.Context) {
	began := time.Now()
	w.until(ctx, func() bool {
		w.loadPaused = true
		for _, l := range w.loads {
			l.abandonRuns(began, w.bound/3)
		}
		return w.requests == 0
	})
}

func (w *Watch) resumeLoad() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loadPaused = w.single
}

// KillLoad calls `stop`, which ends the clients, and kills the commands that run.
func (w *Watch) KillLoad(stop func()) {
	stopping, stopped := context.WithCancel(context.Background())
	go func() {
		defer stopped()
		stop()
	}()

	w.until(stopping, func() bool {
		w.loadPaused = true
		for _, l := range w.loads {
			for _, e := range l.running {
				e.kill(errAbandoned)
			}
		}
		return false
	})
}
