package clusterhunt

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

// The checks that an imitated run can fail, in the order of a real run.
var (
	imitatedChecks = []string{"linearizable", "equal state hash", "converged", "final reads", "no panic in any log", "availability"}
	imitatedWaits  = []string{"converged", "final reads", "availability"}
)

// bug fails each of its checks with a chance, in runs that have its types of faults.
type bug struct {
	checks []string
	needs  []fault.Kind
	chance float64
}

// imitated is a run that a world has executed.
type imitated struct {
	run      schedule.Schedule
	failed   []string
	judged   bool
	alone    bool
	ordinary bool
}

// world is a system with bugs on a machine with troubles. A seed draws both.
type world struct {
	bugs                  []bug
	broken, busy          float64 // the chances that a run cannot be executed, and that the machine is overloaded
	virtual, notAvailable bool

	mu     sync.Mutex
	r      *rand.Rand
	runs   []*imitated
	active []*imitated
}

func someOf[T any](r *rand.Rand, from []T, least, most int) (some []T) {
	for _, i := range r.Perm(len(from))[:least+r.IntN(most-least+1)] {
		some = append(some, from[i])
	}
	return some
}

func newWorld(seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{r: r, broken: 0.3 * float64(r.IntN(2)), busy: 0.5 * float64(r.IntN(3)), virtual: r.IntN(3) == 0, notAvailable: r.IntN(4) == 0}
	checks, chances := imitatedChecks, []float64{1, 0.5, 0.1}
	if seed%2 == 0 { // only these worlds can pass
		checks, chances = imitatedWaits, []float64{1, 0.2, 0.1, 0.1}
	}
	for range 1 + r.IntN(3) {
		needs := someOf(r, []fault.Kind{fault.Crash, fault.Partition, fault.Pause, fault.PowerCut}, 0, 2)
		w.bugs = append(w.bugs, bug{someOf(r, checks, 1, 3), needs, chances[r.IntN(len(chances))]})
	}
	return w
}

// configure lets a hunt search in the world, and lets it end in one of four ways.
func (w *world) configure(h *hunt.Hunt, subject *swarm.Subject, interrupt context.CancelFunc) {
	h.Seed, h.Parallel, h.Runs, subject.Virtual = w.r.Uint64N(1000), 1+w.r.IntN(3), 6, w.virtual
	if h.Seed%2 == 0 { // these runs are scenarios
		h.Shard = summary.Shard{}
	}
	if w.notAvailable {
		subject.NotPromised = scope.Exceptions{swarm.Availability}
	}
	switch after := time.Duration(10+w.r.IntN(200)) * time.Second; w.r.IntN(5) {
	case 0:
		time.AfterFunc(after, interrupt)
	case 1:
		h.Deadline = time.Now().Add(after)
	case 2:
		h.UntilFail = true
	}
	h.Overloaded = func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.r.Float64() < w.busy
	}
	h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
		return w.execute(ctx, file, out, false)
	}
	if w.virtual {
		h.Replay = func(ctx context.Context, run, out string) (verdict.Result, error) {
			return w.execute(ctx, filepath.Join(run, hunt.ScheduleFile), out, true)
		}
	}
}

func (w *world) execute(ctx context.Context, file, out string, ordinary bool) (verdict.Result, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		panic(err) // the hunt has removed a run that it still needs
	}
	run := &imitated{alone: true, ordinary: ordinary}
	run.run, _ = schedule.ParseSchedule(strings.NewReader(string(text)))
	w.mu.Lock()
	first := len(w.runs) == 0
	for _, other := range w.active {
		run.alone, other.alone = false, false
	}
	w.runs, w.active = append(w.runs, run), append(w.active, run)
	w.mu.Unlock()
	r, err := system(healthy).execute(ctx, file, out, 0)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active = slices.DeleteFunc(w.active, func(other *imitated) bool { return other == run })
	if err != nil || !first && w.r.Float64() < w.broken {
		return verdict.Result{}, errors.Join(err, errors.New("no free subnet"))
	}
	run.judged = !r.Interrupted
	for _, name := range imitatedChecks {
		fails := func(b bug) bool {
			lacks := func(kind fault.Kind) bool { return !has(run.run, kind) }
			return slices.Contains(b.checks, name) && !slices.ContainsFunc(b.needs, lacks) && w.r.Float64() < b.chance
		}
		if slices.ContainsFunc(w.bugs, fails) && !(first && slices.Contains(imitatedWaits, name)) {
			run.failed, r.Verdict = append(run.failed, name), verdict.Fail
			r.Checks = append(r.Checks, verdict.Check{Name: name, Verdict: verdict.Fail, Reason: "planted"})
		}
	}
	return r, nil
}

