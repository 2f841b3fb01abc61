package application

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// This file says what a PASS covers. The lab says only what it saw.

// Watched says what the lab looks at, such as "runs, health check, port 80 answers GET / with 2xx".
func (c Container) Watched() string {
	parts := []string{"runs"}
	if c.HealthCheck {
		parts = append(parts, "health check")
	}
	for _, p := range c.Ports {
		parts = append(parts, fmt.Sprintf("port %d %s", p.Number, p.class()))
	}
	if len(c.Uses) > 0 {
		parts = append(parts, "uses "+strings.Join(c.Uses, " and "))
	}
	if len(c.Asks) > 0 {
		parts = append(parts, "asks for work with "+humanize.Printable(strings.Join(c.Asks, " and ")))
	}

	text := strings.Join(parts, ", ")
	if c.NotObserved {
		text += "; not covered, because this shows no activity"
	}
	return text
}

// NeverServed reports whether the container publishes ports, and no server was behind any of them.
func (c Container) NeverServed() bool {
	present := func(p Port) bool { return !p.Answer.Absent() }
	return len(c.Ports) > 0 && !slices.ContainsFunc(c.Ports, present)
}

// NotObserved returns the services of which no container has shown a sign of work.
func (r *Record) NotObserved() []string {
	return slices.DeleteFunc(r.Services(), func(service string) bool {
		return slices.ContainsFunc(r.Of(service), func(c Container) bool { return !c.NotObserved })
	})
}

// Observed reports whether the lab can tell when these containers work. Only then does a fault at them get a time of recovery.
func (r *Record) Observed(names []string) bool {
	return !slices.ContainsFunc(r.Containers, func(c Container) bool { return c.NotObserved && slices.Contains(names, c.Name) })
}

// DataChecked says what a PASS shows about the data, and names the services for which "works as before" means little.
func (r *Record) DataChecked() string {
	return strings.Join(append([]string{r.invariantsHeld()}, r.Reservations()...), "; ")
}

// Reservations returns what the lab could not see, or what did not work even without faults.
func (r *Record) Reservations() (parts []string) {
	if len(r.Invariants) > 0 && len(r.Load) == 0 {
		parts = append(parts, "there was no load")
	}
	if unobserved := r.NotObserved(); len(unobserved) > 0 {
		parts = append(parts, "not covered (no activity): "+humanize.List(unobserved))
	}
	if r.Baseline != nil && len(r.Jobs) > 0 {
		parts = append(parts, "treated as jobs, because they exited without a fault: "+humanize.List(r.Jobs))
	}
	if r.Untapped != "" {
		parts = append(parts, "messages between services were not visible: "+r.Untapped)
	}
	if len(r.Blind) > 0 {
		parts = append(parts, "the lab could not read all messages, and may miss a dead consumer, on "+strings.Join(r.Blind, ", "))
	}
	for _, c := range r.Containers {
		parts = append(parts, c.reservations()...)
	}
	return parts
}

// reservations returns what did not work even without faults.
func (c Container) reservations() (texts []string) {
	if c.NeverHealthy != "" {
		texts = append(texts, fmt.Sprintf("even before the faults, %s %s", c.Name, humanize.Printable(c.NeverHealthy)))
	}
	if c.Life > 0 {
		texts = append(texts, fmt.Sprintf("even without faults, %s restarts after %v", c.Name, humanize.Duration(c.Life)))
	}
	if c.UsualError.Count > 0 {
		texts = append(texts, c.UsualErrorText())
	}
	if c.UnderLoad != "" {
		texts = append(texts, c.Doubt())
	}

	for _, port := range c.Unopened {
		texts = append(texts, fmt.Sprintf("%s never opened its exposed port %d (--start-within waits longer)", c.Name, port))
	}
	for _, port := range c.Ports {
		switch {
		case port.Answer.Absent():
			texts = append(texts, c.Unserved(port))
		case !port.Answer.ShowsWork():
			texts = append(texts, fmt.Sprintf("port %d of %s only %s (--probe %s=/PATH sets another path)",
				port.Number, c.Name, port.Says(), c.Service))
		}
	}
	return texts
}

// Unserved describes a port behind which the lab has never found a server.
func (c Container) Unserved(port Port) string {
	return fmt.Sprintf("%s did not serve even before the faults: port %d %s (--start-within waits longer; --probe %s:%d=%s skips it)",
		c.Name, port.Number, port.Says(), c.Service, port.Number, Unasked)
}

// UsualErrorText describes the field UsualError.
func (c Container) UsualErrorText() string {
	return fmt.Sprintf("even without faults, %s keeps logging an error, which the lab treats as normal (%s: %s)",
		c.Name, humanize.Count(c.UsualError.Count, "time"), humanize.Printable(c.UsualError.Example))
}

// Doubt describes the field UnderLoad.
func (c Container) Doubt() string {
	return fmt.Sprintf("%s logged a new error until the load ended (%s)", c.Name, humanize.Printable(c.UnderLoad))
}

func (r *Record) invariantsHeld() string {
	switch {
	case r.Excused():
		return "the data checks were inconclusive"
	case len(r.Invariants) == 0:
		return WithoutInvariants(r.Compared > 0 && len(r.Troubles()) == 0)
	}
	return HeldText(len(sets.Filter(r.Invariants, Invariant.Held)), len(r.Invariants))
}

// WithoutInvariants takes the place of HeldText.
func WithoutInvariants(comparesWork bool) string {
	if comparesWork {
		return "data was checked only for lost writes and duplicate inserts and increments"
	}
	return "no data was checked"
}
