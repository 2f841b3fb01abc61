package swarm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Run is a drawn run.
type Run struct {
	Schedule schedule.Schedule
	About    string       // its title, such as "random faults, catching up (pause): kill, command"
	Aims     []fault.Kind // the types that a random run was drawn to have
	Extremes []string     // of a run that DrawExtremes has drawn: one for each line, which may be empty

	closes bool // the last event is the closing restart
}

// draft is a timed run while it is drawn.
type draft struct {
	*Space
	cluster
	rule stateRule
	r    *rand.Rand
	// variety decides what any run can have, whatever its state, so that these choices do not change the strikes of other runs.
	variety *rand.Rand

	// The few templates that this run uses.
	setup     []fault.Fault // lead into the state
	dangerous []fault.Fault // of one type in stateRule.dangerous
	aimed     []fault.Fault // of the type whose turn it is

	besideStorms bool          // see aims.go
	length       time.Duration // planned time of the faults
	fixedNode    string        // is in the state in all attempts, so that harm adds up at one node; empty if each attempt has its own
	flood        bool          // see attempt.receiving
	waitsLong    bool          // before the closing restart
	stopsWrites  bool          // before the strikes
	hasReaders   bool          // some clients only read or watch
	absence      fault.Fault   // keeps a minority away during all attempts; zero in most runs

	plan   schedule.Schedule
	struck []fault.Kind // the types of the strikes in the plan
}

func (s *Space) newDraft(seed uint64, c cluster, state State) *draft {
	return &draft{
		Space:   s,
		cluster: c,
		rule:    ruleOf(state),
		r:       schedule.Random(seed, runStream),
		variety: schedule.Random(seed, varietyStream),
		length:  s.Length,
		plan:    schedule.Schedule{Seed: seed},
	}
}

// DrawTimed returns a run whose faults are lines of the schedule, which need no leader. The comment of the package lists its steps.
func (s *Space) DrawTimed(seed uint64) Run {
	state := s.nextState(seed)
	d := s.newDraft(seed, s.clusters[0], state)
	d.besideStorms = s.DrawsStorms()

	needsOldData := state == Damaged
	isLongRun := seed%5 == 0
	if s.Brief && !isLongRun && !needsOldData {
		d.length /= 3
	}

	other := pick(d.r, s.clusters)
	if oneIn(d.r, 2) && slices.Contains(other.states, state) {
		d.cluster = other
	}

	aim := d.nextAim()
	d.chooseTemplates(aim)
	if d.besideStorms {
		d.narrowTemplates()
	}
	d.flood = state == Receiving && (oneIn(d.r, 4) || d.besideStorms)
	d.fixedNode = d.chooseFixedNode()
	d.plan.Workload = d.chooseWorkload()
	d.plan.Settings = s.drawSettings(seed)
	d.chooseVariety()

	run := d.finish()
	run.Aims = []fault.Kind{aim}
	return run
}

// chooseTemplates chooses those of the aimed strike, of a dangerous one, and of the setup.
func (d *draft) chooseTemplates(aimed fault.Kind) {
	d.aimed = d.chooseFew(d.templates[aimed], false)

	dangerous := where(d.rule.dangerous, d.has)
	if len(dangerous) > 0 {
		d.dangerous = d.chooseFew(d.templates[pick(d.r, dangerous)], d.rule.onDisk)
	}

	if d.rule.isSetup != nil {
		kind := pick(d.r, d.setupKinds(d.rule))
		d.setup = d.chooseFew(where(d.templates[kind], d.rule.isSetup), false)
	}
	if d.rule.state == Damaged { // the load depends on the files that the template names
		d.setup = d.setup[:1]
	}
}

// chooseFew selects one to three templates. If `onDisk` is true, most of them wait for a call of the file system.
func (d *draft) chooseFew(templates []fault.Fault, onDisk bool) (chosen []fault.Fault) {
	atCalls := where(templates, waitsForCall)
	for range 1 + d.r.IntN(3) {
		from := templates
		if onDisk && len(atCalls) > 0 && !oneIn(d.r, 4) {
			from = atCalls
		}
		chosen = append(chosen, pick(d.r, from))
	}
	return chosen
}

