package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Upgrade restarts the nodes with another build, one node after the other. After the fault, the nodes keep this build.
const Upgrade Kind = "upgrade"

func init() {
	Register(Type{
		Kind: Upgrade, Does: "restarts nodes with a different build, one at a time, waiting for each to be ready",
		Impact: Impact{Nodes: Restarting}, Uses: uses(control.ChangeBuild), Target: All,
		Params: []Param{
			{Name: "to", Unit: Word, Default: string(control.NewBuild), Words: []string{string(control.NewBuild), string(control.OldBuild)},
				Means: "the build that the restarted nodes run; a node may refuse the old build if its log says why"},
			{Name: "signal", Unit: Word, Default: "TERM", Words: signalParam.Words, Means: signalParam.Means},
			{Name: "mixed", Unit: Duration, Default: "1s", Min: "0s", Max: "10m",
				Means: "time between restarts, during which clients use a mixed-version cluster"},
		},
		New: func() Action { return &upgrade{} },
	})
}

// upgrade records the result for each node, in the order of the restarts.
type upgrade struct {
	before map[string]program // by node: the program before the fault
	done   []replaced
	dead   string // the node that ended without a signal from the lab, if any
}

type program struct {
	build control.Build
	id    string // hash of the executable, or id of the image
}

func (p program) String() string {
	id := strings.TrimPrefix(p.id, "sha256:")
	return fmt.Sprintf("the %s build %s", p.build, id[:min(len(id), 12)])
}

type replaced struct {
	node    string
	ended   harness.Probe // final state of the old process
	now     program
	refusal string // log line that says why the old build cannot run on this node any more
}

func (u *upgrade) Prepare(ctx context.Context, i *Injection) error {
	u.before = map[string]program{}
	if i.Fault.Supports(i.Cluster, nil) != nil {
		return nil // no error here, because Inject returns the same error
	}
	return each(i.Nodes, "identify the build of", func(node string) (err error) {
		u.before[node], err = runningBuild(ctx, i, node)
		return err
	})
}

func runningBuild(ctx context.Context, i *Injection, node string) (p program, err error) {
	p.build, p.id, err = i.Cluster.(control.Upgrader).RunningBuild(ctx, node)
	return p, err
}

func (*upgrade) Apply(context.Context, *Injection) error { return nil }

// Act restarts one node after the other with the requested build. If a node refuses the old build, Act does not restart the
// remaining nodes, as an operator would decide.
func (u *upgrade) Act(ctx context.Context, i *Injection) error {
	for n, node := range i.Nodes {
		if n > 0 {
			sleep.For(ctx, i.Fault.Duration("mixed"))
		}
		if ctx.Err() != nil {
			return nil // no error, because Verify reports the nodes that were not restarted
		}

		// An interrupt does not cancel a restart that has begun, so no node stays down.
		uncancelled, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*(restartMax+i.stops.grace()))
		if n > 0 && n == len(control.Names(i.Cluster))-1 {
			if err := depose(uncancelled, i, node); err != nil {
				cancel()
				return err
			}
		}
		done, err := replace(uncancelled, i, node, control.Build(i.Fault.Word("to")))
		cancel()
		if err != nil {
			if errors.Is(err, errEndedByItself) {
				u.dead = node
			}
			return fmt.Errorf("change the build of %s: %w", node, err)
		}

		u.done = append(u.done, done)
		if done.refusal != "" {
			return nil
		}
	}
	return nil
}

// If the node is the leader, depose restarts it with its present build, so that another node becomes the leader. Act calls depose
// before the last upgrade, so that a node with the requested build leads while one node still has the previous build.
func depose(ctx context.Context, i *Injection, node string) error {
	asked, cancel := context.WithTimeout(ctx, time.Second)
	leader, _, err := polling.AwaitLeader(asked, i.Commands.Roster().VotersOf(i.Cluster), i.System)
	cancel()
	if err != nil || leader != node {
		return nil // another node leads, or the leader is not known: continue with the upgrade
	}
	if _, err := restart(ctx, i, node); err != nil {
		return err
	}
	sleep.For(ctx, i.Fault.Duration("mixed"))
	return nil
}

// replace restarts a node with another build. If the node refuses the old build, replace starts it with the new build again.
func replace(ctx context.Context, i *Injection, node string, to control.Build) (done replaced, err error) {
	done.node = node
	p, err := i.Cluster.Probe(ctx, node)
	if err == nil && p.State == harness.Exited {
		err = fmt.Errorf("%w with code %d before the upgrade", errEndedByItself, p.Exit)
	}
	if err != nil {
		return done, err
	}

	logged := logSizes(ctx, i.Cluster)
	began := i.exits().Now()
	if done.ended, err = end(ctx, i, node, i.Fault.signal()); err == nil {
		err = startWith(ctx, i, node, to)
	}
	if err != nil {
		return done, err
	}

	done.refusal, err = awaitStarted(ctx, i, node, logged)
	if err == nil && done.refusal != "" {
		if to == control.OldBuild {
			i.exits().NoteSince(began, exits.Cause{Kind: exits.OldBuild, Node: node})
		}
		err = goBack(ctx, i, node, to, done.refusal)
	}
	if err != nil {
		return done, err
	}

	done.now, err = runningBuild(ctx, i, node)
	return done, err
}

// goBack starts a node with the new build after the node has refused the old build.
func goBack(ctx context.Context, i *Injection, node string, refused control.Build, reason string) error {
	if refused != control.OldBuild {
		return errors.New("the node refuses the new build: " + reason)
	}
	p, err := i.Cluster.Probe(ctx, node)
	if err == nil && p.State != harness.Exited {
		_, err = end(ctx, i, node, i.Fault.signal())
	}
	if err == nil {
		err = startWith(ctx, i, node, control.NewBuild)
	}
	if err == nil {
		err = polling.AwaitReady(ctx, i.Cluster, i.System, node)
	}
	return err
}

