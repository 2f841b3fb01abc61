package fault

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/control"
)

var (
	born    = time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	running = harness.Probe{State: harness.Running, PID: 100, Started: born}
	stopped = harness.Probe{State: harness.Paused, PID: 100, Started: born}
	ranOn   = harness.Probe{State: harness.Paused, PID: 100, Started: born, Ran: 7}
	killed  = harness.Probe{State: harness.Exited, Exit: 137}
	reborn  = harness.Probe{State: harness.Running, PID: 200, Started: born.Add(time.Second)}
)

func probes(p harness.Probe) map[string]harness.Probe { return map[string]harness.Probe{"n1": p} }

func rules(packets uint64) map[control.Link]uint64 {
	return map[control.Link]uint64{{From: "n1", To: "n2"}: packets, {From: "n2", To: "n1"}: 0}
}

// evidenceOf returns the evidence of a fault at n1 in a cluster of two nodes.
func evidenceOf(f Fault, a Action, seen Observations) Evidence {
	i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}, Members: []string{"n1", "n2"}}, Seen: seen, action: a}
	return i.Verify()
}

type freeToExit struct{ harness.System }

func (freeToExit) StopsWithAnyCode() {}

func TestOnlyAnApplicationMayChooseItsExitCodeAfterAStop(t *testing.T) {
	for _, c := range []struct {
		system harness.System
		signal string
		exit   int
		want   Outcome
	}{{freeToExit{}, "TERM", 2, Verified}, {nil, "TERM", 2, Indeterminate}, {freeToExit{}, "KILL", 2, Indeterminate}, {freeToExit{}, "TERM", 139, Indeterminate}} {
		stop := Fault{Kind: Crash, Params: map[string]string{"signal": c.signal}}
		seen := Observations{Before: probes(running), During: probes(harness.Probe{State: harness.Exited, Exit: c.exit}), After: probes(reborn)}
		i := &Injection{Record: Record{Fault: stop, Nodes: []string{"n1"}}, System: c.system, Seen: seen, action: &crash{}}
		if e := i.Verify(); e.Outcome != c.want {
			t.Errorf("%+v: the outcome is %s: %s", c, e.Outcome, e.Says)
		}
	}
}

