package chain

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/sets"
)

// This file has the grammar of a storm, which is a sequence of timed steps, as in mute:b+at=300ms+for=1s,transfer:b+at=320ms.
// A timed step can wait only for the moments call and rare. Package fault also refuses the types that wait for the cluster, such as rolling.

// Timing says when a step of a storm happens. It is zero for other steps.
type Timing struct {
	Timed  bool
	Begins time.Duration // from the beginning of the storm
	Lasts  time.Duration // zero leaves a fault to the steps after the storm

	Count int           // of Write and Read: the number of operations
	Every time.Duration // of Load: the mean time between two operations; zero lets the clients choose
}

const (
	stormMax = 10 * time.Minute
	countMax = 1000
)

// Timings explains the parameters.
var Timings = []Meaning{
	{"at", 0, "makes the action timed: it starts this long after its group of timed actions begins, and waits for nothing"},
	{"for", 0, "with at=, the fault or the load ends after this time"},
	{"count", 0, "with at=, how many operations write and read send (default 1)"},
	{"every", 0, "the mean time between two operations of load"},
}

func (s Step) timings() []Meaning {
	has := map[Word]bool{"at": s.Timed, "for": s.Lasts > 0, "count": s.Timed && Item{Write, Read}.Has(s.Does), "every": s.Every > 0}
	return sets.Filter(Timings, func(m Meaning) bool { return has[m.Word] })
}

// readParams parses the timing of a step, and leaves all other or invalid parameters in s.Params.
func (s *Step) readParams(params string) {
	if params == "" {
		return
	}

	var others []string
	for param := range strings.SplitSeq(params, "+") {
		name, value, _ := strings.Cut(param, "=")
		d, err := time.ParseDuration(value)
		isTime := err == nil && d >= 0 && d <= stormMax
		count, _ := strconv.Atoi(value)

		switch {
		case name == "at" && isTime && !s.Timed:
			s.Timed = true
			s.Begins = d
		case name == "for" && isTime && d >= time.Millisecond:
			s.Lasts = d
		case name == "every" && isTime && d >= time.Millisecond && s.Does == Load:
			s.Every = d
		case name == "count" && count > 0 && count <= countMax && Item{Write, Read}.Has(s.Does):
			s.Count = count
		default:
			others = append(others, param)
		}
	}
	s.Params = strings.Join(others, " ")
}

// String returns the step as in a plan.
func (s Step) String() string {
	text := fmt.Sprintf("%s:%s", s.Does, s.Node)
	add := func(isSet bool, format string, value any) {
		if isSet {
			text += fmt.Sprintf(format, value)
		}
	}

	add(s.At != "", "@%s", s.At)
	add(s.Nth > 0, "-%d", s.Nth)
	add(s.Params != "", "+%s", strings.ReplaceAll(s.Params, " ", "+"))
	add(s.Count > 0, "+count=%d", s.Count)
	add(s.Every > 0, "+every=%v", s.Every)
	add(s.Timed, "+at=%v", s.Begins)
	add(s.Lasts > 0, "+for=%v", s.Lasts)
	return text
}

// Item returns the step as a part of a plan.
func (s Step) Item() Item { return Item{Word(s.String())} }

// timingValues says what each parameter accepts.
var timingValues = map[string]string{
	"at":    "a time from 0s to 10m, and only one",
	"for":   "a time from 1ms to 10m",
	"every": "the action load, and a time from 1ms to 10m",
	"count": "the action write or read, and a number from 1 to 1000",
}

func (s Step) checkTiming() error {
	for param := range strings.FieldsSeq(s.Params) {
		name, _, _ := strings.Cut(param, "=")
		if accepted, isOfTiming := timingValues[name]; isOfTiming {
			return fmt.Errorf("%s is not possible: %s needs %s", param, name, accepted)
		}
	}

	needsTime := s.Timing != Timing{} || s.Does == Load
	switch {
	case !s.Timed && needsTime:
		return errors.New("this action must be timed, so it needs a start time, such as +at=0s")
	case !s.Timed:
		return nil
	case !s.NamesType() && !timedAtOnce.Has(s.Does) && !timedLasting.Has(s.Does):
		return fmt.Errorf("%s cannot have a time; only fault types can, and %v", s.Does, slices.Concat(timedLasting, timedAtOnce))
	case s.Params != "" && !s.NamesType():
		return fmt.Errorf("%s is unknown; in a timed action, use at, for, count or every", s.Params)
	case s.At == s.Node && cutWords.Has(s.Does):
		return errors.New("a link needs two different nodes")
	case s.Lasts > 0 && timedAtOnce.Has(s.Does):
		return fmt.Errorf("%s is instantaneous, so it cannot have for=", s.Does)
	case s.Lasts == 0 && s.Does == Load:
		return errors.New("load needs a duration, such as +for=2s")
	case s.Nth > 0 && !timedCalls.Has(s.At):
		return fmt.Errorf("a timed action cannot wait for the moment %s; use one of %v", s.At, timedCalls)
	}
	return nil
}

// checkOrder requires the steps of each storm to be sorted by time.
func (p Plan) checkOrder() error {
	var previous Step
	for _, item := range p {
		step, _ := item.Step()
		if step.Timed && step.Begins < previous.Begins {
			return fmt.Errorf("plan item %q is earlier than the one before it; sort timed actions by time", item[0])
		}
		previous = step
	}
	return nil
}

// HasStorm reports whether a step is timed.
func (p Plan) HasStorm() bool {
	return len(p.StormStarts()) > 0
}

// leadingStorm returns the timed steps with which the plan begins.
func (p Plan) leadingStorm() (steps []Step) {
	for n := 0; n < len(p) && p.action(n).Timed; n++ {
		steps = append(steps, p.action(n))
	}
	return steps
}
