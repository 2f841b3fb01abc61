package watch

import (
	"time"

	"raftlab/chaos/internal/application"
)

// timeline says when what has happened in a run. It is a plain value, so a check gets a copy.
type timeline struct {
	ownBound bool          // the user has set the next field
	bound    time.Duration // for a recovery; zero until the baseline says it, unless the user has set it

	// The time before the first fault.
	began     time.Time
	novelty   time.Time // when the project last showed something new
	ready     time.Time // all services worked
	loadBegan time.Time
	warm      bool      // each load has succeeded
	fixed     time.Time // the baseline has stopped growing

	// The faults.
	firstFault time.Time
	resent     time.Time // see HealedCut
	groupBegan time.Time // the first fault since the latest recovery
	backsOff   time.Time // groupBegan, but later by the time of a `mute` that goes on: nothing has healed that a retry could find
	striking   int       // number of faults in force
	strikes    int       // number of faults that have begun
	recovered  int       // value of `strikes` at the latest recovery
	healed     time.Time // end of the latest fault

	asked time.Time // start of the latest wait for a recovery
}

func (t *timeline) half(now time.Time) time.Time { return t.began.Add(now.Sub(t.began) / 2) }

// loadedFor returns the time since the load began.
func (t *timeline) loadedFor(now time.Time) time.Duration {
	if t.loadBegan.IsZero() {
		return 0
	}
	return now.Sub(t.loadBegan)
}

// hasRested reports whether something that decides nothing is due again. Its pauses double from the latest strike or heal.
func (t *timeline) hasRested(last time.Time, pause time.Duration) bool {
	event := later(t.groupBegan, t.healed)
	return time.Since(last) >= max(pause, last.Sub(event))
}

// showsSign notes that a container has shown a sign of work for the first time. Unless an earlier look has missed this sign, it may be much
// older.
func (t *timeline) showsSign(c *container, missedBefore bool) {
	t.novelty = time.Now()
	if missedBefore {
		c.start = time.Since(c.state.Started)
	}
}

// dated adds the age of the copy to a weak sign.
func (t *timeline) dated(sign application.Sign, now time.Time) *application.Sign {
	sign.Age = now.Sub(t.began)
	sign.Loaded = t.loadedFor(now)
	return &sign
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