func TestEachFaultNeedsObservationsOfItsEffect(t *testing.T) {
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	died := Observations{Before: probes(running), During: probes(killed), After: probes(reborn)}
	slept := Observations{Before: probes(running), During: probes(stopped), After: probes(running)}
	with := func(o Observations, change func(*Observations)) Observations { change(&o); return o }
	cut := func(dropped, left map[control.Link]uint64) Action {
		return &partition{links: isolate(Fault{}, []string{"n1"}, []string{"n1", "n2"}), dropped: dropped, left: left}
	}
	bit := cut(rules(214), nil)
	shaped := func(k Kind, p control.Passed, left map[control.Link]control.Passed) (Fault, Action) {
		f, err := ParseFault(string(k))
		if err != nil {
			t.Fatal(err)
		}
		a := k.Type().New().(*link)
		a.links, a.left = touching([]string{"n1", "n2"}, []string{"n1"}), left
		a.passed = map[control.Link]control.Passed{a.links[0]: p, a.links[1]: {}}
		return f, a
	}
	panicked := func(o *Observations) { o.After = probes(harness.Probe{State: harness.Exited, Exit: 2}) }
	some := control.Passed{Packets: 1000, Bytes: 64 << 10, Released: 1000}
	for _, c := range []struct {
		name   string
		action Action
		seen   Observations
		want   Outcome
		says   string
	}{
		{"partition that dropped packets", bit, alive, Verified, "214 packets dropped by 2 rules"},
		{"partition without a rule", cut(nil, nil), alive, Indeterminate, "no drop rule"},
		{"partition that dropped nothing", cut(rules(0), nil), alive, Indeterminate, "dropped nothing"},
		{"partition with a rule that remains after the heal", cut(rules(214), rules(1)), alive, Indeterminate, "2 rules not removed by the heal"},
		{"partition with a failed injection", bit, with(alive, func(o *Observations) { o.ApplyError = "nft: no" }), Indeterminate, "injection failed: nft: no"},
		{"partition with a failed heal", bit, with(alive, func(o *Observations) { o.HealError = "nft: no" }), Indeterminate, "heal failed"},
		{"partition that the backend does not support", bit, with(alive, func(o *Observations) { o.ApplyError, o.Unsupported = "unsupported", true }), Skipped, "unsupported"},
		{"partition of a node that another fault has killed", bit, with(alive, func(o *Observations) { o.After, o.HeldAfter = probes(killed), []string{"n1"} }), Verified, "214 packets"},

		{"crash and restart", &crash{}, died, Verified, "pid 100 → 200"},
		{"crash that did not end the process", &crash{}, with(died, func(o *Observations) { o.During = probes(running) }), Indeterminate, "did not exit"},
		{"crash by another signal", &crash{}, with(died, func(o *Observations) { o.During = probes(harness.Probe{State: harness.Exited, Exit: 1}) }), Indeterminate, "exited with code 1, not from SIGKILL"},
		{"crash without a restart", &crash{}, with(died, func(o *Observations) { o.After = probes(killed) }), Indeterminate, "was not restarted"},
		{"crash after which the old process runs", &crash{}, with(died, func(o *Observations) { o.After = probes(running) }), Indeterminate, "n1 was not restarted"},
		{"crash of a node that was down", &crash{}, with(died, func(o *Observations) { o.Before = probes(killed) }), Skipped, "n1 was not running before the fault (state: exited)"},
		{"crash without a probe during the fault", &crash{}, with(died, func(o *Observations) { o.During = nil }), Indeterminate, "did not exit"},

		{"pause of one process", &pause{}, slept, Verified, "n1 was paused and kept pid 100"},
		{"pause that did not stop the process", &pause{}, with(slept, func(o *Observations) { o.During = probes(running) }), Indeterminate, "was not paused"},
		{"pause during which the process got a CPU", &pause{stopped: probes(stopped)}, with(slept, func(o *Observations) { o.During = probes(ranOn) }), Indeterminate,
			"n1 ran while it was paused: its threads were scheduled 7 times"},
		{"pause during which the process got no CPU", &pause{stopped: probes(ranOn)}, with(slept, func(o *Observations) { o.During = probes(ranOn) }), Verified, "paused"},
		{"pause that the heal did not end", &pause{}, with(slept, func(o *Observations) { o.After = probes(stopped) }), Indeterminate, "not running after the heal (state: paused)"},
		{"pause after which another process runs", &pause{}, with(slept, func(o *Observations) { o.After = probes(reborn) }), Indeterminate, "a different process after"},
		{"pause of a node that was down", &pause{}, with(slept, func(o *Observations) { o.Before = probes(killed) }), Skipped, "n1 was not running before the fault (state: exited)"},

		{"partition that made its node end", bit, with(alive, panicked), Verified, "n1 had exited with code 2"},
		{"pause that made its node end", &pause{}, with(slept, panicked), Verified, "n1 had exited with code 2"},
		{"crash that made the next process end", &crash{}, with(died, panicked), Verified, "n1 had exited with code 2"},
		{"nothing observed", &pause{}, Observations{}, Indeterminate, "could not be probed before"},
	} {
		t.Run(c.name, func(t *testing.T) { wantEvidence(t, Fault{Kind: Crash}, c.action, c.seen, c.want, c.says) })
	}
	term, inSnapshot := Fault{Kind: Crash, Params: map[string]string{"signal": "TERM"}}, Fault{Kind: Crash, Params: map[string]string{"during": "snapshot"}}
	ended := func(exit int) Observations {
		return with(died, func(o *Observations) { o.During = probes(harness.Probe{State: harness.Exited, Exit: exit}) })
	}
	wantEvidence(t, term, &crash{}, ended(0), Verified, "exited with code 0")
	wantEvidence(t, term, &crash{}, ended(143), Verified, "exited with code 143")
	wantEvidence(t, term, &crash{}, died, Indeterminate, "exited with code 137, not from SIGTERM")
	wantEvidence(t, inSnapshot, &crash{died: map[string]time.Duration{"n1": time.Millisecond}}, died, Verified, "exited 1ms into a snapshot")
	wantEvidence(t, inSnapshot, &crash{}, died, Indeterminate, "n1 had completed every requested snapshot")

	one := func(p harness.Probe) *rolling { return &rolling{ended: map[string]harness.Probe{"n1": p}} }
	wantEvidence(t, Fault{Kind: Rolling}, one(killed), died, Verified, "1 node restarted")
	wantEvidence(t, Fault{Kind: Rolling}, one(running), died, Indeterminate, "not from SIGKILL")
	wantEvidence(t, Fault{Kind: Rolling}, one(killed), alive, Indeterminate, "n1 was not restarted")
	wantEvidence(t, Fault{Kind: Rolling}, &rolling{}, died, Indeterminate, "n1 was not restarted in time")

	moved := func(kind Kind, machines map[string][]string) Action {
		a := kind.Type().New().(*machineFault)
		a.machines = machines
		return a
	}
	here := map[string][]string{"node2": {"n1"}}
	wantEvidence(t, Fault{Kind: DrainMachine}, moved(DrainMachine, here), died, Verified, "n1 lost its machine node2, pid 100 → 200")
	wantEvidence(t, Fault{Kind: DrainMachine}, moved(DrainMachine, here), with(died, func(o *Observations) { o.During = probes(running) }), Indeterminate, "n1 was still running on node2")
	wantEvidence(t, Fault{Kind: DrainMachine}, moved(DrainMachine, nil), died, Indeterminate, "the targets' machines are unknown")
	wantEvidence(t, Fault{Kind: PowerOff}, moved(PowerOff, here), died, Verified, "n1 lost its machine node2")
	wantEvidence(t, Fault{Kind: PowerOff}, moved(PowerOff, here), alive, Indeterminate, "n1 was not restarted")

	asked := func(change func(*control.Passed)) control.Passed { p := some; change(&p); return p }
	for _, c := range []struct {
		kind Kind
		seen control.Passed
		want Outcome
		says string
	}{
		{Loss, asked(func(p *control.Passed) { p.Lost = 190 }), Verified, "1,000 packets on 2 links: 190 lost"},
		{Loss, some, Indeterminate, "no packets were lost"},
		{Loss, asked(func(p *control.Passed) { p.Lost = 20 }), Indeterminate, "only 20 of 1,000 packets were lost, not 20%"},
		{Loss, control.Passed{}, Indeterminate, "no packets were sent"},
		{Delay, asked(func(p *control.Passed) { p.Held = 51 * time.Second }), Verified, "delayed by 51ms on average"},
		{Delay, asked(func(p *control.Passed) { p.Held, p.Overflowed = 51*time.Second, 7 }), Verified, "51ms on average, 7 more lost because the lab's queue was full"},
		{Delay, asked(func(p *control.Passed) { p.Held = 20 * time.Second }), Indeterminate, "delayed by 20ms, not by 50ms"},
		{Bandwidth, asked(func(p *control.Passed) { p.Held = 2 * time.Second }), Verified, "delayed by 2ms"},
		{Bandwidth, some, Indeterminate, "delayed by 0s, not by 1ms"},
		{Reorder, asked(func(p *control.Passed) { p.Reordered = 3 }), Verified, "3 reordered"},
		{Reorder, some, Indeterminate, "no packets were reordered"},
		{Duplicate, asked(func(p *control.Passed) { p.Duplicated = 240 }), Verified, "240 duplicated"},
		{Duplicate, asked(func(p *control.Passed) { p.Duplicated = 10 }), Indeterminate, "only 10 of 1,000"},
		{Reset, asked(func(p *control.Passed) { p.Reset = 4 }), Verified, "1,000 packets on 2 links: 4 connections reset"},
		{Reset, some, Indeterminate, "no connection was reset"},
		{Truncate, asked(func(p *control.Passed) { p.Ended = 1 }), Verified, "1 connection closed after 4KiB"},
		{Truncate, some, Indeterminate, "no connection carried 4KiB in one direction, so none was closed"},
	} {
		f, a := shaped(c.kind, c.seen, nil)
		wantEvidence(t, f, a, alive, c.want, c.says)
	}
	f, a := shaped(Loss, asked(func(p *control.Passed) { p.Lost = 190 }), map[control.Link]control.Passed{{From: "n1", To: "n2"}: some})
	wantEvidence(t, f, a, alive, Indeterminate, "1 link still affected after the heal")
	delete(a.(*link).passed, control.Link{From: "n2", To: "n1"})
	wantEvidence(t, f, a, alive, Indeterminate, "no traffic shaping rule was found for n2 → n1")

	named := func(text string, p control.Passed) (Fault, Action) {
		f := parse(t, text)
		to := control.Link{From: control.NameServers, To: "n1"}
		return f, &dns{link{links: []control.Link{to}, passed: map[control.Link]control.Passed{to: p}}}
	}
	for _, c := range []struct {
		fault string
		seen  control.Passed
		want  Outcome
		says  string
	}{
		{"dns n1", control.Passed{Packets: 3, Lost: 3}, Verified, "3 DNS answers lost"},
		{"dns n1 name=db*", control.Passed{}, Indeterminate, "the targets looked up no name that matches db*"},
		{"dns n1 answer=late", control.Passed{Packets: 1, Released: 1, Held: 2 * time.Second}, Verified, "1 DNS answer delayed by 2s"},
		{"dns n1 answer=late", control.Passed{Packets: 2}, Verified, "2 DNS answers held until the heal"},
		{"dns n1 answer=late", control.Passed{Packets: 1, Released: 1, Held: time.Second}, Indeterminate, "delayed by 1s, not by 2s"},
		{"dns n1 answer=wrong", control.Passed{Packets: 2, Changed: 1}, Verified, "1 of 2 DNS answers changed"},
		{"dns n1 answer=nxdomain", control.Passed{Packets: 2}, Indeterminate, "no answer was changed"},
	} {
		f, a := named(c.fault, c.seen)
		wantEvidence(t, f, a, alive, c.want, c.says)
	}

	clients := func(asked uint64) *clientCut {
		return &clientCut{partition{dropped: map[control.Link]uint64{{From: control.ClientSide, To: "n1"}: asked, {From: "n1", To: control.ClientSide}: 0}}}
	}
	wantEvidence(t, Fault{Kind: ClientCut}, clients(7), alive, Verified, "7 chunks of client traffic")
	wantEvidence(t, Fault{Kind: ClientCut}, clients(0), alive, Indeterminate, "no client sent a request to n1")
	wantEvidence(t, Fault{Kind: ClientCut}, &clientCut{}, alive, Indeterminate, "n1 was not isolated")
	left := clients(7)
	left.left = left.dropped
	wantEvidence(t, Fault{Kind: ClientCut}, left, alive, Indeterminate, "still isolated")
}

