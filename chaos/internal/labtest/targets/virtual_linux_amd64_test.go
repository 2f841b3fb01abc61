package targets

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/machine"
)

// machines returns the nodes of the compose project.
func machines() (all []machine.Machine) {
	for _, name := range []string{node, replica, spared, "hub-1", "hub-2"} {
		m := machine.Machine{Name: name, Port: 8000, Dirs: []string{"/data"}, Args: []string{"witness", "--peers", "db,api,hub", "--data", "/data"}}
		if of, _, replicated := strings.Cut(name, "-"); replicated {
			m.Aliases = []string{of}
		}
		all = append(all, m)
	}
	return all
}

func runInVirtualTime(t *testing.T, b virtual.Programs, text string) (result chaos.Result, err error) {
	t.Helper()
	b.Lab = &machine.Setup{Machines: machines()}
	run := test(t, b, text, 2*time.Second)
	var recorded *chaos.Recorded
	enter.Bubble(t.Context(), func(ctx context.Context) { recorded, err = run.Record(ctx) })
	if recorded == nil {
		return result, err
	}
	result, unjudged := recorded.Judge(t.Context())
	return result, errors.Join(err, unjudged)
}

// wantEffect takes the fault of a row to one target.
func wantEffect(t *testing.T, b virtual.Programs, r row, target string) {
	t.Helper()
	result, err := runInVirtualTime(t, b, r.at(target))
	if err != nil {
		t.Fatal(err)
	}
	if lacks := unproven(r, result, []string{target}); lacks != "" {
		t.Errorf("at %s: %s", target, lacks)
	}
	see, blind := r.witnessesOf([]string{target})
	for _, name := range slices.Concat(see, blind) {
		log, err := harness.ReadFile(result.Dir, filepath.Join("nodes", name, "log"))
		_, later, _ := strings.Cut(string(log), "\n") // after its first start
		if err != nil || strings.Contains(later, "saw "+r.sees) != slices.Contains(see, name) {
			t.Errorf("at %s: only %v must see %s, but %s has this log (error %v):\n%.1000s", target, see, r.sees, name, err, log)
		}
		if strings.Contains(later, "saw a start") != (r.restarts && name == target) {
			t.Errorf("at %s: wrong starts of %s:\n%.1000s", target, name, log)
		}
	}
}

// refusalAtService returns what raftlab says about a fault at the service, which virtual time leaves out.
func refusalAtService(t *testing.T, raftlab, text string) error {
	t.Helper()
	dir := t.TempDir()
	const settings = "x-raftlab: {nodes: 'db,api,hub', go: ., client: ./client, go-client: ./client}\n"
	err := errors.Join(os.WriteFile(filepath.Join(dir, "docker-compose.yml"), []byte(strings.ReplaceAll(project, "IMAGE", "witness")+settings), 0o600),
		os.WriteFile(filepath.Join(dir, "schedule"), []byte(scheduleOf(text, time.Second)), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), raftlab, "run", "--system", ".", "--backend", "virtual", "--schedule", "schedule")
	run.Dir = dir
	said, _ := run.CombinedOutput()
	if run.ProcessState.ExitCode() != verdict.ExitUsage {
		t.Errorf("%s has the exit code %d, want %d", text, run.ProcessState.ExitCode(), verdict.ExitUsage)
	}
	return errors.New(string(said))
}

func TestInVirtualTimeEachFaultReachesEachKindOfTargetOrIsRefused(t *testing.T) {
	testenv.Long(t)
	t.Parallel() // computes while the tests with containers wait
	raftlab, current, old := built(t, "raftlab/chaos/cmd/raftlab"), filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "old")
	err := errors.Join(virtual.Build(t.Context(), current, "./testdata/witness"), virtual.Build(t.Context(), old, "./testdata/witness", "-tags", "old"))
	if err != nil {
		t.Fatal(err)
	}
	const leftOut = "no fault can hit the service worker, because virtual time leaves out"
	for _, r := range table {
		t.Run(r.fault, func(t *testing.T) {
			b := virtual.Programs{Binary: current, Seed: 7}
			if r.kind() == fault.Upgrade {
				b.OldBinary = old
			}
			targets := []string{node, replica}
			if r.only != "" { // the run is the same for both
				targets = targets[1:]
			}
			for _, target := range targets {
				if r.inVirtualTime == "" {
					wantEffect(t, b, r, target)
					continue
				}
				_, err := runInVirtualTime(t, b, r.at(target))
				wantRefusal(t, r.at(target), err, r.inVirtualTime)
			}
			if r.only == "" {
				wantRefusal(t, r.at(service), refusalAtService(t, raftlab, r.at(service)), leftOut)
			}
		})
	}
	wantRefusal(t, "a partition from the service", refusalAtService(t, raftlab, "partition db from=work*"), leftOut)
}
