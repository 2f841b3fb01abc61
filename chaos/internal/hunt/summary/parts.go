package summary

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/sets"
)

// A hunt on several machines consists of parts. Each is a shard with seeds of its own, and returns its summary in few bytes.

// Pack returns the summary in at most `most` bytes. The files of a part are lost, so it leaves out their paths. If the rest does not fit,
// it shortens texts, then leaves out what other parts say too, then diagrams and variants, then the lightest findings, the story,
// and at last the schedule. The verdict and the failed checks always stay.
func (s Summary) Pack(most int) ([]byte, error) {
	s = s.withoutFiles()
	for {
		packed, err := s.compressed()
		if err != nil || len(packed) <= most {
			return packed, err
		}
		if !s.leaveOut() {
			return nil, fmt.Errorf("the summary of the hunt needs %d bytes, but only %d fit", len(packed), most)
		}
	}
}

// withoutFiles returns a copy with short texts, and without what needs the files of this machine.
func (s Summary) withoutFiles() Summary {
	if s.Code != nil {
		s.Code = nil
		s.Gaps = append(slices.Clone(s.Gaps), scope.Gap{What: CodeGap, Why: "the parts of a hunt cannot send it; hunt on one machine"})
	}

	if s.Scenarios != nil {
		s.Scenarios = new(*s.Scenarios)
		s.Scenarios.Cells = slices.Clone(s.Scenarios.Cells)
		for i, c := range s.Scenarios.Cells {
			s.Scenarios.Cells[i].Evidence = humanize.Shorten(c.Evidence, LineMax/3)
		}
	}

	s.Findings = withoutFiles(s.Findings)
	s.Warnings = slices.Clone(s.Warnings)
	for i := range s.Warnings {
		s.Warnings[i].Dir = ""
	}
	s.Calls = s.Calls.Brief(LineMax / 3)
	s.Undecided = slices.Clone(s.Undecided)
	for i := range s.Undecided {
		s.Undecided[i].Dir = ""
		s.Undecided[i].Reason = humanize.Shorten(s.Undecided[i].Reason, LineMax)
	}
	return s
}

func withoutFiles(all []*Finding) (copies []*Finding) {
	for _, f := range all {
		short := *f
		short.Reason = humanize.Shorten(f.Reason, 2*LineMax)
		short.Variants = withoutFiles(f.Variants)

		short.Dir, short.FirstDir, short.Repeat = "", "", ""
		short.Below = nil
		short.Facts = nil
		if f.Ordinary != nil {
			short.Ordinary = new(*f.Ordinary)
			short.Ordinary.Dir = ""
		}
		copies = append(copies, &short)
	}
	return copies
}

func (s *Summary) compressed() ([]byte, error) {
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		return nil, err
	}

	err = errors.Join(json.NewEncoder(w).Encode(s), w.Close())
	return packed.Bytes(), err
}

const limitsLeftOut = "a pod's summary was too large to include what it did not cover"