// chooseFixedNode returns a node for each run whose harm can add up on a disk, and for some others.
func (d *draft) chooseFixedNode() string {
	if !d.canName() {
		return ""
	}

	addsUp := slices.ContainsFunc(d.kinds(), damages) || slices.ContainsFunc(slices.Concat(d.dangerous, d.aimed), tears)
	if !addsUp && (d.rule.state == Slowed || !oneIn(d.r, 5)) {
		return ""
	}
	return pick(d.r, d.nodes)
}

// chooseVariety decides what the run has beside its strikes.
func (d *draft) chooseVariety() {
	if !d.besideStorms { // whose calms have the bare majorities and the long waits
		d.absence = d.chooseAbsence()
		d.waitsLong = d.drawsLongWait() && !d.hasAbsence() // an absence has its own wait
	}
	d.stopsWrites = oneIn(d.variety, 3) && (!d.besideStorms || d.rule.state != InCommand)
	d.hasReaders = oneIn(d.variety, 3) && !d.flood
}

// canName reports whether faults can name their nodes. After a change of the members, a name may be gone.
func (d *draft) canName() bool {
	losesNames := func(kind fault.Kind) bool { return changesMembers(kind) && kind != fault.Leave }
	return !d.Nameless && len(d.nodes) >= 3 && !slices.ContainsFunc(d.kinds(), losesNames)
}

// chosen returns the templates of the run, and first those of the setup.
func (d *draft) chosen() []fault.Fault { return slices.Concat(d.setup, d.dangerous, d.aimed) }

// kinds returns the types of the chosen templates.
func (d *draft) kinds() []fault.Kind { return kindsOf(d.chosen()) }

func kindsOf(faults []fault.Fault) (kinds []fault.Kind) {
	for _, f := range faults {
		kinds = sets.With(kinds, f.Kind)
	}
	return kinds
}

// leasesEnd is the further quiet time of a run with leases. Each election can begin all leases anew, and the checker must see one end.
const leasesEnd = 3 * time.Second

// finish draws the attempts, the load and the background, and adds the closing restart.
func (d *draft) finish() Run {
	if d.Resizes {
		d.plan.Nodes = len(d.nodes)
	}

	d.fill()
	title := d.title()
	if d.addAbsence() {
		title += fmt.Sprintf("; %s away", d.absence.Target)
	}

	d.plan.Load = d.drawLoad()
	d.addBackground()
	d.plan.Load = d.withFixedValues(d.plan.Load)
	if d.hasReaders && d.plan.Load.Readers == 0 {
		d.plan.Load.Readers = d.plan.Load.Clients / 3
	}

	closes := d.addClosingRestart()
	if d.plan.Workload == "lease" {
		d.plan.End += leasesEnd
	}
	return Run{Schedule: d.OnPromisedDisk(d.plan), About: title, closes: closes}
}

// title names the state, the type of its setup, the strikes, and an unusual workload. It names no fault that the plan lacks.
func (d *draft) title() string {
	title := "random faults"
	if d.rule.state != Plain {
		title += ", " + string(d.rule.state)
	}

	stateNamesSetup := d.rule.state == InCommand
	if len(d.setup) > 0 && !stateNamesSetup && d.plans(d.setup[0].Kind) {
		title += fmt.Sprintf(" (%s)", humanize.Fault(string(d.setup[0].Kind)))
	}

	chosen := kindsOf(slices.Concat(d.dangerous, d.aimed))
	title += ": " + humanize.Faults(sets.Intersect(chosen, d.struck))

	if slices.Index(d.Workloads, d.plan.Workload) > 0 {
		title += "; " + d.plan.Workload
	}
	return title
}

// plans reports whether the plan has a fault of the type, apart from the background.
func (d *draft) plans(kind fault.Kind) bool {
	return slices.ContainsFunc(d.plan.Events, func(e schedule.Event) bool { return e.Fault.Kind == kind && !Background(e) })
}
