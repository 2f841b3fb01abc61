package batch

import (
	"bytes"
	"encoding/json"
	"slices"

	"raftlab/chaos/internal/record/records"
	"raftlab/internal/sets"
)

// routes has what raftd's router has logged in a run with --lab. A route has a name such as "GET /v1/kv/{key}".
type routes struct{ registered, sent []string }

// logReadMax is far above the size of a node's log in the suite.
const logReadMax = 64 << 20

// readRoutes reads the logs of a run. The result is empty for any other system.
func readRoutes(dir string) (r routes) {
	for _, node := range records.Logged(dir) {
		log, _, _ := records.ReadLog(dir, node, logReadMax) // a check of the run reports an unreadable log
		for line := range bytes.Lines(log) {
			r.note(line)
		}
	}
	return r
}

func (r *routes) note(line []byte) {
	var logged struct {
		Msg, Route string
		Routes     []string
	}
	if !bytes.Contains(line, []byte(`"lab: `)) || json.Unmarshal(line, &logged) != nil {
		return
	}

	switch logged.Msg {
	case "lab: routes":
		r.registered = sets.Union(r.registered, logged.Routes)
	case "lab: first request":
		r.sent = sets.With(r.sent, logged.Route)
	}
}

// UnsentRoutes returns the routes of raftd that no node has served in any run of the suite, in order.
func (t Table) UnsentRoutes() []string {
	var all routes
	for _, row := range t {
		all.registered = sets.Union(all.registered, row.routes.registered)
		all.sent = sets.Union(all.sent, row.routes.sent)
	}
	return slices.Sorted(slices.Values(sets.Except(all.registered, all.sent)))
}
