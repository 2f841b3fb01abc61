package chaostest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/verdict"
	"raftlab/internal/bubble"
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
	c.seed, c.want = seed, want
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
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", SeedVariable, seed), ScheduleVariable+"="+schedule, bubble.OutVariable+"="+c.out, "GOMAXPROCS=1")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = closingTime / 2
	c.output, err = cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && ctx.Err() == nil {
		c.failed, err = true, nil
	}
	if err == nil {
		c.results, err = readResults(c.out)
	}
	switch {
	case err != nil || c.failed:
	case len(c.results) == 0:
		err = errors.New("the test program has not run the test")
	case !slices.ContainsFunc(c.results, func(r chaos.Result) bool { return r.Seed == seed }):
		err = fmt.Errorf("the test has used another seed; with -seeds, a test must not change %s", SeedVariable)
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

// violated returns the first check that has failed and the directory of the run. They are empty unless the verdict is an unexpected FAIL.
func (c child) violated() (check, dir string) {
	for _, r := range c.results {
		if failed := failedChecks(r); c.want != chaos.Fail && r.Verdict == chaos.Fail && len(failed) > 0 {
			return failed[0], r.Dir
		}
	}
	return "", ""
}
