package launch

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/promise"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
)

// Flags is the command line of `raftlab run`.
type Flags struct {
	Request
	// These flags say how often the command executes a plan. A Plan does not contain them.
	Count, Parallel   int
	UntilFail, DryRun bool

	Set      *pflag.FlagSet // writes to the value that NewFlags has returned, and not to copies
	Sections []Section      // every flag is in one section
	nodes    string         // value of --nodes: a number, or names of services
}

// Section is a part of the help text.
type Section struct {
	Title string
	Flags *pflag.FlagSet
}

// NewFlags returns the flags with their default values.
func NewFlags() *Flags {
	f := &Flags{Set: newFlagSet()}
	f.section("Common flags", f.registerCommon)
	f.section("Applications", f.registerApplications)
	f.section("Clients", f.registerClients)
	f.section("Several runs", f.registerRepeats)
	f.section("Nodes", f.registerNodes)
	for _, b := range backends {
		f.section(b.title(), func(s *pflag.FlagSet) { b.register(f, s) })
	}
	f.section("Limits", f.registerLimits)
	return f
}

func newFlagSet() *pflag.FlagSet {
	s := pflag.NewFlagSet("raftlab run", pflag.ContinueOnError)
	s.SortFlags = false
	return s
}

func (f *Flags) section(title string, register func(*pflag.FlagSet)) {
	s := newFlagSet()
	register(s)
	f.Set.AddFlagSet(s)
	f.Sections = append(f.Sections, Section{title, s})
}

func (f *Flags) registerCommon(s *pflag.FlagSet) {
	s.StringVar(&f.Seed, "seed", "",
		"seed for the faults, their targets and the operations (default: random, and printed)")
	s.StringVar(&f.System, "system", raftd.name,
		"system to test: a compose file or its directory, such as ., or a name from raftlab list systems, "+
			"such as raftd or etcd; separate several with commas")
	s.StringVar(&f.Workload, "workload", workload.All()[0].Name, "what clients do: "+strings.Join(WorkloadNames(), ", "))
	s.StringVar(&f.nodes, "nodes", "5",
		"number of nodes; with --compose or --project: the services that form the cluster, such as db1,db2,db3 or db*")
	s.StringVar(&f.NotPromised, "not-promised", "",
		"guarantees that the system doesn't make, which a hunt skips: "+
			strings.Join(promise.Names(), ", ")+", fault types, or none")
	s.StringVar(&f.Faults, "faults", "",
		"inject these faults at random instead of running a scenario, for example 'partition,kill leader,delay all delay=80ms'")
	s.DurationVar(&f.For, "for", time.Minute, "how long to inject random faults: those in --faults, or else those of the default scenario")
	s.StringVar(&f.ScheduleFile, "schedule", "",
		"run the schedule in this file instead of a scenario, or every *.txt in this directory; --dry-run prints an example")
	s.IntVar(&f.Count, "count", 1, "number of runs per scenario, each with a new seed unless --seed is set")
	s.StringVar(&f.Out, "out", "runs", "parent directory for run directories")
	s.BoolVar(&f.DryRun, "dry-run", false, "print the schedule without building or running anything")
}

func (f *Flags) registerApplications(s *pflag.FlagSet) {
	s.StringVar(&f.Probe, "probe", "", "`paths` to probe on published ports instead of /, such as api=/health,api:9229=none")
	s.Var(&list{to: &f.Outside}, "outside", "`services` that are mocks: their connections get faults, but they are never stopped or checked")
	s.DurationVar(&f.StartWithin, "start-within", 0, "how long to wait at startup for ports, health checks and jobs (default 2m)")
	s.Var((*size)(&f.CopyMax), "copy-max", "size limit for the writable mounts that each run copies, such as 2GiB (default 512MiB)")
	s.StringVar(&f.Baseline, "baseline", "",
		"use this baseline.json `file` from a hunt instead of measuring a baseline first")
}

