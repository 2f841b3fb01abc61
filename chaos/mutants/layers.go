package mutants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
)

// exploreTimeout ends a search that is too large because of the flag --explore. Searches with the default bounds end after a
// fixed number of states, so their result does not depend on the speed of the machine.
const exploreTimeout = 15 * time.Minute

// bounds limit the searches of the explorer, for example to 3 members and 1 crash. They are not tuned to find particular mutants.
var bounds = []string{
	"-members 3 -terms 2 -crashes 1 -heartbeats 1",
	"-members 3 -terms 1 -crashes 1 -slow-disk 2 -heartbeats 0",
	"-members 2 -spares 1 -terms 1 -changes 2 -crashes 0 -heartbeats 0",
	"-members 3 -terms 2 -reads 1 -crashes 0 -heartbeats 0",
	"-members 3 -terms 1 -reads 2 -commands 1 -crashes 0 -heartbeats 0",
	"-members 3 -terms 2 -transfers 1 -crashes 0 -heartbeats 0",
	"-members 3 -terms 1 -commands 1 -changes 1 -crashes 0 -heartbeats 0",
}

// walkBounds are the bounds of the random walks. A complete exploration with walkBounds would take too long.
var walkBounds = []string{
	"-members 3 -terms 5 -commands 3 -crashes 3 -heartbeats 3 -step-downs 2 -reads 2 -append-bytes 1",
	"-members 4 -terms 4 -commands 1 -crashes 1 -heartbeats 2 -step-downs 2 -changes 2 -reads 1",
	"-members 3 -terms 4 -commands 2 -crashes 2 -heartbeats 2 -slow-disk 2",
}

func (m *Suite) explorer(ctx context.Context, mutant Mutant, overlay, dir string) Finding {
	var list []string
	for _, b := range bounds {
		list = append(list, b+" -states 100000")
	}
	if m.Bound != "" {
		list = []string{m.Bound}
	}
	f := m.exploreAll(ctx, mutant, overlay, dir, list)
	f.Tries = 1
	return f
}

func (m *Suite) walks(ctx context.Context, mutant Mutant, overlay, dir string) Finding {
	return m.repeat(ctx, func(seed int) Finding {
		var list []string
		for _, b := range walkBounds {
			list = append(list, fmt.Sprintf("-order walks -seed %d %s -states 200000", seed, b))
		}
		return m.exploreAll(ctx, mutant, overlay, dir, list)
	})
}

// exploreAll runs the explorer with each of the bounds in the list, until it finds a violation.
func (m *Suite) exploreAll(ctx context.Context, mutant Mutant, overlay, dir string, list []string) (f Finding) {
	binary := filepath.Join(dir, "explorer")
	if err := m.goTest(ctx, overlay, "./raft/internal/modelcheck", binary); err != nil {
		f.Trouble = err.Error()
		return f
	}
	for _, b := range list {
		one := m.explore(ctx, binary, b)
		f.States, f.Seconds = f.States+one.States, f.Seconds+one.Seconds
		if one.Found {
			f.Found, f.Hits, f.Check, f.Command = true, 1, one.Check, fmt.Sprintf("raftlab bugs %s --explore %q", mutant.ID, b)
			break
		}
		if one.Trouble != "" {
			f.Trouble = b + ": " + one.Trouble
		}
	}
	return f
}

// repeat calls the function `try` m.Tries times. If some tries found the mutant, Finding.Seconds and Finding.States are the
// medians of these tries. Otherwise, they are the sums of all tries.
func (m *Suite) repeat(ctx context.Context, try func(n int) Finding) (f Finding) {
	var seconds, states []float64
	for n := 1; n <= m.Tries && ctx.Err() == nil && !(m.UntilFound && f.Found); n++ {
		one := try(n)
		f.Tries, f.Seconds, f.States, f.Trouble = n, f.Seconds+one.Seconds, f.States+one.States, cmp.Or(one.Trouble, f.Trouble)
		if one.Found {
			f.Found, f.Hits, f.Check, f.Command = true, f.Hits+1, one.Check, one.Command
			seconds, states = append(seconds, one.Seconds), append(states, float64(one.States))
		}
	}
	if f.Found {
		f.Seconds, f.States = median(seconds), int(median(states))
	}
	return f
}

