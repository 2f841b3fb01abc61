// Package schedule decides when each fault happens. A Scenario and a seed determine a Schedule, which can be saved as text and
// edited. After a failed run, a Shrinker searches for a smaller schedule with which the run still fails.
//
// Begin with [ParseSchedule], which reads lines such as "at 2s partition leader for 5s", or with [FindScenario].
package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness/workload"
	"raftlab/internal/compose/setting"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/text/plaintext"
	"raftlab/internal/text/suggest"
)

// Schedule is a list of faults with their triggers. String formats a schedule as text, and ParseSchedule parses this text.
//
//	seed 7
//	load clients=32 rate=600
//	at 2.1s partition leader for 4.5s
//	at ops 400 delay all delay=50ms for 3s    # with a parameter, after 400 operations
//	at 9.8s kill leader for 3.2s
//	end 15s
//
// Times and numbers of operations count from the end of the warm-up. Faults may overlap. The seed determines the faults and their
// targets, but not the timing inside the nodes. The lines `load`, `workload`, `nodes` and `setting` are optional.
// Without a line `seed`, ParseSchedule chooses a random seed. Without a line `end`, the schedule ends with its last heal.
// A schedule needs this line if a fault waits without a limit, as with `at ops 500` or `when leader`.
type Schedule struct {
	Seed   uint64 // also determines which node a target such as `follower` selects
	Load   Load   // zero fields get the values of DefaultLoad
	Events []Event
	// Workload is the name of one of workload.All, and Nodes is the size of the cluster. If they are not zero, they are the
	// defaults of a run.
	Workload string
	Nodes    int
	// Settings are added to the start of each node, such as "SYNC=always --batch-size=10": first variables, then arguments.
	Settings []string
	// End is the planned end of the schedule. On a slow machine, a fault with a planned time may begin after End. A fault that
	// waits without a limit for something that the system does, such as an election, never begins after End.
	End time.Duration
	// Limit ends faults that take much longer than planned: at this time all are healed, and no further one begins. A run that reaches its
	// limit has final reads and can fail, but it cannot pass. Zero means no limit.
	Limit time.Duration
	// Check makes the schedule the regression test of a finding in an application: the run cannot pass unless it has judged this check.
	// Entries has the names that the hunt has given to its faults, by which known findings excuse other checks.
	Check   string
	Entries []string
	// Model judges the workload, unless the run chooses another. It is a value of --model.
	Model string
	// Seeds makes the schedule the regression test of a finding in a cluster: `raftlab run` passes only if so many seeds meet Needs, and pass.
	Seeds int
	Needs []Need
	// Tolerated has words of chaos.Test.Promised. A schedule with a fault that plain Raft need not survive, such as a bridge, demands that
	// the store survives it, unless its word stands here.
	Tolerated []string

	composed bool // the faults were drawn at random, so FittedTo may leave some out
}

type Event struct {
	When  Trigger
	For   time.Duration
	Fault fault.Fault
}

// ErrSchedule means that a schedule is invalid, or does not fit the cluster.
var ErrSchedule = errors.New("schedule")

func (e Event) String() string {
	return fmt.Sprintf("%s %s for %v", e.When, humanize.Fault(e.Fault.String()), e.For)
}

// brief is like String, but only counts the actions of a storm.
func (e Event) brief() string {
	return fmt.Sprintf("%s %s for %v", e.When, humanize.Fault(fault.Record{Fault: e.Fault}.Name()), e.For)
}

// lines is like String, but gives each action of a storm a line.
func (e Event) lines() string {
	if e.storms() == nil {
		return e.String()
	}

	const next = "\n    "
	plan := e.Fault.Word("plan")
	return strings.Replace(e.String(), plan, next+strings.ReplaceAll(plan, ",", ","+next), 1)
}

func (s Schedule) String() string { return s.Commented(nil) }

