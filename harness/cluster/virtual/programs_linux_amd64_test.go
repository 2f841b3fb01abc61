package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/kvd"
	"raftlab/internal/backend/containers"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

func built(t *testing.T, pkg string, flags ...string) string {
	t.Helper()
	testenv.Long(t) // the first build compiles the standard library
	binary := filepath.Join(t.TempDir(), "program")
	if err := virtual.Build(t.Context(), binary, pkg, flags...); err != nil {
		t.Fatal(err)
	}
	return binary
}

// guest is the system of testdata/guest, which is always ready.
type guest struct{ httpkv.System }

func (*guest) Ready(context.Context, string) error { return nil }
func (*guest) Validate() error                     { return nil }

// guests runs testdata/guest on two nodes for a minute, calls do, and returns the log of n1 after another minute.
func guests(t *testing.T, b virtual.Programs, do func(context.Context, harness.Cluster) error, args ...string) (log string, limits []string) {
	t.Helper()
	dir, err := harness.CreateRunDir(t.TempDir(), "guest", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	enter.Bubble(t.Context(), func(ctx context.Context) {
		var c harness.Cluster
		if c, err = b.Start(ctx, &guest{httpkv.System{Args: slices.Insert(args, 1, "{data}")}}, 2, dir); err != nil {
			return
		}
		if time.Sleep(time.Minute); do != nil {
			err = do(ctx, c)
			time.Sleep(time.Minute)
		}
		limits = c.(control.Lenient).Limits()
		err = errors.Join(err, c.(control.Exact).Broken(), c.Log(ctx, "n1", &text), c.Close(ctx))
	})
	if err != nil {
		t.Fatalf("seed %d: %v\n%s", b.Seed, err, &text)
	}
	return text.String(), limits
}

func TestAProgramRefusesToStartWithoutTheLab(t *testing.T) {
	text, err := exec.CommandContext(t.Context(), built(t, "./testdata/guest"), "linux", t.TempDir()).CombinedOutput()
	if err == nil || !strings.Contains(string(text), "does not run without the lab") {
		t.Errorf("got %v: %s", err, text)
	}
}

func TestAnOrdinaryBuildIsRefused(t *testing.T) {
	_, err := virtual.Programs{Binary: "doc.go"}.Start(t.Context(), &guest{}, 1, nil)
	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "not built for virtual time") {
		t.Errorf("got %v", err)
	}
}

