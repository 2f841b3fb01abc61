// Package manual implements `raftlab fault`: it injects single faults into a running compose project. A journal records
// these faults, so that a later `raftlab fault heal` can heal them.
package manual

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/host/outdir"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// Project is a running compose project of raftd.
type Project struct {
	cluster *compose.Cluster
	system  *raftkv.System
	journal string // path of the file that records the injected faults
	stdout  io.Writer
}

// Verbs returns the names of the faults that Inject can inject: those that last without the lab. `kill` is the fault crash.
func Verbs() []string {
	verbs := []string{"partition", "kill", "pause", string(fault.CPU)}
	for _, t := range fault.Types() {
		if t.Kind != fault.Partition && (t.Impact.Cut != nil || t.Impact.BadLinks) {
			verbs = append(verbs, string(t.Kind))
		}
	}
	return verbs
}

// TargetsMax returns how many targets the fault accepts: two if it affects the links between them.
func TargetsMax(verb string) int {
	if verb != "kill" && slices.ContainsFunc(fault.Kind(verb).Type().Params, func(p fault.Param) bool { return p.Name == "from" }) {
		return 2
	}
	return 1
}

// Parse reads a fault such as `partition n1 n2,n3` or `delay db1 from=etcd* delay=200ms`. If the second word is a target such as follower,
// the result `from` contains this target, and the fault has no parameter `from`.
func Parse(verb string, words []string) (f fault.Fault, from fault.Target, err error) {
	if verb == "kill" {
		verb = string(fault.Crash)
	}
	if len(words) > 1 && slices.Contains(fault.Targets, fault.Target(words[1])) {
		from = fault.Target(words[1])
		words = slices.Delete(slices.Clone(words), 1, 2)
	}
	f, err = fault.ParseFault(strings.Join(append([]string{verb}, words...), " "))
	return f, from, err
}

// Open finds the compose project with the given name. If the name is empty, Open finds the only project that runs raftd. The
// journal of each project is a file in the directory by-hand, below the directory `out`. The agent in `agentImage` injects the faults.
func Open(ctx context.Context, stdout io.Writer, name, out, agentImage string) (*Project, error) {
	cluster, err := compose.Attach(ctx, name, agentImage)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(out, "by-hand")
	err = errors.Join(outdir.Make(filepath.Dir(dir)), os.MkdirAll(dir, 0o755))
	return &Project{cluster, raftkv.New(raftkv.Options{}), filepath.Join(dir, cluster.Project()+".jsonl"), stdout}, err
}

// UseToken sets the token that the nodes demand. They report their leader only to clients with the token.
func (b *Project) UseToken(token string) { b.system.Token = token }

// Close closes the connections to the project. The faults stay in force.
func (b *Project) Close() {
	b.system.Close()
	b.cluster.Detach()
}

// leaderTimeout is longer than an election of raftd on a busy machine.
const leaderTimeout = 10 * time.Second

// Inject injects a fault that lasts until Heal. The parameter `verb` is one of Verbs, and the words are the target and the parameters,
// as in a schedule. A partition separates the first target from the second target or, without a second target, from all other nodes and
// services.
func (b *Project) Inject(ctx context.Context, verb string, words []string) error {
	f, from, err := Parse(verb, words)
	if err != nil {
		return err
	}
	if f.Kind == fault.Crash {
		verb = "kill"
	}

	if err := docker.CheckUnused(ctx, b.cluster.Project(), ""); err != nil {
		return err
	}

	v := fault.View{Members: control.Names(b.cluster), Services: control.Services(b.cluster)}
	processes, err := fault.Probe(ctx, b.cluster, b.names())
	if err != nil {
		return err
	}
	for _, node := range v.Members {
		if processes[node].State != harness.Running { // never choose this node as a random target
			v.Lost = append(v.Lost, node)
		}
	}

	random := schedule.Random(uint64(time.Now().UnixNano()), schedule.TargetStream)
	f, nodes, err := b.aim(ctx, f, from, v, random)
	if err != nil {
		return err
	}

	record := fault.Record{Fault: f, Nodes: nodes, Services: v.Services}
	record.SetEffects(v.Members, fault.Effect{})
	var others []string // those from which the fault separates its targets
	for _, link := range record.Effect.Cut {
		others = sets.Union(others, sets.Except([]string{link.From, link.To}, nodes))
	}
	if nodes, others, err = effective(verb, [][]string{nodes, others}, processes); err != nil {
		return err
	}

	ended := func(node string) bool { return processes[node].State == harness.Exited } // and has no address
	record.Fault.Target = fault.Named(nodes)
	record.Nodes = nodes
	record.Services = slices.DeleteFunc(slices.Clone(v.Services), ended)
	record.SetEffects(slices.DeleteFunc(slices.Clone(v.Members), ended), fault.Effect{})
	err = errors.Join(record.Fault.Fits(nodes, record.Members, record.Services...), record.Fault.Supports(b.cluster, b.system))
	if err != nil {
		return err
	}

	if err := fault.NoteIntent(b.journal, fault.JournalEntry{Record: record, Backend: "docker"}); err != nil {
		return err
	}
	i := fault.Injection{Record: record, Cluster: b.cluster, System: b.system, Random: random}
	if err := errors.Join(i.Prepare(ctx), i.Inject(ctx)); err != nil {
		return err
	}

	text := fmt.Sprintf("%s: %s", verb, strings.Join(nodes, " "))
	switch {
	case f.Kind == fault.Partition:
		text += " cannot exchange packets with " + strings.Join(others, " ")
	case f.Kind.Type().Impact.BadLinks:
		text = record.Fault.String() + " is active; " + ownname.Command() + " fault status shows its effect"
	}
	_, err = fmt.Fprintln(b.stdout, text)
	return err
}