// Commented is like String, but ends the line of event i with the comment comments[i], if there is one.
func (s Schedule) Commented(comments []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d\n", s.Seed)
	if s.Seeds != 0 {
		fmt.Fprintln(&b, "seeds", s.Seeds)
	}
	if s.Nodes != 0 {
		fmt.Fprintln(&b, "nodes", s.Nodes)
	}
	if s.Workload != "" {
		fmt.Fprintln(&b, "workload", s.Workload)
	}
	if s.Model != "" {
		fmt.Fprintln(&b, "model", s.Model)
	}
	if s.Load != (Load{}) {
		fmt.Fprintln(&b, s.Load)
	}
	if s.Check != "" {
		fmt.Fprintln(&b, "check", quoteName(s.Check))
	}
	for _, name := range s.Entries {
		fmt.Fprintln(&b, "entry", quoteName(name))
	}
	for _, need := range s.Needs {
		fmt.Fprintln(&b, need)
	}
	if len(s.Tolerated) > 0 {
		fmt.Fprintln(&b, "tolerate", strings.Join(s.Tolerated, ","))
	}
	for _, words := range s.Settings {
		fmt.Fprintln(&b, "setting", words)
	}

	for i, e := range s.Events {
		if i < len(comments) {
			fmt.Fprintf(&b, "%s  # %s\n", e.lines(), comments[i])
		} else {
			fmt.Fprintln(&b, e.lines())
		}
	}

	if s.Limit != 0 {
		fmt.Fprintln(&b, "limit", s.Limit)
	}
	fmt.Fprintf(&b, "end %v\n", s.End)
	return b.String()
}

func (s Schedule) Validate() error {
	for i, e := range s.Events {
		if err := e.validate(s.Events[:i]); err != nil {
			return fmt.Errorf("%w: event %d (%s): %w", ErrSchedule, i+1, e.brief(), err)
		}
	}
	if s.End == 0 && len(s.Events) == 0 {
		return fmt.Errorf("%w: there is no fault; add a line such as `at 2s kill leader for 4s`, "+
			"or only `end 30s` for a run without faults", ErrSchedule)
	}
	if last := lastEnd(s.Events); s.End < last || s.End == 0 {
		return fmt.Errorf("%w: end %v is too early: the last fault ends at %v", ErrSchedule, s.End, last)
	}
	return nil
}

// Quiet returns the planned time without faults at the end. If faults with `when` may last until End, it is a second at most.
func (s Schedule) Quiet() time.Duration {
	return max(s.End-plannedEnd(s.Events), min(s.End-lastEnd(s.Events), time.Second))
}

func (e Event) validate(before []Event) error {
	if err := cmp.Or(e.Fault.Validate(), e.When.validate(before)); err != nil {
		return err
	}
	if e.Fault.Target.NeedsPrevious() && !slices.ContainsFunc(before, func(e Event) bool { return e.Fault.Kind != fault.Idle }) {
		return fmt.Errorf("the target %s needs an earlier fault", e.Fault.Target)
	}
	if e.For <= 0 {
		return errors.New("the duration must be longer than 0s")
	}

	for _, other := range before {
		if !e.overlaps(other) || !other.Fault.Bars(e.Fault.Kind) {
			continue
		}
		for _, node := range e.Fault.Target.Names() {
			if other.Fault.Target == fault.All || slices.Contains(other.Fault.Target.Names(), node) {
				return fmt.Errorf("this fault must not overlap with `%s` on %s", other, node)
			}
		}
		if other.Fault.Target == fault.All {
			return fmt.Errorf("this fault must not overlap with `%s`, which affects all nodes", other)
		}
	}
	return nil
}

// overlaps reports whether the planned times of both faults overlap. For a fault without a planned time, such as `when leader`,
// overlaps returns false.
func (e Event) overlaps(other Event) bool {
	return e.When.On == AtTime && other.When.On == AtTime &&
		e.When.Time < other.When.Time+other.For && other.When.Time < e.When.Time+e.For
}