func TestWhatWouldLeaveTheSimulationFailsAndIsNamed(t *testing.T) {
	binary, outside := built(t, "./testdata/guest"), filepath.Join(t.TempDir(), "outside")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	log, limits := guests(t, virtual.Programs{Binary: binary}, nil, "bypass", l.Addr().String(), outside)
	for _, want := range []string{"real port: , connection refused", "socket: , operation not permitted", "child: , function not implemented", "real file: , no such file"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	if text := strings.Join(limits, "\n"); !strings.Contains(text, "a socket that blocks") || !strings.Contains(text, "a child process") {
		t.Errorf("the limits are %q", limits)
	}
}

func TestANodeThatEndsForLackOfASystemCallIsNotToBlame(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	dir, err := harness.CreateRunDir(t.TempDir(), "guest", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	enter.Bubble(t.Context(), func(ctx context.Context) {
		var c harness.Cluster
		if c, err = b.Start(ctx, &guest{httpkv.System{Args: []string{"insist", "{data}"}}}, 1, dir); err == nil {
			time.Sleep(time.Minute)
			err = errors.Join(c.(control.Exact).Broken(), c.Close(ctx))
		}
	})
	if !regexp.MustCompile(`(?s)it exited after asking for a child process.*function not implemented`).MatchString(fmt.Sprint(err)) {
		t.Errorf("want the refused call and the error of the node, got %v", err)
	}
}

func TestTheCallerOfAnExitIsInItsRecordAndNotInTheLog(t *testing.T) {
	var exits []containers.Exit
	take := func(ctx context.Context, c harness.Cluster) (err error) {
		exits, err = c.(containers.ExitRecorder).TakeExits(ctx)
		return err
	}

	log, _ := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, take, "quit")
	if len(exits) == 0 || !strings.Contains(exits[0].Stack, "main.quit(") || log != "" {
		t.Errorf("got the exits %+v, and the log %q", exits, log)
	}
}

func restart(ctx context.Context, c harness.Cluster) error {
	return errors.Join(c.(control.Killer).Kill(ctx, "n1", syscall.SIGKILL), c.Start(ctx, "n1"))
}

func cutPower(cut control.PowerCut) func(context.Context, harness.Cluster) error {
	return func(ctx context.Context, c harness.Cluster) error {
		return errors.Join(c.(control.Disker).CutPower(ctx, []string{"n1"}, cut), c.Start(ctx, "n1"))
	}
}

func TestAKillKeepsAllFilesAndAPowerCutOnlyWhatWasSynced(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for _, c := range []struct {
		what  string
		fault func(context.Context, harness.Cluster) error
		want  string
	}{
		{"names", restart, "names: [entry kept unsynced], <nil>\nsize: 2147483648,"},
		{"names", cutPower(control.PowerCut{}), "names: [kept], <nil>\nsize: 1073741824,"},
		{"names", cutPower(control.PowerCut{Journal: true}), "names: [entry kept unsynced], <nil>\nsize: 1073741824,"},
		{"mapped", restart, "mapped: 1 2,"},
		{"mapped", cutPower(control.PowerCut{}), "mapped: 1 0,"},
	} {
		if log, _ := guests(t, b, c.fault, c.what); !strings.Contains(log, c.want) {
			t.Errorf("want %q, got:\n%s", c.want, log)
		}
	}
}

func TestAProgramReadsDamagedFilesAndARepairSpoilsNoNewData(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for _, c := range []struct {
		damage           diskfault.Damage
		mode             string
		stopped          bool // at the repair
		before, repaired string
	}{
		{diskfault.Damage{Kind: diskfault.FlipBit}, "keep", false, `"[^a]"|"\\x.."`, `"a"`},
		{diskfault.Damage{Kind: diskfault.FlipBit}, "rewrite", false, `"[^a]"|"\\x.."`, `"new"`},
		{diskfault.Damage{Kind: diskfault.FlipBit}, "map", false, `"[^a]"|"\\x.."`, `"a"`},
		{diskfault.Damage{Kind: diskfault.FlipBit}, "store", false, `"[^a]"|"\\x.."`, `"\\x00"`},
		{diskfault.Damage{Kind: diskfault.CutTail}, "keep", true, `""`, `"a"`},
		{diskfault.Damage{Kind: diskfault.OldCopy, Age: 2 * time.Second}, "keep", true, `"a"`, `"ab"`},
		{diskfault.Damage{Kind: diskfault.OldCopy, Age: 2 * time.Second, File: "dir/*"}, "keep", false, `"a"`, `"a"`},
	} {
		log, _ := guests(t, b, func(ctx context.Context, cluster harness.Cluster) error {
			damager := cluster.(control.FileDamager)
			err := errors.Join(damager.DamageFiles(ctx, "n1", c.damage), cluster.Start(ctx, "n1"))
			if time.Sleep(time.Second); c.stopped {
				return errors.Join(err, cluster.(control.Killer).Kill(ctx, "n1", syscall.SIGKILL), damager.RepairFiles(ctx, "n1"), cluster.Start(ctx, "n1"))
			}
			return errors.Join(err, damager.RepairFiles(ctx, "n1"))
		}, "reread", c.mode)
		if !regexp.MustCompile(`^(done\n)?file: (` + c.before + `)\n(file: ` + c.repaired + `\n)+done\n$`).MatchString(log) {
			t.Errorf("with %+v and %s, want the content %s, and %s after the repair; got:\n%s", c.damage, c.mode, c.before, c.repaired, log)
		}
	}
}

func TestDataIsDurableOnlyAtTheEndOfItsFsync(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	cut := func(ctx context.Context, c harness.Cluster) error {
		call := diskfault.Call{Name: "write", File: "answer", Nth: 1, Within: time.Minute}
		return errors.Join(c.(control.CallStopper).StopAtCall(ctx, []string{"n1"}, call, control.PowerCut{}), c.Start(ctx, "n1"))
	}
	for _, c := range []struct {
		writes []string
		want   string
		limits int
	}{
		{[]string{"50us answer"}, `log: ""`, 0},
		{[]string{"2ms answer"}, `log: "before"`, 0},
		{[]string{"20us log", "2ms answer"}, `log: "before"`, 0},
		{[]string{"20us log", "20us answer"}, `log: "before"`, 1},
	} {
		if log, limits := guests(t, b, cut, append([]string{"unfinished"}, c.writes...)...); !strings.Contains(log, c.want) || len(limits) != c.limits {
			t.Errorf("with the writes %q, want %s and %d limits, got %q and:\n%s", c.writes, c.want, c.limits, limits, log)
		}
	}
}

func TestAProvidedFileStaysReplacedAfterARestart(t *testing.T) {
	n1 := machine.Machine{Name: "n1", Args: []string{"guest", "replace", "/data"}, Files: map[string][]byte{"/data/given": []byte("first")}}
	b := virtual.Programs{Binary: built(t, "./testdata/guest"), Lab: &machine.Setup{Machines: []machine.Machine{n1}}}
	if log, _ := guests(t, b, restart, "replace"); !strings.Contains(log, `given: "first"`) || !strings.Contains(log, `given: "second"`) {
		t.Errorf("want the provided file, and then its replacement, got:\n%s", log)
	}
}

// bothResults checks that some seeds let the guest print one result, and others another.
func bothResults(t *testing.T, does string) {
	t.Helper()
	binary, seen := built(t, "./testdata/guest"), map[string]bool{}
	for seed := range uint64(12) {
		log, _ := guests(t, virtual.Programs{Binary: binary, Seed: seed}, nil, does)
		seen[log] = true
	}
	if len(seen) != 2 {
		t.Errorf("seeds 0 to 11 gave %v, and not both results", seen)
	}
}

func TestTheSeedDecidesWhetherGoroutinesSwitchAtLocks(t *testing.T) { bothResults(t, "race") }
func TestTheSeedDecidesWhetherTimePassesAtLocks(t *testing.T)       { bothResults(t, "window") }
func TestTheSeedDecidesWhetherTimePassesAfterAWait(t *testing.T)    { bothResults(t, "woken") }

func TestAPartitionDropsDatagramsAndAPauseStopsTimers(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for name, fault := range map[string]func(context.Context, harness.Cluster) error{
		"partition": func(ctx context.Context, c harness.Cluster) error {
			_, err := c.(control.Networker).Cut(ctx, []control.Link{{From: "n2", To: "n1"}})
			return err
		},
		"pause": func(ctx context.Context, c harness.Cluster) error { return c.(control.Pauser).Pause(ctx, "n2") },
	} {
		log, _ := guests(t, b, fault, "gossip")
		if own, other := strings.Count(log, "got n1"), strings.Count(log, "got n2"); own != 119 || other != 59 {
			t.Errorf("with a %s of n2 in the second minute, n1 got %d datagrams from itself and %d from n2", name, own, other)
		}
	}
}

func TestWorkNeverSeemsToTakeNoTime(t *testing.T) {
	if log, _ := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, nil, "elapsed"); !strings.HasPrefix(log, "1ns\n") {
		t.Errorf("time.Since returned %s", log)
	}
}

