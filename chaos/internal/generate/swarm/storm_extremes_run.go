package swarm

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/schedule"
)

// This file puts the rounds of the extremes together to runs, and says which of them a subject cannot have.

// extremeRuns has the rounds of the runs that take turns. One start of a cluster serves several extremes. A round that may leave fewer
// voters comes late, and a backlog needs a load of its own.
var extremeRuns = [][]extreme{
	{youngCluster, openWrites, twoSnapshots, mildSlowness, twoChanges, lastChange},
	{backlog, backlog},
	{youngCluster, posixDisk, openWrites, twoSnapshots, faultyMentor, twoChanges, oneLearner},
	{youngCluster, mildSlowness, twoSnapshots, openWrites, twoChanges, oneVoter},
}

// backlogLoad lets one step write about 1.5 MiB. That is more than the 1 MiB to which etcd and raftd limit one batch of entries.
var backlogLoad = schedule.Load{Clients: 36, Keys: 16, Rate: 40, Calm: 20, ValueSize: BacklogValueSize}

// BacklogValueSize is the size of the largest values that a hunt writes.
const BacklogValueSize = 64 << 10

// NeverDrawn says what no hunt of a cluster tries by itself. A schedule can have the first three.
const NeverDrawn = "values above 64 KiB, or more than a few MiB of state; " +
	"links or disks so slow that plain Raft may stall, while the cluster must serve; more than five voters, unless the project has them; " +
	"faults before the first election; Byzantine nodes"

func allExtremes() (all []extreme) {
	for _, e := range slices.Concat(extremeRuns...) {
		if !slices.ContainsFunc(all, e.is) {
			all = append(all, e)
		}
	}
	return all
}

func (e extreme) is(other extreme) bool { return e.name == other.name }

// Extremes returns the names of those that the subject can have.
func (s *Space) Extremes() (names []string) {
	if !s.DrawsStorms() {
		return nil
	}

	d := s.newExtremeDraft(0)
	for _, e := range allExtremes() {
		if d.lacks(e) == "" {
			names = append(names, e.name)
		}
	}
	return names
}

// extremeGaps returns the extremes that the subject cannot have, grouped by the reason.
func (s *Space) extremeGaps() (gaps []scope.Gap) {
	lacks := func(extreme) string {
		return cmp.Or(s.unfit(scenarios.OfPlans("serve:all"), s.Clusters[0]), "needs a fault that can overlap with others")
	}
	if s.HasStorms() {
		lacks = s.newExtremeDraft(0).lacks
	}

	for _, e := range allExtremes() {
		why := lacks(e)
		if i := slices.IndexFunc(gaps, func(gap scope.Gap) bool { return gap.Why == why }); i >= 0 {
			gaps[i].What += "; " + e.name
		} else if why != "" {
			gaps = append(gaps, scope.Gap{What: e.name, Why: why})
		}
	}
	return gaps
}

// newExtremeDraft takes the smallest cluster, which has the shortest way to one voter.
func (s *Space) newExtremeDraft(seed uint64) *stormDraft {
	d := s.newStormDraft(seed)
	d.useCluster(s.stormClusters()[0])
	d.workload = cmp.Or(s.Workloads...)
	if slices.Contains(s.Workloads, "registers") {
		d.workload = "registers"
	}
	return d
}

// lacks returns why the subject cannot have an extreme, or an empty string.
func (d *stormDraft) lacks(e extreme) string {
	for _, group := range e.needs {
		if !slices.ContainsFunc(group, d.allowsInStorm) {
			return cmp.Or(d.unfit(sampleOf(group[0]), d.nodes), "the store or its workload cannot have "+humanize.List(humanize.Strings(kindsIn(group[0]))))
		}
	}

	switch {
	case slices.ContainsFunc([]extreme{lastChange, oneVoter, oneLearner}, e.is) && len(d.nodes) > 5:
		return "a scenario can name only five nodes"
	case e.is(backlog) && !d.directsClients():
		return "needs the workload registers, whose values can be large"
	case e.is(backlog) && (d.SmallBacklog || d.withFixedValues(d.bearable(backlogLoad)).ValueSize < BacklogValueSize):
		return "needs values of 64 KiB"
	case e.is(posixDisk) && slices.Contains(d.NotPromised, promise.PosixDisks):
		return scope.NotPromised + promise.PosixDisks
	case e.is(posixDisk) && d.JournalsNames && !d.Virtual && !d.PromisesPosixDisks:
		return "only virtual time can tell whether a failure needs this disk; to test it anyway, use --promised " + promise.PosixDisks
	}
	return ""
}

