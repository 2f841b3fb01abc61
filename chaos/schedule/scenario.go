package schedule

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// Scenario is a named template for schedules. The method Schedule chooses the times and durations at random, from a seed.
type Scenario struct {
	Name  string
	Shows string // description that `raftlab list` prints
	// Steps are faults with a range for their duration, such as `partition leader for 4s-5s`. A step begins at a random time
	// after the end of the previous step. `after 1s ...` begins 1 s after the start of the previous step. `overlap 5s ...` begins
	// 5 s before the end of the previous step. `when leader ...` begins after the next election.
	Steps []string
	total time.Duration // duration of the schedule, if the faults are random
	calm  time.Duration // duration of the schedule, if there are no faults
	Load  Load          // zero fields get the values of DefaultLoad
}

const (
	quietShortest  = 1500 * time.Millisecond // time between two faults
	quietLongest   = 2500 * time.Millisecond
	durationsRound = 10 * time.Millisecond // random times are rounded to multiples of this duration
)

// Scenarios are the built-in scenarios with drawn times. `raftlab list scenarios` prints them, among the short ones of a hunt.
//
// After the loss of a leader, an election takes about 0.75 s, which is 1.5 times the default election timeout of raftd. Faults at
// the leader last several times as long as an election, so that clients also use the new leader. Each pause lasts longer than the
// longest election timeout.
var Scenarios = []Scenario{
	{Name: "default", Shows: "isolate the leader; kill and restart the leader; pause a follower",
		Steps: []string{"partition leader for 4s-5s", "crash leader for 3s-4s", "pause follower for 2s-3s"}},
	// The scenario any-node does not need to know the leader and cuts no links, so it works with every harness.System. The rolling restart
	// reaches each node, so also the leader.
	{Name: "any-node", Shows: "kill a node, pause a node, then kill and restart each node; for systems that do not report their leader",
		Steps: []string{"crash one for 3s-4s", "pause one for 2s-3s", "rolling all for 8s-9.6s"}},
	{Name: "no-faults", Shows: "run for 15 s without faults, to check that a new client works with its system", calm: 15 * time.Second},
	// If the leader is not known, the target `leader` selects each node in turn.
	{Name: "each-node", Shows: "isolate each node in turn, then kill and restart each node; for systems that do not report their leader",
		Steps: append(repeat(5, "partition leader for 2.5s-3s"), "rolling all for 8s-9.6s")},
	{Name: "partition-leader",
		Shows: "isolate the leader from the other nodes, five times, while many clients still query the isolated leader",
		Steps: repeat(5, "partition leader for 2.5s-3s"),
		Load:  Load{Clients: 32, Keys: 16, Rate: 600, AtLeader: 20}},
	{Name: "partition-minority", Shows: "isolate the leader and one follower from the other nodes, twice",
		Steps: repeat(2, "partition leader-minority for 4s-5s")},
	{Name: "halves", Shows: "isolate half of the nodes from the other half, three times", Steps: repeat(3, "partition half for 4s-4.8s")},
	{Name: "partition-ring", Shows: "let each node reach a different majority, twice; needs at least four nodes",
		Steps: repeat(2, "ring all for 8s-9.6s")},
	{Name: "bridge", Shows: "two halves reach each other only through one follower; then each other node reaches only this follower",
		Steps: []string{"bridge follower for 5s-6s", "bridge follower parts=9 for 5s-6s"}},
	{Name: "one-way", Shows: "the leader cannot send, then it cannot receive; then a follower cannot receive",
		Steps: []string{"one-way leader for 4s-4.8s", "one-way leader direction=in for 4s-4.8s",
			"one-way follower direction=in for 4s-4.8s"}},
	{Name: "client-cut", Shows: "clients cannot reach the leader, and later a follower; all nodes can still reach each other",
		Steps: []string{"client-cut leader for 3s-3.6s", "client-cut follower for 3s-3.6s"}},
	{Name: "kill-leader", Shows: "kill and restart the leader, twice", Steps: repeat(2, "crash leader for 3s-4s")},
	{Name: "transfer-leader", Shows: "transfer leadership to another node, three times", Steps: repeat(3, "transfer leader for 1s-2s")},
	{Name: "kill-all", Shows: "kill and restart all nodes at once, twice", Steps: repeat(2, "crash all for 500ms-1s")},
	{Name: "stop-all",
		Shows: "stop all nodes at once with SIGTERM while many clients write, three times; " +
			"rejected writes must not take effect",
		Steps: repeat(3, "crash all signal=TERM for 500ms-1s"),
		Load:  Load{Clients: 32, Keys: 32, Rate: 600}},
	{Name: "rolling-restart", Shows: "restart the nodes one at a time, with SIGTERM and then with SIGKILL",
		Steps: []string{"rolling all signal=TERM for 8s-9.6s", "rolling all for 8s-9.6s"}},
	{Name: "kill-in-snapshot", Shows: "kill a follower and then the leader while they take a snapshot, twice",
		Steps: repeat(2, "crash follower during=snapshot for 2s-2.4s", "crash leader during=snapshot for 3s-3.6s")},
	{Name: "pause-leader", Shows: "pause the leader until another node is elected, four times, while clients still query the paused leader",
		Steps: repeat(4, "pause leader for 2.5s-3.5s"),
		Load:  Load{Clients: 24, Keys: 8, Rate: 240, AtLeader: 14}},
	{Name: "pause-follower", Shows: "pause a follower for longer than an election timeout, twice",
		Steps: repeat(2, "pause follower for 2s-3s")},
	{Name: "slow-link", Shows: "delay all links by 30 to 70 ms; then delay the leader's links and limit their bandwidth",
		Steps: []string{"delay all delay=50ms jitter=20ms for 5s-6s", "delay leader delay=80ms jitter=40ms for 5s-6s",
			"overlap 1s bandwidth leader rate=32KiB for 5s-6s"}}, // "overlap 1s": begin 1 s before the end of the previous step
	{Name: "lossy-link", Shows: "drop 10% of packets on all links, then 25% on the leader's links",
		Steps: []string{"loss all loss=10% for 5s-6s", "loss leader loss=25% for 5s-6s"}},
	{Name: "messy-link", Shows: "reorder and duplicate packets on all links; containers only",
		Steps: []string{"reorder all for 5s-6s", "duplicate all for 5s-6s", "overlap 1s reorder leader delay=60ms for 4s-4.8s"}},
	{Name: "broken-connections",
		Shows: "reset connections between clients and the leader, and between all nodes; then close them mid-message",
		Steps: []string{"reset leader from=clients for 3s-3.6s", "reset all reset=10% for 4s-5s",
			"truncate leader from=clients after=300B for 4s-5s", "truncate leader for 4s-5s"}},
	// During the scenario late-follower, the leader compacts its log so often that the follower needs a new snapshot as soon as it has
	// installed one.
	{Name: "late-follower",
		Shows: "delay a follower's links and isolate it twice; clients write so many entries that the follower needs snapshots",
		Steps: []string{"delay n3 delay=80ms jitter=70ms for 15s-18s", "after 1s partition n3 for 3s-3.5s",
			"after 6s partition n3 for 3s-3.5s"},
		Load: Load{Clients: 32, Keys: 16, Rate: 600}},
	{Name: "overlap",
		Shows: "isolate the leader and pause a follower after the election; " +
			"kill the leader while all links are slow, and again while a minority is isolated",
		Steps: []string{"partition leader for 5s-6s", "when leader pause follower for 2s-2.5s",
			"delay all delay=30ms jitter=10ms for 6s-7.2s", "overlap 5s crash leader for 3s-3.5s",
			"partition minority for 4s-5s", "overlap 700ms crash leader for 3s-3.5s"}},
	{Name: "clock-jump",
		Shows: "set the leader's clock back by 3 s and forward by 5 s, then change the clocks of a minority and of all nodes",
		Steps: []string{"clock-jump leader by=-3s for 3.5s-4.5s", "clock-jump leader by=5s for 3.5s-4.5s",
			"clock-jump minority by=-2s for 3.5s-4.5s", "clock-jump all by=10s for 3.5s-4.5s"}},
	{Name: "clock-skew", Shows: "skew all clocks by up to 5 s, then the leader's clock by up to 1 h",
		Steps: []string{"clock-skew all up-to=5s for 3.5s-4.5s", "clock-skew leader up-to=1h for 3.5s-4.5s"}},
	{Name: "clock-rate",
		Shows: "run the leader's clock at 1/20 speed, then a follower's at 8x, then all clocks at 3x",
		Steps: []string{"clock-rate leader rate=0.05 for 3.5s-4.5s", "clock-rate follower rate=8 for 3.5s-4.5s",
			"clock-rate all rate=3 for 3.5s-4.5s"}},
	{Name: "lost-writes",
		Shows: "cut power to all nodes twice, discarding unsynced writes; then cut power to the leader",
		Steps: []string{"power-cut all older=kept for 500ms-1.5s", "power-cut all for 500ms-1.5s", "power-cut leader for 4s-5s"}},
	{Name: "torn-write",
		Shows: "cut power to all nodes mid-write, twice, so that only some sectors survive; then cut power to the leader",
		Steps: []string{"power-cut all keep=some for 500ms-1.5s", "power-cut all keep=some for 500ms-1.5s", "power-cut leader for 4s-5s"}},
	{Name: "disk-full", Shows: "fill a follower's disk, then the leader's",
		Steps: []string{"disk-full follower for 4s-5s", "disk-full leader for 4s-5s"}},
	{Name: "disk-filled", Shows: "fill the real file system (64 MiB) of a follower, then of the leader; only with --backend docker",
		Steps: []string{"disk-filled follower for 4s-5s", "disk-filled leader for 4s-5s"}},
	{Name: "hung-disk", Shows: "block fsync on the leader until another leader is elected, then on a follower",
		Steps: []string{"disk-hang leader for 4s-5s", "disk-hang follower for 4s-5s"}},
	{Name: "slow-disk", Shows: "delay every fsync by 100 ms on a minority, then on the leader",
		Steps: []string{"disk-slow minority for 4s-5s", "disk-slow leader for 4s-5s"}},
	{Name: "disk-error", Shows: "return EIO from a follower's fsync, then from the leader's fsync, then from a follower's write",
		Steps: []string{"disk-error follower for 4s-5s", "disk-error leader for 4s-5s", "disk-error follower call=write for 4s-5s"}},
	{Name: "bit-flip",
		Shows: "flip one bit in the log of a stopped follower, then of the leader; a node that refuses to start rejoins as a new node",
		Steps: []string{"bit-flip follower for 4s-5s", "bit-flip leader for 4s-5s"}},
	{Name: "member-churn", Shows: "add two nodes and remove them; remove a follower and the leader; replace a follower and the leader",
		Steps: []string{"add all count=2 for 3s-4s", "remove follower for 3s-4s", "remove leader for 3s-4s",
			"replace follower for 3s-4s", "replace leader for 3s-4s"}},
	{Name: "replace-under-partition",
		Shows: "replace a follower while the leader is isolated, then replace the leader while a follower is isolated",
		Steps: []string{"partition leader for 9s-10s", "overlap 7s replace follower for 3s-4s",
			"partition follower for 9s-10s", "overlap 7s replace leader for 3s-4s"}},
	{Name: "wipe-rejoin", Shows: "wipe a follower, the leader, then two nodes at once; they rejoin as new nodes",
		Steps: []string{"wipe follower for 3s-4s", "wipe leader for 3s-4s", "wipe minority for 3s-4s"}},
	{Name: "replace-all", Shows: "replace all five nodes, one at a time, including the leader",
		Steps: []string{"replace n1 for 3s-4s", "replace n2 for 3s-4s", "replace n3 for 3s-4s",
			"replace n4 for 3s-4s", "replace n5 for 3s-4s"}},
	{Name: "rolling-upgrade",
		Shows: "upgrade the nodes one at a time, roll them back, then upgrade them again; " +
			"needs --binary-old or --image-old",
		Steps: []string{"upgrade all for 5s-6s", "upgrade all to=old for 5s-6s", "upgrade all for 5s-6s"}},
	{Name: "drain", Shows: "drain the leader's machine, then a follower's; Kubernetes only",
		Steps: []string{"drain leader for 4s-5s", "drain follower for 4s-5s"}},
	{Name: "machine-off", Shows: "power off the leader's machine, then a follower's; needs --power-off and --power-on",
		Steps: []string{"power-off leader for 8s-9s", "power-off follower for 8s-9s"}},
	{Name: "everything", Shows: "random faults of all types that this system and backend support, some of them overlapping",
		total: 60 * time.Second},
}

