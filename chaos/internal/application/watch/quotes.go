package watch

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file finds the log lines that a report quotes for a failure. It changes no state.

// errorBehind returns the log line that probably names the cause of a trouble: the last new error of its own container, or else one that a
// service which it needs has logged until the end of the wait. It takes the last line, because a traceback ends with the cause.
func (f fleet) errorBehind(t trouble, r recovery, zero time.Time) *application.LogLine {
	if t.Symptom == application.Complains || t.OfWork() { // its detail has the line, or the cause
		return nil
	}
	end := r.since.Add(r.took)

	var found *application.LogLine
	for _, c := range f.containers {
		line, logged := c.ownError(t, r.since, end)
		if c.name != t.Container {
			line, logged = c.log.lastErrorBetween(r.since.Add(r.took/2), end, c.log.isFamiliar)
			logged = logged && t.Symptom != application.Down && f.isBehind(c, t)
		}
		if !logged {
			continue
		}

		candidate := &application.LogLine{At: line.At.Sub(zero), Container: c.name, Text: application.Shorten(line.Text)}
		if c.name == t.Container {
			return candidate
		}
		if found == nil || candidate.At > found.At {
			found = candidate
		}
	}
	return found
}

// ownError returns the last error of a container during its trouble. A warning of each start says nothing about a process that still runs.
func (c *container) ownError(t trouble, healed, end time.Time) (containers.Line, bool) {
	from := healed
	switch t.Symptom {
	case application.Down:
		from = t.since.Add(-steady)
	case application.Disconnected, application.Stalls: // a client often logs the loss only once, during the fault
		from = t.since
	}

	started := c.state.Started.Add(c.usual.Start + steady)
	return c.log.lastErrorBetween(from, end, func(line containers.Line) bool {
		return !t.HasExited() && line.At.Before(started) && c.log.isFamiliar(line)
	})
}

// isBehind reports whether the service or the load of a trouble needs a container. Without its steps, a load may need any.
func (f fleet) isBehind(c *container, t trouble) bool {
	if t.Symptom == application.LoadFails && len(f.baseline.LoadLinks()) == 0 {
		return true
	}
	return slices.Contains(application.Dependants(f.allLinks(), c.service), t.Sufferer())
}

// cluesOf returns a pattern for the log lines that concern an invariant's output. It matches the first lines of the output, and those of their
// fields that look like ids. It is nil if the output has nothing that a search could use, such as only a small number.
func cluesOf(output string) *regexp.Regexp {
	const lines, shortest = 3, 4
	var clues []string
	all := strings.Split(output, "\n")
	for _, line := range all[:min(len(all), lines)] {
		fields := strings.FieldsFunc(line, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`|,;="'[]{}()`, r) })
		fields = slices.DeleteFunc(fields, func(field string) bool { return !strings.ContainsAny(field, "0123456789") })
		for _, clue := range append(fields, strings.TrimSpace(line)) {
			if len(clue) >= shortest {
				clues = append(clues, regexp.QuoteMeta(strings.ToValidUTF8(clue, "")))
			}
		}
	}
	if len(clues) == 0 {
		return nil
	}
	pattern, _ := regexp.Compile(`(^|[^\pL\pN])(` + strings.Join(clues, "|") + `)($|[^\pL\pN])`) // nil if it is too large
	return pattern
}

// linesAbout returns the lines of all logs that concern an invariant's output, in the order of their times.
func (o *observer) linesAbout(ctx context.Context, output string, zero time.Time) (all []application.LogLine) {
	const most = 60
	clues := cluesOf(output)
	if clues == nil {
		return nil
	}
	for _, c := range o.fleet.containers {
		_ = o.inside.Lines(ctx, c.name, time.Time{}, func(line containers.Line) { // the run reports a log that cannot be read
			if clues.MatchString(line.Text) {
				all = append(all, application.LogLine{At: line.At.Sub(zero), Container: c.name, Text: application.Shorten(line.Text)})
			}
		})
	}
	slices.SortStableFunc(all, func(a, b application.LogLine) int { return cmp.Compare(a.At, b.At) })
	return all[:min(len(all), most)]
}
