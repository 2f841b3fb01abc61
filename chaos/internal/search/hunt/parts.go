package hunt

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// A hunt on several machines consists of parts. Each is a hunt with seeds of its own, and returns its summary in few bytes.

// Pack returns the summary in at most `most` bytes. The files of a part are lost, so it leaves out their paths. If the rest does not fit,
// it shortens texts, then leaves out what other parts say too, and at last the lightest findings. The verdict and their checks always stay.
func (s Summary) Pack(most int) ([]byte, error) {
	if s.Code != nil {
		gap := swarm.Gap{What: codeGap, Why: "the parts of a hunt cannot send it; hunt on one machine"}
		s.Code, s.Gaps = nil, append(slices.Clone(s.Gaps), gap)
	}
	s.Findings, s.Undecided = slices.Clone(s.Findings), slices.Clone(s.Undecided)
	for i, f := range s.Findings {
		short := *f
		short.Dir, short.FirstDir, short.Repeat, short.Reason = "", "", "", humanize.Shorten(f.Reason, 2*lineMax)
		short.Below, short.Facts, short.Commands, short.Log = nil, nil, nil, nil
		if f.Ordinary != nil {
			short.Ordinary = new(*f.Ordinary)
			short.Ordinary.Dir = ""
		}
		s.Findings[i] = &short
	}
	for i := range s.Undecided {
		s.Undecided[i].Dir, s.Undecided[i].Reason = "", humanize.Shorten(s.Undecided[i].Reason, lineMax)
	}
	for {
		var packed bytes.Buffer
		w, err := flate.NewWriter(&packed, flate.BestCompression)
		if err == nil {
			err = json.NewEncoder(w).Encode(s)
		}
		if err == nil {
			err = w.Close()
		}
		switch {
		case err != nil || packed.Len() <= most:
			return packed.Bytes(), err
		case len(s.Pairs) > 0:
			s.Pairs = nil
		case len(s.Undecided) > 0:
			s.Undecided = s.Undecided[:len(s.Undecided)-1]
		case len(s.Gaps)+len(s.NotChecked)+len(s.Limits)+len(s.Unreached) > 0:
			s.Gaps, s.NotChecked, s.Limits, s.Unreached = nil, nil, nil, nil
		case len(s.Findings) > 1:
			s.LeftOut = fault.Union(s.LeftOut, s.Findings[len(s.Findings)-1].Checks)
			s.Findings = s.Findings[:len(s.Findings)-1]
		default:
			return nil, fmt.Errorf("the summary of the hunt needs %d bytes, but only %d fit", packed.Len(), most)
		}
	}
}

// Join adds the packed summaries of parts to sum, and writes it into dir. sum has what no part knows: Seed, Took, Interrupted,
// Lost and LostPods.
func Join(sum Summary, packed [][]byte, dir string, command func(file string) string) (Summary, error) {
	sum.Runs, sum.Faults, sum.Workloads = map[string]int{}, map[string]Injections{}, map[string]int{}
	sum.Pairs = Pairs{}
	for _, data := range packed {
		var part Summary
		if err := json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(data)), 1<<20)).Decode(&part); err != nil {
			sum.Lost++
			continue
		}
		if sum.System == "" {
			sum.System, sum.Backend, sum.NotPromised, sum.Unreached = part.System, part.Backend, part.NotPromised, part.Unreached
		}
		sum.join(part)
	}
	sum.merge()
	for i, f := range sum.Findings {
		f.Number = i + 1
	}
	sum.conclude()
	if sum.Lost > 0 && sum.Verdict != verdict.Unknown { // the reason for UNKNOWN says it already
		sum.Reason += fmt.Sprintf("; not counted: %s without a result", humanize.Count(sum.Lost, "part"))
	}
	if sum.LostPods > 0 {
		sum.Reason += fmt.Sprintf("; not counted: the runs and any findings of %s, whose seeds began again for the time that was left",
			humanize.Count(sum.LostPods, "lost pod"))
	}
	if err := sum.keepSchedules(dir, command); err != nil {
		return sum, err
	}
	return sum, sum.Write(dir)
}

func (s *Summary) join(part Summary) {
	s.Parallel, s.Examining, s.Operations = s.Parallel+part.Parallel, s.Examining+part.Examining, s.Operations+part.Operations
	s.Signals, s.GaveUp, s.Interrupted = max(s.Signals, part.Signals), s.GaveUp || part.GaveUp, s.Interrupted || part.Interrupted
	s.Gaps, s.NotChecked = fault.Union(s.Gaps, part.Gaps), fault.Union(s.NotChecked, part.NotChecked)
	s.Limits = fault.Union(s.Limits, part.Limits)
	s.Unreached, s.Excused = sets.Intersect(s.Unreached, part.Unreached), s.Excused+part.Excused
	s.Unrepeated, s.Uncompared = s.Unrepeated+part.Unrepeated, s.Uncompared || part.Uncompared
	s.UncomparedRuns += part.UncomparedRuns
	s.CPU = s.CPU.plus(part.CPU)
	s.Shrinks = Shrinks{s.Shrinks.Begun + part.Shrinks.Begun, s.Shrinks.Finished + part.Shrinks.Finished}
	s.Pace.join(part.Pace)
	s.Pairs.join(part.Pairs)
	for word, n := range part.Runs {
		s.Runs[word] += n
	}
	for name, n := range part.Workloads {
		s.Workloads[name] += n
	}
	for kind, n := range part.Faults {
		s.Faults[kind] = s.Faults[kind].plus(n)
	}
	for _, u := range part.Undecided {
		s.joinUndecided(u)
	}
	s.Findings, s.LeftOut = append(s.Findings, part.Findings...), fault.Union(s.LeftOut, part.LeftOut)
}

// keepSchedules writes the schedules of findings that come from another machine into dir.
func (s *Summary) keepSchedules(dir string, command func(file string) string) error {
	for _, f := range s.Findings {
		file := filepath.Join(dir, fmt.Sprintf("finding-%d.txt", f.Number))
		if err := os.WriteFile(file, []byte(f.Schedule), 0o644); err != nil {
			return err
		}
		f.Repeat = command(file) + f.modelFlag()
	}
	return nil
}