func repeat(n int, steps ...string) (all []string) {
	for range n {
		all = append(all, steps...)
	}
	return all
}

type step struct {
	event             Event         // if `timed` is true, `draw` still has to set the time in When
	timed             bool          // false for `when leader`: the step begins after an election
	shortest, longest time.Duration // limits of the random duration of the fault
	after             time.Duration // for `after`: time since the start of the previous step
	overlap           time.Duration // for `overlap`: time from the start of this step to the end of the previous one
}

func parseStep(text string) (s step, err error) {
	line := strings.Fields(text)
	s.timed = true
	switch line[0] {
	case "after":
		s.after, err = offset(line[1])
		line = line[2:]
	case "overlap":
		s.overlap, err = offset(line[1])
		line = line[2:]
	case "when":
		s.timed = false
	}
	if err != nil {
		return s, err
	}

	shortest, longest, found := strings.Cut(line[len(line)-1], "-")
	if !found {
		return s, fmt.Errorf("%q does not end with a range such as `for 4s-5s`", text)
	}
	if s.shortest, err = offset(shortest); err != nil {
		return s, err
	}
	if s.longest, err = offset(longest); err != nil {
		return s, err
	}

	line[len(line)-1] = shortest
	if s.timed {
		line = append([]string{"at", "0s"}, line...)
	}
	s.event, err = parseEvent(line)
	return s, err
}

