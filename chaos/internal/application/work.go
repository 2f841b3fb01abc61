package application

import "raftlab/internal/host/ownname"

// The checks that need only a load. They compare the writes of each request with those of the baseline. Files of known findings have their
// names.
const (
	WorkIsDone     = "accepted work is done"
	WorkIsDoneOnce = "work is done once"
)

// IsWorkCheck reports whether a check is one of these.
func IsWorkCheck(name string) bool { return name == WorkIsDone || name == WorkIsDoneOnce }

// OfWork reports whether the trouble is about the work for one request, whose id is in its detail. Its service may well work.
func (t Trouble) OfWork() bool { return IsWorkCheck(t.Check()) }

// Advice says what a run without invariants has not checked.
func (r *Record) Advice() string {
	if r.Compared > 0 && len(r.Troubles()) == 0 {
		return AdviceWithWork
	}
	return Advice
}

// AdviceWithWork takes the place of Advice if the lab has compared the writes of the requests.
var AdviceWithWork = "Data was checked only for lost writes and duplicate inserts and increments. " +
	"`" + ownname.Command() + " help applications` shows how to add invariants."
