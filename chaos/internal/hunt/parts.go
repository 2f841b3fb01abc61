package hunt

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/verdict"
)

// A hunt on several machines consists of parts. Each is a hunt with seeds of its own, and returns its summary in few bytes.

// Pack returns the summary in at most `most` bytes. The files of a part are lost, so it leaves out their paths. If the rest does not fit,
// it shortens texts, then leaves out what other parts say too, and at last the lightest findings. The verdict always stays.
func (s Summary) Pack(most int) ([]byte, error) {
	if s.Code != nil {
		s.Code, s.Gaps = nil, append(slices.Clone(s.Gaps), swarm.Gap{What: codeGap, Why: "the parts of a hunt cannot send it; hunt on one machine"})
	}
	s.Findings, s.Undecided = slices.Clone(s.Findings), slices.Clone(s.Undecided)
	for i, f := range s.Findings {
		short := *f
		short.Dir, short.FirstDir, short.Repeat, short.Reason = "", "", "", shortened(f.Reason, 2*lineMax)
		if f.Ordinary != nil {
			short.Ordinary = new(*f.Ordinary)
			short.Ordinary.Dir = ""
		}
		s.Findings[i] = &short
	}
	for i := range s.Undecided {
		s.Undecided[i].Dir, s.Undecided[i].Reason = "", shortened(s.Undecided[i].Reason, lineMax)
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
		case len(s.Undecided) > 0:
			s.Undecided = s.Undecided[:len(s.Undecided)-1]
		case len(s.Gaps)+len(s.NotChecked)+len(s.Limits)+len(s.Unreached) > 0:
			s.Gaps, s.NotChecked, s.Limits, s.Unreached = nil, nil, nil, nil
		case len(s.Findings) > 1:
			s.Findings = s.Findings[:len(s.Findings)-1]
		default:
			return nil, fmt.Errorf("the summary of the hunt needs %d bytes, but only %d fit", packed.Len(), most)
		}
	}
}

// Join adds the packed summaries of parts to sum, and writes it into dir. sum has what no part knows: Seed, Took, Interrupted, Lost and LostPods.
func Join(sum Summary, packed [][]byte, dir string, command func(file string) string) (Summary, error) {
	sum.Runs, sum.Faults, sum.Workloads = map[string]int{}, map[string]Injections{}, map[string]int{}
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
	sum.conclude()
	if sum.Lost > 0 && sum.Verdict != verdict.Unknown { // the reason for UNKNOWN says it already
		sum.Reason += fmt.Sprintf("; not counted: %s without a result", humanize.Count(sum.Lost, "part"))
	}
	if sum.LostPods > 0 {
		sum.Reason += fmt.Sprintf("; not counted: the runs and any findings of %s, whose seeds began again for the time that was left", humanize.Count(sum.LostPods, "lost pod"))
	}
	if err := sum.keepSchedules(dir, command); err != nil {
		return sum, err
	}
	return sum, sum.Write(dir)
}

func (s *Summary) join(part Summary) {
	s.Parallel, s.Examining, s.Operations = s.Parallel+part.Parallel, s.Examining+part.Examining, s.Operations+part.Operations
	s.Signals, s.GaveUp, s.Interrupted = max(s.Signals, part.Signals), s.GaveUp || part.GaveUp, s.Interrupted || part.Interrupted
	s.Gaps, s.NotChecked, s.Limits = fault.Union(s.Gaps, part.Gaps), fault.Union(s.NotChecked, part.NotChecked), fault.Union(s.Limits, part.Limits)
	s.Unreached = fault.Except(s.Unreached, fault.Except(s.Unreached, part.Unreached))
	for word, n := range part.Runs {
		s.Runs[word] += n
	}
	for name, n := range part.Workloads {
		s.Workloads[name] += n
	}
	for kind, n := range part.Faults {
		sum := s.Faults[kind]
		s.Faults[kind] = Injections{sum.Proven + n.Proven, sum.Unproven + n.Unproven, sum.Background + n.Background}
	}
	for _, u := range part.Undecided {
		if i := slices.IndexFunc(s.Undecided, func(known Undecided) bool { return known.Check == u.Check }); i >= 0 {
			s.Undecided[i].Runs += u.Runs
		} else {
			s.Undecided = append(s.Undecided, u)
		}
	}
	for _, f := range part.Findings {
		i := slices.IndexFunc(s.Findings, func(known *Finding) bool {
			return known.covers(f) && known.Confirmed() == f.Confirmed() && known.dismissed() == f.dismissed()
		})
		if i >= 0 {
			s.Findings[i].Runs, s.Findings[i].After = s.Findings[i].Runs+f.Runs, min(s.Findings[i].After, f.After)
			continue
		}
		f.Number = len(s.Findings) + 1
		s.Findings = append(s.Findings, f)
	}
}