func TestTheEvidenceSaysThatAHiddenLeaderWasNotTheTarget(t *testing.T) {
	died := Observations{Before: probes(running), During: probes(killed), After: probes(reborn)}
	wantEvidence(t, Fault{Kind: Crash, Target: Leader}, &crash{}, died, Verified, "the leader is unknown, so faults with the target leader hit all nodes in turn")
}

func wantEvidence(t *testing.T, fault Fault, a Action, seen Observations, want Outcome, says string) {
	t.Helper()
	e := evidenceOf(fault, a, seen)
	if e.Outcome != want || !strings.Contains(e.Says, says) {
		t.Errorf("the outcome is %s with the evidence %q and the missing observations %q; want %s and evidence that contains %q", e.Outcome, e.Says, e.Missing, want, says)
	}
	if (e.Outcome == Verified) != (len(e.Missing) == 0) {
		t.Errorf("the outcome is %s with the missing observations %q; want no missing observations exactly if the outcome is installed", e.Outcome, e.Missing)
	}
}

// limited is a cluster in which the kernel has killed n1 four seconds after the fault began. The container engine restarted n1 two
// seconds later.
type limited struct {
	harness.Cluster
	control.Limiter
	began time.Time
}

func (l limited) Memory(context.Context, string) (control.Memory, error) {
	return control.Memory{Killed: l.began.Add(4 * time.Second)}, nil
}
func (limited) LimitMemory(context.Context, string, uint64) error { return nil }
func (l limited) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Running, PID: 1, Started: l.began.Add(6 * time.Second)}, nil
}

