package application

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/steps"
	"raftlab/chaos/schedule"
)

// Group is some faults of a schedule, after which the lab waits for a recovery. A fault at a step is always a group of its own, although
// several may share one wait.
type Group struct {
	Target      string // a service, a link such as "api → db", or a step; empty if the faults hit several
	Link        bool
	AtStep      bool
	Name        string // such as "pause, kill"
	First, Last int    // numbers of its faults
}

// String returns a name that is the same in each hunt, such as "kill at db".
func (g Group) String() string {
	if g.Target == "" {
		return "faults at several services"
	}
	return g.Name + " at " + g.Target
}

// Has reports whether a fault belongs to the group.
func (g Group) Has(number int) bool { return g.First <= number && number <= g.Last }

// Long is the length of a fault that outlasts the usual timeouts of 30 and 60 s.
const Long = steps.Long

// Together is the gap below which a run does not wait for a recovery between two faults.
const Together = 500 * time.Millisecond

const arrow = " → "

func (l Link) String() string { return l.Client + arrow + l.Server }

// Groups divides a schedule whose faults begin at fixed times.
func (r *Record) Groups(events []schedule.Event) (groups []Group) {
	var end time.Duration
	for i, e := range events {
		besideStep := i > 0 && (e.Fault.Kind == fault.AtStep || events[i-1].Fault.Kind == fault.AtStep)
		if i == 0 || besideStep || e.When.Time >= end+Together {
			groups = append(groups, Group{First: i + 1})
		}
		groups[len(groups)-1].Last = i + 1
		end = max(end, e.When.Time+e.For)
	}

	for i := range groups {
		g := &groups[i]
		if strike, atStep := StrikeOf(events[g.First-1].Fault); atStep {
			g.AtStep = true
			g.Name = strike.Label()
			g.Target = targetOf(strike)
			continue
		}
		g.Target, g.Name = r.describe(events[g.First-1 : g.Last])
		g.Link = strings.Contains(g.Target, arrow)
	}
	return groups
}

func targetOf(strike steps.Strike) string {
	if strike.Sweeps() {
		return strings.TrimSuffix("all steps of "+strike.Request, " of ")
	}
	return strike.Step.String()
}

func (r *Record) describe(events []schedule.Event) (target, name string) {
	server := r.serviceOf(events[0].Fault.Target)
	if server == "" && len(events) == 1 { // such as `crash all`
		return string(events[0].Fault.Target), nameOf(events[0])
	}

	target = server
	var names []string
	for _, e := range events {
		hit := r.serviceOf(e.Fault.Target)
		switch from := e.Fault.Params["from"]; {
		case hit != server && slices.Contains(r.Links, Link{Client: hit, Server: server}):
			target, names = Link{Client: hit, Server: server}.String(), append(names, nameOf(e)+" client")
		case hit != server || hit == "":
			return "", ""
		case from != "":
			target, names = Link{Client: r.serviceOf(fault.Target(from)), Server: server}.String(), append(names, nameOf(e))
		default:
			names = append(names, nameOf(e))
		}
	}
	if len(names) > 1 && len(slices.Compact(slices.Clone(names))) == 1 {
		return target, names[0] + " often"
	}
	return target, strings.Join(slices.Compact(names), ", ")
}

func nameOf(e schedule.Event) string {
	name := string(e.Fault.Kind)
	switch {
	case e.Fault.Kind == fault.Crash && e.Fault.Word("signal") == "TERM":
		name = "stop"
	case e.Fault.Kind == fault.Crash:
		name = "kill"
	case e.Fault.Kind == fault.Partition:
		name = "cut"
	}
	// A connection is reset only once. A long reset merely waits longer for its use.
	if e.For >= time.Minute && e.Fault.Kind != fault.Reset {
		return "long " + name
	}
	return name
}

// serviceOf returns the service to which all containers in a target belong, or an empty string.
func (r *Record) serviceOf(target fault.Target) (service string) {
	for _, name := range target.Names() {
		i := slices.IndexFunc(r.Containers, func(c Container) bool {
			match, _ := path.Match(name, c.Name) // an invalid pattern matches nothing
			return match
		})
		if i < 0 || service != "" && r.Containers[i].Service != service {
			return ""
		}
		service = r.Containers[i].Service
	}
	return service
}

// LinksText lists the links.
func (r *Record) LinksText() string {
	var texts []string
	for _, l := range r.Links {
		texts = append(texts, l.String())
	}
	return cmp.Or(strings.Join(texts, ", "), "none seen")
}

// Begun returns the schedule without the faults that have not begun. It repeats the run of an application better than the measured times
// do, because the lab waits for a recovery unless two faults are planned less than Together apart.
func Begun(planned schedule.Schedule, faults []fault.Record) schedule.Schedule {
	last := 0
	for _, f := range faults {
		last = max(last, f.Number)
	}
	if last > 0 && last < len(planned.Events) {
		quiet := planned.Quiet()
		planned.Events, planned.End = planned.Events[:last], 0
		for _, e := range planned.Events {
			planned.End = max(planned.End, e.When.Time+e.For+quiet)
		}
	}
	return planned
}
