// Package composetest tests a compose project inside `go test`. Begin with [Run]. It reads the section x-raftlab as the command raftlab
// does, so one description serves `go test`, `raftlab run` and `raftlab hunt`:
//
//	func TestMyStore(t *testing.T) {
//		composetest.Run(t, composetest.Test{Project: "..", Scenario: "partition-leader"})
//	}
//
// `go test -short` skips the test. Run it with -count=1, because Go's cache does not notice each change of the store. To describe a store
// in Go instead, use package chaostest.
package composetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/host/ownname"
)

// Test is one run of a project. Without a Scenario and a Schedule, it has the faults that x-raftlab names, or the default ones.
type Test struct {
	// Project is a folder with a compose file, or such a file, from the directory of the test. A variant may follow, as in "..:five".
	// The default is ".".
	Project  string
	Scenario string   // one of `raftlab list scenarios`
	Schedule string   // lines such as "at 1s replace leader for 3s" and "end 6s"
	Flags    []string // of `raftlab run`, such as "--backend=virtual"; they override the fields of x-raftlab
}

// Run runs the test, and fails t unless the verdict is PASS. The variable chaostest.SeedVariable sets the seed.
func Run(t *testing.T, test Test) chaos.Result {
	t.Helper()
	return run(t, test, chaos.Pass)
}

// MustFail runs the test, and fails t unless the verdict is FAIL. Use it with a planted bug, to show that the test can find this bug.
func MustFail(t *testing.T, test Test) chaos.Result {
	t.Helper()
	return run(t, test, chaos.Fail)
}

// closingTime is the time before the deadline of `go test` that is reserved for stopping the cluster and checking the history.
const closingTime = 30 * time.Second

func run(t *testing.T, test Test, want chaos.Verdict) chaos.Result {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short: this test builds and starts a compose project")
	}
	plan, err := test.plan(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	ctx, release := signal.NotifyContext(context.Background(), os.Interrupt)
	defer release()
	deadline, isLimited := t.Deadline()
	if isLimited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-closingTime))
		defer cancel()
	}
	ctx, broken := context.WithCancelCause(ctx)
	defer broken(nil)

	built, cleanup, err := plan.Build(ctx, t.Output(), broken)
	if err != nil {
		t.Fatal(err)
	}
	defer cleanup()

	t.Log(plan.Title())
	built.Say = func(line string) { t.Log(line) }
	if !plan.Virtual() {
		built.Deadline = deadline
	}
	result, err := plan.Run(ctx, built)

	message := fmt.Sprintf("%s: %s\nreport: %s\nrepeat: the test with %s=%d", result.Verdict, explain(result, err),
		filepath.Join(result.Dir, "report.html"), chaostest.SeedVariable, plan.Schedule.Seed)
	switch {
	case err != nil && result.Dir == "":
		t.Fatal(err)
	case err != nil || result.Verdict != want:
		t.Errorf("want %s, got %s", want, message)
	default:
		t.Log(message)
	}
	return result
}

// plan reads the project. It writes the schedule into the directory temp.
func (test Test) plan(temp string) (*launch.Plan, error) {
	flags := launch.NewFlags()
	if err := flags.Set.Parse(test.Flags); err != nil {
		return nil, launch.FlagError(ownname.Command()+" run", err)
	}
	if flags.Set.NArg() > 0 {
		return nil, fmt.Errorf("composetest: Flags has %q, which is not a flag", flags.Set.Arg(0))
	}
	for _, name := range append([]string{"system"}, xraftlab.CommandOnly...) {
		if flags.Set.Changed(name) {
			return nil, fmt.Errorf("composetest: --%s has no effect in a test, which is one run of its Project", name)
		}
	}
	if test.Scenario != "" && test.Schedule != "" {
		return nil, errors.New("composetest: set only one of Scenario and Schedule")
	}

	values := map[string]string{"system": launch.AsPath(cmp.Or(test.Project, ".")), "seed": os.Getenv(chaostest.SeedVariable)}
	if !flags.Set.Changed("out") {
		values["out"] = filepath.Join(os.TempDir(), fmt.Sprint("raftlab-runs-", os.Getuid()))
	}
	if test.Schedule != "" {
		values["schedule"] = filepath.Join(temp, "schedule.txt")
		if err := os.WriteFile(values["schedule"], []byte(test.Schedule), 0o600); err != nil {
			return nil, err
		}
	}

	for name, value := range values {
		if value != "" {
			_ = flags.Set.Set(name, value) // these flags take any text
		}
	}
	flags.Scenario = test.Scenario
	return flags.Plan()
}

// explain says why the run has its verdict.
func explain(result chaos.Result, err error) string {
	if err != nil {
		return err.Error()
	}

	lines := append([]string{result.Reason}, result.Remarks()...)
	if story := summary.StoryOfRun(result, failure.Of(result)); story.Headline != "" {
		lines = append(lines, report.ConsoleLines(story.Headline, story.Diagnosis)...)
	}
	return strings.Join(lines, "\n")
}
