package chaostest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/schedule"
	"raftlab/internal/virtual/bubble"
)

// seeds returns the value of the flag -seeds, which exists if the test program uses virtual time.
func seeds() int {
	if f := flag.Lookup(bubble.SeedsFlag); f != nil {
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

	test.Clients, test.Keys, test.Rate, test.AtLeader, test.ValueSize = 0, 0, 0, 0, 0
	test.Nodes = cmp.Or(test.Schedule.Nodes, test.Nodes)
	if name := test.Schedule.Workload; name != "" && name != test.Workload.Name || test.Schedule.Model != "" {
		test.Workload.New = nil
	}
	return nil
}

// search counts the runs of manySeeds.
type search struct {
	passed, unknown int
	excused         map[string]int // number of drawn runs that passed with another verdict than PASS, by the reason
	limits          []string       // of the runs that passed
	firstUnknown    child          // with the lowest seed
	failure         child          // the run that ended the search
	broken          error          // why this run could not be executed
	seen            sightings
}

// addLate takes a run that has ended after the search. It counts only if it has a violation.
func (s *search) addLate(run child) (needless string) {
	violated, _ := run.violated()
	if s.failure.failed || len(violated.Without([]string{leftBehind})) == 0 {
		return s.seen.add(run)
	}
	run.failed = true
	return s.add(run, nil)
}

// add counts a run, and returns the directory that is no longer needed, if there is one. A run leaves more than 1 MB.
func (s *search) add(run child, err error) (needless string) {
	isUntested := func(r chaos.Result) bool { return r.Verdict == chaos.Unknown && excused(r) == "" }
	run.failed = run.failed || run.unknown() && slices.ContainsFunc(run.results, isUntested) // a skipped scenario has not passed

	switch {
	case err != nil || run.failed && !run.unknown():
		violated, _ := run.violated()
		s.failure = run
		s.broken = err
		s.seen.names = violated.Names()
		return ""
	case run.failed:
		s.unknown++
		if s.unknown == 1 || run.seed < s.firstUnknown.seed {
			run, s.firstUnknown = s.firstUnknown, run
		}
	default:
		s.passed++
		for _, r := range run.results {
			s.limits = append(s.limits, r.Limits...)
			if why := excused(r); why != "" && run.want == chaos.Pass {
				s.excused[why]++
			}
		}
		s.limits = slices.Compact(slices.Sorted(slices.Values(s.limits)))
	}
	return run.out
}

func (s *search) String() string {
	text := humanize.Count(s.passed, "seed") + " passed"
	for _, why := range slices.Sorted(maps.Keys(s.excused)) {
		text += fmt.Sprintf(" (in %d of them, %s)", s.excused[why], why)
	}
	if s.unknown > 0 {
		text += fmt.Sprintf(" and %d ended UNKNOWN", s.unknown)
	}
	return text
}

// trySeeds runs the test with `count` seeds, each in a process, until one fails. An UNKNOWN run shows no bug, so the search continues.
func trySeeds(ctx context.Context, t *testing.T, test chaos.Test, want chaos.Verdict, count uint64) *search {
	running, stop := context.WithCancel(ctx)
	defer stop()
	var (
		mu      sync.Mutex
		s       = search{excused: map[string]int{}}
		taken   atomic.Uint64
		workers sync.WaitGroup
	)

	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for n := taken.Add(1); n <= count && running.Err() == nil; n = taken.Add(1) {
				run, err := runChild(running, t, test.Out, want, test.Schedule.Seed+n-1, os.Getenv(ScheduleVariable))
				mu.Lock()
				var needless string
				if running.Err() == nil {
					needless = s.add(run, err)
				} else {
					needless = s.addLate(run)
				}
				if s.failure.failed || s.broken != nil {
					stop()
				}
				mu.Unlock()
				if err := os.RemoveAll(needless); err != nil {
					t.Error(err)
				}
			}
		})
	}
	workers.Wait()
	return &s
}

