// Package chaostest runs a chaos.Test inside `go test`. Begin here, with [Run]. This test starts an image three times with testcontainers,
// cuts off the leader, kills it, and replaces it by a new member. Porcupine then checks what the clients have seen:
//
//	func TestMyStore(t *testing.T) {
//		chaostest.Run(t, chaos.Test{
//			Nodes: 3,
//			System: &httpkv.System{
//				Image:      "raftlab/example-store",
//				Args:       []string{"-id={name}", "-members=n1,n2,n3"},
//				KeyPath:    "/kv/{key}",
//				StatusPath: "/status", // {"role":"leader","term":7}
//				Tasks: map[harness.Task]string{
//					harness.AddTask:    "PUT /members/{name}",
//					harness.RemoveTask: "DELETE /members/{name}",
//					harness.MemberTask: "GET /members/{name}", // 200 for a voter, otherwise 404
//				},
//				Outcome: func(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
//					if status == http.StatusServiceUnavailable { // this store has not executed the request
//						return linearizability.Failed
//					}
//					return httpkv.Outcome(op, status, body)
//				},
//			},
//			Schedule: chaostest.Schedule(t, `
//				at 1s partition leader for 3s
//				at 6s kill leader for 2s
//				at 10s replace leader for 3s
//				end 15s`),
//		})
//	}
//
// It imports raftlab/chaos, raftlab/chaos/chaostest, raftlab/harness, raftlab/harness/systems/httpkv and raftlab/linearizability.
//
// # Your store
//
// httpkv.System describes a store with GET, PUT and DELETE, and lists the placeholders such as {name}. For another protocol, implement
// harness.System.
//
// A system with only an Image runs in containers, and a missing image is pulled. The nodes have the host names n1, n2 and so on. Each listens
// for clients on port 8000, has 8001 as {port2}, and keeps its data in /data. docker.Options of raftlab/harness/cluster/docker changes
// this, and docker.Backend.With passes options of testcontainers. With a Binary, such as that of [Build], the nodes are local processes.
// [Virtual] runs them as functions.
//
// The first nodes must form the cluster by themselves, from {nodes} or by joining {first}. n1 starts before the others.
//
// # Members
//
// The faults add, remove and replace need the three Tasks above, or a system that implements harness.Administrator. The lab starts a new
// node, n4, with no data and with the same Args, and then sends the task add to the other nodes. So this node must not bootstrap a cluster of
// its own: {first} is empty only for n1, and {nodes} contains n4 itself. A test that lacks a task is refused before its first fault.
//
// # Schedules
//
// A line is `at TIME FAULT TARGET for DURATION`. Common faults are partition, crash, pause, add, remove and replace. A target is a node, all,
// or with a status also leader or follower. `raftlab list faults` prints all faults.
//
// # Verdicts
//
// The test passes only if the verdict is PASS. FAIL (a violation), UNKNOWN (missing evidence) and ENVIRONMENT (the cluster did
// not start) all fail the test. The failure message of the test contains the verdict and the reason, and after a FAIL the title,
// the story and the likely cause. [Scenarios] runs the list of a hunt as subtests.
//
// A test without a Schedule draws its faults and its load from the seed, as `raftlab hunt` does; see chaos.Test.NotPromised. Such a run has
// many short faults. It also passes if some of them have no evidence or meet no client, or if a node in virtual time does not return at the
// end. The log of the test then says so.
//
// Each run draws a new seed. The failure message contains the command that repeats the run with the same seed.
//
// Shortly before the -timeout of `go test`, and after an interrupt, the run heals its faults, stops the cluster and writes the
// report. `go test -short` skips the test. Tests may run in parallel if each has its own System.
//
// Reports are stored in the directory raftlab-runs-UID below os.TempDir. `go test -artifacts` stores the reports in its own directory.
//
// Disk faults need Linux and /dev/fuse. In a run with disk faults, the test program itself simulates the disks of the nodes.
package chaostest

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"go/build"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/run/backends"
	"raftlab/chaos/schedule"
	"raftlab/harness/cluster/process"
	"raftlab/internal/disk"
	"raftlab/internal/virtual/bubble"
)

