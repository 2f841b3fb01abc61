package promises

import (
	"strings"
	"testing"
)

// runOfStore returns a run of the example store in virtual time, which ends with this exit code.
func runOfStore(code int, args ...string) func(project) {
	return func(p project) {
		p.copyExample("raft")
		p.want(code, p.release, append([]string{"run", "--system", ".", "--backend", "virtual", "--seed", "1", "--out", "old"}, args...)...)
	}
}

// wantSameVerdict lets today's raftlab judge the old run, write its page, and repeat it.
func (p project) wantSameVerdict(code int) {
	p.t.Helper()
	p.want(code, today, "check", oldRun)
	p.want(pass, today, "report", oldRun)
	p.want(code, today, "replay", oldRun)
}

var (
	passedChain = sample{name: "chain-passed", first: chains, write: runOfStore(pass, "figure-8")}
	failedChain = sample{name: "chain-failed", first: chains, write: runOfStore(fail, "figure-8", "--node-env", "MISTAKE=figure-8")}
)

func TestARunOfAnEarlierReleaseWithAChainOpensAndPassesAgain(t *testing.T) {
	t.Parallel()
	passedChain.each(t, func(t *testing.T, release string) {
		store := passedChain.open(t, release)
		store.wantSameVerdict(pass)
		compareFields(t, store.file(oldRun, "faults.jsonl"), store.file("runs", "latest", "faults.jsonl"))
	})
}

func TestARunOfAnEarlierReleaseWithAChainOpensAndFailsAgain(t *testing.T) {
	t.Parallel()
	failedChain.each(t, func(t *testing.T, release string) { failedChain.open(t, release).wantSameVerdict(fail) })
}

const stormSchedule = `seed 1
load clients=3 keys=3 rate=20
at 1s chain all plan=load:all+every=40ms+at=0s+for=2s,mute:b+at=300ms+for=1s,kill:c+at=1.5s,calm:b for 100ms
end 2s
`

var storm = sample{name: "storm", first: storms, write: func(p project) {
	p.write("schedule.txt", stormSchedule)
	runOfStore(pass, "--schedule", "schedule.txt")(p)
}}

func TestARunOfAnEarlierReleaseWithAStormOpensAndPassesAgain(t *testing.T) {
	t.Parallel()
	storm.each(t, func(t *testing.T, release string) {
		store := storm.open(t, release)
		store.wantSameVerdict(pass)
		compareFields(t, store.file(oldRun, "faults.jsonl"), store.file("runs", "latest", "faults.jsonl"))
	})
}

const (
	localReads     = " --system . --backend virtual --node-env MISTAKE=local-read"
	huntLocalReads = "hunt --count 8 --for 20m --parallel 1 --seed 1" + localReads
)

var clusterHunt = sample{name: "cluster-hunt", first: chains, write: func(p project) {
	p.copyExample("raft")
	p.want(fail, p.release, strings.Fields(huntLocalReads+" --until-fail --out old")...)
}}

func TestAClusterHuntOfAnEarlierReleaseOpensAndItsFindingStaysKnown(t *testing.T) {
	t.Parallel()
	versions := map[string]string{storms: "version: 2\n", known3: "version: 3\n"}
	clusterHunt.each(t, func(t *testing.T, release string) {
		store := clusterHunt.open(t, release)
		known := store.read(oldKnown)
		if !strings.Contains(known, versions[release]) {
			t.Fatalf("the known.yml of the sample lacks %q:\n%s", versions[release], known)
		}

		store.wantReportOfHunt(oldHunt)
		store.wantOnlyKnownFindings(strings.Fields(huntLocalReads)...)
		store.want(fail, today, strings.Fields("run --schedule "+oldFindings+localReads)...)
	})
}

const huntUnsavedVotes = "hunt --system . --backend virtual --node-env MISTAKE=vote-not-saved --faults partition,crash " +
	"--until list --count 7 --for 20m --parallel 1 --seed 1"

var findingWithTwoFaults = sample{name: "finding-with-two-faults", first: rounds, last: rounds, write: func(p project) {
	p.copyExample("raft")
	p.want(fail, p.release, strings.Fields(huntUnsavedVotes+" --out old")...)
}}

// Version 1 of known.yml names all faults of a plan, and today's runs are known by those that they have injected.
func TestAKnownFindingOfAnEarlierReleaseWithSeveralFaultsStaysKnown(t *testing.T) {
	t.Parallel()
	findingWithTwoFaults.each(t, func(t *testing.T, release string) {
		store := findingWithTwoFaults.open(t, release)
		known := store.read(oldKnown)
		if !strings.Contains(known, "faults: [crash, partition]") {
			t.Fatalf("seed 1: the sample has no finding with two faults:\n%s", known)
		}

		// A later scenario shows a second symptom of this bug, so the hunt must end before its list, and cannot pass.
		code, said := store.raftlab(today, append(strings.Fields(huntUnsavedVotes), "--known", oldKnown)...)
		isKnown := strings.Contains(said, "still fails") && strings.Contains(said, "UNKNOWN the list is not finished")
		if code != unknownVerdict || !isKnown {
			t.Errorf("seed 1: with the old known.yml, today's hunt has the exit code %d, want only known findings:\n%s", code, said)
		}
	})
}

// No store keeps this bound, so the hunt finds a stall. Before level8, only a stall gives known.yml the version 4.
const huntStalls = "hunt --system . --backend virtual --served-within 100ms --count 1 --for 20m --parallel 1 --seed 1"

var stallFindings = sample{name: "stall-findings", first: level6, write: func(p project) {
	p.copyExample("raft")
	p.want(fail, p.release, strings.Fields(huntStalls+" --out old")...)
}}

func TestAKnownStallOfAnEarlierReleaseStaysKnown(t *testing.T) {
	t.Parallel()
	stallFindings.each(t, func(t *testing.T, release string) {
		store := stallFindings.open(t, release)
		known := store.read(oldKnown)
		version := "version: 5\n"
		if release == level6 || release == level7 {
			version = "version: 4\n"
		}
		if !strings.Contains(known, version) {
			t.Fatalf("the known.yml of the sample lacks %q:\n%s", version, known)
		}
		store.wantOnlyKnownFindings(strings.Fields(huntStalls)...)
	})
}

// loggedError is a file for the example store, whose nodes then log an error at each start.
const loggedError = `package main

import "log"

func init() { log.Print("error: the cache is cold") }
`

var findingsWithErrors = sample{name: "findings-with-errors", first: level7, write: func(p project) {
	p.copyExample("raft")
	p.write("server/cold.go", loggedError)
	p.want(fail, p.release, strings.Fields(huntStalls+" --out old")...)
}}

func TestAKnownFindingOfAnEarlierReleaseStillAcceptsTheErrorsThatItLists(t *testing.T) {
	t.Parallel()
	findingsWithErrors.each(t, func(t *testing.T, release string) {
		store := findingsWithErrors.open(t, release)
		known := store.read(oldKnown)
		if !strings.Contains(known, "errors:") || !strings.Contains(known, "the cache is cold") {
			t.Fatalf("the known.yml of the sample does not list the logged error:\n%s", known)
		}
		store.wantOnlyKnownFindings(strings.Fields(huntStalls)...)
	})
}