func (f *Flags) registerClients(s *pflag.FlagSet) {
	s.StringVar(&f.Client, "client", "", "client program, in any language (see raftlab help client)")
	s.StringVar(&f.Functions, "functions", "",
		"operations that the client program supports, such as get,put (default: all of the workload's)")
	s.StringVar(&f.ClientCommands, "client-commands", "",
		"admin commands that the client program supports, such as compact,transfer,add,remove,member,learner")
	s.StringVar(&f.LeaderLog, "leader-log", "", "for a client without status: regexp `pattern` for the line that a node "+
		"logs when it becomes leader; none disables leader detection (default: common phrases, or else the node that accepts writes)")
	s.StringVar(&f.Model, "model", "", "consistency model, if reads may be stale: eventual-registers, eventual-set, or another "+
		"raftlab check model; also selects the workload")
	s.StringVar(&f.Level, "level", "",
		"transaction isolation level that the system guarantees, such as snapshot-isolation (default strict-serializable)")
	s.IntVar(&f.Clients, "clients", 0,
		"number of clients (default 10; some scenarios have other defaults for --clients, --keys and --rate, but not with --client)")
	s.DurationVar(&f.OperationTimeout, "operation-timeout", 0,
		"timeout for one operation, including the client's own retries (default 1s)")
	s.IntVar(&f.Keys, "keys", 0, "number of active keys (default 10)")
	s.Float64Var(&f.Rate, "rate", 0, "operations per second across all clients (default 100)")
	s.IntVar(&f.AtLeader, "at-leader", 0,
		"number of clients that send every operation to the leader, even while it is isolated or paused "+
			"(default: depends on the scenario)")
	s.Var((*size)(&f.ValueSize), "value-size",
		"pad the values that clients write into registers or feeds to this size, such as 4KiB; "+
			"the history omits the padding")
}

func (f *Flags) registerRepeats(s *pflag.FlagSet) {
	s.BoolVar(&f.UntilFail, "until-fail", false, "stop starting runs after the first failure")
	s.IntVar(&f.Parallel, "parallel", 1,
		"number of runs to execute in parallel; 0 picks a number from the cores and the current load")
}

func (f *Flags) registerNodes(s *pflag.FlagSet) {
	s.StringVar(&f.Backend, "backend", auto, "where the nodes run: "+strings.Join(BackendNames(), ", "))
	s.StringVar(&f.Mutant, "mutant", "", "plant this bug in raftd to see whether the run catches it (see raftlab list bugs)")
	s.StringVar(&f.TokenFile, "token-file", "", "file with the token that raftd requires (default: $RAFTLAB_TOKEN)")
}

func (f *Flags) registerLimits(s *pflag.FlagSet) {
	s.StringVar(&f.Promised, "promised", "",
		"situations in which an outage is a FAIL rather than a warning, even though plain Raft may be unavailable: "+
			strings.Join(humanize.Strings(liveness.Promises), ", ")+", all, none, or fault types; "+
			promise.PosixDisks+" also turns a hunt's warning about a missing directory fsync into a FAIL")
	s.StringVar(&f.Exits, "exits", "",
		"regexp `pattern` for the last log line of a node or service that exits on purpose; the lab restarts such a node")
	s.StringVar(&f.Harmless, "harmless", "",
		"regexp `pattern` for harmless log lines that look like a panic or a failed assertion")
	s.BoolVar(&f.Autopilot, "autopilot", false,
		"the store drops and adds voters by itself, so a stall that lasts until an absent voter returns is only a warning")
	s.BoolVar(&f.KeepGoing, "keep-going", false,
		"don't stop a cluster run early when it fails; implied in a hunt with known findings, or if availability isn't guaranteed")
	s.DurationVar(&f.Bounds.Leader, "leader-within", 0,
		"FAIL if a connected majority has no leader for longer than this; "+
			"--recovery is added after a loss of quorum (default: 10s, or three times the declared or measured election time if that is longer)")
	s.DurationVar(&f.Bounds.Client, "served-within", 0,
		"FAIL if a majority is connected, but no write, no read, or no operation of a client that tries every node succeeds "+
			"for longer than this (default: --leader-within plus 2s for each node, but at least three times --recovery; "+
			"longer if --rate makes each client pause for more than 1s between operations)")
	s.DurationVar(&f.Bounds.Converge, "converge-within", 0,
		"FAIL if the services don't recover, or the nodes don't converge, within this time after a heal, "+
			"or if a connected, lagging follower applies nothing for this long "+
			"(default 30s; with an eventual --model, 5m while their reads differ)")
	s.IntVar(&f.Bounds.Terms, "terms-max", 0,
		"FAIL if more new terms than this begin during a fault in which the leader can still reach a majority (default 5)")
	s.DurationVar(&f.Pace.Election, "election", 0,
		"how long a leader election takes; faults and deadlines scale with it (default: declared by the system, or measured)")
	s.DurationVar(&f.Pace.Recovery, "recovery", 0,
		"how long a restarted node takes to become ready (default: declared by the system, or measured)")
	s.BoolVar(&f.Pace.NoFailover, "no-failover", false,
		"the system has no failover, so an outage while the leader is down is not a FAIL")
}

// given reports whether the user has set the flag, or the folder that --system names. A copy of the flag, such as that of cobra,
// counts too.
func (f *Flags) given(flag string) bool { return f.Set.Changed(flag) }