// To simulate a disk, the lab starts this test program again, with special arguments. In that process, RunCommand simulates the
// disk, and no test runs.
func init() {
	disk.RunCommand()
}

const (
	// SeedVariable is the environment variable that sets the seed of a run.
	SeedVariable = "RAFTLAB_SEED"
	// ScheduleVariable is the environment variable that names a file with a schedule, which replaces the schedule of the test.
	ScheduleVariable = "RAFTLAB_SCHEDULE"
)

// closingTime is the time before the deadline of `go test` that is reserved for healing, stopping the cluster and checking the
// history.
const closingTime = 30 * time.Second

// Run runs the test, and fails t unless the verdict is PASS.
func Run(t *testing.T, test chaos.Test) chaos.Result {
	t.Helper()
	return run(t, test, chaos.Pass)
}

// MustFail runs the test, and fails t unless the verdict is FAIL. Use MustFail with a planted bug, to show that the test can find
// this bug. A FAIL only because a process did not end does not count.
func MustFail(t *testing.T, test chaos.Test) chaos.Result {
	t.Helper()
	return run(t, test, chaos.Fail)
}

// Build compiles a Go command, such as "../cmd/mystore" or "example.com/mystore", and returns the path of the binary. It compiles a folder
// in the module of that folder, so a store keeps its own dependencies if the tests have a module of their own.
func Build(t *testing.T, pkg string) string {
	t.Helper()
	dir := t.TempDir()
	compile := exec.Command("go", "build", "-o", dir+"/", pkg)
	if isFolder(pkg) {
		compile = exec.Command("go", "build", "-C", pkg, "-o", dir+"/")
	}

	if output, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("go build %s: %v\n%s", pkg, err, output)
	}
	binaries, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(binaries) != 1 {
		t.Fatalf("go build %s compiled %d commands; give the path of a single command", pkg, len(binaries))
	}
	return binaries[0]
}

func isFolder(pkg string) bool {
	info, err := os.Stat(pkg)
	isPath := build.IsLocalImport(pkg) || filepath.IsAbs(pkg)
	return isPath && err == nil && info.IsDir()
}

