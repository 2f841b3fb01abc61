package sim

import (
	"runtime/debug"

	"raftlab/raft/rafttest"
)

// env is what the parts have in common: the plan, which no part changes, the clock, and the recorder, to which they report.
type env struct {
	plan  *Plan
	clock *clock
	*recorder
}

func newEnv(plan Plan, options Options) env {
	c := &clock{}
	return env{&plan, c, &recorder{clock: c, options: options, picture: options.Picture, hash: hashStart, marks: map[string]bool{}}}
}

// world connects the parts of a run and gives each event to its part. It has no state of its own, and no part refers to it.
type world struct {
	env
	ledger     *ledger
	cluster    *cluster
	membership *membership
	monitor    *monitor
	network    *network
	transport  *transport
	server     *server
	operator   *operator
	history    *history
	workload   *workload
	nemesis    *nemesis
	liveness   *liveness
}

// newWorld builds the parts from the bottom up, so each part can refer only to those before it. The calls in the other direction are
// the hooks at the end.
func newWorld(plan Plan, options Options) *world {
	e := newEnv(plan, options)
	faultDice := newDice(plan.Seed, faultStream)
	clientDice := newDice(plan.Seed, clientStream)

	ledger := newLedger(e)
	network := &network{env: e, rng: newDice(plan.Seed, networkStream)}
	safety := rafttest.New()
	nodeHooks := &hooks{}
	cluster := newCluster(node{env: e, hooks: nodeHooks, ledger: ledger, rng: newDice(plan.Seed, diskStream)}, safety.Committed)
	membership := newMembership(e, cluster)
	monitor := &monitor{env: e, cluster: cluster, membership: membership, ledger: ledger, safety: safety}
	transport := &transport{env: e, cluster: cluster, network: network}
	streams := &streams{env: e, cluster: cluster, network: network}

	server := &server{env: e, cluster: cluster, ledger: ledger, monitor: monitor}
	keepers := &keepers{e, newDice(plan.Seed, upkeepStream), cluster, ledger, server}
	operator := &operator{env: e, rng: faultDice, cluster: cluster, membership: membership}
	history := &history{recorder: e.recorder, ledger: ledger}
	generator := &generator{plan: e.plan, rng: clientDice, seen: map[string]keyUse{}}
	workload := &workload{env: e, rng: clientDice, cluster: cluster, network: network, server: server, generator: generator, history: history}

	processes := &processFaults{e, faultDice, transport}
	disks := &diskFaults{env: e, rng: faultDice, cluster: cluster, membership: membership, network: network}
	toppler := &toppler{env: e, rng: faultDice, cluster: cluster, network: network, operator: operator, workload: workload, processes: processes, disks: disks}
	nemesis := &nemesis{e, faultDice, cluster, network, operator, workload, processes, disks, toppler}
	liveness := &liveness{env: e, rng: faultDice, cluster: cluster, membership: membership, network: network, workload: workload, model: ledger.model}

	*nodeHooks = hooks{
		connect: transport.endpoint, stream: streams.send, replaceDisk: operator.replace,
		started: func(m *node) {
			monitor.started(m)
			keepers.start(m)
		},
		handled: monitor.handled, ticked: monitor.ticked, exiting: monitor.exiting,
	}
	monitor.onCommit, monitor.onRole, streams.onBegin = toppler.committed, toppler.roleChanged, toppler.transferBegins

	return &world{e, ledger, cluster, membership, monitor, network, transport, server, operator, history, workload, nemesis, liveness}
}

// begin starts the nodes, and schedules the first event of each part.
func (w *world) begin() {
	w.cluster.bootstrap(w.plan.Members, w.plan.Old)
	w.workload.begin()
	beginWatchers(w.env, w.cluster, w.ledger)

	for _, f := range w.plan.Faults {
		w.clock.later(f.At, func() { w.nemesis.inject(f) })
	}
	w.clock.later(w.plan.Until, func() {
		w.nemesis.heal()
		w.liveness.begin()
	})
	w.clock.later(operatorEvery, w.operator.operate)
}

// runToEnd handles all events, and then runs the checks that need the whole run.
func (w *world) runToEnd() {
	for w.running() {
		w.loop()
	}
	if w.failure == nil {
		checkLogAtEnd(w.cluster)
		w.history.check()
	}
}

func (w *world) running() bool { return w.failure == nil && !w.clock.over }

// loop handles events until the run ends, or until the code of a node panics. A simulated power failure is such a panic.
func (w *world) loop() {
	defer func() {
		if p := recover(); p != nil {
			w.interrupted(p)
		}
	}()

	for w.running() {
		if len(w.clock.queue) == 0 {
			w.fail(simulatorBug, "no event is left in the queue")
			return
		}
		w.step()
	}
}

// step handles the next event.
func (w *world) step() {
	e := w.clock.advance()
	w.sum(uint64(e.at), uint64(e.kind)<<32|uint64(uint32(e.slot)))

	switch {
	case e.kind == evArrive:
		w.transport.land(e.flight)
	case e.slot >= 0:
		w.cluster.nodes[e.slot].handle(&e)
	default:
		w.clock.acting = nil
		e.do()
	}
}

// interrupted handles a panic in the code of a node. A panic with the value powerCut is a simulated power failure and
// crashes the node. Any other panic is a bug and ends the run with a failure.
func (w *world) interrupted(p any) {
	if _, cut := p.(powerCut); cut && w.clock.acting != nil {
		w.clock.acting.losePower()
		return
	}

	found := nodePanic
	if _, isText := p.(string); isText { // package raft panics with a string if an invariant does not hold
		found = brokenInvariant
	}
	w.tell("%s", debug.Stack())
	w.fail(found, "%v", p)
}

func (w *world) result() Result {
	return Result{
		Plan: *w.plan, Failure: w.failure, TraceHash: w.hash, Events: w.clock.handled, Messages: w.network.sent, Calls: w.history.returned,
		Virtual: w.clock.now, Faults: w.faults, Marks: w.marks, Story: w.lastLines(),
	}
}
