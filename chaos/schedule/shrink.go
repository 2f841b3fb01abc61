package schedule

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
)

// Candidate is the input of a run: a schedule, and how many nodes and clients take part.
type Candidate struct {
	Schedule Schedule
	Nodes    int // 0 if the number is known only when the run starts, for example because a compose file determines it
	Clients  int
}

func (c Candidate) String() string {
	text := humanize.Count(len(c.Schedule.Events), "fault")
	length := fmt.Sprint(", ", c.Schedule.End)
	if actions := c.Schedule.StormActions(); actions > 0 {
		text = humanize.Count(actions, "action")
		length = "" // a storm has times of its own
	}

	if c.Nodes > 0 {
		text += ", " + humanize.Count(c.Nodes, "node")
	}
	if c.Clients > 0 {
		text += ", " + humanize.Count(c.Clients, "client")
	}
	return text + length
}

// Loaded returns the schedule with the clients of the candidate. The same share of them queries only the leader.
func (c Candidate) Loaded() Schedule {
	c.Schedule.Load.AtLeader = c.Schedule.Load.AtLeaderOf(c.Clients)
	c.Schedule.Load.Clients = c.Clients
	return c.Schedule
}

// Equal reports whether both candidates have the same schedule and the same numbers of nodes and clients.
func (c Candidate) Equal(other Candidate) bool {
	return c.Nodes == other.Nodes && c.Clients == other.Clients && c.Schedule.String() == other.Schedule.String()
}

// Shrinker searches for the smallest schedule and cluster with which a run still fails. Because failures depend on timing, a
// Shrinker runs each candidate several times, and accepts a candidate that fails often enough.
type Shrinker struct {
	// Try runs a candidate once, and reports whether the same check failed as in the original run. If Try returns an error, the
	// search ends.
	Try func(context.Context, Candidate) (failed bool, err error)
	// Tries is the maximum number of runs of a candidate. The Shrinker accepts the candidate if at least Rate * Tries runs fail.
	Tries int
	Rate  float64
	// Runs is the maximum number of runs of all candidates together; 0 means no limit.
	Runs int
	Say  func(line string) // may be nil
	// Commands are the names that the Shrinker tries in the place of all commands, in this order.
	Commands []string
	// Quick limits the search to one pass of about ten candidates, which finds the types of faults that matter. With storms, the search
	// goes on while it makes progress.
	Quick bool
	// Cut returns the candidate that has failed last, without what followed its violation (see Schedule.Cut), and the faults of its run.
	// It may be nil. With it, storms need fewer runs.
	Cut func() (Candidate, []fault.Record)

	executed []fault.Record // from Cut

	storms  bool // the original run has some
	ran     int
	misses  int            // actions of the candidates since the last one that has failed
	tried   map[string]int // for each candidate, with how many seeds
	refused [][]Event      // of the candidates that a step with a subset of the faults has tried in vain
}

// ErrNotReproduced means that the original run does not fail often enough.
var ErrNotReproduced = errors.New("chaos: shrink: the run does not fail often enough")

var errRuns = errors.New("chaos: shrink: the limit of runs is reached")

// reduction makes a candidate smaller in one respect.
type reduction struct {
	smaller func(Candidate) []Candidate
	removes bool // it leaves out faults
	single  bool // the step ends with its first success
	resumes bool // after a success, the step goes on at the same place of its new list
}

// steps begins with time, because each later try is then cheaper.
func (s *Shrinker) steps() []reduction {
	if s.storms {
		return s.stormSteps()
	}

	first := []reduction{{smaller: withoutGaps}, {smaller: lastRoundAlone}, {smaller: latestFaults, removes: true, single: true},
		{smaller: earlierHalf}, {smaller: withoutTypes, removes: true}}
	simpler := []reduction{{smaller: simplerChains}, {smaller: s.withOneCommand}, {smaller: withoutSettings}}
	if s.Quick {
		few := []reduction{{smaller: withoutOneOfFew, removes: true}}
		return slices.Concat(first, few, simpler, []reduction{{smaller: withFewClients, single: true}})
	}
	last := []reduction{{smaller: withoutNodesOrClients}, {smaller: shorterFaults}}
	return slices.Concat(first, []reduction{{smaller: withoutFaults}}, simpler, last)
}

