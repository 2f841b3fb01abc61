// Package coverage has the checks that ask whether a run has tested anything: each fault must have evidence that it took effect, and
// clients must have exercised the store during it.
//
//	report := coverage.Exercised(rec, model) // UNKNOWN: no election during fault #1 (partition leader)
//
// These checks are about the test, not about the store. So they never fail: a run that could not have found a violation is UNKNOWN, and
// the reason says what it lacked. Package duty says during which faults the store could serve at all.
//
// Start with [Proven] for the evidence of faults, and with [Exercised] for the operations.
package coverage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/history/frequent"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// tally collects, fault by fault, what a run has covered and what it lacks.
type tally struct {
	rec     *record.Record
	model   *duty.Model
	load    []linearizability.Operation // in the order of loadgen.LoadByReturn
	calm    calm
	reads   map[string][]time.Duration // by node: when clients sent reads to it
	inForce []record.State             // while each fault was completely in force
	missing []string

	exempt            []string // faults during which no node could lead
	leaderUnreachable []string // faults during which clients could not reach the leader
	tolerated         []string // faults during which the store need not serve
	tooBrief          []string // faults that gave the store no time

	// The next fields count faults that were not exempt, successful operations and elections during them, and reads from old leaders.
	faults, served, stale int
	elected               []monitoring.Election
	ofPlans               int  // verified faults inside of plans, which `faults` leaves out
	fixed                 bool // the leader of the system may be fixed
}

// Exercised checks that the run could have found a violation. During each fault, clients must have completed an operation of
// each kind. If the fault stopped or isolated the leader, another node must have been elected. If the old leader was isolated or
// paused, a client must have sent a read to the old leader, because the old leader can return stale data.
//
// If the system does not report its leader, the faults that target the leader must have hit every node.
//
// Faults that left no majority are exempt, because no store can serve clients then. So are faults during which clients could not reach
// the leader, and no other node served them, and faults that gave the store no time. If all faults are exempt, clients must have
// completed operations of each kind before the first fault and after the last one.
func Exercised(rec *record.Record, model *duty.Model) check.Report {
	load := loadgen.LoadByReturn(rec.History.Operations)
	v := &tally{
		rec: rec, model: model, load: load,
		calm: withoutFault(rec.Faults, load), reads: readTimes(rec, load), inForce: duty.StatesIn(duty.InForce, rec.Faults),
	}
	v.missing = append(neverInjected(rec.Planned, rec.Faults), missedLeader(rec.Faults)...)
	v.examineFaults()

	c := check.Passing(len(load), v.looked())
	if v.faults == 0 && len(rec.Faults) > 0 {
		looked, absent := aroundFaults(rec.Functions, rec.Faults, load)
		c.Looked += looked
		v.missing = append(v.missing, absent...)
	}

	if rec.IsCalm() {
		ok, absent := okBetween(rec.Functions, 0, math.MaxInt64, load)
		c.Looked = fmt.Sprintf("%s; the schedule has no faults", humanize.Count(ok, "successful operation"))
		if len(absent) > 0 {
			v.missing = append(v.missing, "no successful "+humanize.List(absent))
		}
	} else if len(rec.Faults) == 0 {
		v.missing = append(v.missing, "no fault was injected")
	}

	reasons := slices.Concat(v.missing, leftOutByStore(rec, &c), droppedByStore(rec, &c), slowStart(rec, &c), unseenNewcomer(rec), neverSucceeded(rec))
	if len(reasons) > 0 {
		c = c.Inconclusive(strings.Join(reasons, "; "))
	}
	replacesLeader := model.HoldsElections || model.Timeline.ShowsFailover(rec.Observed)
	if v.fixed && !rec.NoFailover && !replacesLeader {
		c.Reason += declare.FixedLeaderAdvice
	}
	return c
}

