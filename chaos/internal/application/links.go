package application

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/steps"
)

// This file says which service needs which, and so which trouble only follows from another.

func (l Link) String() string { return l.Client + " → " + l.Server }

// LinksText lists the links.
func (r *Record) LinksText() string {
	var texts []string
	for _, l := range r.Links {
		texts = append(texts, l.String())
	}
	return cmp.Or(strings.Join(texts, ", "), "none seen")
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
// still serve. Of two services that need each other, neither explains the other.
func (t Trouble) Explains(service string, links []Link) bool {
	if t.OfWork() || slices.Contains([]Symptom{Complains, Disconnected, Stalls, LoadFails}, t.Symptom) {
		return false
	}
	return slices.Contains(Dependants(links, t.Service), service) && !slices.Contains(Dependants(links, service), t.Service)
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
			checks = fault.Union(checks, []string{StopCheck(c.Service)})
		}
	}
	for _, i := range r.Invariants {
		if i.Output != "" {
			checks = append(checks, i.Name)
		}
	}

	links := slices.Concat(r.Links, r.Baseline.LoadLinks())
	for _, t := range r.Troubles() {
		sufferer := t.Service
		if t.Symptom == LoadFails {
			sufferer = steps.Load
		}
		explains := func(other Trouble) bool { return !r.Usual(other) && other.Explains(sufferer, links) }
		isSeen := t.Symptom != Unseen && t.Symptom != Paused
		if isSeen && !r.Usual(t) && !slices.ContainsFunc(r.Troubles(), explains) {
			checks = fault.Union(checks, []string{t.Check()})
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
			links = fault.Union(links, []Link{{Client: steps.Load, Server: step.Receiver}})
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