// leaveOut removes what the sum of the parts will miss least. It reports whether there was anything to remove.
func (s *Summary) leaveOut() bool {
	withVariants := sets.Filter(s.Findings, func(f *Finding) bool { return len(f.Variants) > 0 })
	withDiagram := sets.Filter(s.Findings, func(f *Finding) bool { return f.Diagnosis.Diagram != nil })
	unexcused := sets.Filter(s.Undecided, Undecided.isUnexcused)

	switch {
	case s.Rounds != nil && len(s.Rounds.Done())+len(s.Rounds.Missing) > 0:
		s.Rounds = s.Rounds.WithoutNames()
	case s.Disk != nil && len(s.Disk.List) > 0:
		s.Disk = s.Disk.WithoutNames()
	case len(unexcused) < len(s.Undecided):
		s.Undecided = unexcused
	case len(unexcused) > 1: // one of them decides the verdict
		s.Undecided = unexcused[:len(unexcused)-1]
	case len(s.Gaps)+len(s.NotChecked)+len(sets.Without(s.Limits, limitsLeftOut))+len(s.Unreached)+len(s.Excuses) > 0:
		s.Excuses = nil
		s.Gaps = nil
		s.NotChecked = nil
		s.Unreached = nil
		s.Limits = []string{limitsLeftOut}
	case s.Scenarios != nil: // the other parts list its scenarios as untried
		s.Scenarios = nil
	case len(s.Warnings) > 0:
		s.UnlistedWarnings += 1 + s.Warnings[len(s.Warnings)-1].More
		s.Warnings = s.Warnings[:len(s.Warnings)-1]
	case len(withDiagram) > 0:
		withDiagram[len(withDiagram)-1].Diagnosis.Diagram = nil
	case len(withVariants) > 0:
		withVariants[len(withVariants)-1].leaveOutVariant()
	case len(s.Findings) > 1:
		s.LeftOut = sets.Union(s.LeftOut, s.Findings[len(s.Findings)-1].Checks)
		s.Findings = s.Findings[:len(s.Findings)-1]
	case len(s.Findings) == 1 && len(s.Findings[0].Diagnosis.Story)+len(s.Findings[0].Diagnosis.Log) > 0:
		s.Findings[0].Diagnosis.Story = nil
		s.Findings[0].Diagnosis.Log = nil
	case len(s.Findings) == 1 && s.Findings[0].Schedule != "": // that of storms can exceed the limit by itself
		s.Findings[0].Schedule = ""
	default:
		return false
	}
	return true
}

// leaveOutVariant removes the last variant. The finding has counted its runs and its checks already.
func (f *Finding) leaveOutVariant() {
	last := f.Variants[len(f.Variants)-1]
	f.Variants = f.Variants[:len(f.Variants)-1]
	f.Unlisted += last.Runs - last.Unlisted
	f.Consequences = sets.Union(f.Consequences, sets.Except(last.AllSymptoms(), f.Symptoms))
}

// Join adds the packed summaries of parts to sum, and writes it into dir. sum has what no part knows: Seed, Took, Interrupted,
// Lost and LostPods.
func Join(sum Summary, packed [][]byte, dir string, command func(file string) string) (Summary, error) {
	sum.Runs = map[string]int{}
	sum.Faults = map[string]Injections{}
	sum.Workloads = map[string]int{}
	sum.Rounds = nil
	sum.Disk = nil
	sum.Storms = Storms{}
	sum.Extremes = nil

	for _, data := range packed {
		var part Summary
		if err := json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(data)), 1<<20)).Decode(&part); err != nil {
			sum.Lost++
			continue
		}
		sum.join(part)
	}
	sum.complete()

	sum.Conclude()
	if sum.Lost > 0 && sum.Verdict != verdict.Unknown { // the reason for UNKNOWN says it already
		sum.Reason += fmt.Sprintf("; not counted: %s without a result", humanize.Count(sum.Lost, "part"))
	}
	if sum.LostPods > 0 {
		sum.Reason += fmt.Sprintf("; not counted: the runs and any findings of %s, whose seeds were restarted for the remaining time",
			humanize.Count(sum.LostPods, "lost pod"))
	}

	if err := sum.keepSchedules(dir, command); err != nil {
		return sum, err
	}
	return sum, sum.Write(dir)
}