// examineFaults notes for each fault why it is exempt, or what is missing during it.
func (v *tally) examineFaults() {
	states := duty.StatesIn(duty.UntilHeal, v.rec.Faults)
	reached := duty.StatesIn(duty.Unreached, v.rec.Faults)
	resent := duty.StatesIn(duty.BackingOff, v.rec.Faults)
	worst := v.model.StatesAtWorst()
	unpromised := v.model.Times(duty.Unpromised)
	shortOfVoters := v.model.Times(duty.ShortOfVoters)

	for _, f := range v.rec.Faults {
		name := fmt.Sprintf("#%d (%s)", f.Number, flat.Name(f))
		switch {
		case f.Fault.Directs():
			v.countPlan(f)
		case f.Evidence.Outcome != fault.Verified, record.IsIdle(f): // faultsProven reports a fault without evidence
		case !duty.CouldServe(f, states), !duty.CouldServe(f, resent) && v.unserved(f) != "":
			v.exempt = append(v.exempt, name)
		case !duty.CouldServe(f, reached) && v.unserved(f) != "":
			v.leaderUnreachable = append(v.leaderUnreachable, name)
		default:
			tried := *v // so that an exempt fault changes no count
			isLacking := len(tried.lacks(f)) > 0
			meets := func(i control.Interval) bool { return intervals.Overlap(i, control.Interval{From: f.From, To: f.To}) }
			if isLacking && slices.ContainsFunc(shortOfVoters, meets) {
				v.exempt = append(v.exempt, name)
				continue
			}
			if isLacking && slices.ContainsFunc(unpromised, meets) {
				v.tolerated = append(v.tolerated, name)
				continue
			}
			if isLacking && v.model.Hurried(f, worst) {
				v.tooBrief = append(v.tooBrief, fmt.Sprintf("#%d", f.Number))
				continue
			}
			for _, text := range v.lacks(f) {
				v.missing = append(v.missing, text+" during fault "+name)
			}
		}
	}
}

// countPlan counts the faults and operations of a plan. It requires nothing, because a plan sends its own operations, and its evidence
// says whether its situation arose.
func (v *tally) countPlan(f fault.Record) {
	for _, part := range v.model.Timeline.Listed {
		if part.Number == f.Number && part.Evidence.Outcome == fault.Verified {
			v.ofPlans++
		}
	}

	ok, _ := okBetween(v.rec.Functions, f.From, f.To, v.load)
	v.served += ok
}

// looked describes what examineFaults has found.
func (v *tally) looked() string {
	verified := v.model.Timeline.Verified()
	examined := v.faults + v.ofPlans
	faults := humanize.Count(verified, "fault")
	if examined < verified {
		faults = fmt.Sprintf("%d of %s", examined, faults)
	}

	text := fmt.Sprintf("%s, with %s", faults, humanize.Count(v.served, "successful operation"))
	if examined == 0 && verified > 0 {
		text = "no operation had to succeed during " + humanize.Count(verified, "fault")
	}

	switch {
	case v.rec.NoMonitor != "":
		text += "; elections are unknown"
	case len(v.elected) > 0:
		text += fmt.Sprintf(" and %d of the run's %s", len(v.elected), humanize.Count(len(v.rec.Observed.Elections), "election"))
	}
	if v.stale > 0 {
		text += fmt.Sprintf(", and %s from isolated, paused or removed leaders", humanize.Count(v.stale, "read"))
	}

	if len(v.exempt) > 0 {
		text += "; exempt because there was no quorum: " + strings.Join(v.exempt, ", ")
	}
	if len(v.leaderUnreachable) > 0 {
		text += "; exempt because clients could not reach the leader: " + strings.Join(v.leaderUnreachable, ", ")
	}
	if len(v.tolerated) > 0 {
		text += "; exempt because the store does not guarantee availability: " + strings.Join(v.tolerated, ", ")
	}
	if len(v.tooBrief) > 0 {
		text += "; exempt because they were brief, or other faults interfered: " + strings.Join(v.tooBrief, ", ")
	}
	return text
}

// unserved says which operations did not succeed often enough during a fault. It returns an empty string if clients were served.
func (v *tally) unserved(f fault.Record) string {
	ok, absent := okBetween(v.rec.Functions, max(f.From, f.InForce), f.To, v.load)
	if len(absent) > 0 {
		return "no successful " + humanize.List(absent)
	}
	return starved(f, v.rec.Faults, ok, v.calm)
}

