package campaign

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/node/sim"
)

// Result summarizes the runs of one part.
type Result struct {
	Runs     int             `json:"runs"`
	Failed   int             `json:"failed"`
	Unknown  int             `json:"unknown"`
	Findings []finding       `json:"findings,omitempty"` // at most findingsMax of the runs that did not pass
	CPU      float64         `json:"cpu_seconds"`
	Seconds  float64         `json:"seconds,omitempty"` // duration of the run; zero if the part simulated clusters
	Marks    []int           `json:"marks"`             // rare events that occurred, as indexes in sim.AllMarks
	Faults   sim.FaultCounts `json:"faults"`
	Hunt     []byte          `json:"hunt,omitempty"` // the summary of a part of `raftlab hunt`, in a format that may change

	// Campaign.Results sets these. LostPods counts the pods that had begun this part before, and have left no result.
	Part, LostPods int `json:"-"`
}

type finding struct {
	Verdict string `json:"verdict"`
	Reason  string `json:"reason"`
	Repeat  string `json:"repeat"` // arguments of raftlab that repeat a seed of the simulator
}

const (
	findingsMax = 8    // largest number of findings in one Result
	resultMax   = 4096 // Kubernetes stores at most so many bytes of a termination message
	reasonMin   = 160  // Write shortens a reason to about so many bytes, if the result does not fit otherwise
)

// Add adds the verdict of one run to the Result.
func (r *Result) Add(verdict chaos.Verdict, reason, repeat string) {
	switch r.Runs++; verdict {
	case chaos.Pass:
		return
	case chaos.Fail:
		r.Failed++
	default:
		r.Unknown++
	}
	if len(r.Findings) < findingsMax {
		r.Findings = append(r.Findings, finding{string(verdict), reason, repeat})
	}
}

// OfRun returns the verdict of a part that is one run. Only a result that counts one run, and no other verdict, is a PASS.
func (r Result) OfRun() (v chaos.Verdict, reason string) {
	switch {
	case len(r.Findings) > 0:
		return chaos.Verdict(r.Findings[0].Verdict), r.Findings[0].Reason
	case r.Failed > 0:
		return chaos.Fail, "the pod returned no reason"
	case r.Runs != 1 || r.Unknown > 0:
		return chaos.Unknown, "the pod returned no verdict"
	}
	return chaos.Pass, "no violation found"
}

// Write writes the result to a file, with the CPU time of this process and its children. If the result does not fit into
// resultMax bytes, Write first shortens reasons, and then omits findings.
func (r Result) Write(path string) error {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var used unix.Rusage
		if err := unix.Getrusage(who, &used); err != nil {
			return err
		}
		r.CPU += float64(used.Utime.Nano()+used.Stime.Nano()) / 1e9
	}
	text, err := json.Marshal(r)
	r.Findings = slices.Clone(r.Findings)
	for i := len(r.Findings) - 1; len(text) > resultMax && i >= 0; i-- {
		f := &r.Findings[i]
		f.Reason = shortened(f.Reason, max(reasonMin, len(f.Reason)-(len(text)-resultMax)))
		text, err = json.Marshal(r)
	}
	for len(text) > resultMax && len(r.Findings) > 0 {
		r.Findings = r.Findings[1:]
		text, err = json.Marshal(r)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

// shortened returns at most `bytes` bytes of a text. It cuts between two words, and marks the cut.
func shortened(text string, bytes int) string {
	const mark = " ..."
	if len(text) <= bytes {
		return text
	}
	text = text[:bytes-len(mark)+1]
	return text[:max(0, strings.LastIndexByte(text, ' '))] + mark
}

// Simulate runs a part of a campaign that simulates clusters.
func (c *Campaign) Simulate(part int) (r Result, err error) {
	debug.SetGCPercent(simcmd.GCPercent)
	marks := map[string]bool{}
	from := part * c.partSize()
	for n := from; n < min(from+c.partSize(), c.Runs); n++ {
		seed := c.First + uint64(n)
		s, err := sim.Run(seed, sim.Options{})
		if err != nil {
			return r, err
		}
		maps.Copy(marks, s.Marks)
		r.Faults.Add(s.Faults)
		if s.Failure == nil {
			r.Add(chaos.Pass, "", "")
		} else {
			r.Add(chaos.Fail, s.Failure.Error(), fmt.Sprintf("sim --seed %d", seed))
		}
	}
	for i, mark := range sim.AllMarks {
		if marks[mark] {
			r.Marks = append(r.Marks, i)
		}
	}
	return r, nil
}

// HuntBytesMax limits the packed summary in Result.Hunt. It leaves room for base64 and for the other fields.
const HuntBytesMax = 2900
