package schedule

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// Drawable returns the faults that a cluster and its system support. `cannot` says which fault types are unsupported, and why.
func Drawable(c harness.Cluster, system harness.System) (faults []fault.Fault, cannot []string) {
	return drawable(func(f fault.Fault) error { return f.Supports(c, system) })
}

func drawable(supports func(fault.Fault) error) (faults []fault.Fault, cannot []string) {
	left := map[string][]string{} // by reason: types, or single faults of a type that has others
	for _, t := range fault.Types() {
		if t.Impact.Forgets {
			continue
		}
		possible, reasons := supported(t, supports)
		faults = append(faults, possible...)
		for _, f := range draws(t) {
			name := f.String()
			if len(possible) == 0 {
				name = string(t.Kind)
			}
			if err := reasons[f.String()]; err != nil {
				left[humanize.Error(err)] = sets.With(left[humanize.Error(err)], name)
			}
		}
	}
	for reason, names := range left {
		cannot = append(cannot, fmt.Sprintf("%s: %s", humanize.Faults(names), reason))
	}
	slices.Sort(cannot)
	return faults, cannot
}

// supported returns the faults of a type that a random schedule may contain, and for each of the others the reason.
func supported(t fault.Type, supports func(fault.Fault) error) (possible []fault.Fault, reasons map[string]error) {
	reasons = map[string]error{}
	for _, f := range draws(t) {
		if err := supports(f); err != nil {
			reasons[f.String()] = err
		} else {
			possible = append(possible, f)
		}
	}
	return possible, reasons
}

func draws(t fault.Type) (faults []fault.Fault) {
	for _, text := range t.Draws {
		fault, err := fault.ParseFault(text)
		if err != nil {
			panic(fmt.Sprintf("chaos: fault type %s: %v", t.Kind, err))
		}
		faults = append(faults, fault)
	}
	return faults
}

// ParseSupportedFaults parses a list such as `partition,crash leader,delay all delay=80ms,pause n1,n2`. A fault type without a target, such
// as `partition`, stands for those faults of fault.Type.Draws for which `supports` returns nil. If there is none, it stands for all, so that
// the run refuses them with the reason.
func ParseSupportedFaults(list string, supports func(fault.Fault) error) (faults []fault.Fault, err error) {
	for _, item := range humanize.SplitList(list, fault.NodeName) {
		kind, isType := fault.KindOf(item)
		if isType && len(kind.Type().Draws) > 0 {
			possible, _ := supported(kind.Type(), supports)
			if len(possible) == 0 {
				possible = draws(kind.Type())
			}
			faults = append(faults, possible...)
			continue
		}
		fault, err := fault.ParseFault(item)
		if err != nil {
			return nil, err
		}
		faults = append(faults, fault)
	}
	return faults, nil
}

const (
	drawnShortest = 2500 * time.Millisecond
	drawnLongest  = 4 * time.Second
	overlapping   = 4 // in 4 of 10 draws, a fault may begin before the previous fault has ended
)

// Compose draws a schedule of about the given duration from a list of faults. Every fault type occurs once before any type occurs
// again.
func Compose(faults []fault.Fault, total time.Duration, seed uint64) Schedule {
	return composeWith(faults, nil, total, seed)
}

// staples returns the kills, partitions and pauses that hit the leader. They show more bugs than any other fault.
func staples(faults []fault.Fault) []fault.Fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f fault.Fault) bool {
		return !slices.Contains([]fault.Kind{fault.Crash, fault.Partition, fault.Pause}, f.Kind) ||
			f.Target != fault.Leader && f.Target != fault.All
	})
}

// composeWith is like Compose, but draws two of five faults from the list `often`, unless it is empty.
func composeWith(faults, often []fault.Fault, total time.Duration, seed uint64) Schedule {
	random := Random(seed, scheduleStream)
	s := Schedule{Seed: seed, composed: true}
	at := between(random, quietShortest, quietLongest)

	var rounds [2][]fault.Fault // of `faults` and of `often`: those not yet drawn in this round; a round has one fault of each type
	// At most two faults overlap, because a third fault might find no target. `paired` is true if the next fault must not
	// overlap.
	paired := true
	for len(faults) > 0 {
		from, left := faults, &rounds[0]
		if len(often) > 0 && len(s.Events)%5%2 == 1 {
			from, left = often, &rounds[1]
		}
		if len(*left) == 0 {
			*left = oneOfEach(from, random)
		}

		lasts := between(random, drawnShortest, drawnLongest)
		next := Event{For: lasts, Fault: (*left)[0]}
		begins := at
		overlap := random.IntN(10) < overlapping
		if n := len(s.Events); !paired && overlap && s.Events[n-1].goesWith(next) {
			before := s.Events[n-1]
			begins = before.When.Time + before.For/2
			paired = true
		} else {
			paired = false
		}

		if begins+lasts+quietLongest > total && len(s.Events) > 0 {
			break
		}
		*left = (*left)[1:]
		next.When = At(begins)
		s.Events = append(s.Events, next)
		at = max(at, begins+lasts+between(random, quietShortest, quietLongest))
	}

	s.End = max(at, total)
	return s
}

// goesWith reports whether `other` may overlap with e: the fault types are compatible, and `other` always finds a target.
func (e Event) goesWith(other Event) bool {
	second := other.Fault.Target
	stopsAll := e.Fault.Target == fault.All && e.Fault.Kind.Type().Impact.StopsProcess()
	simpleTarget := second == fault.Leader || second == fault.Follower || second == fault.One || second == fault.All
	return !e.Fault.Kind.Excludes(other.Fault.Kind) && !stopsAll && simpleTarget
}

func oneOfEach(faults []fault.Fault, random *rand.Rand) []fault.Fault {
	of := make(map[fault.Kind][]fault.Fault)
	var kinds []fault.Kind
	for _, f := range faults {
		if of[f.Kind] == nil {
			kinds = append(kinds, f.Kind)
		}
		of[f.Kind] = append(of[f.Kind], f)
	}
	slices.Sort(kinds)
	random.Shuffle(len(kinds), reflect.Swapper(kinds))
	var drawn []fault.Fault
	for _, k := range kinds {
		drawn = append(drawn, of[k][random.IntN(len(of[k]))])
	}
	return drawn
}
