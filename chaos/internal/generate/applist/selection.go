package applist

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// This file applies --faults, --not-promised and --outside to the list of an application.

const outside = "the lab never stops a service marked as outside"

// listedItem splits an element of Only such as "kill" or "kill db". It returns false for a type or a fault of schedules.
func listedItem(text string) (name, service string, isListed bool) {
	name, service, _ = strings.Cut(text, " ")
	return name, strings.TrimPrefix(strings.TrimSpace(service), "at "), IsListed(text) || name == secondCopy
}

// withWholeKills returns Only with crash in place of each kill that is a fault of schedules: it names no service, but has parameters, or a
// target such as `one` or a container.
func (l *List) withWholeKills() []string {
	only := slices.Clone(l.subject.Only)
	for i, text := range only {
		name, service, isListed := listedItem(text)
		whole, err := fault.ParseFault(text)
		if name != kill || err != nil || len(l.Known.Of(service)) > 0 {
			continue
		}
		if !isListed || len(whole.Target.Names()) == 0 || len(l.servicesOf(whole.Target)) > 0 {
			only[i] = whole.String()
		}
	}
	return only
}

// checkOnly returns an error for an element of Only that is no fault, or names no service.
func (l *List) checkOnly() error {
	for _, text := range l.subject.Only {
		name, service, isListed := listedItem(text)
		switch {
		case isListed && service != "" && len(l.Known.Of(service)) == 0:
			return fmt.Errorf("%q names no service; %s", text, suggest.Hint(service, l.Known.Services(), ""))
		case isListed || slices.Contains(fault.Kinds(), fault.Kind(text)):
			continue
		case !slices.Contains(fault.Kinds(), fault.Kind(name)) && name != kill:
			all := append(OwnNames(), humanize.Strings(fault.Kinds())...)
			return fmt.Errorf("%q is not a fault; %s", name, suggest.Hint(name, all, "use a name such as kill, reset, long-cut or step"))
		}

		whole, err := fault.ParseFault(text)
		if err != nil {
			return err
		}
		if !l.subject.Unseen && len(whole.Target.Names()) > 0 && len(l.servicesOf(whole.Target)) == 0 {
			return fmt.Errorf("%q names no container; use %s", text, humanize.List(namesOf(l.Known.Containers)))
		}
	}
	return nil
}

// servicesOf returns the services whose containers a target names.
func (l *List) servicesOf(target fault.Target) (services []string) {
	for _, c := range l.Known.Containers {
		for _, name := range target.Names() {
			matches, _ := path.Match(name, c.Name) // an invalid pattern matches nothing
			if matches {
				services = sets.With(services, c.Service)
			}
		}
	}
	return services
}

// included has the faults that are a part of another one. An application that does not promise to survive the part is spared the whole.
var included = map[string][]string{
	secondCopy:                 {"stop", "busy-stop", "crash"},
	string(steps.Mute):         {steps.Never.Type().Name},
	steps.Truncate.Type().Name: {steps.Close.Type().Name, "step-reset-often"},
}

// refuses returns why the list cannot have an entry, or an empty string.
func (l *List) refuses(e ledger.Entry) string {
	for _, name := range append([]string{e.Fault}, included[e.Fault]...) {
		if slices.Contains(l.subject.NotPromised, name) {
			return scope.NotPromised + "to survive " + name
		}
	}

	isNamed := len(l.subject.Only) == 0 || slices.ContainsFunc(l.subject.Only, func(text string) bool { return l.names(text, e) })
	for _, event := range e.Events {
		names := func(text string) bool { return text == string(event.Fault.Kind) || spells(text, event.Fault) }
		if !isNamed && !slices.ContainsFunc(l.subject.Only, names) {
			return scope.Unnamed
		}
		if why := l.refusesFault(event.Fault); why != "" {
			return why
		}
	}
	return ""
}

// spells reports whether an element of Only is this fault of schedules. The listed fault "kill db" is none, although it reads as one.
func spells(text string, f fault.Fault) bool {
	whole, err := fault.ParseFault(text)
	return err == nil && !IsListed(text) && whole.String() == f.String()
}

// names reports whether an element of Only has the name of an entry's fault, and no service or one that the fault hits.
func (l *List) names(text string, e ledger.Entry) bool {
	name, service, isListed := listedItem(text)
	strike, _ := strikeOf(e)
	hit := append(l.servicesOf(e.Events[0].Fault.Target), strike.Sender, strike.Receiver)
	isAnywhere := service == "" || e.Target == anyTarget
	return isListed && name == e.Fault && (isAnywhere || slices.Contains(hit, service))
}

func (l *List) refusesFault(f fault.Fault) string {
	// An application has no majority that it could lose.
	exceptions := scope.Exceptions(sets.Without(l.subject.NotPromised, promise.MajorityRestarts))
	word := exceptions.Excludes(f, len(l.Known.Containers))

	var stopped []string
	if strike, atStep := application.StrikeOf(f); atStep {
		if promise := fault.Kind(strike.Fault.Type().Promise); promise != "" {
			word = cmp.Or(word, exceptions.Excludes(fault.Fault{Kind: promise, Target: fault.One}, len(l.Known.Containers)))
		}
		stopped = []string{strike.Victim()}
	} else if f.MayRestart() || f.Kind.Type().Impact.StopsProcess() {
		stopped = l.servicesOf(f.Target)
	}

	switch {
	case word != "":
		return scope.NotPromised + word
	case slices.ContainsFunc(stopped, l.isOutside):
		return outside
	case f.Target.NeedsLeader() || fault.Target(f.Params["from"]).NeedsLeader():
		return "an application has no leader"
	}
	return humanize.Error(cmp.Or(f.Validate(), l.subject.Possible(f)))
}

func (l *List) isOutside(service string) bool {
	return slices.ContainsFunc(l.Known.Of(service), func(c application.Container) bool { return c.Outside })
}
