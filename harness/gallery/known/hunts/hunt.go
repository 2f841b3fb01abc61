package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// lookEvery is the time between two looks at the summary of a hunt in progress. A look reads the logs of all findings.
const lookEvery = 20 * time.Second

// huntIn executes one hunt. If enough has bugs, the hunt ends as soon as it has found them all, and no page misleads.
func huntIn(system string, seed int, all, enough []bug) (hunt, error) {
	dir, err := filepath.Abs(filepath.Join(*out, fmt.Sprintf("known-%s-%d", strings.NewReplacer("/", "-", ":", "-").Replace(system), seed)))
	if err != nil {
		return hunt{}, err
	}
	latest := filepath.Join(dir, "latest-hunt")
	os.Remove(latest) // the link to an earlier hunt, if there is one

	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	command := exec.CommandContext(ctx, lab, arguments(system, seed, dir)...)
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.Stdout = os.Stderr
	command.Stderr = os.Stderr
	ended := make(chan error)
	go func() { ended <- command.Run() }()

	for {
		select {
		case <-time.After(lookEvery):
			h, suffices := soFar(latest, system, seed, all, enough)
			if suffices {
				interrupt()
				<-ended
				fmt.Printf("%s, seed %d: stopped after the hits %v\n", system, seed, h.Hits)
				return h, nil
			}

		case err := <-ended:
			code := command.ProcessState.ExitCode()
			if code < 0 || code > 2 { // 0, 1 and 2 are PASS, FAIL and UNKNOWN
				return hunt{}, fmt.Errorf("%s: %w (`make build` compiles the lab)", command, err)
			}
			return inTheEnd(latest, system, seed, all)
		}
	}
}

// arguments are those of a hunt with one run at a time. With -cpu, the speed of the machine decides how far findings are shrunk, and so
// which of them are merged.
func arguments(system string, seed int, dir string) []string {
	args := []string{"hunt", "--system", "../" + system, "--seed", strconv.Itoa(seed), "--parallel", "1", "--out", dir}
	if !inGo(system) {
		return append(args, "--for", "10m")
	}
	return append(args, "--backend", "virtual", "--for", "6h", "--cpu", cpu.String(),
		"--node-env", "KNOWN=1") // a variable spares the tries with ordinary builds
}

// soFar judges a hunt in progress. An error only means that it goes on, because the hunt may have replaced a run meanwhile.
func soFar(dir, system string, seed int, all, enough []bug) (h hunt, suffices bool) {
	if len(enough) == 0 {
		return h, false
	}
	s, err := readSummary(dir)
	if err != nil {
		return h, false
	}

	h, err = s.settled(system, all).judge(system, seed, all)
	return h, err == nil && h.foundAll(enough) && s.checkPages(system) == nil
}

// settled returns the variants that have been shrunk, or that fit a rule without faults. Any other run can fit a rule by a fault that it
// does not need.
func (s summary) settled(system string, all []bug) (only summary) {
	bySymptom := slices.DeleteFunc(slices.Clone(all), func(b bug) bool {
		return b.system != system || slices.ContainsFunc(b.rule, condition.readsFaults)
	})

	for _, f := range s.Findings {
		for _, v := range f.variants() {
			fitting, _ := v.fitting(bySymptom) // the hunt may have replaced the run
			if v.Shrunk != "" || len(fitting) > 0 {
				v.Variants = nil
				only.Findings = append(only.Findings, v)
			}
		}
	}
	return only
}

// inTheEnd judges a hunt that has ended by itself.
func inTheEnd(dir, system string, seed int, all []bug) (hunt, error) {
	s, err := readSummary(dir)
	if err != nil {
		return hunt{}, err
	}
	if s.Interrupted || s.GaveUp {
		return hunt{}, errors.New("the hunt has not used its time, so it has no result")
	}

	h, err := s.judge(system, seed, all)
	fmt.Printf("%s, seed %d: hits %v, other findings %q\n", system, seed, h.Hits, h.Others)
	return h, errors.Join(err, s.checkPages(system))
}

func readSummary(dir string) (s summary, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "hunt.json"))
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(text, &s)
	return s, err
}

func (s summary) checkPages(system string) (err error) {
	if !*check || !inGo(system) {
		return nil
	}
	for _, f := range s.Findings {
		err = errors.Join(err, f.checkPage())
	}
	return err
}
