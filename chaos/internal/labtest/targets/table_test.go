package targets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
)

// The nodes are db, two replicas of api and two of hub. No row hits the hubs, or the other replica of api.
const (
	node    = "db"
	replica = "api-1"
	service = "worker"
	spared  = "api-2"
)

const (
	start     = "a start of the new build"
	needsNode = "which is a service, not a node"
	cannot    = "cannot"
)

// row says what a fault does. The fields that refuse it contain a part of the error.
type row struct {
	fault    string // without a target
	sees     string // what each target logs
	restarts bool
	ends     bool   // the targets end at a time that the lab does not choose
	late     bool   // the targets notice the fault only when it ends
	around   bool   // the other nodes see the fault, but not its targets
	only     string // the only target that the fault accepts, if it accepts no names

	atService, inContainers, inVirtualTime string
}

var table = []row{
	{fault: "crash", sees: start, restarts: true},
	{fault: "crash signal=TERM", sees: "the signal terminated", restarts: true},
	{fault: "crash after=write", sees: start, restarts: true, ends: true, atService: needsNode},
	{fault: "rolling", sees: start, restarts: true, atService: needsNode},
	{fault: "pause", sees: "a stall", late: true},
	{fault: "cpu cpus=0.01", sees: "a limit of its CPU", inVirtualTime: cannot},
	{fault: "memory spare=8MiB", sees: "a limit of its memory", restarts: true, ends: true, atService: needsNode, inVirtualTime: cannot},
	{fault: "upgrade", sees: start, restarts: true, atService: needsNode, inContainers: cannot},

	{fault: "partition", sees: "silence from hub"},
	{fault: "one-way from=hub*", sees: "silence from hub"},
	{fault: "bridge", sees: "silence from hub", around: true, atService: needsNode},
	{fault: "ring", sees: "silence from", around: true, only: "all"},
	{fault: "hold", sees: "silence from hub"},
	{fault: "delay delay=150ms", sees: "a slow link to hub"},
	{fault: "loss loss=50%", sees: "a slow link to hub"},
	{fault: "bandwidth rate=1KiB", sees: "a slow link to hub"},
	{fault: "reset", sees: "a broken connection to hub"},
	{fault: "truncate after=300B", sees: "a broken connection to hub"},
	{fault: "reorder reorder=50% delay=120ms", sees: "a late datagram from hub", inVirtualTime: cannot},
	{fault: "duplicate", sees: "a duplicate from hub", inVirtualTime: cannot},
	{fault: "dns answer=nxdomain name=hub", sees: "no address of hub", inVirtualTime: "name servers"},
	{fault: "client-cut", sees: "a time without clients", late: true, atService: needsNode},
	{fault: "idle", sees: "a time without clients", late: true, only: "all"},

	{fault: "power-cut", sees: "lost writes", restarts: true, atService: needsNode},
	{fault: "disk-full", sees: "a full disk", atService: needsNode},
	{fault: "disk-error", sees: "an error of its disk", restarts: true, atService: needsNode}, // no status tells whether it has stopped
	{fault: "disk-slow delay=250ms", sees: "a slow fsync", atService: needsNode},
	{fault: "disk-hang", sees: "a hanging fsync", late: true, atService: needsNode},
	{fault: "bit-flip file=fixed", sees: "a changed byte", restarts: true, atService: needsNode},
	{fault: "cut-tail file=fixed", sees: "a short file", restarts: true, atService: needsNode},
	{fault: "old-copy file=synced age=600ms", sees: "an old file", restarts: true, atService: needsNode},
	{fault: "disk-filled", inContainers: cannot, inVirtualTime: cannot},

	{fault: "clock-skew", sees: "a step of the wall clock", atService: needsNode},
	{fault: "clock-jump by=3s", sees: "a change of its own clock", atService: needsNode},
	{fault: "clock-rate", sees: "a change of its own clock", atService: needsNode},
	{fault: "failpoint name=work", sees: "its failpoint", atService: needsNode},
	{fault: "command", sees: "a command", atService: needsNode},
	{fault: "leave", sees: "the task remove", atService: needsNode},

	// A compose project has fixed members and no machines, and the witnesses have no leader.
	{fault: "transfer", only: "leader", inContainers: "no way to transfer", inVirtualTime: "no way to transfer"},
	{fault: "chain", only: "all", inContainers: "needs a status", inVirtualTime: "needs a status"},
	{fault: "add", only: "all", inContainers: "needs a spare service", inVirtualTime: "needs a spare service"},
	{fault: "remove", inContainers: "needs a spare service", inVirtualTime: "needs a spare service"},
	{fault: "replace", inContainers: "needs a spare service", inVirtualTime: "needs a spare service"},
	{fault: "wipe", inContainers: "no way to add", inVirtualTime: "no way to add"},
	{fault: "new-address", inContainers: "only the services of an application", inVirtualTime: cannot},
	{fault: "burst", only: "all", inContainers: "needs an application with a load", inVirtualTime: "needs an application with a load"},
	{fault: "step", only: "all", inContainers: "only an application has steps", inVirtualTime: "only an application has steps"},
	{fault: "second-copy", inContainers: "only an application has steps", inVirtualTime: "only an application has steps"},
	{fault: "restore", only: "all", inContainers: cannot, inVirtualTime: cannot},
	{fault: "rotate", only: "all", inContainers: cannot, inVirtualTime: cannot},
	{fault: "wrong-volume", inContainers: cannot, inVirtualTime: cannot},
	{fault: "drain", inContainers: cannot, inVirtualTime: cannot},
	{fault: "power-off", inContainers: cannot, inVirtualTime: cannot},
}