// ExtremesSeed returns the seed for the nth run with extremes in a hunt: see ScenarioSeed.
func ExtremesSeed(first uint64, nth int) uint64 { return first + 2_000_000 + uint64(nth) }

// DrawExtremes returns the nth run of a hunt that consists of extremes. It needs DrawsStorms.
func (s *Space) DrawExtremes(seed uint64, nth int) Run {
	d := s.newExtremeDraft(seed)
	rounds := d.extremesOfRun(nth)
	d.load = d.loadFor(rounds[0])

	fitting := d.fittingIngredients()
	plans := d.measuringRound()
	names := make([]string, len(plans))
	for _, e := range rounds {
		d.beginRound(fitting, nil)
		plans = append(plans, strings.Join(e.draw(d), ","))
		names = append(names, e.name)
	}

	run := d.runOfPlans(plans, seed)
	run.Extremes = names
	run.About = "random faults, in extreme conditions"
	if d.JournalsNames && slices.ContainsFunc(rounds, posixDisk.is) {
		run.Schedule = OnDisk(run.Schedule, fault.PosixNames)
	}
	return run
}

// extremesOfRun skips the runs of which nothing fits. A young cluster always does. Where time is costly, each run has one round.
func (d *stormDraft) extremesOfRun(nth int) []extreme {
	fits := func(e extreme) bool {
		isPointless := e.is(posixDisk) && d.NeedsJournal || e.is(twoSnapshots) && !d.ShowsSnapshots
		return d.lacks(e) == "" && !isPointless
	}
	if !d.Virtual || d.Costly {
		all := where(allExtremes(), fits)
		return []extreme{all[nth%len(all)]}
	}

	runs := where(extremeRuns, func(rounds []extreme) bool { return slices.ContainsFunc(rounds, fits) })
	return where(runs[nth%len(runs)], fits)
}

// loadFor returns the load of a run that begins with this extreme. A low rate keeps the log short during the warm-up.
func (d *stormDraft) loadFor(first extreme) schedule.Load {
	if first.is(backlog) {
		return backlogLoad
	}

	load := d.drawLoad()
	if first.is(youngCluster) && d.directsClients() {
		load.Rate = 40
		load.Calm = 20
	}
	return load
}

// OnDisk returns the schedule with this value of the parameter `names` for the power cuts of all its chains. An empty value is the default.
func OnDisk(run schedule.Schedule, names string) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		if e.Fault.Kind == fault.Chain {
			run.Events[i].Fault = e.Fault.WithNames(names)
		}
	}
	return run
}

// OnPromisedDisk returns the schedule with a disk like ext4, if its power cuts would get the disk of POSIX by default, and the system
// does not promise to survive that.
func (s *Space) OnPromisedDisk(run schedule.Schedule) schedule.Schedule {
	if s.JournalsNames || !slices.Contains(s.NotPromised, promise.PosixDisks) {
		return run
	}

	cutsPower := func(f fault.Fault) bool { return f.Kind == fault.PowerCut }
	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		if slices.ContainsFunc(e.Fault.Planned(), cutsPower) {
			run.Events[i].Fault = e.Fault.WithNames("journal")
		}
	}
	return run
}

// HasPosixDisk reports whether a power cut of the schedule asks for the disk that keeps no name without an fsync of its directory.
func HasPosixDisk(run schedule.Schedule) bool {
	return slices.ContainsFunc(run.Planned(), promise.NeedsPosixDisk)
}
