package promises

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// fail is the exit code for the verdict FAIL.
const fail = 1

// Today's rules for an application may be others. A saved run must keep its verdict.
func TestTheRunsOfHuntsOfEarlierReleasesOpenAndKeepTheirVerdict(t *testing.T) {
	t.Parallel()
	for _, release := range []string{previous, chains, ledger, steps, level5} { // one at a time, because a hunt also tries its finding in containers
		t.Run(release, func(t *testing.T) {
			orders := copyOrders(t, release)
			said := orders.wantFail(release, "hunt", "--system", ".:dead-connection", "--backend", "virtual", "--seed", "1", "--count", "1",
				"--faults", "crash store", "--rate", "2", "--converge-within", "5s")

			hunt := filepath.Join("runs", "latest-hunt")
			runs, _ := filepath.Glob(filepath.Join(orders.dir, hunt, "runs", "*", "latest-fail"))
			if len(runs) == 0 {
				t.Fatalf("seed 1: the hunt has no failed run:\n%s", said)
			}
			for _, run := range runs {
				orders.wantFail(today, "check", run)
				output(t, orders.dir, path(today, "raftlab"), "report", run)
			}

			_, said = orders.raftlab(today, "report", hunt)
			if !strings.Contains(said, "summary.md") {
				t.Errorf("today's raftlab does not recognise the hunt:\n%s", said)
			}
		})
	}
}

// lostJob is the schedule that a hunt gives for its finding in the variant lost-job.
const lostJob = `seed 1
load clients=4 keys=10 rate=2
at 1s step all fault=kill-receiver sender=store receiver=worker message=empty+reply+to+remove+ID for 100ms
end 2.1s
`

func TestARunOfAnEarlierReleaseWithAFaultAtAStepOpensAndFailsAgain(t *testing.T) {
	t.Parallel()
	for _, release := range []string{previous, chains, ledger, steps} {
		t.Run(release, func(t *testing.T) { repeatLostJob(t, release) })
	}
}

func repeatLostJob(t *testing.T, release string) {
	orders := copyOrders(t, release)
	err := os.WriteFile(filepath.Join(orders.dir, "schedule.txt"), []byte(lostJob), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	orders.wantFail(release, "run", "--system", ".:lost-job", "--backend", "virtual", "--schedule", "schedule.txt")

	run := filepath.Join("runs", "latest-fail")
	output(t, orders.dir, path(today, "raftlab"), "report", run)

	violated := regexp.MustCompile(`all orders ship"? +(FAIL|is violated)`)
	for _, command := range []string{"check", "replay"} {
		said := orders.wantFail(today, command, run)
		if !violated.MatchString(said) {
			t.Errorf("today's raftlab %s does not name the violated invariant:\n%s", command, said)
		}
	}
}

// A team commits the known.yml and the schedules of a hunt. A new release must not turn its CI red, nor its regression tests green.
func TestTheFindingsOfEarlierReleasesStayKnownAndFailAgain(t *testing.T) {
	t.Parallel()
	for _, release := range []string{previous, rounds, chains, ledger} {
		t.Run(release, func(t *testing.T) { acceptAndRepeatFindings(t, release) })
	}
}

func acceptAndRepeatFindings(t *testing.T, release string) {
	for variant, faults := range map[string]string{"dead-connection": "kill store", "lost-job": "step-close worker"} {
		t.Run(variant, func(t *testing.T) {
			orders := copyOrders(t, release)
			system := []string{"--system", ".:" + variant, "--backend", "virtual", "--converge-within", "10s"}
			hunt := append([]string{"hunt", "--faults", faults, "--until", "list", "--for", "20m", "--parallel", "1", "--seed", "1", "--rate", "2"}, system...)
			orders.wantFail(release, append(hunt, "--out", "old")...)

			code, said := orders.raftlab(today, append(hunt, "--known", "old/latest-hunt/known.yml")...)
			if code != 0 || !strings.Contains(said, "no new finding") || strings.Contains(said, "no longer occurs") {
				t.Errorf("seed 1: with the old known.yml, today's hunt has the exit code %d, want 0 and only known findings:\n%s", code, said)
			}

			orders.wantFail(today, append([]string{"run", "--schedule", "old/latest-hunt/findings"}, system...)...)
		})
	}
}

// A project is a folder with a compose file.
type project struct {
	t   *testing.T
	dir string
}

// copyOrders makes a module from the example application of a release.
func copyOrders(t *testing.T, release string) project {
	t.Helper()
	dir := t.TempDir()
	err := cmp.Or(
		os.CopyFS(dir, os.DirFS(path(release, "source", "harness", "examples", "orders"))),
		os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module orders\n\ngo 1.26.0\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	return project{t, dir}
}

func (p project) raftlab(release string, args ...string) (code int, said string) {
	command := exec.CommandContext(p.t.Context(), path(release, "raftlab"), args...)
	command.Dir = p.dir
	text, _ := command.CombinedOutput() // a program that does not start has the exit code -1
	return command.ProcessState.ExitCode(), string(text)
}

func (p project) wantFail(release string, args ...string) string {
	p.t.Helper()
	code, said := p.raftlab(release, args...)
	if code != fail {
		p.t.Fatalf("raftlab %s of the release %q has the exit code %d, want %d:\n%s", strings.Join(args, " "), release, code, fail, said)
	}
	return said
}