// lost returns the first violation of a run that the summary does not account for.
func (w *world) lost(s summary.Summary, files string) error {
	for i, run := range w.runs {
		for _, check := range run.failed {
			wait := slices.Contains(imitatedWaits, check)
			stands := func(v *summary.Finding) bool {
				lacks := func(name string) bool {
					kind := fault.Kind(strings.TrimSuffix(name, findings.OfMajority))
					isShrunkPowerCut := kind == fault.Crash && has(run.run, fault.PowerCut) // a power cut kills the process too
					return !has(run.run, kind) && !isShrunkPowerCut
				}
				return slices.Contains(v.Checks, check) && !slices.ContainsFunc(v.Faults, lacks) && (wait || v.Confirmed())
			}
			holds := func(f *summary.Finding) bool {
				counted := f.Unlisted > 0 && f.Confirmed() && slices.Contains(f.Checks, check)
				return counted || slices.ContainsFunc(f.AllVariants(), stands)
			}
			again := func(later *imitated) bool {
				return later.run.String() == run.run.String() && later.judged && (later.alone || w.virtual)
			}
			var problem string
			switch {
			case check == "availability" && w.notAvailable:
			case !slices.ContainsFunc(s.Findings, holds):
				problem = "no finding explains it"
			case strings.Count(files, check) < 3:
				problem = "a file of the summary lacks it"
			case !wait && s.ExitCode() != verdict.ExitFail:
				problem = "the exit code is not 1"
			case s.Verdict == verdict.Pass && !strings.Contains(lastLines(s), "expected"):
				problem = "the last line does not say that it was expected"
			case s.Verdict == verdict.Pass && !slices.ContainsFunc(w.runs[i+1:], again):
				problem = "it was not tried again alone"
			}
			if problem != "" {
				return fmt.Errorf("run %d failed %q under %q, but %s", i, check, hunt.FaultsOf(run.run), problem)
			}
		}
	}
	return nil
}

// overclaimed returns an error if the summary names a run whose files are gone, or counts more faults than had final reads.
func (w *world) overclaimed(s summary.Summary) error {
	for _, f := range s.Findings {
		var named []summary.OtherRun
		for _, v := range append([]*summary.Finding{f}, f.Variants...) {
			named = slices.Concat(named, []summary.OtherRun{{Dir: v.Dir}, {Dir: v.FirstDir}}, v.Below)
		}
		for _, run := range named {
			if _, err := os.Stat(run.Dir); err != nil {
				return fmt.Errorf("finding %d: %w", f.Number, err)
			}
		}
	}
	for kind, n := range s.Faults {
		read := 0
		for _, run := range w.runs {
			for _, e := range run.run.Events {
				if string(e.Fault.Kind) == kind && run.judged && !slices.Contains(run.failed, "final reads") {
					read++
				}
			}
		}
		if n.Proven > read {
			return fmt.Errorf("%d faults %s are proven, but only %d had final reads", n.Proven, kind, read)
		}
	}
	return nil
}

// lostInPods returns an error if a part with this summary would lose its verdict or one of its checks on the way.
func lostInPods(t *testing.T, s summary.Summary) error {
	packed, err := s.Pack(1300)
	if err != nil {
		return err
	}
	sum, err := summary.Join(summary.Summary{}, [][]byte{packed, packed}, t.TempDir(), func(file string) string { return file })
	stricter := s.Verdict == verdict.Pass && sum.Verdict == verdict.Unknown // the runs without a verdict add up
	if err != nil || sum.Verdict != s.Verdict && !stricter {
		return fmt.Errorf("the sum of two such parts is %s: %s: %v", sum.Verdict, sum.Reason, err)
	}
	for _, f := range s.Findings {
		for _, check := range f.Checks {
			if !strings.Contains(sum.Page(), check) {
				return fmt.Errorf("the sum of two such parts lacks %q:\n%s", check, sum.Page())
			}
		}
	}
	return nil
}

func loseNoRun(t *testing.T, from, to uint64) {
	verdicts := map[verdict.Verdict]int{}
	for seed := from; seed < to; seed++ {
		w := newWorld(seed)
		s, dir, err := hunted(t, healthy, w.configure)
		if err == nil {
			err = w.lost(s, mentions(t, dir))
		}
		if err == nil {
			err = errors.Join(w.overclaimed(s), lostInPods(t, s))
		}
		if err != nil {
			t.Fatalf("seed %d, with the bugs %v: %v\n%s", seed, w.bugs, err, s.Page())
		}
		verdicts[s.Verdict]++
	}
	if verdicts[verdict.Pass] == 0 || verdicts[verdict.Fail] == 0 {
		t.Errorf("the seeds %d to %d gave only the verdicts %v, so they test too little", from, to-1, verdicts)
	}
}

// mentions returns the name of each check once for each file of the summary that has it.
func mentions(t *testing.T, dir string) (names string) {
	for _, file := range []string{summary.PageFile, summary.DataFile, "junit.xml"} {
		text := read(t, dir, file)
		for _, check := range imitatedChecks {
			if strings.Contains(text, check) {
				names += check + "\n"
			}
		}
	}
	return names
}

func TestNoFailedRunIsEverLost(t *testing.T) { loseNoRun(t, 0, 16) }

func TestNoFailedRunIsEverLostInManyWorlds(t *testing.T) {
	testenv.Long(t)
	loseNoRun(t, 16, 200)
}