// Schedule parses a schedule, such as "at 1s crash n2 for 2s" and "end 5s" on two lines. The line `seed NUMBER` is optional.
func Schedule(t *testing.T, lines string) schedule.Schedule {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader(lines))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// run fails t unless the test has the wanted verdict. Each function in `reviews` sees the result first, and may end t.
func run(t *testing.T, test chaos.Test, want chaos.Verdict, reviews ...func(chaos.Result)) chaos.Result {
	t.Helper()
	_, virtual := test.Backend.(bubbled)
	if testing.Short() && !virtual {
		t.Skip("skipped by -short: this test injects faults into a running cluster")
	}

	test.Out = cmp.Or(os.Getenv(bubble.OutVariable), test.Out, outputDir(t))
	if err := replaceSchedule(&test); err != nil {
		t.Fatal(err)
	}
	test = withDefaults(test)

	drawn := test.Schedule.Seed == 0 && os.Getenv(SeedVariable) == ""
	test.Schedule.Seed = seed(t, test.Schedule.Seed)
	if s := test.Schedule; s.Seed == 0 && len(s.Events) == 0 && s.End == 0 {
		t.Fatalf("%s=0 cannot repeat a test without a Schedule, because seed 0 means a random seed; use another number",
			SeedVariable)
	}
	if virtual && seeds() < 1 {
		t.Fatalf("-seeds is %d; it must be at least 1", seeds())
	}

	ctx := context.Background()
	if deadline, limited := t.Deadline(); limited {
		reserved := closingTime
		if virtual { // closing takes virtual time
			reserved = min(reserved, time.Until(deadline)/2)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-reserved))
		defer cancel()
		if test.Deadline.IsZero() || deadline.Before(test.Deadline) {
			test.Deadline = deadline
		}
	}
	ctx, release := signal.NotifyContext(ctx, os.Interrupt)
	defer release()

	if virtual && seeds() > 1 {
		result := manySeeds(ctx, t, test, want)
		if result.Interrupted {
			release()
			interrupt(t, result.Reason)
		}
		return result
	} else if seeds() > 1 {
		t.Log("-seeds affects only tests in virtual time, so this test runs once; use -count to repeat it")
	}

	searches := draws(test, want)
	if searches {
		drawn, err := draw(ctx, test)
		if err != nil {
			t.Fatal(err)
		}
		test.Schedule = drawn.Schedule
		t.Logf("seed %d selects the run %q", test.Schedule.Seed, drawn.About)
	}

	prepareBackend(t, &test)
	say := test.Say
	test.Say = func(line string) {
		t.Log(line)
		if say != nil {
			say(line)
		}
	}
	test.About.Again = cmp.Or(test.About.Again, again(t, test.Schedule.Seed, os.Getenv(ScheduleVariable)))
	if virtual && drawn { // a panic in a goroutine of a node ends the test program, which then drops what t.Log has collected
		fmt.Printf("%s runs with %s=%d\n", t.Name(), SeedVariable, test.Schedule.Seed)
	}

	result, err := execute(ctx, t, test)
	if err != nil && result.Dir == "" { // the test is wrong, or this machine does not support it
		t.Fatal(err)
	}

	if why := excused(result); searches && err == nil && why != "" {
		result.Reason = fmt.Sprintf("no violation under the random faults, but %s; the report says %s: %s",
			why, result.Verdict, result.Reason)
		result.Verdict = chaos.Pass
		result.ExitCode = verdict.ExitPass
	}
	for _, review := range reviews {
		review(result)
	}
	conclude(ctx, t, test, want, result, err, release)
	return result
}

// conclude fails t unless the result is the wanted one. `release` ends the catching of interrupts.
func conclude(ctx context.Context, t *testing.T, test chaos.Test, want chaos.Verdict, result chaos.Result, err error, release func()) {
	t.Helper()
	timeout := errors.Is(ctx.Err(), context.DeadlineExceeded)
	message := fmt.Sprintf("%s: %s\nreport: %s\nrepeat: %s", result.Verdict, explain(test, result, err, timeout),
		filepath.Join(result.Dir, "report.html"), test.About.Again)
	if err == nil && meets(result, want) {
		t.Log(message)
		// The data of the nodes helps only to explain an unexpected verdict.
		if err := os.RemoveAll(filepath.Join(result.Dir, "data")); err != nil {
			t.Error(err)
		}
	} else if result.Verdict == want && err == nil {
		t.Errorf("want %s for another reason, got %s", want, message)
	} else {
		t.Errorf("want %s, got %s", want, message)
	}

	if result.Interrupted && !timeout {
		release()
		interrupt(t, message)
	}
}

// explain says why the run has its verdict.
func explain(test chaos.Test, result chaos.Result, err error, timeout bool) string {
	text := strings.Join(append([]string{result.Reason}, result.Remarks()...), "\n")
	if err != nil {
		text = err.Error()
	}

	story := summary.StoryOfRun(result, failure.Of(result))
	if story.Headline != "" {
		text += "\n" + strings.Join(report.ConsoleLines(story.Headline, story.Diagnosis), "\n")
	}

	open := slices.DeleteFunc(slices.Clone(result.Checks), func(c chaos.Check) bool {
		return c.Verdict == chaos.Pass || c.Verdict == verdict.Nothing
	})
	if len(open) == 1 && open[0].Name == leftBehind && !result.Interrupted {
		text += "\nall other checks passed, including the data checks"
	}
	if timeout {
		text = "go test -timeout is too short for this test: " + text
	}
	if backend, ok := test.Backend.(bubbled); ok && result.Verdict == chaos.Unknown {
		if mistake := backend.Explain(); mistake != nil {
			text += "\n" + mistake.Error()
		}
	}
	return text
}

