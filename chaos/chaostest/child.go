package chaostest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"raftlab/chaos"
	cores "raftlab/chaos/internal/child"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/virtual/bubble"
)

// child is one run of a test in another process of this test program.
type child struct {
	seed    uint64
	want    chaos.Verdict
	output  []byte
	failed  bool           // the test has failed
	out     string         // the directory that contains the run directories
	results []chaos.Result // from these directories; a run that has ended the program has no verdict
}

// runChild runs the test t with a seed, and with the schedule in a file if the path is not empty. The process has one processor, so that
// the run is repeatable. The caller removes child.out, a new directory below out.
func runChild(ctx context.Context, t *testing.T, out string, want chaos.Verdict, seed uint64, schedule string) (c child, err error) {
	c.seed = seed
	c.want = want
	self, err := os.Executable()
	if err == nil {
		err = os.MkdirAll(out, 0o755)
	}
	if err == nil {
		c.out, err = os.MkdirTemp(out, fmt.Sprintf("seed-%d-", seed))
	}
	if err != nil {
		return c, err
	}

	arguments := []string{"-test.run=" + pattern(t.Name()), "-test.count=1", "-test.v"}
	cmd := exec.CommandContext(ctx, self, append(arguments, ownFlags()...)...)
	core, release := cores.LendCore()
	defer release()
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", SeedVariable, seed), ScheduleVariable+"="+schedule,
		bubble.OutVariable+"="+c.out, "GOMAXPROCS=1", core)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = closingTime / 2

	c.output, err = cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && ctx.Err() == nil {
		c.failed = true
		err = nil
	}

	results, unread := readResults(c.out) // also those of an interrupted run, which may have a violation
	c.results = results
	err = cmp.Or(err, unread)
	switch {
	case err != nil || c.failed:
	case len(c.results) == 0:
		err = errors.New("the test binary did not run the test")
	case !slices.ContainsFunc(c.results, func(r chaos.Result) bool { return r.Seed == seed }):
		err = fmt.Errorf("the test used a different seed; with -seeds, a test must not change %s", SeedVariable)
	}
	return c, err
}

// readResults reads the results of all runs in a directory.
func readResults(out string) (results []chaos.Result, err error) {
	entries, err := os.ReadDir(out)
	for _, entry := range entries {
		if entry.IsDir() { // not the link to the latest run
			result, _ := verdict.ReadResult(filepath.Join(out, entry.Name())) // a run that was not judged has no verdict
			results = append(results, result)
		}
	}
	return results, err
}

// unknown reports whether the only unexpected verdict is UNKNOWN.
func (c child) unknown() bool {
	unexpected := slices.DeleteFunc(slices.Clone(c.results), func(r chaos.Result) bool { return meets(r, c.want) })
	return len(unexpected) > 0 && !slices.ContainsFunc(unexpected, func(r chaos.Result) bool { return r.Verdict != chaos.Unknown })
}

// violated returns what has failed, and its run. They are empty unless the verdict is an unexpected FAIL.
func (c child) violated() (failure.Failure, chaos.Result) {
	for _, r := range c.results {
		all := failure.Of(r)
		if c.want == chaos.Fail || len(all) == 0 {
			continue
		}
		if rest := all.Without([]string{leftBehind}); len(rest) > 0 { // a node that does not return must not stand for a graver failure
			all = rest
		}
		return all, r
	}
	return nil, chaos.Result{}
}

// sightings are the violations that the runs of one search have shown.
type sightings struct {
	names  []string // of their symptoms
	others []string // a line for each run with a symptom that the first failure lacks
}

// add returns the directory of the run if it shows nothing new, and is no longer needed.
func (s *sightings) add(run child) (needless string) {
	all, result := run.violated()
	novel := all.Without(append([]string{leftBehind}, s.names...)) // see excused
	if len(novel) == 0 {
		return run.out
	}
	s.names = append(s.names, novel.Names()...)
	s.others = append(s.others, fmt.Sprintf("seed %d has a different violation: %s\nreport: %s", run.seed, novel[0].Reason,
		filepath.Join(result.Dir, "report.html")))
	return ""
}
