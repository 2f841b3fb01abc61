package chaostest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/schedule"
)

// seeds returns the value of the flag -seeds, which exists if the test program uses virtual time.
func seeds() int {
	if f := flag.Lookup("seeds"); f != nil {
		if n, err := strconv.Atoi(f.Value.String()); err == nil {
			return n
		}
	}
	return 1
}

// replaceSchedule replaces the schedule and the load of the test by those in the file that ScheduleVariable names.
func replaceSchedule(test *chaos.Test) error {
	path := os.Getenv(ScheduleVariable)
	if path == "" {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("%s: %w", ScheduleVariable, err)
	}
	defer file.Close()
	if test.Schedule, err = schedule.ParseSchedule(file); err != nil {
		return fmt.Errorf("%s=%s: %w", ScheduleVariable, path, err)
	}
	test.Clients, test.Keys, test.Rate, test.AtLeader = 0, 0, 0, 0
	return nil
}

// outVariable is the environment variable that tells a child where to store its report.
const outVariable = "RAFTLAB_CHILD_OUT"

// child is one run of a test in another process of this test program.
type child struct {
	output []byte
	failed bool
	out    string // the directory that contains the report
}

// runChild runs the test t with a seed, and with the schedule in a file if the path is not empty. The process has one processor, so that
// the run is repeatable. The caller removes child.out, a new directory below out.
func runChild(ctx context.Context, t *testing.T, out string, seed uint64, schedule string) (c child, err error) {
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
	seeded := fmt.Sprintf("%s=%d", SeedVariable, seed)
	cmd.Env = append(os.Environ(), seeded, ScheduleVariable+"="+schedule, outVariable+"="+c.out, "GOMAXPROCS=1")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = closingTime / 2
	c.output, err = cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && ctx.Err() == nil:
		c.failed, err = true, nil
	case err != nil:
	case !bytes.Contains(c.output, []byte("--- PASS: "+t.Name()+" ")):
		err = errors.New("the test program has not run the test")
	case !bytes.Contains(c.output, []byte(seeded+" ")): // in the command that repeats the run
		err = fmt.Errorf("the test has used another seed; with -seeds, a test must not change %s", SeedVariable)
	}
	return c, err
}

// A failed run prints its verdict, the check that failed, and its report.
var violation = regexp.MustCompile(`want PASS, got FAIL: ([^:\n]*)(?s:.*?)report: (.*)report\.html`)

// violated returns the check that has failed and the directory of the run. They are empty unless the verdict is an unexpected FAIL.
func (c child) violated() (check, dir string) {
	if found := violation.FindSubmatch(c.output); found != nil {
		return string(found[1]), string(found[2])
	}
	return "", ""
}

// manySeeds runs the test with the seeds that follow its own one, each in a process. After the first failure, it searches for a smaller
// schedule that fails too.
func manySeeds(ctx context.Context, t *testing.T, test chaos.Test, want chaos.Verdict) (result chaos.Result) {
	t.Helper()
	began, first, count := time.Now(), test.Schedule.Seed, uint64(seeds())
	running, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	next, passed := first, 0
	var failure child
	var failing uint64
	var broken error
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for running.Err() == nil {
				mu.Lock()
				seed := next
				next++
				mu.Unlock()
				if seed >= first+count {
					return
				}
				run, err := runChild(running, t, test.Out, seed, os.Getenv(ScheduleVariable))
				mu.Lock()
				switch {
				case running.Err() != nil:
				case run.failed || err != nil:
					failure, failing, broken = run, seed, err
					stop()
				default:
					passed++
				}
				keep := run.out == failure.out
				mu.Unlock()
				if !keep { // a run leaves more than 1 MB
					if err := os.RemoveAll(run.out); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	workers.Wait()
	took := time.Since(began).Round(100 * time.Millisecond)
	switch {
	case broken != nil:
		t.Fatalf("seed %d: %v\n%s", failing, broken, failure.output)
	case failure.failed:
		result.Reason = fmt.Sprintf("seed %d failed, after %d seeds that passed in %v\n%s\n%s", failing, passed, took, failure.output, shrink(ctx, t, failing, failure))
		result.Verdict, result.Interrupted = chaos.Fail, errors.Is(ctx.Err(), context.Canceled)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		result.Reason = fmt.Sprintf("the -timeout of go test ended the run after %d of %d seeds, which passed in %v; set a longer one, such as -timeout 2h, before -args", passed, count, took)
		result.Verdict = chaos.Unknown
	case ctx.Err() != nil:
		result.Reason = fmt.Sprintf("interrupted after %d of %d seeds in %v; all of them passed", passed, count, took)
		result.Verdict, result.Interrupted = chaos.Unknown, true
	default:
		t.Logf("%d seeds passed, from %d to %d, in %v", passed, first, first+count-1, took)
		result.Verdict = want
		return result
	}
	t.Error(result.Reason)
	return result
}

// shrinkingMax limits the search for a smaller schedule.
const shrinkingMax = 2 * time.Minute

// shrink returns the command for a smaller run that fails the same check, or why there is none. It begins with the schedule that the failed
// run has executed.
func shrink(ctx context.Context, t *testing.T, seed uint64, failure child) string {
	none := func(err error) string { return fmt.Sprintf("no smaller schedule: %v", err) }
	check, dir := failure.violated()
	if dir == "" {
		return none(errors.New("the lab shrinks only a run with the verdict FAIL"))
	}
	ctx, cancel := context.WithTimeout(ctx, shrinkingMax)
	defer cancel()
	executed, err := os.ReadFile(filepath.Join(dir, chaos.ExecutedFile))
	if err != nil {
		return none(err)
	}
	begin, err := schedule.ParseSchedule(bytes.NewReader(executed))
	if err != nil {
		return none(err)
	}
	path := filepath.Join(dir, "shrunk.txt")
	text := func(c schedule.Candidate) string { // of the schedule with the clients of the candidate
		c.Schedule.Load.AtLeader = c.Schedule.Load.AtLeaderOf(c.Clients)
		c.Schedule.Load.Clients = c.Clients
		return c.Schedule.String()
	}
	s := schedule.Shrinker{Tries: 1, Rate: 1, Try: func(ctx context.Context, c schedule.Candidate) (bool, error) {
		candidate := filepath.Join(dir, "candidate.txt")
		if err := os.WriteFile(candidate, []byte(text(c)), 0o644); err != nil {
			return false, err
		}
		defer os.Remove(candidate)
		run, err := runChild(ctx, t, failure.out, seed, candidate)
		failed, _ := run.violated()
		return failed == check, errors.Join(err, os.RemoveAll(run.out))
	}}
	small, err := s.Shrink(ctx, schedule.Candidate{Schedule: begin, Clients: begin.Load.Or(schedule.DefaultLoad).Clients})
	if errors.Is(err, schedule.ErrNotReproduced) {
		return none(errors.New("the run fails only with its original schedule"))
	}
	if err == nil || ctx.Err() != nil {
		err = os.WriteFile(path, []byte(text(small)), 0o644)
	}
	if err != nil {
		return none(err)
	}
	what := "the smallest schedule that still fails"
	if ctx.Err() != nil {
		what = "the search was not finished; so far, " + what
	}
	return fmt.Sprintf("%s has %s:\n%srepeat: %s", what, small, text(small), again(t, seed, path))
}
