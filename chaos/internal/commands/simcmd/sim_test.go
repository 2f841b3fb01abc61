package simcmd

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/node/sim"
)

func TestASeedThatHangsIsNamedAndUnknown(t *testing.T) {
	released := make(chan struct{})
	t.Cleanup(func() {
		close(released)
		runSeed = sim.Run
		seedTick = time.Second
	})
	seedTick = time.Millisecond
	runSeed = func(uint64, sim.Options) (sim.Result, error) {
		<-released
		return sim.Result{}, nil
	}

	row := batch.NotRun(batch.Simulator(clitest.Plan(t, "", "--seed", "41", "--out", t.TempDir()), 3))
	FillRow(t.Context(), &row)
	if row.Verdict != chaos.Unknown || !strings.Contains(row.Reason, "seed 41000000000") || !strings.HasSuffix(row.Again, "--seed 41000000000 --trace") {
		t.Errorf("got %s, want UNKNOWN with the first seed: %s; %s", row.Verdict, row.Reason, row.Again)
	}
	code, said := clitest.Execute(Command, "--seed", "41")
	if code != verdict.ExitUnknown {
		t.Errorf("raftlab sim --seed 41: exit code %d, want 2:\n%s", code, said)
	}
}

func TestSeedsRunSideBySideButAreReportedInOrder(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	t.Cleanup(func() { runSeed = sim.Run })
	thirdBegan := make(chan struct{})
	runSeed = func(seed uint64, _ sim.Options) (sim.Result, error) {
		switch seed {
		case 5:
			<-thirdBegan // so the second seed has ended
		case 7:
			close(thirdBegan)
		}
		return sim.Result{Plan: sim.Plan{Seed: seed}}, nil
	}

	var got []uint64
	for r, err := range runSeeds(t.Context(), 5, 4, sim.Options{}) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, r.Plan.Seed)
	}
	if !slices.Equal(got, []uint64{5, 6, 7, 8}) {
		t.Errorf("got the seeds %v", got)
	}
}

// If a seed fails in one run and passes in the next, the simulator is not deterministic, and the verdict must be FAIL.
func TestASimulatorRunThatIsNotDeterministicIsAFailure(t *testing.T) {
	var said strings.Builder
	before := sim.Result{Failure: &sim.Failure{Check: "planted", Message: "once"}}
	err := (&options{html: "none"}).one(sim.Draw(3), "--seed 3", &before, &said)
	if exit.Of(err).Code != verdict.ExitFail || !strings.Contains(said.String(), "FAIL the run is not deterministic") {
		t.Errorf("got the error %v, want exit code 1; output:\n%s", err, said.String())
	}
}

// A bug that never runs gives the result of this program, which has none.
func TestAPlantedBugPassesOnlyIfItHasChangedAnEvent(t *testing.T) {
	planFile := filepath.Join(t.TempDir(), "plan")
	plan := sim.Draw(3)
	err := os.WriteFile(planFile, []byte(plan.String()), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	for flags, o := range map[string]options{
		"--seed 3 --trace":   {seed: "3"},
		"--seed 3 --seeds 2": {seed: "3"},
		"--plan " + planFile: {plan: planFile},
	} {
		resultFile := filepath.Join(t.TempDir(), "result.json")
		t.Setenv(simCommandVariable, "raftlab sim --mutant idle")
		_, planted := clitest.Execute(Command, strings.Fields("--html none --result "+resultFile+" "+flags)...)
		err := o.result.Read(resultFile)
		if err != nil || strings.Contains(planted, "PASS") {
			t.Fatalf("%s: the program with the bug must write its result, and print no PASS: %v %s", flags, err, planted)
		}
		t.Setenv(simCommandVariable, "")

		changed := o
		changed.result.Traces++
		var said strings.Builder
		codes := []int{exit.Of(o.confirmPass(t.Context(), &said)).Code, exit.Of(changed.confirmPass(t.Context(), &said)).Code}

		want := regexp.MustCompile(`^not covered: the bug changed no event in .*\nPASS\n$`)
		if !slices.Equal(codes, []int{verdict.ExitUnknown, 0}) || !want.MatchString(said.String()) {
			t.Errorf("%s: got the exit codes %v, want 2 for the same events and 0 for others:\n%s", flags, codes, said.String())
		}
	}
}
