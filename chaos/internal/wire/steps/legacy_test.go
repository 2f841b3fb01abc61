package steps

import (
	"encoding/json"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
)

func TestABaselineThatHasOnlyNamesKeepsItsMeaning(t *testing.T) {
	const stored = `{
		"requests": [{
			"steps": [{"sender": "api", "receiver": "(load)", "message": "201 to POST /orders", "nth": 1, "reply": true}],
			"stored": [
				{"sender": "api", "receiver": "db", "message": "INSERT INTO orders", "times": 1},
				{"sender": "api", "receiver": "redis", "message": "LPUSH jobs", "times": 1}],
			"lines": [{"sender": "db", "receiver": "api", "message": "reply to COMMIT", "reply": true}]}],
		"idle": [{"sender": "db", "receiver": "sweeper", "message": "empty reply to BEGIN; SELECT FROM orders"}]}`

	var c Catalog
	if err := json.Unmarshal([]byte(stored), &c); err != nil {
		t.Fatal(err)
	}
	r := c.Requests[0]
	for claim, holds := range map[string]bool{
		"the reply has its status": r.Steps[0].Answer == protocol.Answer{To: "POST /orders", Status: 201},
		"the insert is an effect":  r.PurposeOf(r.Stored[0]) == Effect && r.Stored[0].Action == protocol.Inserts,
		"the push queues a job":    r.PurposeOf(r.Stored[1]) == Queues,
		"the sweeper polls orders": c.Polls(r.Stored[0]),
		"the line is a reply":      r.Lines[0].Answer == protocol.Answer{To: "COMMIT", Outcome: protocol.Done},
	} {
		if !holds {
			t.Errorf("it is not so that %s: %+v", claim, c)
		}
	}
}
