package virtual

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// Under drawn storms, the nodes of a store exit and change their members at random moments, and log what they do. With each third seed,
// some exits are not declared, which is a bug. RAFTLAB_TRUTH_SEEDS=1-200 tries more seeds.
func TestTheRecordHasEachExitAndOnlyABugFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	var first, last uint64
	_, err := fmt.Sscanf(cmp.Or(os.Getenv("RAFTLAB_TRUTH_SEEDS"), "1-6"), "%d-%d", &first, &last)
	if err != nil || first > last {
		t.Fatal("RAFTLAB_TRUTH_SEEDS must be a range, such as 1-200")
	}

	store := restlessStore(t)
	seen := map[string]int{}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { compareWithTruth(t, store, seed, seen) })
	}

	t.Logf("seen: %v", seen)
	for _, needed := range []string{"PASS", "FAIL", "exit injected", "exit declared", "exit crashed", "drop noticed"} {
		if seen[needed] == 0 && last-first >= 5 {
			t.Errorf("no seed from %d to %d had the case %q", first, last, needed)
		}
	}
}

// drawnStorms returns a schedule with the first round that a hunt would draw, and then some time without faults.
func drawnStorms(t *testing.T, seed uint64) string {
	space, err := swarm.New(swarm.Subject{
		Clusters: [][]string{swarm.Names(3)}, Leader: true, Virtual: true, SmallValues: true,
		Only:     []string{"crash", "power-cut", "pause", "partition", "one-way", "disk-error", "disk-full"},
		Possible: func(fault.Fault) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	space.Failover = time.Second

	drawn := space.Draw(seed).Schedule
	drawn.Events = drawn.Events[:1]
	drawn.End = 3 * time.Second
	return drawn.String()
}

func compareWithTruth(t *testing.T, store string, seed uint64, seen map[string]int) {
	habits := "churn,retire"
	if seed%3 == 0 {
		habits += ",crash"
	}

	code, said, dir := runWithHabits(t, store, habits, drawnStorms(t, seed), "--exits", "retires with code", "--autopilot")
	defer func() {
		if t.Failed() {
			t.Log(said)
		}
	}()

	record, err := record.Read(dir)
	if err != nil || record.Healed == nil {
		t.Fatalf("the run is not complete (%v)", err)
	}
	result := judge.Run(t.Context(), record)
	seen[string(result.Verdict)]++

	judged := record.Ends.Judge()
	for _, node := range record.Healed.Nodes {
		log, err := os.ReadFile(filepath.Join(dir, "nodes", node.Node, "log"))
		if err != nil {
			t.Fatal(err)
		}
		requireEachExit(t, node, string(log), sets.Filter(judged, func(e exits.Judged) bool { return e.Node == node.Node }))
		seen["drop"] += strings.Count(string(log), "votes: false")
	}

	for _, exit := range judged {
		seen["exit "+string(exit.Verdict)]++
		if !isRightlyJudged(exit, result) {
			t.Errorf("the exit %+v is %s, with the warnings %q", exit.Exit, exit.Verdict, result.Warnings)
		}
	}
	seen["drop noticed"] += len(sets.Filter(record.Members, func(c roster.Change) bool { return c.Standing == roster.Outside }))

	hasCrashed := slices.ContainsFunc(judged, func(e exits.Judged) bool { return e.Verdict == exits.Crashed })
	isUnblamed := code == verdict.ExitPass || code == verdict.ExitUnknown
	if hasCrashed && code != verdict.ExitFail || !hasCrashed && !isUnblamed {
		t.Errorf("got the exit code %d; a node has crashed: %v", code, hasCrashed)
	}
	if code == verdict.ExitUnknown {
		t.Log(result.Reason)
	}
}

var ownExit = regexp.MustCompile(`truth: process \d+ \w+ with code (\d+)`)

// requireEachExit compares the recorded exits of a node with the processes in its log.
func requireEachExit(t *testing.T, node record.Survivor, log string, recorded []exits.Judged) {
	diedBeforeItRan := func(e exits.Judged) bool { return e.Verdict == exits.Injected && e.Line == "" }
	recorded = slices.DeleteFunc(recorded, diedBeforeItRan)

	ended := strings.Split(log, "truth: start")[1:]
	if node.Process.State != harness.Exited {
		ended = ended[:len(ended)-1]
	}
	if len(recorded) != len(ended) {
		t.Errorf("%d processes of %s have ended, but the record has %v", len(ended), node.Node, recorded)
		return
	}

	for i, exit := range recorded {
		truth := ownExit.FindStringSubmatch(ended[i])
		if truth != nil && (!strings.Contains(exit.Line, truth[0]) || strconv.Itoa(exit.Code) != truth[1]) {
			t.Errorf("%s has logged %q, but the record has %+v", node.Node, truth[0], exit.Exit)
		}
	}
}

// withoutNumbers is for warnings, one of which stands for all exits that differ only in numbers.
func withoutNumbers(text string) string { return regexp.MustCompile(`\d+`).ReplaceAllString(text, "") }

// isRightlyJudged reports whether an exit is a fault of the lab, declared, a finding or a warning, as its last words allow.
func isRightlyJudged(exit exits.Judged, result verdict.Result) bool {
	retires := strings.Contains(exit.Line, "retires")
	crashes := strings.Contains(exit.Line, "crashes")

	switch exit.Verdict {
	case exits.Injected:
		return !retires && !crashes
	case exits.Declared:
		return retires
	case exits.Crashed:
		return crashes
	case exits.Killed:
		return result.Verdict != verdict.Pass
	case exits.Excused:
		isShown := func(warning string) bool { return strings.Contains(withoutNumbers(warning), withoutNumbers(exit.Line)) }
		return !retires && slices.ContainsFunc(result.Warnings, isShown)
	}
	return false
}