// lacks adds a fault's operations and elections to the tally, and returns what should have happened during it but didn't.
func (v *tally) lacks(f fault.Record) (lacks []string) {
	v.faults++
	began := max(f.From, f.InForce)
	ok, _ := okBetween(v.rec.Functions, began, f.To, v.load)
	v.served += ok
	v.fixed = v.fixed || ok == 0
	if text := v.unserved(f); text != "" {
		lacks = append(lacks, text)
	}

	if !duty.ExpectsElection(f, v.inForce) {
		return lacks
	}
	elections := electionsIn(f, v.rec.Observed.Elections)
	v.elected = sets.Union(v.elected, elections)
	if len(elections) == 0 {
		v.fixed = true
		lacks = append(lacks, "no election")
	}

	if impact := f.Fault.Kind.Type().Impact; impact.StaleLeader() {
		reads := countBetween(v.reads[f.Leader], began, f.To)
		v.stale += reads
		if reads == 0 {
			lacks = append(lacks, fmt.Sprintf("no client read from the %s node %s", impact.Nodes, f.Leader))
		}
	}
	return lacks
}

// neverSucceeded returns a text for each function that never succeeded during the run. The text contains its most frequent error.
func neverSucceeded(rec *record.Record) (texts []string) {
	working := rec.Declared
	for _, kind := range rec.Functions {
		var errs frequent.Errors
		ok := false
		for _, op := range rec.History.Operations {
			if op.Kind == kind {
				errs.Add(op.Error)
				ok = ok || op.Outcome == linearizability.OK
			}
		}
		if ok {
			continue
		}

		working = sets.Except(working, []string{string(kind)})
		text := fmt.Sprintf("no %s succeeded in the whole run", kind)
		if errs.String() != "" {
			text += fmt.Sprintf("; most frequent error: %s", &errs)
		}
		texts = append(texts, text)
	}

	if len(working) < len(rec.Declared) && len(texts) < len(rec.Functions) {
		texts[len(texts)-1] += check.ToAccept("the store does not support it", "functions: "+strings.Join(working, ","))
	}
	return texts
}

// During a fault that leaves a majority, the rate of successful operations must be at least 1/starvedShare of the rate without a
// fault. This limit is low: in 286 measured faults, the rate was always at least a tenth.
const starvedShare = 50

// Starved reports whether the check "coverage" needs more than `ok` successful operations during a fault that has lasted so long, and
// that overlaps no other. `usual` is the number of successful operations per second without a fault.
func Starved(ok int, lasted time.Duration, usual float64) bool {
	return lasted >= duty.ServiceMin && float64(ok) < usual*lasted.Seconds()/starvedShare
}

// calm summarizes the fault-free parts of the load, whose throughput is the baseline for Starved.
type calm struct {
	lasted time.Duration
	ok     int // successful operations
}

// withoutFault returns how long no fault was in force, and how many operations succeeded in this time. The operations must be in the
// order of loadgen.LoadByReturn.
func withoutFault(faults []fault.Record, load []linearizability.Operation) (c calm) {
	var inForce []control.Interval
	for _, f := range faults {
		inForce = append(inForce, control.Interval{From: f.From, To: f.To})
	}
	inForce = intervals.Merged(inForce)

	var last, end time.Duration // end of the previous fault, end of the last operation
	for _, i := range inForce {
		c.lasted += max(i.From-last, 0)
		last = i.To
	}

	for i := range load {
		op := &load[i]
		end = max(end, op.Call, op.Return)
		next, _ := slices.BinarySearchFunc(inForce, op.Call, func(i control.Interval, call time.Duration) int {
			return cmp.Compare(i.To, call)
		})
		betweenFaults := next == len(inForce) || op.Return < inForce[next].From
		if op.Outcome == linearizability.OK && betweenFaults {
			c.ok++
		}
	}
	c.lasted += max(end-last, 0)
	return c
}

// starved returns an error text if too few operations succeeded during the fault, and otherwise an empty string.
func starved(f fault.Record, faults []fault.Record, ok int, c calm) string {
	lasted := f.To - max(f.From, f.InForce)
	if c.lasted == 0 || record.Overlapped(f, faults) {
		return ""
	}
	if Starved(ok, lasted, float64(c.ok)/c.lasted.Seconds()) {
		return fmt.Sprintf("only %s in %v, less than 1/%d of the fault-free rate,",
			humanize.Count(ok, "successful operation"), humanize.Duration(lasted), starvedShare)
	}
	return ""
}

