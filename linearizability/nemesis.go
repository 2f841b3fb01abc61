package linearizability

import (
	"iter"
	"strings"
	"time"

	"raftlab/linearizability/internal/jepsen"
)

// faults returns the periods in which the nemesis of Jepsen worked. Each of its operations has two events with the same function. A
// fault that begins with start, such as start-partition, lasts until the stop with the same ending.
func faults(events iter.Seq[*jepsen.Event]) []Window {
	var all []Window
	started := map[string]int{} // by the text after "start", the index of its window
	var open jepsen.Event
	var last time.Duration
	for e := range events {
		last = e.Time
		if !e.Nemesis() || e.Time == 0 {
			continue
		}
		if open.Time == 0 || open.F != e.F {
			open = *e
			continue
		}
		from := open.Time
		open.Time = 0
		if ending, stops := strings.CutPrefix(e.F, "stop"); stops {
			if at, known := started[ending]; known {
				all[at].To = e.Time
				delete(started, ending)
				continue
			}
		}
		if ending, starts := strings.CutPrefix(e.F, "start"); starts {
			started[ending] = len(all)
		}
		all = append(all, Window{Name: e.F, Detail: strings.Clone(jepsen.Text(e.Value())), From: from, To: e.Time})
	}
	for _, at := range started {
		all[at].To = last
	}
	return all
}
