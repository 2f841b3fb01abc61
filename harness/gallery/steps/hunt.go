package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// hunt is one measurement.
type hunt struct {
	lab    lab
	system string
	seed   int
	limit  time.Duration
	bug    *row // nil in a mended system
}

func (h hunt) String() string {
	return fmt.Sprintf("%s, %s lab, seed %d", h.system, h.lab.Name, h.seed)
}

// summary is the part of hunt.json that the table needs.
type summary struct {
	Verdict     string
	Interrupted bool
	GaveUp      bool `json:"gave_up"`
	Findings    []finding
	Application struct{ Suspicions []struct{ Text string } }
	CPU         struct {
		First time.Duration `json:"first_run_ns"`
	}
}

type finding struct {
	Checks    []string
	Faultless bool
	CPU       time.Duration `json:"cpu_ns"`
	Step      struct{ Condition string }
}

func readSummary(dir string) (s summary, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "latest-hunt", "hunt.json"))
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(text, &s)
	return s, err
}

func (h hunt) run(w *workshop) (result, error) {
	project, _, _ := strings.Cut(h.system, ":")
	folder, err := w.folder(project)
	if err != nil {
		return result{}, err
	}

	// The summary of an earlier hunt must not end this one.
	dir := filepath.Join(*out, fmt.Sprintf("%s-%s-%d", strings.ReplaceAll(h.system, ":", "-"), h.lab.Name, h.seed))
	err = errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755))
	if err != nil {
		return result{}, err
	}
	output, err := os.Create(filepath.Join(dir, "output.txt"))
	if err != nil {
		return result{}, err
	}
	defer output.Close()

	command := exec.Command(h.lab.program, "hunt", "--system", folder+strings.TrimPrefix(h.system, project), "--backend", "virtual",
		"--parallel", "1", "--until-fail", "--cpu", h.limit.String(), "--for", "6h", "--seed", strconv.Itoa(h.seed), "--out", dir)
	command.Stdout = output
	command.Stderr = output
	interrupted, err := runUntil(command, func() bool {
		s, _ := readSummary(dir) // a hunt writes it at its first finding
		text, _ := os.ReadFile(output.Name())
		return h.hasEnough(s) || examined.Match(text)
	})
	if err != nil {
		return result{}, err
	}

	text, err := os.ReadFile(output.Name())
	if err != nil {
		return result{}, err
	}
	s, err := readSummary(dir)
	cutShort := s.Interrupted && !interrupted || s.GaveUp || s.Verdict == "ENVIRONMENT"
	if err != nil || cutShort {
		return result{}, fmt.Errorf("the hunt has no result (%s); see %s", command.ProcessState, output.Name())
	}
	return h.resultOf(s, verdictLine(string(text))), nil
}

// examined matches the line after which the old lab only confirms a finding in containers. That takes minutes.
var examined = regexp.MustCompile(`violation \d+ (repeats exactly|appeared again in)`)

// hasEnough reports whether the rest of the hunt cannot change its result.
func (h hunt) hasEnough(s summary) bool {
	return h.bug != nil && slices.ContainsFunc(s.Findings, func(f finding) bool {
		awaitsStep := h.lab.Name == newLab && h.bug.step != "" && f.Step.Condition == ""
		return h.bug.isShownBy(f) && !awaitsStep
	})
}

// runUntil executes a command, and interrupts it once enough returns true. The exit code is no error, because it tells the verdict.
func runUntil(command *exec.Cmd, enough func() bool) (interrupted bool, err error) {
	err = command.Start()
	if err != nil {
		return false, err
	}
	ended := make(chan error)
	go func() { ended <- command.Wait() }()

	ticks := time.Tick(200 * time.Millisecond)
	for {
		select {
		case <-ended:
			return interrupted, nil
		case <-ticks:
			if !interrupted && enough() {
				interrupted = command.Process.Signal(os.Interrupt) == nil
			}
		}
	}
}

// verdictLine returns the line with which a hunt sums up. The names of its files may follow it.
func verdictLine(output string) string {
	lines := regexp.MustCompile(`(?m)^(PASS|FAIL|UNKNOWN|STOPPED)\b.*`).FindAllString(output, -1)
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(strings.Fields(lines[len(lines)-1]), " ")
}

func (h hunt) resultOf(s summary, line string) result {
	r := result{System: h.system, Lab: h.lab, Seed: h.seed, Limit: h.limit, CPU: h.limit, First: s.CPU.First, Verdict: s.Verdict, Line: line}
	for _, suspicion := range s.Application.Suspicions {
		r.Suspicions = append(r.Suspicions, suspicion.Text)
	}

	for _, f := range s.Findings {
		if h.bug == nil || !h.bug.isShownBy(f) {
			r.Others = append(r.Others, strings.Join(f.Checks, ", "))
			if !r.Found && s.Verdict == "FAIL" { // this finding has ended the hunt before its limit
				r.CPU = min(r.CPU, f.CPU)
			}
			continue
		}

		isBetter := !r.Found || !r.Named && h.bug.isNamedBy(f)
		if isBetter {
			r.Found = true
			r.Named = h.bug.isNamedBy(f)
			r.Step = f.Step.Condition
			r.CPU = f.CPU
		}
	}
	return r
}
