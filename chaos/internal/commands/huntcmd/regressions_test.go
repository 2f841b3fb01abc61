package huntcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/launch"
)

// plannedRegressions returns the options of a hunt in raftd that has one regression test for each schedule.
func plannedRegressions(t *testing.T, args []string, schedules ...string) *options {
	h := new(options)
	own := h.register()
	h.findings = t.TempDir()
	for i, text := range schedules {
		if err := os.WriteFile(filepath.Join(h.findings, fmt.Sprint(i, ".txt")), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	flags := launch.NewFlags()
	if err := flags.Set.Parse(append(args, "--backend", "process")); err != nil {
		t.Fatal(err)
	}
	if _, err := h.plan(*flags, own); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestTheFlagsOfAHuntFillOnlyWhatASavedScheduleLeavesOpen(t *testing.T) {
	const fault = "at 1s kill leader for 2s\n"
	h := plannedRegressions(t, strings.Fields("--workload sets --clients 2 --rate 5 --value-size 1KiB --nodes 5"),
		"workload registers\nnodes 3\nload clients=8 rate=120\n"+fault, fault)

	for i, want := range []string{"registers 8 120 0 3", "sets 2 5 1024 5"} {
		p := h.regressions[i].plan
		if p == nil {
			t.Fatal(h.regressions[i].unfit)
		}
		if got := fmt.Sprintf("%s %d %v %d %d", p.Workload, p.Clients, p.Rate, p.ValueSize, p.Nodes); got != want {
			t.Errorf("schedule %d: got %s, want %s", i, got, want)
		}
	}
}

func TestAScheduleThatDoesNotFitStopsNoOther(t *testing.T) {
	h := plannedRegressions(t, nil, "at 1s kill gone for 2s\n", "nonsense\n", "at 1s kill leader for 2s\n")

	if r := h.regressions; r[0].unfit == nil || r[1].unfit == nil || r[2].unfit != nil {
		t.Errorf("got %+v", r)
	}
}

func TestTheErrorForFindingsWithoutSchedulesNamesTheFlagOfTheHunt(t *testing.T) {
	empty := t.TempDir()
	for _, path := range []string{empty, filepath.Join(empty, "nosuch")} {
		var h options
		h.register()
		h.findings = path
		_, err := h.planRegressions(*launch.NewFlags(), new(launch.Plan))

		said := fmt.Sprint(err)
		if !strings.HasPrefix(said, "--findings: ") || !strings.Contains(said, "--findings none") || strings.Contains(said, "--schedule") {
			t.Errorf("%s: got the error %v", path, err)
		}
	}
}