// aim chooses the nodes of the targets. It writes those of `from` into the fault.
func (b *Project) aim(ctx context.Context, f fault.Fault, from fault.Target, v fault.View,
	random *rand.Rand) (_ fault.Fault, nodes []string, err error) {
	if f.Target.NeedsLeader() || from.NeedsLeader() || fault.Target(f.Params["from"]).NeedsLeader() {
		limited, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		if v.Leader, _, err = polling.AwaitLeader(limited, b.cluster, b.system); err != nil {
			return f, nil, fmt.Errorf("the leader is unknown; only raftd nodes report it, so name a node instead: %w", err)
		}
	}

	if f, nodes, err = f.Aim(v, random); err != nil || from == "" {
		return f, nodes, err
	}
	others, err := from.Resolve(v, random)
	if err == nil {
		f, err = fault.ParseFault(f.String() + " from=" + string(fault.Named(sets.Except(others, nodes))))
	}
	return f, nodes, err
}

// effective returns the nodes that a fault hits and, for a partition, those from which it separates them. For faults of links, both contain
// no exited nodes, because these have no address. effective returns an error if the fault would have no effect.
func effective(verb string, groups [][]string, processes map[string]harness.Probe) (nodes, others []string, err error) {
	ended := func(node string) bool { return processes[node].State == harness.Exited }
	if verb != "kill" && verb != "pause" {
		nodes = slices.DeleteFunc(slices.Clone(groups[0]), ended)
		if len(groups) > 1 {
			others = slices.DeleteFunc(slices.Clone(groups[1]), ended)
		}
		if len(nodes) == 0 || len(others) == 0 && verb == "partition" {
			err = fmt.Errorf("%s: all nodes on one side have exited; start them with docker compose start", verb)
		}
		return nodes, others, err
	}

	for _, node := range groups[0] {
		if ended(node) {
			return nil, nil, fmt.Errorf("%s: %s is not running; start it with %s fault heal, or with docker compose start %s",
				verb, node, ownname.Command(), node)
		}
		if verb == "pause" && processes[node].State == harness.Paused {
			return nil, nil, fmt.Errorf("pause: %s is already paused; resume it with %s fault heal", node, ownname.Command())
		}
	}
	return groups[0], nil, nil
}

