package hunt

import (
	"cmp"
	"time"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt/huntlist"
)

// NewList returns the stored list of a hunt that has tried nothing yet.
func (s *State) NewList() huntlist.List {
	list := huntlist.List{Until: s.Until, Demanded: s.DemandsList, Shard: s.Shard.String()}
	for _, f := range s.Known {
		list.Known = append(list.Known, huntlist.KnownFinding{Finding: f, Expired: f.Expired(s.Began)})
	}
	return list
}

// Tabulate makes the cells of a list from the ledger. `all` has the entries of all shards. It returns the number of untried entries that
// come after the list.
func (s *State) Tabulate(t *huntlist.List, books *ledger.Ledger, all []ledger.Entry) (alike int) {
	t.Cells = nil
	t.Elsewhere = nil

	positions := map[string]int{}
	for i, e := range all {
		positions[e.Name()] = i + 1
		if e.Phase != ledger.RedundantPhase && !s.Shard.Has(e) {
			t.Elsewhere = append(t.Elsewhere, huntlist.CellOf(e, i+1, ledger.Tally{}))
		}
	}

	for e, tally := range books.All {
		c := huntlist.CellOf(e, cmp.Or(positions[e.Name()], len(positions)+1), tally)
		past := books.EarlierResults[e.Name()]
		c.LastTried = s.Began.UTC().Truncate(time.Second)
		c.FailedBefore = books.FailedBefore(e.Name()) && c.Status == ledger.Pending
		if c.Status == ledger.Pending && tally.FaultUnverified == 0 { // one that misses each time must not stay at the head of the queue
			c.LastTried = past.LastRun
		}

		if !c.Listed && c.Status == ledger.Pending {
			alike++
		}
		if c.Listed || !c.LastTried.IsZero() {
			t.Cells = append(t.Cells, c)
		}
	}
	return alike
}