func (r row) kind() fault.Kind { return fault.Kind(strings.Fields(r.fault)[0]) }

// at returns the fault with a target.
func (r row) at(targets ...string) string {
	return strings.Replace(r.fault, string(r.kind()), string(r.kind())+" "+cmp.Or(r.only, strings.Join(targets, ",")), 1)
}

func scheduleOf(text string, lasts time.Duration) string {
	return fmt.Sprintf("seed 7\nat 100ms %s for %v\nend %v\n", text, lasts, lasts+100*time.Millisecond)
}

// test returns a run with one fault.
func test(t *testing.T, b harness.Backend, text string, lasts time.Duration) chaos.Test {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader(scheduleOf(text, lasts)))
	if err != nil {
		t.Fatal(err)
	}
	system := &witnesses{ownClock: s.Events[0].Fault.Kind != fault.ClockSkew}
	return chaos.Test{System: system, Workload: workload.IDs, Backend: b, Schedule: s, Clients: 10, Rate: 50, Out: t.TempDir()}
}

func wantRefusal(t *testing.T, text string, err error, cause string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), cause) {
		t.Errorf("%s returned the error %v, want a refusal with %q", text, err, cause)
	}
}

// unproven returns what the run lacks to prove its fault at these targets, and to let a replay hit them.
func unproven(r row, result chaos.Result, targets []string) string {
	if len(result.Faults) != 1 {
		return fmt.Sprintf("the run has %d faults: %s", len(result.Faults), result.Reason)
	}
	f := result.Faults[0]
	if f.Evidence.Outcome != fault.Verified || len(sets.Except(targets, f.Evidence.At)) > 0 {
		return fmt.Sprintf("the fault has hit %v, with the evidence %+v", f.Nodes, f.Evidence)
	}
	text, err1 := harness.ReadFile(result.Dir, chaos.ExecutedFile)
	again, err2 := schedule.ParseSchedule(strings.NewReader(string(text)))
	if err1 != nil || err2 != nil || len(again.Events) != 1 || again.Events[0].Fault.Target != fault.Target(cmp.Or(r.only, strings.Join(targets, ","))) {
		return fmt.Sprintf("%s does not repeat the fault (errors %v, %v):\n%s", chaos.ExecutedFile, err1, err2, text)
	}
	return ""
}

// witnessesOf returns who must see the fault, and who must not.
func (r row) witnessesOf(targets []string) (see, blind []string) {
	switch {
	case r.only != "":
		return append(slices.Clone(targets), spared), nil
	case r.around:
		return []string{spared}, targets
	}
	return targets, []string{spared}
}

func TestEachTypeOfFaultHasARowThatExpectsAnEffectOrARefusal(t *testing.T) {
	for _, kind := range fault.Kinds() {
		if !slices.ContainsFunc(table, func(r row) bool { return r.kind() == kind }) {
			t.Errorf("the fault %s has no row: add one, and let testdata/witness log its effect", kind)
		}
	}
	for _, r := range table {
		if r.sees == "" && (r.inContainers == "" || r.inVirtualTime == "") {
			t.Errorf("the row of %s does not say what the targets see", r.fault)
		}
	}
}

func TestAFaultOfTheWholeClusterRefusesNames(t *testing.T) {
	for _, r := range table {
		for _, target := range []string{node, replica, service} {
			f, err := fault.ParseFault(string(r.kind()) + " " + target)
			if err == nil {
				err = f.Fits([]string{target}, []string{node, replica, spared, "hub-1", "hub-2"}, service)
			}
			if r.only != "" && err == nil && (r.kind() != fault.Ring || target == service) { // a ring at a node is the ring of all nodes
				t.Errorf("%s accepts the target %s, so its row must not set `only`", r.fault, target)
			}
		}
	}
}