// ErrScenario means that no scenario has the requested name.
var ErrScenario = errors.New("scenario")

// FindScenario returns the scenario with this name, or an ErrScenario that suggests similar names.
func FindScenario(name string) (Scenario, error) {
	var known []string
	for _, s := range Scenarios {
		if s.Name == name {
			return s, nil
		}
		known = append(known, s.Name)
	}
	return Scenario{}, fmt.Errorf("unknown %w %q; %s", ErrScenario, name,
		suggest.Hint(name, known, "`"+ownname.Command()+" list scenarios` prints them all"))
}

// ScheduleOn returns the schedule for a seed. If the scenario has random faults, `cannot` says which fault types the backend or the
// system does not support, and why.
func (s Scenario) ScheduleOn(ctx context.Context, b control.Able, system harness.System, seed uint64) (drawn Schedule, cannot []string) {
	if s.total > 0 {
		faults, cannot := drawable(func(f fault.Fault) error { return f.PossibleOn(ctx, b, system) })
		return composeWith(faults, staples(faults), s.total, seed), cannot
	}
	return s.draw(seed), nil
}

// Schedule is ScheduleOn for a cluster that exists.
func (s Scenario) Schedule(seed uint64, c harness.Cluster, system harness.System) (drawn Schedule, cannot []string) {
	if s.total > 0 {
		faults, cannot := Drawable(c, system)
		return composeWith(faults, staples(faults), s.total, seed), cannot
	}
	return s.draw(seed), nil
}

