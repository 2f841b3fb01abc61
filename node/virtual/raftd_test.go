// Package virtual serves the lab and raftd. Users begin at package node or node/client.
//
// It tests the program raftd, with its real main, as processes in virtual time. Package node/sim is faster and reorders
// messages, but runs neither the transport nor the server.
package virtual

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/schedule"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/overlay"
)

var (
	scenario = flag.String("scenario", "default", "the scenario of TestRaftdKeepsItsPromise")
	clients  = flag.String("workload", workload.Registers.Name, "the workload of the clients in the scenarios")
	file     = flag.String("schedule", "", "a file with the schedule of TestRaftdKeepsItsPromise, instead of a scenario")
	program  = flag.String("program", "", "test this build of raftd for virtual time, instead of compiling one")
)

// built contains the programs that the tests have compiled, by their flags of the linker.
var built = map[string]string{}

func TestMain(m *testing.M) {
	m.Run()
	for _, binary := range built {
		os.RemoveAll(filepath.Dir(binary))
	}
}

func build(t *testing.T, linking string) string {
	t.Helper()
	testenv.Long(t) // the first build compiles the standard library
	if err := overlay.Supported(); err != nil {
		t.Skip(err)
	}
	if built[linking] == "" {
		dir, err := os.MkdirTemp("", "raftd-virtual-")
		if err != nil {
			t.Fatal(err)
		}
		if err := virtual.Build(t.Context(), filepath.Join(dir, "raftd"), "../cmd/raftd", "-tags=lab", "-ldflags="+linking); err != nil {
			os.RemoveAll(dir)
			t.Fatal(err)
		}
		built[linking] = filepath.Join(dir, "raftd")
	}
	return built[linking]
}

func raftd(t *testing.T) virtual.Programs {
	if *program != "" {
		return virtual.Programs{Binary: *program}
	}
	return virtual.Programs{Binary: build(t, "-s")}
}

// twoBuilds links the same source twice, which saves a compilation. `.ci/upgrade virtual` begins with the previous release.
func twoBuilds(t *testing.T) virtual.Programs {
	b := raftd(t)
	b.OldBinary = build(t, "-s -w")
	return b
}

// impossible contains the scenarios that virtual time cannot run, with what they need.
var impossible = map[string]string{
	"kill-in-snapshot":   "a snapshot that takes long enough for each kill to fall into it",
	"broken-connections": "resets of the connections of clients",
	"messy-link":         "packets instead of streams",
	"disk-filled":        "a real file system",
	"drain":              "machines",
	"machine-off":        "machines",
}

// needsFiveNodes contains the scenarios that would test less on three nodes, with the reason.
var needsFiveNodes = map[string]string{
	"partition-minority":      "isolates the leader with a follower",
	"halves":                  "has several nodes on each side",
	"partition-ring":          "gives each node another majority",
	"bridge":                  "has several nodes on each side",
	"each-node":               "takes five turns",
	"overlap":                 "loses two nodes at once",
	"clock-jump":              "changes the clocks of two nodes",
	"slow-disk":               "slows two disks",
	"member-churn":            "removes two nodes",
	"replace-under-partition": "changes members while a node is isolated",
	"wipe-rejoin":             "wipes two nodes at once",
	"replace-all":             "names five nodes",
	"everything":              "overlaps its faults",
}

func TestRaftdKeepsItsPromise(t *testing.T) {
	keepsPromise(t, *scenario, 5)
}

func TestRaftdPassesAllOtherScenarios(t *testing.T) {
	for _, s := range schedule.Scenarios {
		if impossible[s.Name] != "" || s.Name == *scenario {
			continue
		}

		nodes := 3 // cost half as much as five
		if needsFiveNodes[s.Name] != "" {
			nodes = 5
		}
		t.Run(s.Name, func(t *testing.T) { keepsPromise(t, s.Name, nodes) })
	}
}