// Heal heals the faults in the journal. It also removes packet filter rules for which the journal has no entry. Faults of nodes that
// no longer exist count as healed.
func (b *Project) Heal(ctx context.Context) error {
	open, err := fault.Unfinished(b.journal)
	if err != nil {
		return err
	}

	effects, _ := b.effects(ctx) // the heal is more important than this report
	errs := []error{b.cluster.HealAll(ctx)}
	for _, e := range open {
		for _, node := range e.Nodes {
			if !slices.Contains(b.names(), node) {
				continue
			}
			p, err := b.cluster.Probe(ctx, node)
			if p.State == harness.Paused && e.Fault.Kind == fault.Pause {
				err = b.cluster.Resume(ctx, node)
			} else if p.State == harness.Exited && e.Fault.Kind == fault.Crash {
				err = b.cluster.Start(ctx, node)
			} else if e.Fault.Kind == fault.CPU {
				err = b.cluster.LimitCPU(ctx, node, 0)
			}
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}

	// The removal of a member needs a quorum, so it comes last.
	added := b.cluster.OwnNodes()
	if err := b.cluster.Dismiss(ctx); err != nil {
		return err
	}
	if len(added) > 0 {
		effects = append(effects, b.departure(added))
	}

	for _, line := range effects {
		fmt.Fprintln(b.stdout, line)
	}
	fmt.Fprintf(b.stdout, "healed %s; no packet filter rules remain\n", humanize.Count(len(open), "fault"))
	return fault.CloseIntents(b.journal, open)
}

// checkRunning returns an error if a node or a service looks as if a fault still held it. The lab leaves it alone, because that may be the
// user's doing.
func (b *Project) checkRunning(ctx context.Context) error {
	const killed = 128 + int(syscall.SIGKILL)

	nodes := b.names()
	processes, err := fault.Probe(ctx, b.cluster, nodes)
	held := sets.Filter(nodes, func(node string) bool {
		p := processes[node]
		return p.State == harness.Paused || p.State == harness.Exited && p.Exit == killed
	})
	if err != nil || len(held) == 0 {
		return err
	}
	return fmt.Errorf("still paused or killed: %s; %s lists no such fault, so pass the --out with which you injected it, "+
		"or use docker compose unpause or start", humanize.List(held), b.journal)
}

// names returns the names of all nodes and services.
func (b *Project) names() []string {
	return sets.Union(control.Names(b.cluster), control.Services(b.cluster))
}

// statusTries is more than one, because the first request may spend its time on asking a busy engine for the port of the node.
const statusTries = 3

// Status prints the state of each node, and the faults in force.
func (b *Project) Status(ctx context.Context) error {
	statuses := map[string]harness.Status{}
	for try := 0; try < statusTries && len(statuses) < len(b.cluster.Nodes()); try++ {
		answers, _, err := polling.InspectAll(ctx, b.cluster, b.system)
		if err != nil {
			return err
		}
		maps.Copy(statuses, answers)
	}

	nodes := b.names()
	processes, err := fault.Probe(ctx, b.cluster, nodes)
	if err != nil {
		return err
	}

	rows := [][]string{{"NODE", "PROCESS", "ROLE", "TERM", "COMMIT"}}
	for _, node := range nodes {
		row := []string{node, string(processes[node].State), "no answer", "-", "-"}
		if s, ok := statuses[node]; ok {
			row = []string{node, string(processes[node].State), s.Role, fmt.Sprint(s.Term), fmt.Sprint(s.Commit)}
		}
		rows = append(rows, row)
	}
	fmt.Fprint(b.stdout, humanize.Table(rows))

	lines, err := b.effects(ctx)
	if err != nil {
		return err
	}
	open, err := fault.Unfinished(b.journal)
	for _, e := range open {
		lines = append(lines, fmt.Sprintf("since %s: %s", e.Wall.Format(time.TimeOnly), humanize.Fault(fmt.Sprint(e.Fault))))
	}
	for _, line := range lines {
		fmt.Fprintln(b.stdout, line)
	}
	return err
}

// effects says for each link what the faults in force have done so far.
func (b *Project) effects(ctx context.Context) (lines []string, err error) {
	kept, err := b.cluster.Kept(ctx)
	if err != nil {
		return nil, err
	}
	for link, passed := range kept {
		lines = append(lines, fmt.Sprintf("degraded %s → %s: %s", link.From, link.To, fault.Effects(passed)))
	}
	rules, err := b.cluster.Rules(ctx)
	for link, packets := range rules {
		lines = append(lines, fmt.Sprintf("blocked %s → %s: %s dropped", link.From, link.To, humanize.Count(int(packets), "packet")))
	}
	slices.Sort(lines)
	return lines, err
}

// HealAll heals the faults in the journals of all projects, if `run` is empty or is the run id of the directory by-hand. With the run id
// of a project (see compose.ManualRun), HealAll heals only this project. If a heal fails, HealAll continues with the next project.
// Faults of projects that no longer exist count as healed. If there is a journal for `run`, `found` is true.
func HealAll(ctx context.Context, stdout io.Writer, out, run string) (found bool, err error) {
	journals, err := filepath.Glob(filepath.Join(out, "by-hand", "*.jsonl"))
	if err != nil {
		return false, err
	}

	var errs []error
	for _, path := range journals {
		name := strings.TrimSuffix(filepath.Base(path), ".jsonl")
		if !slices.Contains([]string{"", compose.ManualRun(name), harness.RunID(filepath.Dir(path))}, run) {
			continue
		}
		found = true
		open, err := fault.Unfinished(path)
		if err != nil || len(open) == 0 {
			errs = append(errs, err)
			continue
		}

		b, err := Open(ctx, stdout, name, out, raftkv.DefaultImage)
		if errors.Is(err, docker.ErrNoContainers) {
			fmt.Fprintf(stdout, "%s: the project no longer exists\n", name)
			errs = append(errs, fault.CloseIntents(path, open))
			continue
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s not healed: %w", name, humanize.Count(len(open), "fault"), err))
			continue
		}

		fmt.Fprintf(stdout, "%s: ", name)
		if err := b.Heal(ctx); err != nil {
			fmt.Fprintln(stdout, "not healed")
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		b.Close()
	}
	return found, errors.Join(errs...)
}