// A third of the processes lose time on purpose, so the test looks for another one.
func TestTheWaitForATurnDoesNotChangeTheLatency(t *testing.T) {
	binary, logs := built(t, "./testdata/guest"), ""
	for seed := range uint64(8) {
		log, _ := guests(t, virtual.Programs{Binary: binary, Seed: seed}, nil, "latency")
		if strings.HasPrefix(log, "tcp 3 7\nudp 3 7\n") {
			return
		}
		logs += log
	}
	t.Errorf("seeds 0 to 7: want 0.25 to 0.75 ms, got:\n%s", logs)
}

func TestAFaultEndsAConnectionAtBothEnds(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for want, shape := range map[string]control.Shape{
		"received: 0, connection reset by peer\n": {Reset: 1},
		"received: 3, <nil>\n":                    {EndAfter: 3},
	} {
		log, _ := guests(t, b, func(ctx context.Context, c harness.Cluster) error {
			_, err := c.(control.Shaper).Shape(ctx, []control.Link{{From: "n1", To: "n1"}}, shape)
			return err
		}, "later")
		if !strings.Contains(log, want) || !strings.Contains(log, "sent: , connection reset by peer") {
			t.Errorf("with %+v, want %q and a reset for the sender, got:\n%s", shape, want, log)
		}
	}
}