// Shrink returns the smallest candidate that still fails. Shrink removes the time between the faults, then types of faults and faults
// (ddmin, Zeller and Hildebrandt 2002), then commands, settings, nodes and clients, and at last shortens the faults. It repeats these
// steps until nothing more can be removed, and tries no candidate twice. After an error, Shrink returns the smallest candidate that it
// has found. Of storms, it removes actions, and its result may have another seed.
func (s *Shrinker) Shrink(ctx context.Context, c Candidate) (Candidate, error) {
	s.storms = c.Schedule.StormActions() > 0
	s.tried = map[string]int{c.key(): 1}
	s.refused = nil
	s.misses = 0

	holds, err := s.fails(ctx, c)
	if err != nil {
		return c, err
	}
	if !holds {
		return c, fmt.Errorf("%w: less than %.0f%% of %s failed", ErrNotReproduced, 100*s.Rate, humanize.Count(s.Tries, "try"))
	}
	for {
		before := s.ran
		for _, step := range s.steps() {
			c, err = s.descend(ctx, c, step)
			if errors.Is(err, errRuns) {
				return c, nil
			} else if err != nil {
				return c, err
			}
		}
		if s.Quick && !s.storms || s.ran == before {
			return c, nil
		}
	}
}

// descend replaces c by the first smaller candidate that still fails, again and again, until no smaller candidate fails.
func (s *Shrinker) descend(ctx context.Context, c Candidate, step reduction) (Candidate, error) {
	list := s.smaller(c, step)
	for place := 0; place < len(list); {
		next, isNew := s.seeded(list[place])
		place++
		if !isNew || next.key() == c.key() || !next.possible() {
			continue
		}
		if s.Quick && step.removes && s.hopeless(next) {
			continue
		}
		if s.Quick && s.storms && s.misses > stormMissesMax*c.Schedule.StormActions() {
			return c, errRuns
		}

		s.tried[next.key()]++
		holds, err := s.fails(ctx, next)
		if err != nil {
			return c, err
		}

		s.say("%s: %s", next, map[bool]string{true: "still fails", false: "does not fail"}[holds])
		if !holds {
			s.misses += next.Schedule.StormActions()
			if step.removes {
				s.refused = append(s.refused, next.Schedule.Events)
			}
			continue
		}

		c = next
		s.misses = 0
		if step.single {
			break
		}

		list = s.smaller(c, step)
		place--
		if !step.resumes {
			place = 0
		}
	}
	return c, nil
}

// smaller returns the candidates of a step.
func (s *Shrinker) smaller(c Candidate, step reduction) []Candidate {
	if s.storms && s.Cut != nil {
		c, s.executed = s.Cut()
		c.Schedule.Limit = 0 // it may be the time of the violation, which comes at another time now
	}
	return step.smaller(c)
}

// seeded returns a candidate with the seed for its next try, if it gets one.
func (s *Shrinker) seeded(c Candidate) (_ Candidate, isNew bool) {
	const apart = 1_000_003 // the runs of a hunt have consecutive seeds

	tries := s.tried[c.key()]
	c.Schedule.Seed = (c.Schedule.Seed + uint64(tries)*apart) % (1 << 63)
	return c, tries == 0 || s.storms && tries < stormSeeds
}

// key is the same for candidates that differ only in their seeds and limits.
func (c Candidate) key() string {
	c.Schedule.Seed = 0
	c.Schedule.Limit = 0
	return fmt.Sprintln(c.Nodes, c.Clients, c.Schedule)
}

// hopeless reports whether a candidate with all these faults has not failed.
func (s *Shrinker) hopeless(c Candidate) bool {
	return slices.ContainsFunc(s.refused, func(more []Event) bool {
		left := c.Schedule.Events
		for _, e := range more {
			if len(left) > 0 && left[0].Fault.String() == e.Fault.String() && left[0].For <= e.For {
				left = left[1:]
			}
		}
		return len(left) == 0
	})
}

// possible reports whether a run accepts the schedule. If the number of nodes is not known, only the run can check the targets.
func (c Candidate) possible() bool {
	var members []string
	for i := range c.Nodes {
		members = append(members, fmt.Sprintf("n%d", i+1))
	}

	acts := slices.ContainsFunc(c.Schedule.Events, func(e Event) bool { return e.Fault.Kind != fault.Idle })
	if !acts || c.Schedule.Validate() != nil {
		return false
	}
	return c.Nodes == 0 || c.Schedule.Fits(members) == nil
}

// fails runs a candidate up to s.Tries times, and reports whether the share of failed runs is at least s.Rate.
func (s *Shrinker) fails(ctx context.Context, c Candidate) (bool, error) {
	need := max(int(math.Ceil(s.Rate*float64(s.Tries))), 1)
	failed := 0
	for tried := range s.Tries {
		if failed >= need || failed+s.Tries-tried < need {
			break
		}
		if s.Runs > 0 && s.ran >= s.Runs {
			return false, errRuns
		}
		s.ran++
		f, err := s.Try(ctx, c)
		if err != nil {
			return false, err
		}
		if f {
			failed++
		}
	}
	return failed >= need, nil
}

func (s *Shrinker) say(format string, args ...any) {
	if s.Say != nil {
		s.Say(fmt.Sprintf(format, args...))
	}
}
