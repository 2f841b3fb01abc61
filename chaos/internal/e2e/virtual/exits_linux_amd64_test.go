package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestAnExitAfterADiskErrorIsAWarning(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "log.Fatal(err)", `log.Fatal("no offsets")`, verdict.ExitPass,
		"exited after a disk error, with code 1; last log line: no offsets",
		"disk-error follower", "chain all plan=cut:b,write:leader,fail:b@catch-up-1")
}

func TestOnlyADeclarationLetsANodeExitBesideASlowDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const sync = "must(n.disk.log.Sync())"
	store := changedStore(t, sync, "defer watchdog().Stop(); "+sync)
	const watchdog = `package main
		import ("log"; "time")
		func watchdog() *time.Timer { return time.AfterFunc(100*time.Millisecond, func() { log.Fatal("too slow") }) }`
	err := os.WriteFile(filepath.Join(store, "server", "watchdog.go"), []byte(watchdog), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	for pattern, want := range map[string]int{"too slow": verdict.ExitPass, "isolated": verdict.ExitFail} {
		code, said := runPlan(t, "disk-slow:b+delay=200ms+at=0s+for=1s,write:leader+at=100ms,serve:all", "--system", store, "--exits", pattern)
		if code != want || strings.Contains(said, " warning ") {
			t.Errorf("seed 1, %q: got the exit code %d, want %d without a warning: %s", pattern, code, want, said)
		}
	}
}

func TestAChangeOfTheMembersExplainsNoKillOfABystander(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const dies = `if *self == "n2" && os.Mkdir(*dataDir+"/once", 0o700) == nil {
		time.AfterFunc(10*time.Second, func() { os.Exit(137) })
	}
	n.servePeers()`
	dir := editedExample(t, [3]string{"server/main.go", "n.servePeers()", dies})
	err := os.WriteFile(filepath.Join(dir, "leave.txt"), []byte("at 1s leave n3 for 12s\nend 14s\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	wantSaid(t, dir, "run --system . --schedule leave.txt --seed 1 --rate 10", verdict.ExitFail, "n2 exited unexpectedly with code 137")
}

// A new node exits once after it has joined, and so do n1 and n2 after a restart. No majority is left until the lab starts them.
func TestTheLabStartsANodeAfterADeclaredExitBesideAFaultThatWouldNot(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const retires = `isFirst := os.Mkdir(*dataDir+"/first", 0o700) == nil
	if (!isFirst || *self == "s1") && *self != "n3" && os.Mkdir(*dataDir+"/once", 0o700) == nil {
		time.AfterFunc(3*time.Second, func() { log.Fatal("retires") })
	}
	n.servePeers()`
	const spare = `  s1: {<<: *node, command: [-id, s1], volumes: [/data], profiles: [raftlab-spare]}
  n4: {`
	dir := editedExample(t, [3]string{"server/main.go", "n.servePeers()", retires}, [3]string{"docker-compose.yml", "  n4: {", spare})

	for _, faults := range []string{"at 1s rolling all for 20s", "at 1s add all for 22s\nat 3s crash n3 for 19s"} {
		err := os.WriteFile(filepath.Join(dir, "faults.txt"), []byte(faults+"\nend 24s\n"), 0o644)
		if err != nil {
			t.Fatal(err)
		}
		wantSaid(t, dir, "run --system . --schedule faults.txt --seed 1 --rate 10 --exits retires", verdict.ExitPass, "; restarting it")
	}
}

func TestCheckShowsTheWarningsOfARun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, [3]string{"server/disk.go", "log.Fatal(err)", `log.Fatal("no offsets")`})
	err := os.WriteFile(filepath.Join(dir, "faults.txt"), []byte("at 1s disk-error follower for 1s\nend 3s\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	for _, line := range []string{
		"run --system . --schedule faults.txt --seed 1 --rate 10 --out runs", "check runs/latest", "check runs/latest --json",
		"check runs/latest runs/latest",
	} {
		wantSaid(t, dir, line, verdict.ExitPass, "last log line: no offsets")
	}
}

func TestAnExitAtTheFirstStartFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const dies = `if *self == "n2" && os.Mkdir(*dataDir+"/once", 0o700) == nil {
		log.Fatal("no port")
	}
	n.servePeers()`
	dir := editedExample(t, [3]string{"server/main.go", "n.servePeers()", dies})

	wantSaid(t, dir, "run deposed-leader --system .", verdict.ExitFail, "n2 exited unexpectedly during cluster startup")
	wantSaid(t, dir, "run deposed-leader --system . --exits ^starting,.*no.port", verdict.ExitPass, "restarting it")
}
