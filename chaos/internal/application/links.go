package application

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file says which service needs which, and so which trouble only follows from another.

func (l Link) String() string { return l.Client + " → " + l.Server }

// LinksText lists the links.
func (r *Record) LinksText() string {
	return cmp.Or(strings.Join(sets.Map(r.Links, Link.String), ", "), "none seen")
}

// Dependants returns the services that connect to a service, directly or through others.
func Dependants(links []Link, service string) []string {
	found := []string{service}
	for i := 0; i < len(found); i++ {
		for _, link := range links {
			if link.Server == found[i] && !slices.Contains(found, link.Client) {
				found = append(found, link.Client)
			}
		}
	}
	return found[1:]
}

// Explains reports whether a service cannot be expected to work during the trouble. A server that logs errors or has a dead consumer may
// still serve, and so may one that has crashed. Of two services that need each other, neither explains the other.
func (t Trouble) Explains(service string, links []Link) bool {
	if t.OfWork() || t.Crash != "" || slices.Contains([]Symptom{Complains, Disconnected, Stalls, LoadFails}, t.Symptom) {
		return false
	}
	return Needs(links, service, t.Service)
}

// Needs reports whether a client connects to a server, directly or through others, and that server not to the client.
func Needs(links []Link, client, server string) bool {
	return slices.Contains(Dependants(links, server), client) && !slices.Contains(Dependants(links, client), server)
}

// Sufferer returns the service of a trouble as the links name it.
func (t Trouble) Sufferer() string {
	if t.Symptom == LoadFails {
		return steps.Load
	}
	return t.Service
}

// allLinks has those of the load too.
func (r *Record) allLinks() []Link { return slices.Concat(r.Links, r.Baseline.LoadLinks()) }

// Origin returns the trouble that makes another one unavoidable. That is one of a server that it needs, or of a client that has stopped
// calling it.
func (r *Record) Origin(t Trouble) (Trouble, bool) {
	if t.Scope == HitRequests { // all services have worked again after it
		return Trouble{}, false
	}
	if t.Crash != "" { // no failure of another service makes a crash unavoidable
		return Trouble{}, false
	}

	links := r.allLinks()
	for _, other := range r.Troubles() {
		starves := other.ofService() && other.Symptom != Unseen && slices.Contains(t.LostClients, other.Service) && Needs(links, other.Service, t.Service)
		if !r.Usual(other) && (starves || other.Explains(t.Sufferer(), links)) {
			return other, true
		}
	}
	return Trouble{}, false
}

// ofService reports whether the trouble fails the check that its service works again.
func (t Trouble) ofService() bool { return t.Check() == Trouble{Service: t.Service}.Check() }

// Consequences returns the checks that have failed, or had not recovered yet, only because this one has failed.
func (r *Record) Consequences(check string) (checks []string) {
	links := r.allLinks()
	for _, recovery := range r.Recoveries {
		for _, t := range recovery.Troubles {
			if r.root(t).Check() == check {
				checks = sets.Union(checks, append(r.needing(t, recovery.Stranded, links), t.Check()))
			}
		}
	}
	return sets.Except(checks, r.FailedChecks())
}

// root follows the origins of a trouble to the one that has none.
func (r *Record) root(t Trouble) Trouble {
	for range r.Troubles() {
		origin, found := r.Origin(t)
		if !found {
			break
		}
		t = origin
	}
	return t
}

// needing returns those of the checks whose service or load cannot work during a trouble.
func (r *Record) needing(t Trouble, checks []string, links []Link) []string {
	return sets.Filter(checks, func(check string) bool {
		ofService := func(service string) bool {
			return check == Trouble{Service: service}.Check() && t.Explains(service, links)
		}
		ofLoad := func(c Command) bool { return check == LoadCheck(c, r.Load).Check() && t.Explains(steps.Load, links) }
		return slices.ContainsFunc(r.Services(), ofService) || slices.ContainsFunc(r.Load, ofLoad)
	})
}

