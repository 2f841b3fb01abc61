package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// Finding is one check with the cases in which it has failed. The first case is its example: the surest one, and of those the one with the
// most ordinary fault.
type Finding struct {
	Cases []Case
	First Case // the earliest one, which may be explained by another
	Tries int  // in which it has failed
}

// Findings returns one for each check with a failure that the team has not accepted, in the order of their first failures. A finding is
// confirmed if its example counts.
func (l *Ledger) Findings() (all []Finding) {
	var checks []string
	for _, c := range l.cases {
		checks = sets.With(checks, c.Check)
	}

	for _, check := range checks {
		var f Finding
		var last *Try
		for _, c := range l.cases {
			if c.Check != check || c.Standing == Accepted {
				continue
			}
			if last == nil {
				f.First = c
			}
			if c.Try != last {
				f.Tries++
			}
			last = c.Try
			if c.Standing != Explained {
				f.Cases = append(f.Cases, c)
			}
		}

		slices.SortStableFunc(f.Cases, func(a, b Case) int { return slices.Compare(l.rank(a), l.rank(b)) })
		if len(f.Cases) > 0 {
			all = append(all, f)
		}
	}
	return all
}

// rank is lower for a better example. It does not depend on the order of the tries.
func (l *Ledger) rank(c Case) []int {
	rank := []int{unless(c.Counts()), -int(c.Standing), len(c.Try.Results)}
	if len(c.Blamed) > 0 {
		a := l.byName[c.Blamed[0]]
		rank = append(rank, Rarity(a.Part == FirstPass, a.Place, a.position)...)
	}
	return rank
}

// Rarity is lower for a more ordinary entry. `position` is its place in the list.
func Rarity(firstPass bool, place Place, position int) []int {
	return []int{unless(firstPass), int(place), position}
}

func unless(good bool) int {
	if good {
		return 0
	}
	return 1
}

// Entries returns those under which the check fails, the most ordinary one first. Before a case is confirmed, they are the suspects.
func (f Finding) Entries() (names []string) {
	for _, c := range f.Peers() {
		names = sets.Union(names, c.Blamed)
	}
	return names
}

// HitEntries returns those of the entries under which only the requests that they have hit are wrong.
func (f Finding) HitEntries() []string {
	names := f.Entries()
	for _, c := range f.Peers() {
		if !c.Hit {
			names = sets.Except(names, c.Blamed)
		}
	}
	return names
}

// Peers returns the example, and the cases that count as much.
func (f Finding) Peers() []Case {
	return sets.Filter(f.Cases, func(c Case) bool { return c.Standing == f.Cases[0].Standing || c.Standing == Joined })
}