// manySeeds runs the test with the seeds that follow its own one. After the first failure, it searches for a smaller schedule that
// fails too.
func manySeeds(ctx context.Context, t *testing.T, test chaos.Test, want chaos.Verdict) (result chaos.Result) {
	t.Helper()
	began := time.Now()
	first := test.Schedule.Seed
	count := uint64(seeds())
	s := trySeeds(ctx, t, test, want, count)
	took := time.Since(began).Round(100 * time.Millisecond)

	result.Verdict = chaos.Unknown
	result.Interrupted = errors.Is(ctx.Err(), context.Canceled)
	result.Limits = s.limits

	switch {
	case s.broken != nil:
		t.Fatalf("seed %d: %v\n%s", s.failure.seed, s.broken, s.failure.output)
	case s.failure.failed:
		result.Reason = fmt.Sprintf("seed %d failed, after %v in %v\n%s\n%s", s.failure.seed, s, took, s.failure.output, s.examine(ctx, t))
		result.Reason = strings.Join(append([]string{result.Reason}, s.seen.others...), "\n")
		result.Verdict = chaos.Fail
		result.Interrupted = errors.Is(ctx.Err(), context.Canceled)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		result.Reason = fmt.Sprintf("go test -timeout expired before all %d seeds had run: %v in %v; "+
			"set a longer one, such as -timeout 2h, before -args", count, s, took)
	case ctx.Err() != nil:
		result.Reason = fmt.Sprintf("interrupted before all %d seeds had run: %v in %v", count, s, took)
	default:
		result.Reason = fmt.Sprintf("%v, from %d to %d, in %v", s, first, first+count-1, took)
		if len(s.limits) > 0 && want == chaos.Pass {
			result.Reason += "; but " + strings.Join(s.limits, "; and ")
		}
		if s.unknown == 0 {
			t.Log(result.Reason)
			result.Verdict = want
			return result
		}
	}

	if s.unknown > 0 && !s.failure.failed {
		result.Reason += fmt.Sprintf("\nthe first UNKNOWN seed is %d:\n%s", s.firstUnknown.seed, s.firstUnknown.output)
	} else if err := os.RemoveAll(s.firstUnknown.out); err != nil {
		t.Error(err)
	}
	t.Error(result.Reason)
	return result
}

// repetitions is how often a failed seed runs again.
const repetitions = 3

// examine says whether the seed of a failed run repeats its violation, and searches for a smaller schedule if it does.
func (s *search) examine(ctx context.Context, t *testing.T) string {
	failure := s.failure
	violated, _ := failure.violated()
	if len(violated) == 0 {
		return "no smaller schedule: the lab shrinks only failed runs"
	}

	repeated := 0
	for range repetitions {
		run, err := runChild(ctx, t, failure.out, failure.want, failure.seed, os.Getenv(ScheduleVariable))
		if err = errors.Join(err, ctx.Err(), os.RemoveAll(s.seen.add(run))); err != nil {
			return fmt.Sprintf("cannot tell whether the seed reproduces the failure: %v", err)
		}
		if again, _ := run.violated(); violated.Recurs(again) {
			repeated++
		}
	}

	text := fmt.Sprintf("the seed failed in the same way in %d of %d repetitions", repeated, repetitions)
	if repeated < repetitions {
		text = "the seed does not repeat its run: " + text + ". The violation in the report is real. " +
			"The nodes depend on something that the seed does not control, " +
			"such as math/rand/v2, crypto/rand, map iteration order, or a select with several ready cases"
	}
	if repeated == 0 {
		return text
	}
	return text + "\n" + s.shrink(ctx, t)
}

// shrinkingMax limits the search for a smaller schedule.
const shrinkingMax = 2 * time.Minute

// shrink returns the command for a smaller run that fails in the same way, or why there is none. It begins with the schedule that the
// failed run has executed.
func (s *search) shrink(ctx context.Context, t *testing.T) string {
	failure := s.failure
	none := func(err error) string { return fmt.Sprintf("no smaller schedule: %v", err) }
	violated, result := failure.violated()
	dir := result.Dir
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
	original := schedule.Candidate{Schedule: begin, Clients: begin.Load.Or(schedule.DefaultLoad).Clients}
	original.Schedule.Seed = failure.seed
	driver := shrinking.New(original, chaos.Result{}, violated) // the failed run has named its targets only while it ran
	driver.Exact = true
	driver.Execute = func(ctx context.Context, c schedule.Candidate) (shrinking.Run, error) {
		candidate := filepath.Join(dir, "candidate.txt")
		if err := os.WriteFile(candidate, []byte(c.Loaded().String()), 0o644); err != nil {
			return shrinking.Run{}, err
		}
		defer os.Remove(candidate)

		run, err := runChild(ctx, t, failure.out, failure.want, c.Schedule.Seed, candidate)
		failed, result := run.violated()
		tried := shrinking.Run{Result: result, Shown: driver.Kept(failed), Passed: err == nil && !run.failed}
		return tried, errors.Join(err, os.RemoveAll(s.seen.add(run)))
	}

	err = driver.Shrink(ctx)
	small := driver.Smallest
	if errors.Is(err, schedule.ErrNotReproduced) {
		return none(errors.New("the run fails only with its original schedule"))
	}
	if err == nil || ctx.Err() != nil {
		err = os.WriteFile(path, []byte(small.Loaded().String()), 0o644)
	}
	if err != nil {
		return none(err)
	}

	what := "the smallest schedule that still fails"
	if ctx.Err() != nil {
		what = "the search did not finish; so far, " + what
	}
	return fmt.Sprintf("%s has %s:\n%srepeat: %s", what, small, small.Loaded(), again(t, small.Schedule.Seed, path))
}
