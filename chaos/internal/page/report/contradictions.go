package report

import (
	"context"
	"encoding/base64"
	"html/template"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness/workload"
	"raftlab/linearizability/judge"
	"raftlab/linearizability/transactions"
)

// Contradiction is a drawing of the transactions that made a check fail.
type Contradiction struct {
	Text  string
	Image template.URL
}

// drawWithin limits the time for a drawing, because a report without it is better than a report that is late.
const drawWithin = 10 * time.Second

// Contradictions returns the drawing of the anomaly that made the run fail.
func (r Run) Contradictions() (drawn []Contradiction) {
	if cause := r.anomaly(); cause != nil {
		drawn = append(drawn, Contradiction{cause.Text, embedded([][]byte{[]byte(cause.SVG)})[0]})
	}
	return drawn
}

// anomaly returns the anomaly of transactions that made the first check fail, or nil. The check.json of an earlier release has it
// only in words, so anomaly judges such a run again. The name of the check is its level, unless that is the strictest one.
func (r Run) anomaly() *judge.Cause {
	if len(r.Checks) == 0 || r.Checks[0].Verdict != verdict.Fail {
		return nil
	}
	if r.violations.Violation != nil || len(r.History.Operations) == 0 || r.History.Operations[0].Kind != workload.Txn {
		return r.cause
	}
	var o judge.Options
	if _, err := transactions.ParseLevel(r.Checks[0].Name); err == nil {
		o.Level = r.Checks[0].Name
	} else if r.Checks[0].Name != workload.Transactions.Checkers[0].Name {
		return nil // the test has a checker of its own
	}
	ctx, cancel := context.WithTimeout(context.Background(), drawWithin)
	defer cancel()
	result, _ := judge.History(ctx, r.History, o) // after an error, the result has no cause
	return result.Cause()
}

// anomalyHeadline returns an empty string if the cause is no well-known anomaly.
func anomalyHeadline(cause *judge.Cause) string {
	if cause == nil {
		return ""
	}
	return checklist.Anomalies[cause.KnownAs]
}

// embedded returns the addresses of SVG images that the page itself contains.
func embedded(images [][]byte) (addresses []template.URL) {
	for _, image := range images {
		addresses = append(addresses, template.URL("data:image/svg+xml;base64,"+base64.StdEncoding.EncodeToString(image)))
	}
	return addresses
}