func TestANodeCountsAsKilledOnlyUntilItRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &Injection{Record: Record{Fault: Fault{Kind: Memory}, Nodes: []string{"n1"}, From: time.Minute}, Cluster: limited{began: time.Now()}}
		m := Memory.Type().New()
		if err := errors.Join(m.Apply(t.Context(), i), m.Heal(t.Context(), i)); err != nil {
			t.Fatal(err)
		}
		if want := (control.Interval{From: 64 * time.Second, To: 66 * time.Second}); i.Killed["n1"] != want {
			t.Errorf("the record says that n1 was killed during %v, want %v", i.Killed["n1"], want)
		}
	})
}

// idle is a node that is killed while it takes no snapshot. Its address then refuses the next request.
type idle struct {
	harness.Cluster
	harness.System
	store          httpkv.System
	ended, refused chan struct{}
	once           sync.Once
}

func (*idle) Endpoint(context.Context, string) (string, error)     { return "127.0.0.1:1", nil }
func (*idle) Probe(context.Context, string) (harness.Probe, error) { return killed, nil }

func (n *idle) Kill(context.Context, string, syscall.Signal) error {
	close(n.ended)
	<-n.refused
	return nil
}

func (n *idle) Snapshot(ctx context.Context, endpoint string) (err error) {
	select {
	case <-n.ended:
		_, err = n.store.Call(ctx, "POST", endpoint, "/snapshot")
		n.once.Do(func() { close(n.refused) })
	default:
	}
	return err
}