// Fits returns an error if the schedule contains a fault that is impossible in a cluster with these members. The services are those
// of control.Services.
func (s Schedule) Fits(members []string, services ...string) error {
	if len(members) == 0 {
		return fmt.Errorf("%w: the cluster has no nodes", ErrSchedule)
	}
	var previous []string
	for i, e := range s.Events {
		nodes, err := s.fits(e.Fault, members, services, previous)
		if err != nil {
			return fmt.Errorf("%w: event %d (%s): %w", ErrSchedule, i+1, e.brief(), err)
		}
		if e.Fault.Kind != fault.Idle {
			previous = nodes
		}
	}
	return nil
}

// Avoids returns an error if a fault names one of the bystanders: see fault.Fault.Avoids. Call it before Fits, which knows no cause.
func (s Schedule) Avoids(bystanders map[string]control.Bystander, reachable []string) error {
	for i, e := range s.Events {
		err := e.Fault.Avoids(bystanders, reachable)
		if err != nil {
			return fmt.Errorf("%w: event %d (%s): %w", ErrSchedule, i+1, e.brief(), err)
		}
	}
	return nil
}

// fits returns possible targets if the fault is possible under at least one leader, because any node may lead when the fault begins.
func (s Schedule) fits(f fault.Fault, members, services, previous []string) (_ []string, first error) {
	random := Random(s.Seed, TargetStream)
	for _, leader := range members {
		aimed, nodes, err := f.Aim(fault.View{Members: members, Services: services, Leader: leader, Previous: previous}, random)
		if err == nil {
			err = aimed.Fits(nodes, members, services...)
		}
		if err == nil {
			return nodes, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// FittedTo returns a schedule of random faults without those that are impossible in a cluster with these members, such as a ring of three
// nodes. `cannot` names these faults, with the reason. FittedTo does not change other schedules, or one in which no fault is possible.
func (s Schedule) FittedTo(members []string, services ...string) (fitted Schedule, cannot []string) {
	if !s.composed {
		return s, nil
	}
	fitted = s
	fitted.Events = slices.DeleteFunc(slices.Clone(s.Events), func(e Event) bool {
		_, err := s.fits(e.Fault, members, services, members[:min(1, len(members))])
		if err != nil {
			cannot = sets.With(cannot, fmt.Sprintf("%s: %v", humanize.Fault(e.Fault.String()), err))
		}
		return err != nil
	})
	if len(fitted.Events) == 0 {
		return s, nil
	}
	return fitted, cannot
}

const lineMax = 64 << 10

// ParseSchedule parses the format of Schedule.String. ParseSchedule ignores empty lines, and in each line everything after #.
// A plan goes on in the next line after `plan=` or a comma.
func ParseSchedule(r io.Reader) (Schedule, error) {
	var s Schedule
	text, err := plaintext.Read(r)
	if err != nil {
		return s, fmt.Errorf("%w: %w", ErrSchedule, err)
	}

	seen := make(map[string]int)
	for i, line := range joinedLines(text) {
		number := i + 1
		if len(line) > lineMax {
			return s, fmt.Errorf("%w: line %d has %d bytes without its comment; the limit is %d", ErrSchedule, number, len(line), lineMax)
		}
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}

		words[0] = strings.ToLower(words[0])
		repeatable := slices.Contains([]string{"at", "when", "setting", "entry", "needs"}, words[0])
		if !repeatable && seen[words[0]] > 0 {
			return s, fmt.Errorf("%w: line %d: line %d already sets the %s", ErrSchedule, number, seen[words[0]], words[0])
		}
		seen[words[0]] = number
		if err := s.parseLine(words); err != nil {
			return s, fmt.Errorf("%w: line %d: %w", ErrSchedule, number, err)
		}
	}

	if seen["seed"] == 0 {
		s.Seed = 1 + rand.Uint64N(1e6)
	}
	if seen["end"] == 0 {
		s.End = plannedEnd(s.Events)
		i := slices.IndexFunc(s.Events, func(e Event) bool { return e.When.waitsUntilEnd() })
		if i >= 0 {
			return s, fmt.Errorf("%w: `%s` has no planned time, so the schedule needs an end; add a line such as `end 30s`", ErrSchedule, s.Events[i].When)
		}
	}
	return s, s.Validate()
}

// joinedLines returns the lines without their comments. The first line of a plan has all of it, and the others are empty.
func joinedLines(text string) []string {
	lines := strings.Split(text, "\n")
	first := 0
	for i := range lines {
		lines[i] = strings.TrimSpace(withoutComment(lines[i]))
		if i > 0 && endsInPlan(lines[first]) {
			lines[first] += lines[i]
			lines[i] = ""
		} else {
			first = i
		}
	}
	return lines
}

func endsInPlan(line string) bool {
	last := line[strings.LastIndexAny(line, " \t")+1:]
	isOpen := last == "plan=" || strings.HasPrefix(last, "plan=") && strings.HasSuffix(last, ",")
	return isOpen && len(line) <= lineMax && !strings.EqualFold(strings.Fields(line)[0], "setting")
}

// withoutComment keeps a # inside a word of a setting, which setting.Parse then refuses. To cut there would give the nodes another value.
func withoutComment(line string) string {
	before, _, found := strings.Cut(line, "#")
	words := strings.Fields(before)
	if found && len(words) > 0 && strings.EqualFold(words[0], "setting") && strings.HasSuffix(before, words[len(words)-1]) {
		return line
	}
	return before
}

func (s *Schedule) parseLine(words []string) (err error) {
	switch {
	case words[0] == "seed" && len(words) == 2:
		s.Seed, err = strconv.ParseUint(words[1], 10, 63)
		if err != nil {
			return fmt.Errorf("seed %q is not a whole number from 0 to 2^63-1", words[1])
		}
	case words[0] == "load" && len(words) > 1:
		s.Load, err = parseLoad(words[1:])
	case words[0] == "workload" && len(words) == 2:
		s.Workload = words[1]
		_, err = workload.Find(s.Workload)
	case words[0] == "nodes" && len(words) == 2:
		if s.Nodes, err = strconv.Atoi(words[1]); err != nil || s.Nodes < 1 || s.Nodes > 99 {
			return fmt.Errorf("nodes %q is not a whole number from 1 to 99", words[1])
		}
	case words[0] == "setting":
		var text string
		text, err = setting.Parse(strings.Join(words[1:], " "))
		s.Settings = append(s.Settings, text)
	case words[0] == "tolerate":
		s.Tolerated, err = parseTolerated(words[1:])
	case words[0] == "model" && len(words) == 2:
		s.Model = words[1]
	case words[0] == "seeds" && len(words) == 2:
		s.Seeds, err = strconv.Atoi(words[1])
		if err != nil || s.Seeds < 1 || s.Seeds > 1000 {
			return fmt.Errorf("seeds %q is not a whole number from 1 to 1000", words[1])
		}
	case words[0] == "needs":
		var need Need
		need, err = parseNeed(words[1:])
		s.Needs = append(s.Needs, need)
	case words[0] == "check":
		s.Check, err = parseName(words)
	case words[0] == "entry":
		var name string
		name, err = parseName(words)
		s.Entries = append(s.Entries, name)
	case words[0] == "limit" && len(words) == 2:
		s.Limit, err = offset(words[1])
		if err == nil && s.Limit == 0 {
			return errors.New("the limit must be longer than 0s")
		}
	case words[0] == "end" && len(words) == 2:
		s.End, err = offset(words[1])
	case words[0] == "at" || words[0] == "when":
		var e Event
		if e, err = parseEvent(words); err == nil {
			s.Events = append(s.Events, e)
		}
	default:
		return unknownLine(words)
	}
	return err
}

// sampleLines has a valid line for each keyword that takes a fixed number of values.
var sampleLines = map[string]string{
	"seed": "seed 7", "seeds": "seeds 10", "nodes": "nodes 3", "workload": "workload lists", "model": "model eventual-registers",
	"load": "load clients=32 rate=600", "limit": "limit 1m", "end": "end 20s",
}

// unknownLine says what is wrong with a line that has none of the valid forms.
func unknownLine(words []string) error {
	line := strings.Join(words, " ")
	_, isFault := fault.KindOf(words[0])
	sample, isKeyword := sampleLines[words[0]]

	switch {
	case isFault:
		return fmt.Errorf("%q has no trigger; begin the line with its time, as in `at 2s %[1]s`", line)
	case isKeyword:
		return fmt.Errorf("%q has the wrong number of values; write it as in `%s`", line, sample)
	}
	keywords := append(slices.Sorted(maps.Keys(sampleLines)), "when", "setting", "tolerate", "needs", "check", "entry")
	hint := suggest.Hint(words[0], keywords, "a fault line looks like `at 2s kill leader for 4s`")
	return fmt.Errorf("unknown keyword %q; %s", words[0], hint)
}

// quoteName also escapes what a line would lose: the sign of a comment, and a second space.
func quoteName(name string) string {
	return strings.NewReplacer("#", `\x23`, "  ", ` \x20`).Replace(strconv.Quote(name))
}

func parseName(line []string) (string, error) {
	name, err := strconv.Unquote(strings.Join(line[1:], " "))
	if err != nil || name == "" {
		return "", fmt.Errorf("%s needs a name in double quotes", line[0])
	}
	return name, nil
}

// parseEvent reports the leftmost mistake of a line, because a later one often follows from it.
func parseEvent(line []string) (e Event, err error) {
	var rest []string
	e.When, rest, err = parseTrigger(line)
	if err != nil {
		return e, err
	}

	text := strings.Join(line, " ")
	if len(rest) == 0 || rest[0] == "for" {
		return e, fmt.Errorf("%q names no fault; write a line such as `at 2s kill leader for 4s`", text)
	}

	words, duration := splitDuration(rest)
	e.Fault, err = fault.ParseFault(strings.Join(words, " "))
	if err != nil {
		return e, err
	}

	if len(duration) > 2 && slices.Contains(duration, "for") {
		return e, fmt.Errorf("%q has a parameter in the wrong place; write parameters as name=value, before `for`", text)
	}
	if len(duration) != 2 || duration[0] != "for" {
		return e, fmt.Errorf("%q does not say how long the fault lasts; end the line with a duration such as `for 4s`", text)
	}
	e.For, err = offset(duration[1])
	return e, err
}

// splitDuration separates a fault from the words that say how long it lasts. These begin at `for`, or at a time that lacks this word.
func splitDuration(words []string) (ofFault, duration []string) {
	for i := 1; i < len(words); i++ {
		_, notATime := time.ParseDuration(words[i])
		isService := i+1 < len(words) && words[i+1] == "for" // a service may have the name `for`
		if words[i] == "for" && !isService || notATime == nil {
			return words[:i], words[i:]
		}
	}
	return words, nil
}

func offset(word string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%q is not a time; write a positive number with a unit, such as 2.5s", word)
	}
	return d, nil
}

// Random returns a generator of random numbers. Each combination of seed and stream has its own sequence of numbers.
func Random(seed, stream uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, stream)) }

// Planned returns all faults that the schedule may inject: see fault.Fault.Planned.
func (s Schedule) Planned() (all []fault.Fault) {
	for _, e := range s.Events {
		all = append(all, e.Fault.Planned()...)
	}
	return all
}

func (s Schedule) plans(kind fault.Kind) bool {
	return slices.ContainsFunc(s.Planned(), func(f fault.Fault) bool { return f.Kind == kind })
}

// DiskSize returns the size in bytes that the disk of each node must have, or 0 if any size is sufficient.
func (s Schedule) DiskSize() (size int64) {
	for _, f := range s.Planned() {
		size = max(size, f.Kind.Type().Impact.DiskSize)
	}
	return size
}

// BreaksDisks reports whether a fault of the schedule needs simulated disks.
func (s Schedule) BreaksDisks() bool {
	return slices.ContainsFunc(s.Events, func(e Event) bool { return e.Fault.BreaksDisk() })
}

// Upgrades reports whether the schedule changes the build of a node.
func (s Schedule) Upgrades() bool {
	return s.plans(fault.Upgrade)
}
