package traffic

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/record/liveness"
)

// tally counts the messages of each link, and keeps the bursts. Its times count from 1970.
type tally struct {
	since  time.Duration
	sent   map[liveness.Link]int
	bursts []liveness.Burst
}

// SentDatagram implements containers.Witness.
func (r *Recorder) SentDatagram(sender, receiver string) { r.count(sender, receiver) }

func (r *Recorder) count(sender, receiver string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.tally.advance(liveness.BusyRate(r.Rate))
	r.tally.sent[liveness.Link{From: sender, To: receiver}]++
}

// Work returns the bursts until now, on a clock that begins at `zero`.
func (r *Recorder) Work(zero time.Time) liveness.Work {
	r.mu.Lock()
	defer r.mu.Unlock()

	busyRate := liveness.BusyRate(r.Rate)
	r.tally.advance(busyRate)
	if len(r.tally.bursts) == 0 {
		return liveness.Work{}
	}

	bursts := slices.Clone(r.tally.bursts)
	for i := range bursts {
		bursts[i].At -= time.Duration(zero.UnixNano())
	}
	return liveness.Work{BusyRate: busyRate, Bursts: bursts}
}

// advance begins to count anew if the time of a burst is over.
func (t *tally) advance(busyRate int) {
	since := time.Duration(time.Now().UnixNano()).Truncate(liveness.BurstLength)
	if since == t.since {
		return
	}

	var ended []liveness.Burst
	for link, messages := range t.sent {
		if float64(messages) > float64(busyRate)*liveness.BurstLength.Seconds() {
			ended = append(ended, liveness.Burst{Link: link, At: t.since, Messages: messages})
		}
	}
	slices.SortFunc(ended, func(a, b liveness.Burst) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })

	t.bursts = append(t.bursts, ended...)
	t.since = since
	t.sent = map[liveness.Link]int{}
}