func median(of []float64) float64 {
	slices.Sort(of)
	return of[len(of)/2]
}

var (
	explored = regexp.MustCompile(`(complete|not complete|violation): (\d+) states.* ([0-9.]+) s, `)
	refused  = regexp.MustCompile(`(?m)^(flag provided.*|invalid value.*)$|modelcheck_test.go:\d+: (.*)$`)
	broken   = regexp.MustCompile(`modelcheck_test.go:\d+: (.*), after (\d+) steps`)
)

func (m *Suite) explore(ctx context.Context, binary, bound string) (f Finding) {
	args := append([]string{"-test.v", "-test.run=^TestTheBound$"}, strings.Fields(bound)...)
	output, took, err := m.run(ctx, "./raft/internal/modelcheck", binary, exploreTimeout, args...)
	f.Seconds = took.Seconds()
	for _, line := range explored.FindAllStringSubmatch(output, -1) {
		f.States, _ = strconv.Atoi(line[2])
	}
	what, why := broken.FindStringSubmatch(output), refused.FindStringSubmatch(output)
	switch {
	case what != nil:
		f.Found, f.Check = true, what[1]
	case errors.Is(err, errHangs):
		f.Trouble = fmt.Sprintf("no result after %v", exploreTimeout)
	case err == nil && f.States == 0:
		f.Trouble = "the explorer did not report its number of states"
	case err == nil, strings.Contains(output, "the search stopped before"):
	case why != nil:
		f.Trouble = why[1] + why[2]
	default:
		if f.Trouble = failedTest(output); f.Trouble == "" { // the output names no test after a fatal error of the Go runtime, such as out of memory
			f.Trouble, _, _ = strings.Cut(strings.TrimSpace(output), "\n\n")
		}
	}
	return f
}

// simulateTimeout ends a simulator that hangs, for example because the bug causes an endless loop.
const simulateTimeout = 15 * time.Minute

// simulator runs clusters with random faults in virtual time until a seed fails. The first try starts with seed 1,000,000, the
// second with 2,000,000, and so on.
func (m *Suite) simulator(ctx context.Context, mutant Mutant, overlay, dir string) Finding {
	binary := filepath.Join(dir, "simulator")
	if err := m.goTest(ctx, overlay, "./node/sim", binary); err != nil {
		return Finding{Trouble: err.Error()}
	}
	f := m.repeat(ctx, func(try int) Finding { return m.simulate(ctx, binary, try*1_000_000, simulateTimeout) })
	f.Command = fmt.Sprintf("raftlab bugs %s --layers simulator", mutant.ID)
	return f
}

var (
	seedFailed = regexp.MustCompile(`sim_test.go:\d+: seed (\d+): ([a-z0-9 -]+), after [^:]*: `)
	seedsRan   = regexp.MustCompile(`(?m)sim_test.go:\d+: \d+ seeds$`)
)

// simulate runs at most m.Seeds seeds. It stops at the first seed that fails with the bug and passes without it. Finding.States
// is then the number of seeds up to this one. simulate kills a simulator that runs for longer than `limit`.
func (m *Suite) simulate(ctx context.Context, binary string, from int, limit time.Duration) (f Finding) {
	for seed := from; seed < from+m.Seeds; seed++ {
		one := m.seeds(ctx, binary, seed, from+m.Seeds-seed, limit)
		f.Seconds += one.seconds
		if one.check == "" {
			f.Trouble = one.trouble
			return f
		}
		seed = one.failed
		unpatched, err := m.unpatchedTests(ctx, "./node/sim")
		if err != nil {
			f.Trouble = err.Error()
			return f
		}
		count := 1
		if one.ended { // the output does not say which seed failed
			count = from + m.Seeds - seed
		}
		// On a slow machine, the run without the bug also exceeds half the timeout. Then the timeout is not a finding.
		control := m.seeds(ctx, unpatched, seed, count, limit/2)
		switch {
		case control.trouble != "":
			f.Trouble = "without the bug: " + control.trouble
			return f
		case control.check == "" && one.check != "simulator": // the check "simulator" reports errors of the simulator itself
			f.Found, f.Check, f.States = true, one.check, seed-from+1
			return f
		case one.ended || control.ended:
			f.Trouble = one.check + "; the simulator also fails without the bug: " + control.check
			return f
		}
	}
	return f
}

