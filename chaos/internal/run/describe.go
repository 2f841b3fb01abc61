package run

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/models"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file describes a test in its history and its record, so that the checks can run again on the run directory alone. It only reads
// the parts of the run.

// header returns the first line of the history.
func (t *Test) header(o *live.Observer) linearizability.Header {
	meta := map[string]string{"scenario": t.Scenario, "system": o.System.Name(), "backend": o.Cluster.Backend()}
	if t.Workload.Level != "" {
		meta["level"] = t.Workload.Level
	}

	switch {
	case t.Workload.Promise != "":
		meta[models.ModelNote] = t.Workload.Promise
	case t.Workload.Name == "counter": // its functions are those of a set
		meta[models.ModelNote] = t.Workload.Name
	}
	if models.IsEventual(t.Workload.Promise) {
		converge := o.Pace.Bounds().Converge
		meta[models.WaitNote] = converge.String()
		meta[models.AgreeNote] = cmp.Or(t.Bounds.Converge, max(agreeDefault, converge)).String()
	}

	changesTimers := func(f fault.Fault) bool { return f.Kind == fault.ClockJump || f.Kind == fault.ClockRate }
	// A lock that the lab builds from registers expires by the clock of the lab.
	usesOwnTimers := t.Workload.Apply == nil || slices.Contains(harness.Kinds(o.System), workload.Acquire)
	if slices.ContainsFunc(t.Schedule.Planned(), changesTimers) && usesOwnTimers {
		meta["timers"] = "changed" // see judge.WithHeader
	}
	return linearizability.Header{Seed: int64(t.Schedule.Seed), Meta: meta}
}

// agreeDefault is the time that the nodes of an eventually consistent store get if they disagree. Gossip can be slow: a node of Alertmanager
// exchanges its whole state with one random peer each minute, and three nodes can need several rounds. Nodes that agree have nothing to
// exchange, so they get only Bounds.Converge.
const agreeDefault = 5 * time.Minute

// describe completes the record of a run that has ended with its options, its cluster and its limits.
func (t *Test) describe(r *record.Record, o *live.Observer, driver *clients.Driver) {
	r.Took = time.Since(driver.Began)
	r.Started = t.Began.UTC().Truncate(time.Second)
	r.Scenario = t.Scenario
	r.System = o.System.Name()
	r.About = t.About
	r.Limits = t.Limits
	r.Commands = o.Commands.Record()
	r.Addresses = map[string]string{}
	r.Digest, _ = record.Digest(t.Dir.Dir()) // the check "records" reports an unreadable history

	r.Verdict = verdict.Unknown
	r.ExitCode = verdict.ExitUnknown
	r.Reason = "the run has not been checked yet"

	r.Seed = t.Schedule.Seed
	r.Schedule = strings.Split(strings.TrimSpace(t.Schedule.String()), "\n")
	r.Planned = sets.Map(t.Schedule.Events, schedule.Event.String)

	t.describeRules(r, o, driver)
	if o.Cluster != nil {
		describeCluster(r, o.Cluster, o.Zero)
	}
}

// describeRules adds what the checks must know about the test. It is safe to call during the run.
func (t *Test) describeRules(r *record.Record, o *live.Observer, driver *clients.Driver) {
	r.Workload = t.Workload
	r.WorkloadName = t.Workload.Name
	r.Emulated = !isApplication(o.System) && loadgen.Emulates(o.System, t.Workload)
	r.Level = t.Workload.Level
	r.Model = t.Workload.Promise
	r.Functions = driver.Prepared.Functions
	r.Declared = declaredFunctions(o.System)
	r.OperationTimeout = t.OperationTimeout
	for i := t.AtLeader; i < t.Clients; i++ {
		if loadgen.FailsOver(i, t.Clients) {
			r.TryAll = append(r.TryAll, i)
		}
	}

	timing := o.Pace
	r.Interval = timing.Interval
	r.HasFailover = timing.Declared.Election > 0
	r.NoFailover = timing.Declared.NoFailover
	r.Election = timing.Election()
	r.Unmeasured = r.Election == 0 && t.Bounds.Leader == 0 && t.Bounds.Client == 0
	r.FirstElection = timing.FirstElection
	r.SlowStart = timing.SlowStart()

	r.NoMonitor, r.NoState = o.Unreported()
	r.Tolerated = t.tolerated()
	if s, ok := o.System.(control.Guarantor); ok { // not unwrapped, because other clients do not mark their failures
		r.Guarantees = s.Guarantees()
	}
	r.Members = o.Roster().Record()
	r.Autopilot = t.Autopilot
	r.Harmless, _ = t.harmlessLines() // checkOptions has reported the error
	if o.Cluster != nil {
		r.Nodes = o.Nodes()
		r.Services = control.Services(o.Cluster)
		r.Bounds = timing.Bounds()
		r.Recovery = timing.Declared.Recovery
	}
}

// declaredFunctions returns the functions that a client program says it has, or nil for another adapter.
func declaredFunctions(system harness.System) []string {
	if _, isProgram := harness.Capability[clients.Program](system); !isProgram {
		return nil
	}

	names := humanize.Strings(harness.Kinds(system))
	if _, hasStatus := harness.Capability[*program.LeaderSystem](system); hasStatus {
		names = sets.With(names, "status")
	}
	return names
}

// tolerated returns the situations in which an outage is only a warning: those for which the system guarantees nothing, and whose faults
// the schedule doesn't name.
func (t *Test) tolerated() []string {
	words := t.Promised
	if s, ok := harness.Capability[interface{ Promised() []string }](t.System); ok {
		words = slices.Concat(words, s.Promised())
	}
	promised, _ := liveness.Parse(words...) // checkOptions reports the error

	named := sets.Except(t.Schedule.Tolerant().Tolerated, t.Schedule.Tolerated)
	return sets.Except(humanize.Strings(liveness.Promises), append(named, humanize.Strings(promised)...))
}

// describeCluster adds what the backend knows. `zero` is the start of the history, or the zero time if there is none.
func describeCluster(r *record.Record, tested harness.Cluster, zero time.Time) {
	r.Backend = tested.Backend()
	r.Unit = fault.DropUnit(tested)
	for _, node := range tested.Nodes() {
		r.Addresses[node.Name] = node.Address
	}

	if c, ok := tested.(control.Lenient); ok {
		r.Limits = sets.Union(r.Limits, c.Limits())
	}
	if c, ok := tested.(control.Exact); ok {
		r.Fingerprint = c.Fingerprint()
	}
	if c, ok := tested.(control.Timed); ok {
		r.Speed = new(c.Speed())
	}
	if c, ok := tested.(control.Forwarder); ok && !zero.IsZero() {
		r.Interruptions = c.Interruptions(zero)
	}
}