func TestARequestToAnEndedNodeIsNoEvidenceOfAKillDuringASnapshot(t *testing.T) {
	n := &idle{ended: make(chan struct{}), refused: make(chan struct{})}
	c := &crash{}
	if err := c.inSnapshot(t.Context(), &Injection{Record: Record{Fault: Fault{Kind: Crash}, Nodes: []string{"n1"}}, Cluster: n, System: n}); err != nil {
		t.Fatal(err)
	}
	if len(c.died) > 0 {
		t.Errorf("%v count as killed during a snapshot, want no node", c.died)
	}
}

// busy is a node that is killed when it has answered one client, but not yet another.
type busy struct {
	idle
	requests atomic.Int32
	pending  chan struct{}
}

func (n *busy) Kill(context.Context, string, syscall.Signal) error {
	<-n.pending
	close(n.ended)
	return nil
}

func (n *busy) Snapshot(context.Context, string) error {
	switch n.requests.Add(1) {
	case 1:
		return nil
	case 2:
		<-n.ended
		return nil
	case 3:
		close(n.pending)
		<-n.ended
		return attempt.ErrNoReply
	}
	<-n.ended
	return errors.New("connection refused")
}

func TestOneRequestWithoutAReplyProvesAKillDuringASnapshot(t *testing.T) {
	n := &busy{idle: idle{ended: make(chan struct{})}, pending: make(chan struct{})}
	c := &crash{}
	if err := c.inSnapshot(t.Context(), &Injection{Record: Record{Fault: Fault{Kind: Crash}, Nodes: []string{"n1"}}, Cluster: n, System: n}); err != nil {
		t.Fatal(err)
	}
	if c.died["n1"] == 0 {
		t.Error("n1 does not count as killed during a snapshot, although one request had no reply")
	}
}