func startWith(ctx context.Context, i *Injection, node string, b control.Build) error {
	if err := i.Cluster.(control.Upgrader).SetBuild(ctx, node, b); err != nil {
		return err
	}
	return i.Cluster.Start(ctx, node)
}

// errEndedByItself means that a process ended without a signal from the lab. A process that ends by itself is a failure of the
// tested system.
var errEndedByItself = errors.New("the process exited unexpectedly")

// refusalAfter is the time after which awaitStarted looks for a refusal in the logs of all nodes. A refusal is a log line that
// says that a build is too old.
const refusalAfter = 5 * time.Second

// awaitStarted waits until the node is ready. If the node ends, or is not ready in time, awaitStarted looks for a refusal in the
// logs since the restart. awaitStarted returns the refusal, or an error if no log contains a refusal.
func awaitStarted(ctx context.Context, i *Injection, node string, logged map[string]int) (refused string, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartMax)
	defer cancel()

	began := time.Now()
	for {
		attempt, stop := context.WithTimeout(ctx, time.Second)
		notReady := polling.AwaitReady(attempt, i.Cluster, i.System, node)
		stop()
		if notReady == nil {
			return "", nil
		}

		p, err := i.Cluster.Probe(context.WithoutCancel(ctx), node)
		if err != nil {
			return "", err
		}
		if p.State == harness.Exited {
			if reason := refusal(i.Cluster, logged, node); reason != "" && p.Exit > 0 && p.Exit < 128 {
				return reason, nil
			}
			return "", fmt.Errorf("%w with code %d, and no line of its log says that the build is too old", errEndedByItself, p.Exit)
		}

		if time.Since(began) > refusalAfter {
			if reason := refusal(i.Cluster, logged, control.Names(i.Cluster)...); reason != "" {
				return reason, nil
			}
		}
		if ctx.Err() != nil {
			return "", notReady
		}
	}
}

// refusesAge matches log lines that say that a build is too old for the data or for the other nodes.
var refusesAge = regexp.MustCompile(`(?i)\b(newer|older)\s+(raftd|etcd|server|node|release|version|build|format)\b|\b(needs|requires|unsupported|unknown)\b.{0,60}\b(version|format|level)\b`)

// refusal searches the logs of the nodes for a line that matches refusesAge, and returns the latest such line of the first node
// that has one. The map `since` contains the sizes of the logs before the restart, so that refusal skips older lines.
func refusal(c harness.Cluster, since map[string]int, nodes ...string) string {
	for _, node := range nodes {
		var log bytes.Buffer
		if c.Log(context.Background(), node, &log) != nil {
			continue
		}
		lines := bytes.Split(log.Bytes()[min(since[node], log.Len()):], []byte("\n"))
		for _, line := range slices.Backward(lines) {
			if refusesAge.Match(line) && !ReportsBug.Match(line) {
				return fmt.Sprintf("%s logged %q", node, line[:min(len(line), QuotedMax)])
			}
		}
	}
	return ""
}

func logSizes(ctx context.Context, c harness.Cluster) map[string]int {
	sizes := map[string]int{}
	for _, node := range control.Names(c) {
		var log bytes.Buffer
		if c.Log(ctx, node, &log) == nil {
			sizes[node] = log.Len()
		}
	}
	return sizes
}

// Heal starts the nodes that are down, with their current build. A node that ended by itself stays down, so that the check after
// the heal reports it.
func (u *upgrade) Heal(ctx context.Context, i *Injection) error {
	others := *i
	others.Nodes = sets.Without(i.Nodes, u.dead)
	return startEnded(ctx, &others)
}

func (u *upgrade) Verify(i *Injection, f *Findings) {
	to := control.Build(i.Fault.Word("to"))
	changed, refused := 0, false
	var now program
	for _, d := range u.done {
		f.At(d.node, d.ended.State == harness.Exited, "%s did not exit", d.node)
		i.verifyExit(f, d.node, d.ended.Exit)
		f.Require(another(i.Seen.Before[d.node], i.Seen.After[d.node]), "%s was not restarted", d.node)

		want := to
		if d.refusal != "" {
			want, refused = control.NewBuild, true
			f.Say("%s refused the old build and runs %s again (%s)", d.node, d.now, d.refusal)
		}
		f.Require(d.now.build == want, "%s runs %s, not the %s build", d.node, d.now, want)
		if d.refusal == "" && d.now.build == to {
			now = d.now
			if u.before[d.node].build != to {
				changed++
			}
		}
	}

	for _, node := range i.Nodes[min(len(u.done), len(i.Nodes)):] { // after a refusal, the remaining nodes keep their build
		f.At(node, refused, "only %d of %s were restarted, and %s was not", len(u.done), humanize.Count(len(i.Nodes), "node"), node)
		if refused {
			f.Say("%s kept its build", node)
		}
	}

	if to == control.OldBuild && changed == 0 && !refused && len(u.done) > 0 {
		f.Skip("every node was already running the old build")
	}
	if now.id != "" {
		f.Say("%s restarted, %d of them with a different build; now running %s", humanize.Count(len(u.done), "node"), changed, now)
	}
}

// ReportsBug matches log lines that report a bug of the program itself, such as a panic, a failed assertion or a data race.
var ReportsBug = panics.Line

// QuotedMax limits how many bytes of a log line an error quotes, because the line may contain a whole stack trace.
const QuotedMax = 300