func (s *Summary) join(part Summary) {
	if s.System == "" {
		s.System = part.System
		s.Backend = part.Backend
		s.NotPromised = part.NotPromised
		s.Functions = part.Functions
		s.Unreached = part.Unreached
	}

	s.Parallel += part.Parallel
	s.Examining += part.Examining
	s.Operations += part.Operations
	s.Excused += part.Excused
	s.Unrepeated += part.Unrepeated
	s.UncomparedRuns += part.UncomparedRuns
	s.Shrinks.Begun += part.Shrinks.Begun
	s.Shrinks.Finished += part.Shrinks.Finished
	s.Signals = max(s.Signals, part.Signals)
	s.CPU = s.CPU.plus(part.CPU)
	s.Pace.Join(part.Pace)
	s.Calls = s.Calls.Plus(part.Calls)
	s.Undeclared = declare.Join(s.Undeclared, part.Undeclared...)
	s.Storms = s.Storms.plus(part.Storms)
	s.Extremes = s.Extremes.plus(part.Extremes)
	s.Rounds = s.Rounds.Join(part.Rounds)
	s.Disk = s.Disk.Join(part.Disk)

	s.Unstarted = cmp.Or(s.Unstarted, part.Unstarted)
	s.GaveUp = s.GaveUp || part.GaveUp
	s.Interrupted = s.Interrupted || part.Interrupted
	s.Uncompared = s.Uncompared || part.Uncompared
	s.InferredLeader = s.InferredLeader || part.InferredLeader
	s.FailedOver = s.FailedOver || part.FailedOver

	s.Gaps = sets.Union(s.Gaps, part.Gaps)
	s.NotChecked = sets.Union(s.NotChecked, part.NotChecked)
	s.Limits = sets.Union(s.Limits, part.Limits)
	for _, e := range part.Excuses {
		s.joinExcuses(e)
	}
	s.UnlistedWarnings += part.UnlistedWarnings
	for _, w := range part.Warnings {
		s.Warn(w)
	}
	s.LeftOut = sets.Union(s.LeftOut, part.LeftOut)
	s.Unreached = sets.Intersect(s.Unreached, part.Unreached)
	s.Findings = append(s.Findings, part.Findings...)
	s.Regressions = append(s.Regressions, part.Regressions...)

	if part.Table != nil {
		s.Table = cmp.Or(s.Table, &apptable.Table{})
		s.Table.Join(part.Table)
	}
	if part.Scenarios != nil {
		s.Scenarios = cmp.Or(s.Scenarios, &Scenarios{})
		s.Scenarios.Join(part.Scenarios.List)
		s.Scenarios.Unfit = sets.Union(s.Scenarios.Unfit, part.Scenarios.Unfit)
	}

	for word, n := range part.Runs {
		s.Runs[word] += n
	}
	for name, n := range part.Workloads {
		s.Workloads[name] += n
	}
	for kind, n := range part.Faults {
		s.Faults[kind] = s.Faults[kind].Plus(n)
	}
	for _, u := range part.Undecided {
		s.JoinUndecided(u)
	}
}

// regroup makes one finding of those that several parts have for one symptom.
func regroup(all []*Finding) []*Finding {
	var set findings.Set[*Finding]
	for _, f := range all {
		for _, v := range f.AllVariants() {
			holder, placement := set.Add(findings.Part{Symptom: f.Symptom}, v)
			if placement == findings.Surplus {
				v.Unlisted = v.Runs
			}
			if holder != v {
				holder.Absorb(v)
			}
		}
	}

	for _, m := range set.Merge() {
		m.Into.Absorb(m.Removed)
	}
	return FindingsOf(&set, func(f *Finding) Finding { return *f })
}

// keepSchedules writes the schedules of findings that come from another machine into dir.
func (s *Summary) keepSchedules(dir string, command func(file string) string) error {
	keep := func(v *Finding, name string) error {
		if v.Schedule == "" {
			v.Repeat = "# the schedule was too long for the pod's result; hunt on a single machine"
			return nil
		}

		file := filepath.Join(dir, name)
		v.Repeat = command(file) + v.ModelFlag()
		return os.WriteFile(file, []byte(v.Schedule), 0o644)
	}

	var err error
	for _, f := range s.Findings {
		err = errors.Join(err, keep(f, fmt.Sprintf("finding-%d.txt", f.Number)))
		for i, v := range f.Variants {
			err = errors.Join(err, keep(v, fmt.Sprintf("finding-%d-variant-%d.txt", f.Number, i+1)))
		}
	}
	return err
}
