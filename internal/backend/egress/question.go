package egress

import (
	"cmp"
	"slices"
	"strings"
)

// Attempt is a connection of a service that was blocked.
type Attempt struct {
	Service string `json:"service"`
	Destination
}

// Question has the attempts that no declaration settles. A run cannot pass while there is one, because its copy may not have behaved like
// the project.
type Question struct {
	Attempts []Attempt `json:"attempts"`
	Declared Access    `json:"declared"` // a section has each field only once, so the lines repeat it
	// InVirtualTime means that not even an allowed destination was reachable.
	InVirtualTime bool `json:"in_virtual_time,omitempty"`
}

// IsOpen reports whether there is anything to ask.
func (q Question) IsOpen() bool { return len(q.Attempts) > 0 }

// Join returns the question with the attempts of both, for runs of one project.
func (q Question) Join(other Question) Question {
	other.Attempts = slices.Concat(q.Attempts, other.Attempts)
	other.Attempts = slices.Compact(other.sorted())
	other.InVirtualTime = other.InVirtualTime || q.InVirtualTime
	return other
}

func (q Question) sorted() []Attempt {
	return slices.SortedFunc(slices.Values(q.Attempts), func(a, b Attempt) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Service, b.Service))
	})
}

// destinations returns each destination once.
func (q Question) destinations() (all []Destination) {
	for _, a := range q.sorted() {
		all = append(all, a.Destination)
	}
	return slices.Compact(all)
}

// Why lists the destinations, each with the services that have tried it.
func (q Question) Why() string {
	services := map[Destination][]string{}
	for _, a := range q.sorted() {
		services[a.Destination] = append(services[a.Destination], a.Service)
	}

	var list []string
	for _, to := range q.destinations() {
		list = append(list, "to "+to.String()+" from "+strings.Join(services[to], " and "))
	}
	return "the lab blocked connections that leave the private copy (" + strings.Join(list, ", ") + ")"
}

// Answer is a line of x-raftlab that settles a Question, and the case in which it is the right one.
type Answer struct{ Condition, Line string }

// NeedsContainers reports whether the project already allows each attempt, so that only virtual time has blocked it.
func (q Question) NeedsContainers() bool {
	isUndeclared := func(a Attempt) bool {
		return !slices.Contains(q.Declared.Services, a.Service) && !slices.Contains(q.Declared.OpenPorts(a.Host), a.Port)
	}
	return q.InVirtualTime && !slices.ContainsFunc(q.Attempts, isUndeclared)
}

// Answers returns the line that keeps the destinations blocked, and the one that allows them unless the project has it already.
func (q Question) Answers() []Answer {
	all := q.Declared
	all.Optional = slices.Concat(all.Optional, q.destinations())
	all.Allowed = slices.Concat(all.Allowed, q.destinations())

	if q.NeedsContainers() {
		const condition = "Virtual time cannot reach what " + AllowedField + " allows, so use containers. If the destinations can stay blocked,"
		return []Answer{{condition, all.OptionalLine()}}
	}

	allow := "To allow them,"
	if q.InVirtualTime {
		allow = "To allow them, use containers instead of virtual time, and"
	}
	return []Answer{{"If they are optional, and can stay blocked,", all.OptionalLine()}, {allow, all.AllowedLine()}}
}

func (a Answer) String() string {
	return strings.ToLower(a.Condition[:1]) + a.Condition[1:] + " add this to x-raftlab: " + a.Line
}

func (q Question) String() string {
	text := q.Why()
	for _, answer := range q.Answers() {
		text += "; " + answer.String()
	}
	return text
}
