package crashes

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/sets"
)

// This file has one rule: what a service does only under faults needs a declaration, whatever its exit code, process or language.

// ServiceExits is UNKNOWN if a service has exited or has logged a crash, because only the user can declare whether that is intended.
func ServiceExits(rec *record.Record) check.Report {
	var reasons, patterns, containers, lastLines []string
	exited := undeclaredExits(rec)
	for _, e := range exited {
		if !slices.Contains(patterns, e.Pattern()) {
			patterns = append(patterns, e.Pattern())
			containers = sets.With(containers, e.Node)
			reasons = append(reasons, e.String())
			lastLines = append(lastLines, e.LastLines()...)
		}
	}
	logged := undeclaredCrashes(rec)
	for _, c := range logged {
		if !slices.Contains(patterns, c.Pattern()) {
			patterns = append(patterns, c.Pattern())
			containers = sets.With(containers, c.Node)
			reasons = append(reasons, c.String())
		}
	}
	if len(patterns) == 0 {
		return check.Absent
	}

	declared, hasObsolete := rec.Ends.PatternsInForce()
	if hasObsolete {
		reasons = append(reasons, `"disconnected" in the field exits no longer matches any exit, so the new line replaces yours`)
	}

	missing := declare.Missing{Why: strings.Join(reasons, "; "), Field: "exits", Patterns: append(declared, patterns...)}
	missing.Containers = containers
	looked := humanize.Count(len(exited), "exit") + " and " + humanize.Count(len(logged), "log line")
	c := check.Report{Looked: looked, Attach: func(r *verdict.Result) { r.LastLines = lastLines }}
	c.Lacks(missing)
	return c.Inconclusive(missing.Why + check.ToAccept("this is intended", missing.Line()))
}

// undeclaredExits returns the exits of services that need a declaration. It leaves out the proven crashes, because each fails a check of its
// own.
func undeclaredExits(rec *record.Record) []exits.OfService {
	var troubles []application.Trouble
	end := intervals.Always.To
	if rec.Halt != nil {
		end = rec.Halt.At
	}
	if a := rec.Application; a != nil {
		troubles = a.Troubles()
		if rec.Interrupted { // the faults after the latest recovery have no result
			end = min(end, a.LastRecovered())
		}
	}

	return sets.Filter(rec.Ends.Undeclared(), func(e exits.OfService) bool {
		hasFailed := func(t application.Trouble) bool {
			return t.Container == e.Node && t.Symptom == application.Crashes && t.Crash == e.Crash
		}
		return e.At < end && !slices.ContainsFunc(troubles, hasFailed) && !isUsualExit(rec, e.Exit)
	})
}

// isUsualExit reports whether a service exits like this without faults too: with the code 0, as a job does, or a worker that recycles itself.
func isUsualExit(rec *record.Record, e exits.Exit) bool {
	faultsBegin := firstFault(rec)
	switch {
	case e.Code != 0:
		return false
	case e.At < faultsBegin || rec.Ends.WarmUp == nil: // an older run lacks the measurements for this rule
		return true
	case logs.IsError(e.Line):
		return false
	}

	earlier := sets.Filter(rec.Ends.Services, func(other exits.Exit) bool { return other.Node == e.Node && other.At < e.At })
	if usual := baselineOf(rec, e.Node); usual.Life > 0 {
		return len(earlier) == 0 || usual.Recycles(e.At-earlier[len(earlier)-1].At)
	}
	return slices.ContainsFunc(earlier, func(other exits.Exit) bool { return other.Code == 0 && other.At < faultsBegin })
}

// undeclaredCrashes returns the first crashes of each log that need a declaration.
func undeclaredCrashes(rec *record.Record) (all []exits.LoggedCrash) {
	if rec.Ends == nil || rec.Ends.WarmUp == nil || len(rec.Faults) == 0 {
		return nil
	}

	ownExits := rec.Ends.OwnExitsOfServices()
	for _, log := range rec.NodeLogs {
		var patterns []string
		for _, crash := range crashesIn(rec, log) {
			c := exits.LoggedCrash{Crash: crash, Node: log.Node}
			pattern := c.Pattern()
			if len(patterns) == logs.KindsMax || slices.Contains(patterns, pattern) {
				continue
			}

			isDeclared := c.IsDeclaredIn(rec.Ends.Deliberate) || rec.Harmless != nil && rec.Harmless.MatchString(c.Line)
			if !isUsualCrash(rec, c) && !isDeclared && !isAtMemoryLimit(rec, c) && !slices.ContainsFunc(ownExits, c.IsPartOf) {
				patterns = append(patterns, pattern)
				all = append(all, c)
			}
		}
	}
	return all
}

// isUsualCrash reports whether a service logs this crash without faults too. A segfault is never usual: no program chooses it, and its line
// doesn't tell one bug from another.
func isUsualCrash(rec *record.Record, c exits.LoggedCrash) bool {
	if !c.MayBeChosen() {
		return false
	}
	return slices.Contains(rec.Ends.WarmUp.Crashes, c.Pattern()) || baselineOf(rec, c.Node).Phrases.HasLine(c.Line)
}

// crashesIn returns the crashes in a log for which no other check is responsible.
func crashesIn(rec *record.Record, log record.NodeLog) []panics.Crash {
	if a := rec.Application; a != nil {
		if slices.ContainsFunc(a.Containers, func(c application.Container) bool { return c.Name == log.Node && c.Outside }) {
			return nil
		}
		return panics.Crashes(log.Text)
	}

	if slices.Contains(rec.Ends.WarmUp.Services, log.Node) { // Panics fails for each report that doesn't look like a lost connection
		return sets.Filter(panics.Crashes(log.Text), func(c panics.Crash) bool { return c.Report == nil || c.Report.OfPeer })
	}

	// A node may restart its server in a script. If it has exited instead, Healed has the verdict.
	exited := rec.JudgedExits()
	return sets.Filter(panics.Deaths(log.Text), func(c panics.Crash) bool {
		mayBeOfLab := c.Signal == "SIGKILL"
		return !mayBeOfLab && !slices.ContainsFunc(exited, exits.LoggedCrash{Crash: c, Node: log.Node}.IsDeathIn)
	})
}

// isAtMemoryLimit reports whether the kernel may have killed a process at a limit that the lab has set.
func isAtMemoryLimit(rec *record.Record, c exits.LoggedCrash) bool {
	isLimit := func(cause exits.Cause) bool { return cause.Kind == exits.NoMemory && cause.Node == c.Node }
	return c.Signal == "SIGKILL" && slices.ContainsFunc(rec.Ends.Causes, isLimit)
}

// firstFault returns when the first fault began. Without one, that is the end of time.
func firstFault(rec *record.Record) time.Duration {
	first := intervals.Always.To
	for _, f := range rec.Injections() {
		first = min(first, f.From)
	}
	return first
}

// baselineOf returns what a container does without faults. It is empty beside a cluster.
func baselineOf(rec *record.Record, container string) (usual application.Usual) {
	if a := rec.Application; a != nil && a.Baseline != nil {
		usual, _ = a.Baseline.Of(container)
	}
	return usual
}