func TestTheCallsOfAProgramRepeat(t *testing.T) {
	binary := built(t, "./testdata/guest")
	var runs [2]machine.Setup
	for i := range runs {
		guests(t, virtual.Programs{Binary: binary, Lab: &runs[i]}, nil, "linux")
	}
	if difference := runs[0].Trace.Difference(runs[1].Trace); difference != "" {
		t.Errorf("with seed 0: %s", difference)
	}
}

func TestTheFirstDifferenceOfTwoRunsIsNamed(t *testing.T) {
	binary := built(t, "./testdata/guest")
	var runs [2]machine.Setup
	for i := range runs {
		guests(t, virtual.Programs{Binary: binary, Lab: &runs[i]}, nil, "unseeded")
	}
	if got := runs[0].Trace.Difference(runs[1].Trace); !strings.Contains(got, "sent or stored other bytes") {
		t.Errorf("got %q", got)
	}
}

func TestCoverageNamesTheLinesThatAKilledProgramHasReached(t *testing.T) {
	testenv.Long(t)
	binary := filepath.Join(t.TempDir(), "kvd")
	if err := overlay.Build(t.Context(), overlay.Program{Package: "../../testdata/kvd", Cover: true}, binary); err != nil {
		t.Fatal(err)
	}
	result := chaostest.Virtual(t, kvdTest(t, virtual.Programs{Binary: binary}, "at 1s crash n1 for 500ms\nend 3s"))
	text, err := exec.CommandContext(t.Context(), "go", "tool", "cover", "-func", filepath.Join(result.Dir, "coverage.txt")).CombinedOutput()
	if err != nil || !regexp.MustCompile(`\smain\s+[1-9]\d\.\d%`).Match(text) {
		t.Errorf("want a part of the function main, got %v:\n%s", err, text)
	}
}

func kvdTest(t *testing.T, b virtual.Programs, schedule string, args ...string) chaos.Test {
	system := kvd.New("", "")
	system.Args = append(system.Args, args...)
	return chaos.Test{System: system, Nodes: 2, Backend: b, Clients: 4, Rate: 40, Schedule: chaostest.Schedule(t, "seed 7\n"+schedule), Out: t.TempDir()}
}

func TestAProgramKeepsItsPromiseUnderEachFaultAndRepeats(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "../../testdata/kvd"), OldBinary: built(t, "../../testdata/kvd", "-tags", "old")}
	faults := []string{"crash n1", "crash n1 signal=TERM", "crash n1 after=write nth=2", "power-cut n1 before=fsync", "pause n1", "partition n2", "reset n2", "truncate n2 after=500B", "power-cut n1", "disk-full n1", "disk-error n1", "disk-hang n1", "upgrade n2"}
	var schedule string
	for i, fault := range faults {
		schedule += fmt.Sprintf("at %ds %s for 1s\n", 1+3*i, fault)
	}
	test := func() chaos.Result { return chaostest.Virtual(t, kvdTest(t, b, schedule+"end 40s")) }
	if first, second := test(), test(); first.Fingerprint == "" || first.Fingerprint != second.Fingerprint || first.Digest != second.Digest {
		t.Errorf("two runs with seed 7 have the fingerprints %q and %q, and the histories %s and %s", first.Fingerprint, second.Fingerprint, first.Digest, second.Digest)
	}
}

func TestAPowerCutLosesWhatAnIgnoredFsyncHasConfirmed(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest"), Lab: &machine.Setup{IgnoreFsync: true}}
	if log, _ := guests(t, b, cutPower(control.PowerCut{Journal: true}), "names"); strings.Count(log, "done") != 2 || strings.Contains(log, "kept") {
		t.Errorf("want two starts without the synced file, got:\n%s", log)
	}
}

func TestAPowerCutShowsThatAProgramDoesNotSync(t *testing.T) {
	chaostest.MustFail(t, kvdTest(t, virtual.Programs{Binary: built(t, "../../testdata/kvd")}, "at 1s power-cut n1 for 500ms\nend 3s", "--lazy"))
}
