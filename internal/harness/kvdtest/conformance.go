package kvdtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// Conformance tests the faults that every backend must support. The function `start` must start a cluster of kvd, and close it
// after the test.
func Conformance(t *testing.T, start func(t *testing.T, nodes int) (Cluster, *System)) {
	runAll(t, start, []row[Cluster]{
		{"a killed node restarts as a new process with its data", 3, killAndRestart},
		{"a node exits with code 0 after SIGTERM", 1, func(f fixture[Cluster]) {
			f.must(f.c.Kill(f.Context(), "n1", syscall.SIGTERM))
			if exit := f.ends("n1"); exit != 0 {
				f.Fatalf("after SIGTERM, the node ended with exit code %d, want 0", exit)
			}
		}},
		{"a paused node does not answer, and Resume continues the same process", 2, pauseAndResume},
		{"a cut separates nodes from each other, but not from clients", 3, cutAndHeal},
		{"a cut survives the restart of a node", 3, cutAndRestart},
		{"a shaped link is slow, and its counters report the delay", 3, shapeAndHeal},
		{"a held link delivers nothing before the heal", 2, holdAndRelease},
		{"a growing delay begins short and becomes long", 2, growDelay},
		{"nodes can be added, dropped and wiped", 2, changeNodes},
		{"the wall clock of one node can be changed and corrected", 2, changeClock},
	})
}

func changeClock(f fixture[Cluster]) {
	c, ok := f.c.(control.ClockChanger)
	if !ok {
		return
	}
	f.must(control.AbleOf(f.c).Can(f.Context(), control.ChangeClocks))
	for _, by := range []time.Duration{-time.Hour, 2 * time.Minute, 0} {
		f.must(c.SetClock(f.Context(), "n1", by))
		for node, want := range map[string]time.Duration{"n1": by, "n2": 0} {
			endpoint, err := f.c.Endpoint(f.Context(), node)
			f.must(err)
			reply, err := http.Get("http://" + endpoint + "/readyz")
			f.must(err)
			reply.Body.Close()
			shows, err := http.ParseTime(reply.Header.Get("Date"))
			f.must(err)
			if off := time.Until(shows); (off - want).Abs() > 10*time.Second {
				f.Errorf("after SetClock(n1, %v), the clock of %s is off by %v, want %v", by, node, off, want)
			}
		}
		if used, err := c.ClockUse(f.Context(), "n1"); err != nil || (used.Reads > 0) != (by != 0) || used.Waits {
			f.Errorf("after SetClock(n1, %v), ClockUse returned %+v and the error %v; want more than 0 reads while the clock is changed, and otherwise 0", by, used, err)
		}
	}
}

func killAndRestart(f fixture[Cluster]) {
	f.put("n2", "v1")
	before := f.probe("n1")
	if before.State != harness.Running || before.PID == 0 || before.Started.IsZero() {
		f.Fatalf("the probe of a running node returned %+v; want the state running, a process id and a start time", before)
	}
	again := f.probe("n1")
	if again.Ran = before.Ran; again != before { // Ran may grow between the two probes, because the process runs
		f.Fatalf("two probes of one process differ: %+v and %+v; want equal probes", before, again)
	}
	recorder := f.c.(containers.ExitRecorder)
	_, err := recorder.TakeExits(f.Context())
	f.must(err)

	f.must(f.c.Kill(f.Context(), "n1", syscall.SIGKILL))
	if p := f.probe("n1"); p.State != harness.Exited || p.Exit != 128+int(syscall.SIGKILL) || p.PID != 0 {
		f.Fatalf("after SIGKILL, the probe returned %+v; want the state exited, exit code 137 and no process id", p)
	}
	if err := f.c.Kill(f.Context(), "n1", syscall.SIGKILL); err == nil {
		f.Fatal("a second kill of the node succeeded, want an error")
	}
	if code, _ := Call(f.T, f.c, "n2", "PUT", "/k", "v2", silence); code == 200 {
		f.Fatal("a put through n2 succeeded while the primary, n1, was dead; want an error")
	}
	f.start("n1")
	if err := f.c.Start(f.Context(), "n1"); err == nil {
		f.Fatal("the start of a running node succeeded, want an error")
	}
	if after := f.probe("n1"); after.State != harness.Running || after.PID == before.PID || !after.Started.After(before.Started) {
		f.Fatalf("the probe returned %+v after the restart, and %+v before it; want a new running process", after, before)
	}
	f.get("n3", "v1")
	if log := f.log("n1"); strings.Count(log, "listening on") != 2 {
		f.Fatalf("the log of n1 is %q, want the line \"listening on\" from both processes", log)
	}

	exits, err := recorder.TakeExits(f.Context())
	f.must(err)
	if len(exits) != 1 || exits[0].Code != 128+int(syscall.SIGKILL) || strings.Count(exits[0].Log, "listening on") != 1 {
		f.Fatalf("the backend has recorded %+v; want one exit with the code 137, and the log of the first process", exits)
	}

	if _, err := f.c.Probe(f.Context(), "n9"); err == nil {
		f.Fatal("the probe of a node that does not exist succeeded, want an error")
	}
}