// Plan checks how the flags combine, and resolves them. If --system names a folder, the compose file there sets the flags that the user has
// not set. Plan changes nothing, so a command can set Scenario or System in a copy of the flags for each of its runs. Without a
// Scenario, a ScheduleFile or Faults, the schedule is that of the folder, or else the scenario default.
func (f Flags) Plan() (_ *Plan, err error) {
	if f.filesAreSystem() {
		f.System, err = systemOfFiles(f.Compose)
		if err != nil {
			return nil, err
		}
	}
	if f.given("system") {
		f.System = typedSystem(f.System)
	}
	a, err := findAdapter(f.System)
	if err != nil {
		return nil, err
	}
	f.System = a.name
	isRaftd := a.folder != nil && f.Client == "" && isRaftdCluster(a.folder, f.Profile)
	if a.folder != nil {
		typed := f.Set
		values := a.folder.Values() // `over` removes the fields that do not count
		isField := func(flag string) bool { return values[flag] != "" && !typed.Changed(flag) }
		defer func() { err = a.nameField(err, isField) }()

		if isRaftd {
			f.System = raftd.name
		}
		f, err = f.over(values)
		if err == nil && isRaftd {
			err = checkRaftdSection(a.folder, f)
		}
		if err != nil {
			return nil, err
		}
	}

	b, err := f.chooseBackend()
	if err == nil {
		err = cmp.Or(f.checkValues(), f.checkParallel(b), b.checkFlags(&f))
	}
	if err != nil {
		return nil, err
	}

	f.Scenario = cmp.Or(f.Scenario, "default")
	f.ExactAtLeader = f.given("at-leader")
	f.ExactValueSize = f.given("value-size")
	f.ExactWorkload = f.given("workload")
	f.ExactNodes = f.given("nodes")
	if f.given("for") && f.Faults == "" {
		f.Faults, err = f.defaultFaults()
		if err != nil {
			return nil, err
		}
	}

	p, err := Resolve(f.Request)
	if err == nil && isRaftd {
		p.project.section = a.folder // with its variant
	}
	return p, err
}

// defaultFaults returns the faults that the scenario default has on this system, as a value of --faults.
func (f Flags) defaultFaults() (string, error) {
	if f.Scenario != "default" || f.ScheduleFile != "" {
		return "", usage("--for sets the length of a run with random faults; a scenario or a schedule file has its own length")
	}
	p, err := Resolve(f.Request)
	if err != nil {
		return "", err
	}

	var faults []string
	for _, e := range p.Schedule.Events {
		faults = sets.With(faults, humanize.Fault(e.Fault.String()))
	}
	return strings.Join(faults, ","), nil
}

// ConvergeMax limits --converge-within. In virtual time, a long wait tells a slow recovery from none.
const ConvergeMax = 24 * time.Hour

// checkValues refuses the values that Settings would take for "not set", and wrong values of the flags that are no settings.
func (f *Flags) checkValues() error {
	for _, limit := range []struct {
		flag string
		time.Duration
	}{
		{"leader-within", f.Bounds.Leader}, {"served-within", f.Bounds.Client}, {"converge-within", f.Bounds.Converge},
		{"election", f.Pace.Election}, {"recovery", f.Pace.Recovery}, {"operation-timeout", f.OperationTimeout},
		{"start-within", f.StartWithin},
	} {
		longest := time.Hour
		if limit.flag == "converge-within" {
			longest = ConvergeMax
		}

		if f.given(limit.flag) {
			if err := Within(limit.flag, limit.Duration, time.Millisecond, longest); err != nil {
				return err
			}
		}
	}
	return cmp.Or(f.checkLoad(f.given), Within("count", f.Count, 1, CountMax), Within("parallel", f.Parallel, 0, CountMax))
}

func (f *Flags) checkParallel(b backend) error {
	if f.Parallel > 1 && b.owner() != "" {
		return usage("--parallel %d won't work, because all runs share the same nodes; use --parallel 1", f.Parallel)
	}
	return nil
}

// size is a flag for a number of bytes.
type size int

func (s *size) String() string {
	if *s == 0 {
		return "0"
	}
	return humanize.Size(uint64(*s))
}
func (*size) Type() string { return "size" }

func (s *size) Set(text string) error {
	bytes, ok := humanize.ParseSize(text)
	if !ok {
		return errors.New("not a size such as 4KiB")
	}
	*s = size(bytes)
	return nil
}

// list is a flag that can be repeated.
type list struct {
	to        *string
	separator string // default: a comma
	set       bool
}

// Repeatable reports whether the values of a flag add up.
func Repeatable(f *pflag.Flag) bool {
	_, isList := f.Value.(*list)
	_, isSlice := f.Value.(pflag.SliceValue)
	return isList || isSlice
}

func (l *list) String() string {
	if l.to == nil { // pflag calls String on a zero value
		return ""
	}
	return *l.to
}
func (*list) Type() string { return "string" }

func (l *list) Set(text string) error {
	if l.set && text != "" {
		text = *l.to + cmp.Or(l.separator, ",") + text
	}
	*l.to = text
	l.set = true
	return nil
}