// meets returns whether the result is the wanted one. A process that did not end is no proof that the lab has found a planted bug.
func meets(result chaos.Result, want chaos.Verdict) bool {
	if want != chaos.Fail || result.Verdict != want {
		return result.Verdict == want
	}
	return slices.ContainsFunc(failedChecks(result), func(name string) bool { return name != leftBehind })
}

// leftBehind is the name of the check that all nodes have ended.
const leftBehind = "nothing left behind"

func failedChecks(result chaos.Result) (names []string) {
	for _, c := range result.Checks {
		if c.Verdict == chaos.Fail {
			names = append(names, c.Name)
		}
	}
	return names
}

// withDefaults chooses the backend and the number of nodes as chaos.Test does, because the faults that a seed draws depend on them.
func withDefaults(test chaos.Test) chaos.Test {
	if test.Backend == nil && test.Cluster == nil {
		test.Backend = backends.Default(test.System, test.Schedule)
	}
	test.Nodes = cmp.Or(test.Nodes, backends.Nodes(test.Backend))
	return test
}

// prepareBackend sets what a Backend needs to know about this test program and about the schedule.
func prepareBackend(t *testing.T, test *chaos.Test) {
	switch backend := test.Backend.(type) {
	case bubbled:
		test.Backend = backend.WithSeed(test.Schedule.Seed)
	case process.Backend:
		if test.Schedule.BreaksDisks() && backend.DiskAgent == nil {
			self, err := os.Executable()
			if err != nil {
				t.Fatal(err)
			}
			backend.Options.DiskAgent = []string{self}
			test.Backend = backend
		}
	}
}

// execute runs the test. In virtual time, only the recording happens in the bubble, because the checkers have limits in real time.
func execute(ctx context.Context, t *testing.T, test chaos.Test) (result chaos.Result, err error) {
	if _, virtual := test.Backend.(bubbled); !virtual {
		return test.Run(ctx)
	}
	test.Began = time.Now()
	recorded, err := record(ctx, t, test)
	if recorded == nil {
		return result, err
	}
	result, failed := recorded.Judge(ctx)
	return result, errors.Join(err, failed)
}

// Seed returns the seed from SeedVariable, or a random one. A test needs it only to draw a schedule itself.
func Seed(t *testing.T) uint64 {
	t.Helper()
	return seed(t, 0)
}

// seed returns the seed from SeedVariable, otherwise the seed of the schedule, otherwise a new seed.
func seed(t *testing.T, fixed uint64) uint64 {
	t.Helper()
	text := os.Getenv(SeedVariable)
	if text == "" {
		return cmp.Or(fixed, 1+rand.Uint64N(1e6))
	}
	seed, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		t.Fatalf("%s=%q must be a whole number, such as 7", SeedVariable, text)
	}
	return seed
}

func outputDir(t *testing.T) string {
	if artifacts := flag.Lookup("test.artifacts"); artifacts != nil && artifacts.Value.String() == "true" {
		return t.ArtifactDir()
	}
	return filepath.Join(os.TempDir(), "raftlab-runs-"+strconv.Itoa(os.Getuid())) // a user cannot write to the folder of another
}

// interrupt sends SIGINT to this process. The run has caught the first SIGINT, so the process needs a second one to end. If
// another run is in progress, that run catches it. Without -v, the log of t ends with the process, so interrupt prints the message.
func interrupt(t *testing.T, message string) {
	if !testing.Verbose() {
		fmt.Printf("%s: %s\n", t.Name(), message)
	}
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		self.Signal(os.Interrupt)
	}
}
