package scenarios

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/runbook"
)

// This file draws the schedule of the tour `operator`.

// operatorStep is a procedure, a mistake or an ordinary fault. Its lines may have alternatives: "crash {one|all}" stands for two.
type operatorStep struct {
	weight int
	lines  string
}

// The weights follow the history of raftd's bugs, in which most lost data came from bootstrapping and restoring.
var (
	restoreStep = operatorStep{8, `at 0s restore source={backup|backup|memory|survivor|survivor} old={none|late|hangs} for 100ms`}
	// deleteStep needs the few, small writes of registers. A busy node may rightly compact the lost files away before it looks for them.
	deleteStep = operatorStep{2, `at 0s wrong-volume {follower|leader} data=deleted fix={return|replace} for 3s`}
	rotateStep = operatorStep{5, `at 0s rotate for 3s`}
	// upgradeStep needs no weight, because the first restart of a node drops its --hold-format-level.
	upgradeStep = operatorStep{0, `at 0s rolling all signal=TERM for 1s`}

	mistakeSteps = []operatorStep{
		{2, `at 0s wrong-volume {follower|leader} join={usual|none} fix={return|replace} for 4s`},
		{2, `at 0s wrong-volume follower join={usual|none} fix={return|replace} for 6s
			at 100ms partition same for 3s`},
		{3, `at 0s wrong-volume majority join={usual|usual|none} others={up|down|down} for 4s`},
		{1, `at 0s wrong-volume majority join={usual|usual|none} for 5s
			at 100ms partition same for 3s`},
		{4, `at 0s wrong-volume {follower|leader} data={rolled-back|copied} fix={return|replace} for 3s`},
	}

	ordinarySteps = []operatorStep{
		{2, `at 0s add all for 900ms
			at {5|20|40|80}ms {crash|partition} leader for {900ms|4s}`},
		// A partition would leave the node that is replaced connected to the leader.
		{1, `at 0s replace follower for 900ms
			at {5|20|40|80}ms crash leader for {900ms|4s}`},
		{1, `at 0s wipe {follower|leader} for 900ms`},
		{1, `at 0s crash {leader|follower|all} signal={KILL|TERM} for 900ms`},
		{1, `at 0s {partition|pause} {leader|follower} for 3s`},
		{1, `at 0s {transfer leader|disk-full follower|disk-full leader} for 900ms`},
	}
)

const (
	operatorSteps = 4
	// lastStepWithin limits the cost of a run on slow machines, where one step can take minutes.
	lastStepWithin = 40 * time.Second
	// operatorStream follows the streams of package schedule.
	operatorStream = schedule.WorkloadStream + 1
)

// usualPace is the one for which the steps are written. On slower machines, they stretch.
var usualPace = harness.Pace{Election: 2 * time.Second, Recovery: 4 * time.Second}

// drawOperator returns a procedure or a mistake, and then steps of any kind. After each, the nodes have to serve for a while. The guide may
// be nil.
func drawOperator(seed uint64, guide runbook.Guide, c Cluster) schedule.Schedule {
	pace := usualPace
	var setup runbook.Setup
	if guide != nil {
		pace = guide.Pace()
		setup = guide.Setup()
	}

	choices := slices.Clone(mistakeSteps)
	if !c.KeepsCluster {
		choices = append(choices, deleteStep, restoreStep)
	}
	if setup.CredentialFiles != "" {
		choices = append(choices, rotateStep)
	}

	random := schedule.Random(seed, operatorStream)
	steps := []operatorStep{drawStep(random, choices)}
	for len(steps) < operatorSteps {
		steps = append(steps, drawStep(random, slices.Concat(choices, ordinarySteps)))
	}
	if setup.HoldsLevel {
		steps = slices.Insert(steps, random.IntN(2), upgradeStep)
	}

	stretch := func(d time.Duration) time.Duration {
		return time.Duration(float64(d) * float64(pace.Recovery) / float64(usualPace.Recovery)).Round(time.Millisecond)
	}
	run := schedule.Schedule{End: pace.Recovery} // the guarantees begin only then
	for _, step := range steps {
		begin := run.End
		for _, e := range step.draw(random) {
			e.When.Time = begin + stretch(e.When.Time)
			e.For = stretch(e.For)
			run.Events = append(run.Events, e)
			run.End = max(run.End, e.When.Time+e.For+pace.Recovery+2*time.Second)
		}
		if run.End > lastStepWithin {
			break
		}
	}
	return run
}

func drawStep(random *rand.Rand, steps []operatorStep) operatorStep {
	var weighted []operatorStep
	for _, step := range steps {
		weighted = append(weighted, slices.Repeat([]operatorStep{step}, step.weight)...)
	}
	return weighted[random.IntN(len(weighted))]
}

var alternatives = regexp.MustCompile(`\{[^}]*\}`)

func (s operatorStep) draw(random *rand.Rand) []schedule.Event {
	lines := alternatives.ReplaceAllStringFunc(s.lines, func(group string) string {
		words := strings.Split(strings.Trim(group, "{}"), "|")
		return words[random.IntN(len(words))]
	})

	parsed, err := schedule.ParseSchedule(strings.NewReader(lines + "\nend 1m"))
	if err != nil {
		panic(fmt.Sprintf("scenario operator: %v", err))
	}
	return parsed.Events
}