// IsShadowed reports whether a check is that of a service or a load which has no result of its own, because another check has failed.
// The lab does not wait for it.
func (r *Record) IsShadowed(check string) bool {
	if slices.ContainsFunc(r.Recoveries, func(recovery Recovery) bool { return slices.Contains(recovery.Stranded, check) }) {
		return true
	}

	links := r.allLinks()
	return slices.ContainsFunc(r.Troubles(), func(t Trouble) bool {
		_, follows := r.Origin(t)
		return follows && t.Check() == check || len(r.needing(t, []string{check}, links)) > 0
	})
}

// Follows returns the failed check that probably has the same cause as this one: that of the last service behind it that has failed too, or
// else a crash of its own service. Such a service might still serve, so each of the two checks needs a known finding of its own.
func (r *Record) Follows(check string) (origin string) {
	links := r.allLinks()
	failed := r.FailedChecks()
	troubles := sets.Filter(r.Troubles(), func(t Trouble) bool { return slices.Contains(failed, t.Check()) })

	i := slices.IndexFunc(troubles, func(t Trouble) bool { return t.Check() == check })
	if i < 0 || !troubles[i].ofService() && troubles[i].Symptom != LoadFails {
		return ""
	}

	client := troubles[i].Sufferer()
	mayEchoServer := slices.Contains([]Symptom{LoadFails, Refuses, Unhealthy, Complains}, troubles[i].Symptom)
	for _, t := range troubles {
		if mayEchoServer && (t.ofService() || t.Crash != "") && Needs(links, client, t.Service) {
			client = t.Service
			origin = t.Check()
		}
	}

	if crash := slices.IndexFunc(troubles, func(t Trouble) bool { return t.Service == client && t.Crash != "" }); crash >= 0 {
		return troubles[crash].Check()
	}
	return origin
}

// FailedChecks returns the names of the checks that the run has failed, without those that only follow from the trouble of another service.
func (r *Record) FailedChecks() []string {
	if r.Excused() {
		return nil
	}
	return r.violatedChecks()
}

func (r *Record) violatedChecks() (checks []string) {
	for _, c := range r.SecondCopies {
		if FailsStop(c) {
			checks = sets.With(checks, StopCheck(c.Service))
		}
	}
	for _, i := range r.Invariants {
		if i.Output != "" {
			checks = append(checks, i.Name)
		}
	}

	for _, t := range r.Troubles() {
		_, follows := r.Origin(t)
		isSeen := t.Symptom != Unseen && t.Symptom != Paused
		if isSeen && !r.Usual(t) && !follows {
			checks = sets.With(checks, t.Check())
		}
	}
	return checks
}

// LoadLinks returns a link from the load to each service that it calls. A nil baseline has none.
func (b *Baseline) LoadLinks() (links []Link) {
	if b == nil {
		return nil
	}
	for _, step := range b.Steps.All() {
		if step.Sender == steps.Load {
			links = sets.With(links, Link{Client: steps.Load, Server: step.Receiver})
		}
	}
	return links
}

// IsStore reports whether a service only answers others.
func IsStore(links []Link, service string) bool {
	serves := func(link Link) bool { return link.Server == service }
	opens := func(link Link) bool { return link.Client == service }
	return slices.ContainsFunc(links, serves) && !slices.ContainsFunc(links, opens)
}

// SiteOf describes the ends of a step in a project whose load has so many clients.
func SiteOf(step steps.Listed, catalog steps.Catalog, links []Link, isOutside func(service string) bool, clients int) steps.Site {
	return steps.Site{
		Listed: step, OneAtATime: clients == 1, FromDatabase: step.Reply && catalog.IsDatabase(step.Sender),
		FromStore: IsStore(links, step.Sender), ToStore: IsStore(links, step.Receiver),
		FromOutside: isOutside(step.Sender), ToOutside: isOutside(step.Receiver),
	}
}