func pauseAndResume(f fixture[Cluster]) {
	f.put("n1", "v")
	before := f.probe("n1")
	f.must(f.c.Pause(f.Context(), "n1"))
	if p := f.probe("n1"); p.State != harness.Paused || p.PID != before.PID {
		f.Fatalf("the probe of a paused node returned %+v; want the state paused and the same process id", p)
	}
	f.silent("n1")
	f.must(f.c.Resume(f.Context(), "n1"))
	p := f.probe("n1")
	if p.Ran, before.Ran = 0, 0; p != before {
		f.Fatalf("the probe returned %+v after Resume, and %+v before the pause; want the same process", p, before)
	}
	f.get("n1", "v")
	// Faults may overlap: the lab can cut the links of a paused node, and can close the cluster while a node is paused.
	f.must(f.c.Pause(f.Context(), "n1"))
	f.cut(isolate("n1", "n2")...)
	f.must(f.c.Restore(f.Context()))
}

func (f fixture[C]) cut(links ...control.Link) control.Cut {
	f.Helper()
	made, err := f.c.Cut(f.Context(), links)
	f.must(err)
	return made
}

func (f fixture[C]) dropped(c control.Cut) map[control.Link]uint64 {
	f.Helper()
	dropped, err := c.Dropped(f.Context())
	f.must(err)
	return dropped
}

// isolate returns the links between a node and each of the others, in both directions.
func isolate(node string, others ...string) (links []control.Link) {
	for _, other := range others {
		links = append(links, control.Link{From: node, To: other}, control.Link{From: other, To: node})
	}
	return links
}

func cutAndHeal(f fixture[Cluster]) {
	f.put("n2", "v")
	link := control.Link{From: "n2", To: "n1"}
	first, second := f.cut(link), f.cut(link)
	f.must(first.Heal(f.Context()))
	f.must(first.Heal(f.Context()))
	if left := f.dropped(first); len(left) != 0 {
		f.Fatalf("after the heal of the first cut, Dropped returned %v, want no links", left)
	}
	f.silent("n2") // n2 must not answer, because the second cut is still active
	f.get("n3", "v")
	f.get("n1", "v")
	if dropped := f.dropped(second); dropped[link] == 0 || len(dropped) != 1 {
		f.Fatalf("the second cut has dropped the packets %v, want only packets from n2 to n1", dropped)
	}
	f.must(second.Heal(f.Context()))
	if dropped := f.dropped(second); len(dropped) != 0 {
		f.Fatalf("after the heal, Dropped returned %v, want no links", dropped)
	}
	f.must(f.c.Restore(f.Context()))
	f.get("n2", "v")
	for _, bad := range []control.Link{{From: "n1", To: "n9"}, {From: "n1", To: "n1"}} {
		if _, err := f.c.Cut(f.Context(), []control.Link{bad}); err == nil {
			f.Errorf("Cut accepted the invalid link %+v", bad)
		}
	}
}

// cutAndRestart tests that a cut survives a restart. A restarted container has a new network namespace, without the rules
// that drop packets, so the backend must create these rules again.
func cutAndRestart(f fixture[Cluster]) {
	f.put("n1", "v")
	links := isolate("n2", "n1", "n3")
	cut := f.cut(links...)
	f.silent("n2")
	before := f.dropped(cut)
	if before[links[0]] == 0 || len(before) != 4 {
		f.Fatalf("before the restart of n2, Dropped returned %v; want four links, and dropped packets from n2 to n1", before)
	}
	f.must(f.c.Kill(f.Context(), "n2", syscall.SIGKILL))
	f.start("n2")
	f.eventually(func() error {
		if code, body := Call(f.T, f.c, "n2", "GET", "/k", "", silence); code == 200 {
			f.Fatalf("after the restart of n2, a get through n2 returned status %d, but the cut must still separate n2 from n1: %s", code, body)
		}
		after, err := cut.Dropped(f.Context())
		if err == nil && after[links[0]] <= before[links[0]] {
			err = fmt.Errorf("the counters of the cut did not grow after the restart: %v, before: %v", after, before)
		}
		return err
	})
	f.must(f.c.Restore(f.Context()))
	f.get("n2", "v")
}