func (s Scenario) draw(seed uint64) Schedule {
	random := Random(seed, scheduleStream)
	drawn := Schedule{Seed: seed}
	at := between(random, quietShortest, quietLongest)

	for _, text := range s.Steps {
		step, err := parseStep(text)
		if err != nil {
			panic(fmt.Sprintf("chaos: scenario %s: %v", s.Name, err))
		}
		lasts := between(random, step.shortest, step.longest)
		quiet := between(random, quietShortest, quietLongest)

		event, begins := step.event, at
		event.For = lasts
		if n := len(drawn.Events); n > 0 {
			switch before := drawn.Events[n-1]; {
			case step.after > 0:
				begins = before.When.Time + step.after
			case step.overlap > 0:
				begins = before.When.Time + before.For - min(step.overlap, before.For)
			}
		}
		if step.timed {
			event.When = At(begins)
		}

		drawn.Events = append(drawn.Events, event)
		at = max(at, begins+lasts+quiet)
	}

	drawn.End = max(at, s.calm)
	return drawn
}

// The schedule, the targets and the workload have separate streams of random numbers, so that a change of the schedule does not
// change the operations of clients.
const (
	scheduleStream = 1
	TargetStream   = 2
	WorkloadStream = 3
)

func between(random *rand.Rand, shortest, longest time.Duration) time.Duration {
	return (shortest + time.Duration(random.Int64N(int64(longest-shortest)))).Round(durationsRound)
}
