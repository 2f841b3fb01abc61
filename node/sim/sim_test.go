package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// fromEnvironment returns the number in an environment variable, or the default value.
func fromEnvironment(t *testing.T, name string, byDefault uint64) uint64 {
	t.Helper()
	s := os.Getenv(name)
	if s == "" {
		return byDefault
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q is not a number", name, s)
	}
	return n
}

// TestSwarmPassesAllChecksAndReachesEveryMark runs at least 60 seeds. If an event in AllMarks has not occurred by then, the test
// runs up to 3000 seeds. With SIM_SEEDS=1000, it runs exactly 1000 seeds. SIM_SEED is the first seed.
func TestSwarmPassesAllChecksAndReachesEveryMark(t *testing.T) {
	testenv.Long(t)
	first, count, most := fromEnvironment(t, "SIM_SEED", 0), fromEnvironment(t, "SIM_SEEDS", 60), fromEnvironment(t, "SIM_SEEDS", 3000)
	marks, ran := map[string]bool{}, uint64(0)
	for ; ran < count || len(marks) < len(AllMarks) && ran < most; ran++ {
		seed := first + ran
		r, err := Run(seed, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if r.Failure != nil {
			t.Fatalf("seed %d: %v\nrepeat: raftlab sim --seed %d", seed, r.Failure, seed) // chaos/mutants reads this text
		}
		maps.Copy(marks, r.Marks)
	}
	t.Logf("%d seeds", ran)
	for _, m := range AllMarks {
		if !marks[m] {
			t.Errorf("the event %[2]v occurred in none of the %[1]d seeds", ran, m)
		}
		delete(marks, m)
	}
	if len(marks) > 0 {
		t.Errorf("these events occurred, but AllMarks does not contain them: %v", marks)
	}
}

// TestTheFirstSeedsPassAllChecks is the part of the swarm that is quick enough for -short.
func TestTheFirstSeedsPassAllChecks(t *testing.T) {
	for seed := range uint64(15) {
		r, err := Run(seed, Options{SkipMarks: true})
		if err != nil || r.Failure != nil {
			t.Fatalf("seed %d: %v %v\nrepeat: raftlab sim --seed %[1]d", seed, err, r.Failure)
		}
	}
}

// TestEqualSeedsGiveEqualRuns checks that two runs of a seed are equal, even if only the second run records a trace.
func TestEqualSeedsGiveEqualRuns(t *testing.T) {
	seen := map[uint64]uint64{}

	seeds := uint64(12)
	if testing.Short() {
		seeds = 4
	}

	for seed := range seeds {
		a, err := Run(seed, Options{})
		if err != nil {
			t.Fatal(err)
		}
		b, err := Run(seed, Options{Story: 10, Picture: &Picture{}})
		if err != nil {
			t.Fatal(err)
		}
		if a.TraceHash != b.TraceHash || a.Events != b.Events || !maps.Equal(a.Marks, b.Marks) || a.Faults != b.Faults {
			t.Errorf("seed %d: the first run has hash %016x after %d events, the second has hash %016x after %d events; want two equal runs", seed, a.TraceHash, a.Events, b.TraceHash, b.Events)
		}
		unmarked, err := Run(seed, Options{SkipMarks: true})
		if err != nil || unmarked.TraceHash != a.TraceHash {
			t.Errorf("seed %d: without marks, the run has hash %016x and the error %v; want hash %016x", seed, unmarked.TraceHash, err, a.TraceHash)
		}
		if other, ok := seen[a.TraceHash]; ok {
			t.Errorf("seeds %d and %d have the same trace hash, want different hashes", other, seed)
		}
		seen[a.TraceHash] = seed
	}
}

var writeHashes = flag.Bool("write-hashes", false, "write the file testdata/hashes; needed after a change of the code that the simulator runs")

func TestTraceHashesAreTheSameOnEveryMachine(t *testing.T) {
	var b strings.Builder
	for seed := range uint64(8) {
		r, err := Run(seed, Options{})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "seed %d: %016x after %d events\n", seed, r.TraceHash, r.Events)
	}
	const file = "testdata/hashes"
	if *writeHashes {
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != string(want) {
		t.Errorf("the file %s has the hashes\n%s, but this machine computes\n%s; after a change of the simulated code, run go test ./node/sim -run EveryMachine -write-hashes", file, want, b.String())
	}
}

func TestRoutinePlansOftenTransferLeadershipWhileKeysExpire(t *testing.T) {
	testenv.Long(t)
	const seeds = 20
	reached := 0
	for seed := range uint64(seeds) {
		p := Draw(seed)
		newDice(seed, planStream).routine(&p)
		r, err := Run(seed, Options{Plan: &p})
		if err != nil || r.Failure != nil {
			t.Fatalf("the run of seed %d fails: %v %v", seed, err, r.Failure)
		}
		if r.Faults[Transfer] > p.Members && r.Marks["transfer-done"] && r.Marks["time-of-a-key-went-on-after-an-election"] {
			reached++
		}
	}
	if reached < seeds/3 {
		t.Errorf("only %d of %d plans had more transfers than nodes and a TTL that spans an election", reached, seeds)
	}
}

func TestOneNanosecondOfLatencyChangesTheTraceHash(t *testing.T) {
	p, err := ParsePlan(smallPlan)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(0, Options{Plan: &p})
	if err != nil || r.Failure != nil {
		t.Fatalf("the run returned the error %v and the failure %v, want neither", err, r.Failure)
	}
	p.LatencyMin++
	p.LatencyMax++
	other, err := Run(0, Options{Plan: &p})
	if err != nil || other.TraceHash == r.TraceHash {
		t.Error("one more nanosecond of latency did not change the trace hash", err)
	}
}

const smallPlan = `
seed 1
members 3
clients 2
keys 1
ops 60
value 16
until 1s
tick 10ms
heartbeat 2
election 8
append-bytes 4000
inflight 8
inflight-bytes 100000
uncommitted 100000
latency-min 1ms
latency-max 2ms
sync-min 1ms
sync-max 2ms
think 10ms
patience 1s
# a comment
fault 500ms crash leader for 100ms n 0
`

// The liveness check of a run begins when the network loses no more messages, and requires only five answers. This test requires an
// answer to each read while messages are lost.
func TestEachReadSucceedsAlthoughTheNetworkLosesMessages(t *testing.T) {
	p, err := ParsePlan(strings.NewReplacer("clients 2", "clients 4", "keys 1", "keys 4", "ops 60", "ops 1000", "until 1s", "until 10s\nloss 0.05",
		"heartbeat 2", "heartbeat 5", "election 8", "election 50", "fault 500ms", "# fault 500ms").Replace(smallPlan))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(p, Options{})
	w.begin()
	w.runToEnd()
	const elected = 2 * time.Second // when the cluster has a leader
	reads := 0
	for _, x := range w.history.calls {
		if x.kind != linearizability.Get || x.began < elected || x.began > p.Until-p.Patience {
			continue
		}
		if reads++; x.outcome != linearizability.OK {
			t.Errorf("the read #%d, which began after %v, returned %s, want ok", x.id, x.began, x.outcome)
		}
	}
	if w.failure != nil || reads < 100 {
		t.Errorf("the run had %d reads and ended with %v, want at least 100 reads and no failure", reads, w.failure)
	}
}

func TestShrinkDoesNotChangeAPassingPlan(t *testing.T) {
	p := Draw(3)
	if after := Shrink(p, nil); after.String() != p.String() {
		t.Error("Shrink changed a plan that does not fail")
	}
}

func TestTextFormOfAPlanContainsEveryField(t *testing.T) {
	for seed := range uint64(50) {
		p := Draw(seed)
		back, err := ParsePlan(p.String())
		if err != nil || back.String() != p.String() {
			t.Fatalf("seed %d: ParsePlan must return the plan that String has written; error: %v\nwritten:\n%s\nread:\n%s", seed, err, p.String(), back.String())
		}
	}
	for text, want := range map[string]string{
		"membres 3": "unknown name", "members x": "line 1", "fault 1s crsh leader for 1s n 0": "unknown fault", "members 3": "must be",
		"fault 1s crash nobody for 1s n 0": "neither", "fault 1s crash": "want TIME", "members 3 clients 2": "cannot be read",
	} {
		if _, err := ParsePlan(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParsePlan(%q) returned %v; want an error that contains %q", text, err, want)
		}
	}
}

func TestSeedAcceptsNumbersAndWords(t *testing.T) {
	a, err := Seed("9b6f43a1c0ffee")
	if err != nil || a == 0 {
		t.Fatalf("for a git hash, Seed returned %d and the error %v, want a number above 0", a, err)
	}
	if n, err := Seed("17"); err != nil || n != 17 {
		t.Errorf("Seed(\"17\") returned %d and the error %v, want 17", n, err)
	}
	if n, err := Seed("18446744073709551615"); err != nil || n != 1<<64-1 {
		t.Errorf("for 2^64-1, Seed returned %d and the error %v, want the same number", n, err)
	}
	for _, hash := range []string{"12345e7", "-a", "x-1"} {
		if _, err := Seed(hash); err != nil {
			t.Error(err)
		}
	}
	for _, none := range []string{"", "-1", "+3", "1.5", "1_000", "18446744073709551616"} {
		if n, err := Seed(none); err == nil {
			t.Errorf("for %q, Seed returned %d, want an error", none, n)
		}
	}
}

// Each file in testdata is named after the bug that its plan found.
func TestPlansThatOnceFoundABugPassNow(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("testdata contains the plans %v (error %v), want at least one", files, err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		p, err := ParsePlan(string(text))
		if err != nil {
			t.Fatalf("the plan in %s cannot be read: %v", name, err)
		}
		r, err := Run(p.Seed, Options{Plan: &p})
		if err != nil || r.Failure != nil {
			t.Errorf("the run of the plan in %s fails: %v %v\nrepeat: raftlab sim --plan node/sim/%s", name, err, r.Failure, name)
		}
	}
}

// planWithOldCopy returns a plan in which n3 restarts on an older copy of its disk. The copy lacks entries that only n3 and
// the leader had. The leader crashes after the restart of n3, so these entries are on no running node.
func planWithOldCopy(t *testing.T, seed uint64) Plan {
	t.Helper()
	text := strings.NewReplacer("until 1s", "until 3s", "fault 500ms crash leader for 100ms n 0", "fault 300ms restore slot3 for 200ms n 2").Replace(smallPlan)
	p, err := ParsePlan(text)
	if err != nil {
		t.Fatal(err)
	}
	p.Seed = seed
	return p
}

func TestClusterStaysSafeWhenANodeRestartsOnAnOlderDiskCopy(t *testing.T) {
	testenv.Long(t)
	marks := map[string]bool{}
	for seed := range uint64(30) {
		p := planWithOldCopy(t, seed)
		r, err := Run(seed, Options{Plan: &p})
		if err != nil || r.Failure != nil {
			t.Fatalf("the run of seed %d fails: %v %v", seed, err, r.Failure)
		}
		maps.Copy(marks, r.Marks)
	}
	for _, m := range []string{"restored-from-an-older-copy", "older-copy-caught-up"} {
		if !marks[m] {
			t.Errorf("the event %v occurred in no run", m)
		}
	}
}

// This test disables the detection of older disk copies, so at least one run must fail. Otherwise
// TestClusterStaysSafeWhenANodeRestartsOnAnOlderDiskCopy would prove nothing.
func TestUndetectedOlderDiskCopyLosesACommittedEntry(t *testing.T) {
	for seed := range uint64(100) {
		w := newWorld(planWithOldCopy(t, seed), Options{})
		w.nemesis.disks.trustCopies = true
		w.begin()
		w.runToEnd()
		if w.failure != nil && w.failure.Check == "figure-3" && strings.Contains(w.failure.Message, "leader completeness") {
			return
		}
	}
	t.Error("no run elected a leader that lacks a committed entry; want at least one, because this test disables the detection of older disk copies")
}

// The followers already have the new release, so they accept requests that need a new format level. They forward these requests to the
// leader, which has the old release.
func TestNoNodeStopsWhenTheLeaderIsUpgradedLast(t *testing.T) {
	p, err := ParsePlan(strings.NewReplacer("clients 2", "clients 4", "ops 60", "ops 1000\nold 3\nsessions 0.5\nsince 1", "until 1s", "until 3s", "fault 500ms", "# fault 500ms").Replace(smallPlan))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(p, Options{})
	w.begin()
	const refused = "command-refused-member-too-old"
	duringRun(func(w *world, leader *node) {
		upgrade := func(m *node) {
			w.nemesis.injectAt(Fault{Kind: Release, For: 50 * time.Millisecond, N: uint64(format.Latest)}, m)
		}
		first := w.other(leader)
		upgrade(first)
		w.clock.later(500*time.Millisecond, func() { upgrade(w.other(first)) })
		w.clock.later(time.Second, func() { delete(w.marks, refused) })
		w.clock.later(1500*time.Millisecond, func() {
			if !w.marks[refused] || leader.life > 1 || leader.role != raft.Leader || len(w.ledger.since) > 0 {
				t.Errorf("before its upgrade, the leader has the role %v, and %d commands of format level %d were committed; want a leader that refuses these commands", leader.role, len(w.ledger.since), format.Since)
			}
			upgrade(leader)
		})
	})(w)
	if w.runToEnd(); w.failure != nil || len(w.ledger.since) == 0 {
		t.Errorf("the run ended with the failure %v, and %d commands of format level %d were committed; want no failure and at least one command", w.failure, len(w.ledger.since), format.Since)
	}
}

func TestALinkFromTheLeaderToItselfIsNotClogged(t *testing.T) {
	w := smallWorld(t)
	duringRun(func(w *world, leader *node) {
		f := Fault{Kind: Clog, For: time.Second, N: slotsMax}
		if w.nemesis.injectAt(f, leader) || !w.nemesis.injectAt(f, w.other(leader)) {
			t.Error("the simulator must count the fault clog for a follower, and not for the leader itself")
		}
		w.clock.over = true
	})(w)
	w.runToEnd()
}

func TestOldDiskCopyIsUsedOnlyIfTheClusterHasKeptThreeVoters(t *testing.T) {
	for _, test := range []struct {
		name   string
		before raft.Index // distance from a configuration with two voters to the configuration in the copy
		used   bool
	}{{"two voters before the copy", 1, true}, {"two voters in the copy", 0, false}} {
		t.Run(test.name, func(t *testing.T) {
			w := smallWorld(t)
			duringRun(func(w *world, leader *node) {
				m := w.other(leader)
				from := copyDisk(m)
				two := raft.Configuration{Members: leader.config.Members[:2]}
				w.membership.logged = append(w.membership.logged, configured{index: from.since - test.before, Configuration: two})
				if used := w.nemesis.disks.restore(m, from); used != test.used {
					t.Errorf("restore returned %v, want %v", used, test.used)
				}
				w.clock.over = true
			})(w)
			w.runToEnd()
		})
	}
}

func TestDiskCopyMayLackAConfigurationThatWasNotSynced(t *testing.T) {
	w := smallWorld(t)
	duringRun(func(w *world, leader *node) {
		m := w.other(leader)
		before := m.config.index
		m.stuckTill = w.plan.Until
		w.operator.ask(leader, raft.Change{Type: raft.Remove, Member: raft.Member{ID: w.other(m).id}}, func(error) {})
		w.laterWhen(0, func() bool { return m.config.index > before }, func() {
			if from := copyDisk(m); from.since != before {
				t.Errorf("the copy has at least the configuration of entry %d, want %d", from.since, before)
			}
			w.clock.over = true
		})
	})(w)
	w.runToEnd()
}