// aroundFaults requires operations of each kind before the first fault and after the last one.
func aroundFaults(kinds []linearizability.Kind, faults []fault.Record, load []linearizability.Operation) (looked string, missing []string) {
	first := faults[0].From
	last := faults[0].To
	for _, f := range faults {
		first = min(first, f.From)
		last = max(last, f.To)
	}

	before, absent := okBetween(kinds, 0, first, load)
	if len(absent) > 0 {
		missing = append(missing, fmt.Sprintf("no successful %s before the first fault", humanize.List(absent)))
	}

	after, absent := okBetween(kinds, last, math.MaxInt64, load)
	if len(absent) > 0 {
		missing = append(missing, fmt.Sprintf("no successful %s after the last fault", humanize.List(absent)))
	}

	looked = fmt.Sprintf("; %s before the faults and %s after them",
		humanize.Count(before, "successful operation"), humanize.Thousands(after))
	return looked, missing
}

// okBetween returns the number of operations that began after `from` and succeeded before `to`, and the kinds without such an
// operation. The operations must be in the order of loadgen.LoadByReturn.
func okBetween(kinds []linearizability.Kind, from, to time.Duration,
	load []linearizability.Operation) (ok int, absent []linearizability.Kind) {
	seen := make(map[linearizability.Kind]bool)
	for _, op := range loadgen.EndedSince(load, from) {
		if op.Return > to {
			break
		}
		if op.Outcome == linearizability.OK && op.Call >= from {
			ok++
			seen[op.Kind] = true
		}
	}
	return ok, slices.DeleteFunc(slices.Clone(kinds), func(kind linearizability.Kind) bool { return seen[kind] })
}

// readTimes returns the times at which clients sent reads to each node, in order. If another node has answered a read, the read does not
// count.
func readTimes(rec *record.Record, load []linearizability.Operation) map[string][]time.Duration {
	reads := rec.Workload.Reads
	for i := range load {
		if op := &load[i]; rec.Workload.Reads == nil && op.Got != nil && !slices.Contains(reads, op.Kind) {
			reads = append(reads, op.Kind)
		}
	}

	sent := make(map[string][]time.Duration)
	for i := range load {
		if op := &load[i]; slices.Contains(reads, op.Kind) && rec.AnsweredBy(*op) == op.Node {
			sent[op.Node] = append(sent[op.Node], op.Call)
		}
	}
	for _, times := range sent {
		slices.Sort(times)
	}
	return sent
}

// countBetween counts the sorted times that are not before `from` and not after `to`.
func countBetween(times []time.Duration, from, to time.Duration) int {
	first, _ := slices.BinarySearch(times, from)
	after, _ := slices.BinarySearch(times, to+1)
	return max(after-first, 0)
}

// electionsIn returns the elections that the fault may have caused. Their term is higher than the term before the fault, and they
// ended before the fault did.
func electionsIn(f fault.Record, elections []monitoring.Election) []monitoring.Election {
	return sets.Filter(elections, func(e monitoring.Election) bool { return e.At <= f.To && e.Term > f.Term })
}

// missedLeader returns a text if faults targeted an unknown leader, and did not hit every node. The leader may be a node that these
// faults did not hit.
func missedLeader(faults []fault.Record) []string {
	var members, hit []string
	for _, f := range faults {
		if record.AimedAtUnknownLeader(f) && f.Evidence.Outcome == fault.Verified {
			members = sets.Union(members, f.Members)
			hit = sets.Union(hit, f.Nodes)
		}
	}

	missed := sets.Except(members, hit)
	if len(missed) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the leader is unknown, and the faults that target it never hit %s; "+
		"add a `status` operation to the client (in Go, an Inspect method to the system)",
		humanize.List(missed))}
}

// neverInjected describes each line of the schedule that the run has not reached.
func neverInjected(planned []string, faults []fault.Record) (missing []string) {
	for i, event := range planned {
		if !slices.ContainsFunc(faults, func(f fault.Record) bool { return f.Number == i+1 }) {
			missing = append(missing, fmt.Sprintf("fault #%d (%s) was never injected", i+1, event))
		}
	}
	return missing
}
