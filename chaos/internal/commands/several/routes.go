package several

import (
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/internal/sets"
)

// unsentRoutes are the routes of raftd that no row sends, so that only the tests of package server cover them. If you add a route, send it
// from a workload of a row, or list it here. Otherwise `make chaos` names it, and a test fails.
var unsentRoutes = []string{
	"GET /", "GET /robots.txt", "GET /__pyraft/view", "GET /__pyraft/live", "GET /v1/openapi.json", // pages and documents
	"GET /livez", "GET /healthz", "GET /readyz/leader", "GET /metrics", "GET /v1/status", "GET /__pyraft/events", // for monitoring
}

// newlyUnsent returns the routes of raftd that no run has requested, and that unsentRoutes doesn't list. It returns nil unless the table
// has passed and includes the virtual part of `make chaos`, because only that part is meant to cover all routes.
func newlyUnsent(table batch.Table) []string {
	hasVirtualPart := slices.ContainsFunc(table, func(row batch.Row) bool { return row.InSuite && row.Plan.Virtual() })
	if !hasVirtualPart || table.Verdict() != chaos.Pass {
		return nil
	}
	return sets.Except(table.UnsentRoutes(), unsentRoutes)
}
