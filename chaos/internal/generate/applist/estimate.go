package applist

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/steps"
)

// This file estimates how long an entry takes, from the starts, the rhythms and the load that the baseline has measured.

func (l *List) takes(e ledger.Entry) time.Duration {
	if strike, atStep := strikeOf(e); atStep {
		return l.trialTakes(strike)
	}
	if e.RunGroup == BurstGroup {
		return burstTakes + l.recoveryOf(l.Known.Services()...)
	}

	if e.Fault == secondCopy {
		return l.secondCopyTakes(e.Target)
	}

	var length, start time.Duration
	var hit []string
	for _, event := range e.Events {
		length = max(length, event.When.Time+event.For)
		services := l.servicesOf(event.Fault.Target)
		hit = append(hit, services...)
		if event.Fault.MayRestart() {
			start = max(start, l.startOf(services...))
		}
	}
	return length + 2*start + l.recoveryOf(hit...) // a new process must keep working for as long as its start took
}

func (l *List) trialTakes(strike steps.Strike) time.Duration {
	step, _ := l.Steps().Find(strike.Step)
	request, _ := l.Steps().Request(strike.Request)
	once := request.Took + request.Pause + step.Every/2 + 500*time.Millisecond
	shared := l.recoveryOf(strike.Sender, strike.Receiver) / (steps.BatchMax / 2)

	switch {
	case strike.AtStart():
		return step.After + 2*l.startOf(strike.Sender) + l.recoveryOf(strike.Sender)
	case strike.Fault.Type().Kills:
		return once + 2*l.startOf(strike.Victim()) + 2*shared
	case strike.Fault.Type().Repeats:
		return once + min(time.Duration(strike.Times-1)*once, strike.Within) + shared
	case strike.Fault.Type().Within == 0:
		return time.Duration(strike.Times)*once + shared
	}
	return 2*once + min(strike.Within, steps.Long)/2 + shared
}

func (l *List) usual(c application.Container) (usual application.Usual) {
	if l.Known.Baseline != nil {
		usual, _ = l.Known.Baseline.Of(c.Name)
	}
	return usual
}

// startOf returns the time that the slowest of these services needs for its start.
func (l *List) startOf(services ...string) time.Duration {
	start := time.Second
	for _, c := range l.Known.Containers {
		if slices.Contains(services, c.Service) {
			start = max(start, l.usual(c).Start)
		}
	}
	return start
}

// recoveryOf returns the wait after a fault at some services: for a row of requests, and for the slowest rhythm that the fault concerns.
func (l *List) recoveryOf(services ...string) time.Duration {
	var rhythm, requests time.Duration
	for _, c := range l.Known.Containers {
		usual := l.usual(c)
		for _, habit := range usual.Habits {
			if slices.Contains(services, c.Service) || slices.Contains(services, habit.Server) {
				rhythm = max(rhythm, habit.Every*2/3, min(usual.LogEvery, l.Known.Bound))
			}
		}
	}
	for _, request := range l.Steps().Requests {
		requests += 3*request.Took + time.Second
	}
	return requests + rhythm + application.Steady + time.Second
}

// periodOf returns the longest time for which the baseline has left a link unused. It is zero if the link is on no timer.
func (l *List) periodOf(link application.Link) (longest time.Duration) {
	for _, c := range l.Known.Of(link.Client) {
		for _, habit := range l.usual(c).Habits {
			if habit.Server == link.Server {
				longest = max(longest, habit.Every)
			}
		}
	}
	return longest
}