// keepsPromise draws the schedule from a fixed seed, so that the test has the same result each time. RAFTLAB_SEED and -seeds select others.
func keepsPromise(t *testing.T, scenario string, nodes int) {
	s, err := schedule.FindScenario(scenario)
	if err != nil {
		t.Fatal(err)
	}
	w, err := workload.Find(*clients)
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv(chaostest.SeedVariable) == "" {
		t.Setenv(chaostest.SeedVariable, "1")
	}
	system, backend := withCaches(), raftd(t)
	planned, _ := s.ScheduleOn(t.Context(), backend, system, chaostest.Seed(t))
	planned.Load = s.Load
	planned.Nodes = nodes
	if *file != "" {
		lines, err := os.ReadFile(*file)
		if err != nil {
			t.Fatal(err)
		}
		planned, scenario = chaostest.Schedule(t, "seed "+os.Getenv(chaostest.SeedVariable)+"\n"+string(lines)), ""
	}
	if planned.Upgrades() {
		backend = twoBuilds(t)
	}
	chaostest.Virtual(t, chaos.Test{System: system, Backend: backend, Scenario: scenario, Schedule: planned, Workload: w})
}

func TestTransactionsWatchesExpiryAndLocksSurviveTheLossOfTheLeader(t *testing.T) {
	for _, name := range []string{"transactions", "registers-txn", "watch", "lease", "lock"} {
		t.Run(name, func(t *testing.T) {
			passes(t, raftkv.New(raftkv.Options{}), "workload "+name+`
				at 0s partition leader for 3s
				at 4s power-cut leader for 2s
				end 8s`)
		})
	}
}

func TestRaftdPassesTheRunsThatSeedsDraw(t *testing.T) {
	for seed := uint64(1); seed <= 4; seed++ {
		chaostest.Virtual(t, chaos.Test{System: withCaches(), Backend: raftd(t), Nodes: 3, Schedule: schedule.Schedule{Seed: seed}})
	}
}

// The leader ends 2.5 s after the error, because it first tries a transfer, and no other node can be elected without its disk.
func TestALeaderThatEndsLateAfterADiskErrorIsStartedAgain(t *testing.T) {
	passes(t, raftkv.New(raftkv.Options{}), `
		at 0s delay all delay=20ms for 600ms
		at 310ms partition follower for 3s
		at 310ms disk-error leader for 170ms
		end 6s`)
}

// The Go client runs in the lab, whose random numbers and goroutines are real.
func TestRunsWithTheGoClientRepeat(t *testing.T) {
	for _, name := range []string{"lock", "watch"} {
		run := func() chaos.Result {
			lines := "seed 1\nnodes 3\nworkload " + name + "\nat 0s pause follower for 2s\nat 3s crash leader for 1s\nend 6s"
			system := raftkv.New(raftkv.Options{})
			return chaostest.Virtual(t, chaos.Test{System: system, Backend: raftd(t), Schedule: chaostest.Schedule(t, lines)})
		}
		if first, second := run(), run(); first.Fingerprint != second.Fingerprint || first.Digest != second.Digest {
			t.Errorf("two runs of %s have the fingerprints %s and %s, and the histories %s and %s",
				name, first.Fingerprint, second.Fingerprint, first.Digest, second.Digest)
		}
	}
}

func TestARunWithAnUpgradeAndAJoinPassesAndRepeats(t *testing.T) {
	run := func() chaos.Result {
		return chaostest.Virtual(t, chaos.Test{System: withCaches(), Backend: twoBuilds(t), Nodes: 3, Clients: 4, Rate: 40, Schedule: chaostest.Schedule(t, `
			seed 1
			at 0s upgrade follower for 1s
			at 2s power-cut all for 1s
			at 6s replace leader for 1s
			at 9s upgrade leader for 1s
			end 12s`)})
	}
	if first, second := run(), run(); first.Fingerprint != second.Fingerprint || first.Digest != second.Digest {
		t.Errorf("two runs with seed %d have the fingerprints %s and %s, and the histories %s and %s", first.Seed, first.Fingerprint, second.Fingerprint, first.Digest, second.Digest)
	}
}
