package application

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// This file names the checks of the load and of crashes, and says which checks a run has judged.

// LoadCheck returns the check of a command, as a trouble without details. Each named request has its own.
func LoadCheck(c Command, load []Command) Trouble {
	t := Trouble{Service: c.Service, Container: c.Service, Symptom: LoadFails}
	isNamed := func(other Command) bool { return other.Service == c.Service && other.Request != other.Service }
	if slices.ContainsFunc(load, isNamed) {
		t.Request = c.Request
	}
	return t
}

// LoadChecks returns the names of the checks of the load beside a service. A trouble without a request stands for all of them.
func (r *Record) LoadChecks(service string) (names []string) {
	for _, t := range r.Troubles() {
		if t.Symptom == LoadFails && t.Service == service && t.Request == "" {
			return []string{t.Check()}
		}
	}

	for _, c := range r.Load {
		if c.Service == service {
			names = append(names, LoadCheck(c, r.Load).Check())
		}
	}
	return names
}

// withoutCrash stands between the service and the crash in the name of a check. Files of known findings have these names.
const withoutCrash = " does not crash with "

// CrashChecks returns the name of a check for each distinct crash, and for the one that a saved schedule asks about, because a fix must
// be able to pass it.
func (r *Record) CrashChecks() (names []string) {
	for _, t := range r.Troubles() {
		if t.Crash != "" {
			names = sets.With(names, t.Check())
		}
	}

	service, _, isCrash := strings.Cut(r.Regression.Check, withoutCrash)
	isJob := func(name string) bool { return name == service || strings.HasPrefix(name, service+"-") }
	if isCrash && (slices.Contains(r.Services(), service) || slices.ContainsFunc(r.Jobs, isJob)) {
		names = sets.With(names, r.Regression.Check)
	}
	return names
}

// CoveredBy returns the checks that a name in a file of known findings stands for. That of the load of a service covers all its requests.
func CoveredBy(name string, load []Command) []string {
	checks := []string{name}
	for _, c := range load {
		if name == (Trouble{Service: c.Service, Symptom: LoadFails}).Check() {
			checks = sets.With(checks, LoadCheck(c, load).Check())
		}
	}
	return checks
}

// Held reports whether the invariant was judged until the end of the run, and never violated.
func (i Invariant) Held() bool { return i.Final && i.Output == "" && i.IgnoredFrom == 0 }

// WhyIgnored explains Invariant.IgnoredFrom.
const WhyIgnored = "a duplicate request broke it, which is inconclusive"

// WhyLockedOut explains Record.LockedOut.
const WhyLockedOut = "the application has rejected it since a burst, which is inconclusive"

// HeldText says how many of the invariants have held.
func HeldText(held, all int) string {
	switch held {
	case all:
		return humanize.Count(all, "invariant") + " held"
	case 0:
		return "no invariant was shown to hold"
	}
	return fmt.Sprintf("only %d of %d invariants held", held, all)
}

// Regression is what the saved schedule of a finding asks of its run.
type Regression struct {
	Check string   `json:"check"`           // it must be judged
	Known []string `json:"known,omitempty"` // the other checks whose failure the team has accepted under its entries
	// KnownDamage has those of which the team has accepted only the Damage.
	KnownDamage []string `json:"known_damage,omitempty"`
}

// ofRequest ends the name of the check of a named request.
func (t Trouble) ofRequest() string { return strings.TrimSuffix(" for "+t.Request, " for ") }
