package report

import (
	"encoding/base64"
	"html/template"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/linearizability/judge"
)

// Contradiction is a drawing of the transactions that made a check fail.
type Contradiction struct {
	Text  string
	Image template.URL
}

// Contradictions returns the drawing of the anomaly that made the run fail.
func (r Run) Contradictions() (drawn []Contradiction) {
	if cause := r.anomaly(); cause != nil {
		drawn = append(drawn, Contradiction{cause.Text, embedded([][]byte{[]byte(cause.SVG)})[0]})
	}
	return drawn
}

// anomaly returns the anomaly of transactions that made the first check fail, or nil.
func (r Run) anomaly() *judge.Cause {
	if len(r.Checks) == 0 || r.Checks[0].Verdict != verdict.Fail {
		return nil
	}
	return r.Cause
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
