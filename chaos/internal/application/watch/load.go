package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// IDVariable is the environment variable with a number that no other execution of a load has.
const IDVariable = "RAFTLAB_ID"

// load is the commands that run beside one service, in turn. Watch.mu guards the fields below `enough`.
type load struct {
	Service  string
	commands []application.Command
	twin     containers.Twin
	enough   time.Duration // successes in a row for so long show that it works, however often it has relapsed

	begun     int                    // number of executions
	proven    map[string]time.Time   // when the latest success of each request began
	refuted   map[string]loadFailure // the latest failure of each request
	round     time.Duration          // until all of several requests had succeeded for the first time
	running   map[int64]execution    // by the id of the operation
	successes []time.Time            // when the successes since the latest failure began
	failed    time.Time              // when the latest failure ended
	failures  int
	relapses  []time.Time   // when each row of successes began that a failure has ended
	problem   string        // of the latest failure
	exit      int           // code of the latest execution
	needed    int           // number of successes in a row that show that the load works; 0 before the first one
	longest   time.Duration // of a success before the first fault
	flaky     bool          // it has failed between successes before the first fault
}

type loadFailure struct {
	ended   time.Time
	problem string
}

type execution struct {
	began time.Time
	kill  context.CancelCauseFunc
}

// streak is the number of successes in a row after which a quick load works again. One success may come from the one replica that has
// recovered.
const streak = 8

func (l *load) note(began time.Time, problem string, learning bool) {
	if problem != "" {
		if len(l.successes) > 0 {
			l.relapses = append(l.relapses, l.successes[0])
		}
		l.successes = nil
		l.failed = time.Now()
		l.problem = problem
		l.failures++
		l.flaky = l.flaky || learning && l.needed > 0
		return
	}
	l.successes = append(l.successes, began)
	if learning {
		l.needed = min(l.needed+1, streak)
		l.longest = max(l.longest, time.Since(began))
		l.flaky = l.flaky && len(l.successes) < 2*streak // those failures were of the start
	}
}

// noteRequest keeps the result of each request apart.
func (l *load) noteRequest(name string, began time.Time, problem string, loadBegan time.Time) {
	if problem != "" {
		l.refuted[name] = loadFailure{time.Now(), problem}
		return
	}

	isFirst := l.proven[name].IsZero()
	l.proven[name] = later(l.proven[name], began)
	if isFirst && len(l.commands) > 1 {
		l.round = time.Since(loadBegan)
	}
}

// worksSince reports whether the load has succeeded for long enough since a time. If one replica stays broken, a row of successes comes by
// luck sooner or later, so each relapse demands a longer one.
func (l *load) worksSince(t, now time.Time) bool {
	for _, command := range l.commands {
		if l.proven[command.Request].Before(t) {
			return false
		}
	}

	row := countSince(l.successes, t)
	if l.flaky || row == 0 {
		return row > 0
	}

	needed := max(l.needed, 1)
	outlastsLuck := row >= needed*(1+countSince(l.relapses, t)) || now.Sub(l.succeededAfter(t)) >= l.enough
	return row >= needed && outlastsLuck
}

func countSince(times []time.Time, t time.Time) (n int) {
	for _, at := range times {
		if !at.Before(t) {
			n++
		}
	}
	return n
}

func (l *load) succeededAfter(t time.Time) time.Time {
	return l.successes[slices.IndexFunc(l.successes, func(began time.Time) bool { return !began.Before(t) })]
}

func (l *load) trouble() application.Trouble {
	return application.Trouble{Service: l.Service, Container: l.Service, Symptom: application.LoadFails, Detail: loadDetail(l.problem)}
}

// judge says whether the load works again, and returns its troubles if that is overdue.
func (l *load) judge(a wait, bound time.Duration, now time.Time) (condition, []trouble) {
	if l.worksSince(a.since, now) {
		return condition{since: l.succeededAfter(a.since)}, nil
	}

	found := condition{missing: "its load"}
	overdue := now.Sub(a.limit) - l.grace()
	if overdue > 0 && (l.failed.After(a.limit) || overdue > bound/2) {
		return found, l.troubles(a)
	}
	return found, nil
}

