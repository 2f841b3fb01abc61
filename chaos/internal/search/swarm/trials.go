package swarm

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/steps"
)

// This file has the faults that a hunt tries at the steps of an application.

const (
	// A trial takes as long as its request needs. trialSlot is only its place in a schedule.
	trialSlot = 100 * time.Millisecond
	// A pool that loses a connection with each error is empty after inRow errors, if it has one of the usual sizes.
	inRow = 10
)

// strike returns the strike of an entry at a step.
func (e Entry) strike() (steps.Strike, bool) { return application.StrikeOf(e.Events[0].Fault) }

// Steps returns the catalog of the first run.
func (l *List) Steps() steps.Catalog {
	if l.Known.Baseline == nil {
		return steps.Catalog{}
	}
	return l.Known.Baseline.Steps
}

// trials returns each fault at each step that it fits. One fault goes through all steps before the next begins, the cheapest first.
func (l *List) trials() (groups []group) {
	var strikes []steps.Strike
	add := func(f steps.Fault, change func(*steps.Strike), fits func(steps.Listed) bool) {
		for _, step := range l.Steps().All() {
			strike := steps.NewStrike(step.Step, f)
			change(&strike)
			if fits(step) && strike.Victim() != steps.Load {
				strikes = append(strikes, strike)
			}
		}
	}
	usual := func(*steps.Strike) {}
	anywhere := func(steps.Listed) bool { return true }

	add(steps.Reset, usual, anywhere)
	add(steps.Close, usual, anywhere)
	add(steps.Late, usual, anywhere)
	add(steps.KillReceiver, usual, func(s steps.Listed) bool { return !l.isStore(s.Receiver) })
	add(steps.KillSender, usual, func(s steps.Listed) bool { return !l.isStore(s.Sender) })
	add(steps.PauseSender, usual, func(s steps.Listed) bool { return !l.isStore(s.Sender) })
	add(steps.Reset, func(s *steps.Strike) { s.Times = inRow }, func(s steps.Listed) bool { return !s.Reply && s.Sender != steps.Load })

	// For the others, the death of a store at a step that changes nothing is like its kill in the first pass, and its pause like a late reply.
	add(steps.KillReceiver, usual, func(s steps.Listed) bool { return l.isStore(s.Receiver) && s.Durable })
	add(steps.KillSender, usual, func(s steps.Listed) bool { return l.isStore(s.Sender) && s.Durable })

	// A caller waits in the same way for a request that never arrives, and for its reply.
	add(steps.Never, usual, func(s steps.Listed) bool { return (s.Reply || s.Durable) && s.Receiver != steps.Load })
	add(steps.Late, func(s *steps.Strike) { s.Within = steps.Long }, func(s steps.Listed) bool { return s.Durable && !s.Reply })

	for _, strike := range byVictim(strikes) {
		groups = append(groups, group{{For: trialSlot, Fault: application.FaultOf(strike)}})
	}
	return groups
}

// byVictim puts the strikes that can share a batch beside each other.
func byVictim(strikes []steps.Strike) (sorted []steps.Strike) {
	for len(strikes) > 0 {
		end := 1
		for end < len(strikes) && strikes[end].Label() == strikes[0].Label() {
			end++
		}

		slices.SortStableFunc(strikes[:end], func(a, b steps.Strike) int { return cmp.Compare(a.Victim(), b.Victim()) })
		sorted = append(sorted, strikes[:end]...)
		strikes = strikes[end:]
	}
	return sorted
}

// isStore reports whether a service only answers others.
func (l *List) isStore(service string) bool {
	opens := func(link application.Link) bool { return link.Client == service }
	return service != steps.Load && l.clientsOf(service) > 0 && !slices.ContainsFunc(l.Known.Links, opens)
}

// isKey reports whether an entry is at a step between services that makes data durable. Under TLS, any step of a request may. The repeated
// loss of the first message to a server is a key entry too, because that is where a client takes a connection from its pool.
func (l *List) isKey(e Entry) bool {
	strike, _ := e.strike()
	step, _ := l.Steps().Find(strike.Step)
	if step.Sender == steps.Load || step.Receiver == steps.Load || step.InBackground() {
		return false
	}

	request := l.Steps().Beside(step.Step)
	first := slices.IndexFunc(request, func(s steps.Listed) bool { return s.Sender == step.Sender && s.Receiver == step.Receiver })
	emptiesPool := strike.Times > 1 && first >= 0 && request[first].Step == step.Step
	return step.Durable || step.Opaque || emptiesPool
}

// sharesWait reports whether the next entry may follow one at once. It must not restart a service, which would repair what the other one
// has broken, unless both restart the same.
func sharesWait(before, next Entry) bool {
	a, atStep := before.strike()
	b, atStepToo := next.strike()
	return atStep && atStepToo && !before.Alone && !next.Alone && a.Label() == b.Label() && a.Victim() == b.Victim()
}

// Refines reports whether an entry is a fault at a step that a single fault by the clock could have met.
func (e Entry) Refines(other Entry) bool {
	strike, atStep := e.strike()
	if !atStep || e.long() || len(other.Events) != 1 || plainFault(strike).Kind != other.Events[0].Fault.Kind {
		return false
	}

	there := application.Link{Client: strike.Sender, Server: strike.Receiver}
	back := application.Link{Client: strike.Receiver, Server: strike.Sender}
	return slices.Contains([]string{strike.Victim(), there.String(), back.String()}, other.Target)
}

// plainFault returns the fault by the clock that needs the same promise as a fault at a step.
func plainFault(strike steps.Strike) fault.Fault {
	kinds := map[steps.Fault]fault.Kind{
		steps.Reset: fault.Reset, steps.Close: fault.Reset, steps.Late: fault.Delay, steps.Never: fault.Partition,
		steps.KillSender: fault.Crash, steps.KillReceiver: fault.Crash, steps.PauseSender: fault.Pause,
	}
	return fault.Fault{Kind: kinds[strike.Fault], Target: fault.One}
}

// trialLength estimates the time of a trial, with its share of the wait for the recovery.
func trialLength(strike steps.Strike) time.Duration {
	const request = 2 * time.Second
	switch strike.Fault {
	case steps.Reset, steps.Close:
		return time.Duration(strike.Times) * request
	case steps.KillSender, steps.KillReceiver:
		return request + down
	}
	return 2*request + strike.Within/2
}

// stepGaps returns what the faults at steps cannot cover.
func (l *List) stepGaps() (gaps []Gap) {
	if l.Known.Untapped != "" {
		return []Gap{{"faults at steps", l.Known.Untapped}}
	}

	varying := 0
	for _, request := range l.Steps().Requests {
		varying += request.Varying
	}
	why := "steps are the messages that each execution of a request sends, so they lack its other paths, the setup of pooled connections, " +
		"messages inside one container or after a job of over 10 s, and faults during a recovery; give each path a named request in the load"
	if varying > 0 {
		why += "; " + humanize.Count(varying, "message") + " came only once"
	}
	gaps = append(gaps, Gap{"messages that are no steps", why})

	if slices.ContainsFunc(l.Steps().All(), func(s steps.Listed) bool { return s.Opaque }) {
		gaps = append(gaps, Gap{"the names of some steps", "under TLS or an unknown protocol, a step has only its size; test without TLS"})
	}
	return gaps
}
