package crashes

import (
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/backend/egress"
)

// Destinations is UNKNOWN if a service has tried to leave the private copy, because only the user knows whether it needs that connection.
func Destinations(rec *record.Record) check.Report {
	if !rec.Blocked.IsOpen() {
		return check.Absent
	}

	c := check.Report{Looked: humanize.Count(len(rec.Blocked.Attempts), "blocked connection")}
	c.Lacks(declare.Missing{Why: "only you know whether the project needs them", Field: egress.OptionalField, Blocked: rec.Blocked})
	if rec.Blocked.NeedsContainers() {
		return c.Inconclusive(rec.Blocked.Why() + "; use containers instead of virtual time, or declare each in " + egress.OptionalField)
	}
	return c.Inconclusive(rec.Blocked.Why() + "; declare each in " + egress.OptionalField + " or " + egress.AllowedField)
}
