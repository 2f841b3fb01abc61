package httpkv

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// This file has the lines that a trial proposes for a description.

// Line is a field of a description, by its name below http or grpc in a compose file, with its values. Without any, the field is to be deleted.
type Line struct {
	Field  string
	Values []string
}

var plainYAML = regexp.MustCompile(`^\w[\w. ]*$`)

// String returns the line in the syntax of a compose file.
func (l Line) String() string { return l.Field + ": " + control.YAMLList(l.inYAML()) }

func (l Line) inYAML() (values []string) {
	for _, value := range l.Values {
		if !plainYAML.MatchString(value) {
			value = "'" + strings.NewReplacer("'", "''", "$", "$$").Replace(value) + "'"
		}
		values = append(values, value)
	}
	return values
}

// lineWith returns a field of Replies with more items.
func (s *System) lineWith(m meaning, more ...string) Line {
	return Line{string(m), sets.Union(s.Replies.items(m), more)}
}

// Incomplete is the error of a description that lacks lines which the replies of the store have settled.
type Incomplete struct {
	Lines []Line   // each takes the place of its field
	Notes []string // what else a user should know about them

	store    *System
	evidence []string
	cause    error // if set, why the lines must go
}

func (e *Incomplete) add(field, value, evidence string) {
	e.evidence = sets.Without(sets.With(e.evidence, evidence), "")
	i := slices.IndexFunc(e.Lines, func(l Line) bool { return l.Field == field })
	if i < 0 {
		e.Lines = append(e.Lines, e.store.lineWith(meaning(field), value))
	} else {
		e.Lines[i].Values = sets.Union(e.Lines[i].Values, []string{value})
	}
}

// remove takes a declared item out of its line.
func (e *Incomplete) remove(it item) {
	i := slices.IndexFunc(e.Lines, func(l Line) bool { return l.Field == string(it.meaning) })
	if i < 0 {
		i = len(e.Lines)
		e.Lines = append(e.Lines, e.store.lineWith(it.meaning))
	}
	e.Lines[i].Values = sets.Without(e.Lines[i].Values, it.written)
}

func (e *Incomplete) orNil() error {
	if len(e.Lines) == 0 {
		return nil
	}
	return e
}

func (e *Incomplete) Error() string {
	if e.cause != nil {
		return e.cause.Error()
	}

	lack := "does not say what these replies mean: " + strings.Join(e.evidence, " · ")
	if e.store.lacksRequests() {
		lack = "has no requests"
	}
	return e.store.wrong(e.Lines[0].Field, "the description %s · run %s init, or add this under %s: %s",
		lack, ownname.Command(), e.store.protocol(), joined(e.Lines)).Error()
}