// failing returns the requests that keep the load from working.
func (l *load) failing(a wait) []application.Command {
	return sets.Filter(l.commands, func(c application.Command) bool {
		succeeded := l.proven[c.Request]
		failed := l.refuted[c.Request].ended
		return succeeded.Before(a.since) || failed.After(succeeded) || failed.After(a.limit)
	})
}

func (l *load) failingChecks(a wait) (checks []string) {
	for _, c := range l.failing(a) {
		checks = append(checks, application.LoadCheck(c, l.commands).Check())
	}
	return checks
}

// troubles returns one for each request that keeps an overdue load from working. If none stands out, all have one.
func (l *load) troubles(a wait) (all []trouble) {
	failing := l.failing(a)
	if len(failing) == 0 {
		failing = l.commands
	}

	for _, c := range failing {
		t := application.LoadCheck(c, l.commands)
		t.Detail = loadDetail(l.refuted[c.Request].problem)
		all = append(all, trouble{t, a.since})
	}
	return all
}

func loadDetail(problem string) string {
	if problem == "" {
		return "does not end"
	}
	return "fails with " + problem
}

// grace is the time that a load gets beyond the limit: a copy that hangs gets twice its usual time, and then the next one runs. Each of
// several requests must also get its turn.
func (l *load) grace() time.Duration { return 4*l.longest + 2*l.round }

var errAbandoned = errors.New("no result: the lab has killed the command, which did not end")

// abandonRuns kills the executions that began before a time, if they have had `patience` since then beside their usual time. A client
// without a timeout may wait for ever for an answer that a fault has swallowed, which is no mistake of the application.
func (l *load) abandonRuns(t time.Time, patience time.Duration) {
	for _, e := range l.running {
		if !e.began.After(t) && time.Since(t) > patience+2*l.longest {
			e.kill(errAbandoned)
		}
	}
}

// idsMax is the number of ids that a run has for its requests.
const idsMax = 1e6

// StartLoad prepares the load, which begins in WarmUp, and starts the invariants. Without a load, the clients do nothing. The caller sets the
// rate, the seed and the recorder.
func (w *Watch) StartLoad(ctx context.Context, c harness.Cluster, config harness.LoadConfig) (*harness.Load, error) {
	w.mu.Lock()
	w.single = true
	w.loadPaused = true
	w.clients = config.Clients
	if config.Calm > 0 {
		w.calm = time.Duration(float64(time.Second) / config.Calm)
		config.Calm = 0 // wantsRequest decides
	}
	// Nine digits fit into any integer column, and no log has them by chance.
	w.lastID = 1e8 + rand.New(rand.NewPCG(config.Seed, 0)).Int64N(800)*idsMax
	w.damages.firstID = w.lastID + 1
	w.listener.ExpectIDs(w.lastID, w.lastID+idsMax-1)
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
	return harness.StartLoad(context.WithoutCancel(ctx), places, d, config)
}

// addLoad starts the twin of a service for its commands.
func (w *Watch) addLoad(ctx context.Context, service string) error {
	l := &load{Service: service, running: map[int64]execution{}, proven: map[string]time.Time{}, refuted: map[string]loadFailure{}}
	var files []string
	for _, command := range w.system.Load {
		if command.Service == service {
			l.commands = append(l.commands, command)
			files = fault.Union(files, command.Files(w.system.Dir))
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
	d.w.lastID++
	d.w.requests++
	d.w.noteRequest(d.w.lastID)
	return linearizability.Operation{Kind: "load", Key: strconv.FormatInt(d.w.lastID, 10)}, true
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
	return fmt.Errorf("%s, although no fault has begun; %s", failing.trouble(), failing.advice())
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
		return fmt.Sprintf("the image of %s must have each program, and a script needs its run bit and line ends without CR", l.Service)
	}
	return fmt.Sprintf("it runs in a container beside %s, so it reaches services by their names, and not as localhost", l.Service)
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