type swarmResult struct {
	failed  int    // the first seed that failed
	check   string // the failed check (see node/TESTING.md), the panic or the timeout; empty if all seeds passed
	ended   bool   // the simulator panicked or hung, and did not run the remaining seeds
	seconds float64
	trouble string // why the simulator gave no result
}

func (m *Suite) seeds(ctx context.Context, binary string, from, count int, limit time.Duration) (s swarmResult) {
	output, took, err := m.run(ctx, "./node/sim", "env", limit, fmt.Sprintf("SIM_SEED=%d", from), fmt.Sprintf("SIM_SEEDS=%d", count),
		binary, "-test.v", "-test.run=^TestSwarmPassesAllChecksAndReachesEveryMark$", "-test.timeout=0")
	s.failed, s.seconds = from, took.Seconds()
	if what := seedFailed.FindStringSubmatch(output); what != nil {
		s.failed, _ = strconv.Atoi(what[1])
		s.check = what[2]
	} else if p := panicked.FindStringSubmatch(output); p != nil {
		s.check, s.ended = "panic: "+p[1], true
	} else if errors.Is(err, errHangs) && ctx.Err() == nil {
		s.check, s.ended = fmt.Sprintf("timeout: no result after %v", limit), true
	} else if !seedsRan.MatchString(output) {
		lines := strings.Split(strings.TrimSpace(output), "\n")
		s.trouble = "the simulator did not report its number of seeds; its last output: " + lines[len(lines)-1]
	}
	return s
}

// If clusterRuns runs of real clusters find no error, the mutant counts as not found.
const clusterRuns = 3

func (m Mutant) inClusters() bool { return m.Scenario != "" && !m.inClient() }

// clusters runs the scenario of the mutant with different seeds until a run fails. For real clusters, Finding.Seconds is the
// wall-clock time from the start of the cluster to the verdict.
func (m *Suite) clusters(ctx context.Context, mutant Mutant, dir, backend string) (f Finding) {
	scenario := strings.Fields(mutant.Scenario)
	f.Command = fmt.Sprintf("raftlab run %s --mutant %s --backend %s", mutant.Scenario, mutant.ID, backend)
	if m.Lab == "" {
		f.Trouble = "Suite.Lab is empty; set it to the path of the program raftlab"
		return f
	}
	out := filepath.Join(dir, "runs")
	for f.Tries < clusterRuns && !f.Found && ctx.Err() == nil {
		f.Tries++
		args := append([]string{"run"}, scenario...)
		args = append(args, "--mutant", mutant.ID, "--backend", backend, "--seed", fmt.Sprint(f.Tries), "--out", out)
		run := exec.CommandContext(ctx, m.Lab, args...)
		run.Dir = m.Root
		interruptOnCancel(run)
		output, err := run.CombinedOutput()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) || exit != nil && exit.ExitCode() > 2 {
			lines := strings.Split(strings.TrimSpace(string(output)), "\n")
			f.Trouble = fmt.Sprintf("%v: %s", err, lines[len(lines)-1])
			return f
		}
		result, err := report.Read(filepath.Join(out, "latest"))
		if err != nil {
			f.Trouble = err.Error()
			return f
		}
		took := result.Took.Seconds()
		failed := slices.IndexFunc(result.Checks, func(c verdict.Check) bool { return c.Verdict == verdict.Fail })
		if f.Found = exit != nil && exit.ExitCode() == 1 && failed >= 0; f.Found {
			f.Hits, f.Check, f.Seconds = 1, result.Checks[failed].Name, took
		} else {
			f.Seconds += took
			if exit != nil {
				f.Unknown++
			}
		}
	}
	return f
}
