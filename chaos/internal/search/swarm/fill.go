package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// quiet is the time after the last fault. The run also waits until clients are served, and then reads every key.
const quiet = time.Second

// refusalsMax is the number of episodes in a row that may be invalid. After these, the types of the run seem to exclude each other.
const refusalsMax = 20

// fill adds episodes until the run is long enough.
func (d *drawer) fill() {
	idles := d.r.IntN(5) == 0
	at := between(d.r, 300, 600)
	for refused := 0; refused < refusalsMax && (len(d.s.Events) == 0 || d.hasTime(at)); {
		extended := d.extensions()
		if !d.addEpisode(at) {
			refused++
			continue
		}
		if d.extensions() > extended { // such a system also needs long to notice the heal, and makes its mistakes only then
			d.s.End += d.Extension / 2
		}
		if d.state == Receiving { // a second absence would double the cost of the run
			break
		}
		if idles && d.r.IntN(2) == 0 { // a node that is behind must catch up without the help of new writes
			d.add(d.idle(max(0, d.s.End-quiet-between(d.r, 0, 1000))))
		}
		refused, at = 0, d.s.End-quiet+recent+between(d.r, 0, 300)+d.recovery()
	}
	if len(d.s.Events) == 0 {
		d.add(d.event(slices.Concat(d.free, d.threat)[0], at))
	}
}

// hasTime reports whether an episode may begin. A run in a system that elects slowly has time for a second election, because its start
// takes as long.
func (d *drawer) hasTime(at time.Duration) bool {
	return at+(d.restartTime()+d.extensions())/2 < d.length+min(d.extensions(), d.Extension)
}

// addEpisode leaves out the faults that would make the schedule invalid. It adds nothing if the state or all strikes would be missing.
func (d *drawer) addEpisode(at time.Duration) bool {
	before := d.s
	opening, strikes := d.episodeAt(at)
	added := func(events []schedule.Event) (some bool) {
		for _, e := range events {
			some = d.add(e) || some
		}
		return some
	}
	reached := added(opening) || len(opening) == 0
	if reached && added(strikes) {
		return true
	}
	d.s = before
	return false
}

// add adds the event to the schedule, unless the result is not valid.
func (d *drawer) add(e schedule.Event) bool {
	sameKind := func(other schedule.Event) bool { return other.Fault.Kind == e.Fault.Kind }
	if types[e.Fault.Kind].once && slices.ContainsFunc(d.s.Events, sameKind) {
		return false
	}
	if d.OnlyKills && e.Fault.Params["signal"] == "TERM" {
		e.Fault.Params = nil // no other parameter goes with this signal
	}
	s := d.s
	s.End = max(s.End, ends(e)+quiet)
	if e.When.On != schedule.AtTime {
		e.When.Time = 0
	}
	s.Events = append(slices.Clone(s.Events), e)
	if s.Validate() != nil || s.Fits(d.nodes, d.Services...) != nil || !d.blames(s, d.cluster) {
		return false
	}
	d.s = s
	return true
}

// restartTime returns how much longer than planned the run will be, because of its restarts.
func (d *drawer) restartTime() (total time.Duration) {
	for _, e := range d.s.Events {
		if restarts(e.Fault) {
			total += d.Restart
		}
	}
	return total
}

func (d *drawer) extensions() (total time.Duration) {
	for _, e := range d.s.Events {
		if hard(e.Fault.Kind) && e.For >= time.Second {
			total += d.Extension
		}
	}
	return total
}

// idle returns a time in which the clients send no writes, or nothing at all.
func (d *drawer) idle(at time.Duration) schedule.Event {
	f := fault.Fault{Kind: fault.Idle, Target: fault.All, Params: map[string]string{"writes-only": pick(d.r, []string{"false", "true"})}}
	return schedule.Event{When: schedule.At(at), Fault: f, For: between(d.r, 2000, 4000)}
}