func shapeAndHeal(f fixture[Cluster]) {
	took := func() time.Duration {
		f.Helper()
		began := time.Now()
		f.get("n2", "v")
		return time.Since(began)
	}
	link := control.Link{From: "n2", To: "n1"}
	shape := func(s control.Shape) (control.Shaping, error) { return f.c.Shape(f.Context(), []control.Link{link}, s) }
	f.put("n2", "v")
	const delay = 150 * time.Millisecond
	slow, err := shape(control.Shape{Delay: delay})
	f.must(err)
	lossy, err := shape(control.Shape{Loss: 0.1})
	f.must(err)
	if d := took(); d < delay {
		f.Errorf("a request over the slow link took %v, want at least %v", d, delay)
	}
	f.must(lossy.Heal(f.Context()))
	passed, err := slow.Passed(f.Context())
	before := passed[link]
	if err != nil || len(passed) != 1 || before.Packets == 0 || before.Bytes == 0 || before.Released == 0 || before.Held < delay*time.Duration(before.Released)*9/10 {
		f.Errorf("the delayed link has the counters %+v (error %v); want packets that were delayed and then forwarded", passed, err)
	}
	// After a restart of n2, the link must still be slow, and its counters must continue.
	f.must(f.c.Kill(f.Context(), "n2", syscall.SIGKILL))
	f.must(f.c.Start(f.Context(), "n2"))
	f.eventually(func() error {
		code, _ := Call(f.T, f.c, "n2", "GET", "/k", "", answerTimeout)
		after, err := slow.Passed(f.Context())
		if err == nil && (code != 200 || after[link].Packets <= before.Packets) {
			err = fmt.Errorf("after the restart of n2, a get returned status %d, and the link has the counters %+v; want status 200, and more packets than in %+v", code, after, before)
		}
		return err
	})
	f.must(slow.Heal(f.Context()))
	f.must(slow.Heal(f.Context()))
	if left, err := slow.Passed(f.Context()); err != nil || len(left) != 0 {
		f.Errorf("after the heal, Passed returned %v and the error %v, want no links", left, err)
	}
	for range 3 {
		took() // these requests may still wait for delayed packets
	}
	if d := took(); d > delay {
		f.Errorf("a request over the healed link took %v, want at most %v", d, delay)
	}
	messy, err := shape(control.Shape{Reorder: 0.5, Duplicate: 0.5, Delay: 10 * time.Millisecond})
	if errors.Is(err, harness.ErrUnsupported) && f.c.Backend() == "process" {
		return
	}
	f.must(err)
	for range 20 {
		took()
	}
	if passed, err := messy.Passed(f.Context()); err != nil || passed[link].Duplicated == 0 {
		f.Errorf("the link that duplicates packets has the counters %+v (error %v), want duplicated packets", passed, err)
	}
	f.must(messy.Heal(f.Context()))
}

// kvd has no membership configuration, so changeNodes needs no membership changes.
func changeNodes(f fixture[Cluster]) {
	ctx := Deadline(f.T, 30*time.Second)
	added, err := f.c.Add(ctx)
	f.must(err)
	if names := control.Names(f.c); added.Name != "n3" || len(added.Join) != 2 || !slices.Equal(names, []string{"n1", "n2", "n3"}) {
		f.Fatalf("Add returned the node %+v, and the cluster now has the nodes %v; want the node n3 with two addresses in Join", added, names)
	}
	f.must(polling.AwaitReady(ctx, f.c, f.system))
	f.put("n3", "v1")

	cut := f.cut(isolate("n3", "n1")...)
	if code, _ := Call(f.T, f.c, "n3", "GET", "/k", "", silence); code == 200 {
		f.Error("n3 answered while it was cut off from the primary")
	}
	f.must(f.c.Drop(ctx, "n3"))
	f.must(cut.Heal(ctx)) // Heal must succeed although n3 was dropped
	if names := control.Names(f.c); !slices.Equal(names, []string{"n1", "n2"}) || !slices.Equal(f.c.Former(), []string{"n3"}) {
		f.Errorf("after Drop, the cluster has the nodes %v and the former nodes %v; want n1 and n2, and the former node n3", names, f.c.Former())
	}
	if p := f.probe("n3"); p.State != harness.Exited || f.log("n3") == "" {
		f.Errorf("the dropped node has the state %s (want exited) and the log %q (want some text)", p.State, f.log("n3"))
	}
	if next, err := f.c.Add(ctx); err != nil || next.Name != "n4" || next.Address == added.Address {
		f.Errorf("after n3 at %s was dropped, Add returned %s at %s, want n4 at another address: %v", added.Address, next.Name, next.Address, err)
	}

	if err := f.c.Wipe(ctx, "n2"); err == nil {
		f.Error("Wipe succeeded for a running node, want an error")
	}
	before := f.c.Nodes()[1]
	f.must(f.c.Kill(ctx, "n2", syscall.SIGKILL))
	log := f.log("n2")
	f.must(f.c.Wipe(ctx, "n2"))
	if p := f.probe("n2"); p.State != harness.Exited {
		f.Errorf("the state of a wiped node before its start is %s, want exited", p.State)
	}
	f.start("n2")
	if after := f.c.Nodes()[1]; after.Name != "n2" || after.Address != before.Address || len(after.Join) != 2 || len(before.Join) != 0 {
		f.Errorf("after the wipe, n2 is %+v, want the same address and two addresses in Join; before the wipe, n2 was %+v", after, before)
	}
	if after := f.log("n2"); len(after) <= len(log) {
		f.Errorf("the log of the node has %d bytes after the wipe, and had %d before; want a longer log", len(after), len(log))
	}
	f.get("n2", "v1")
}
