package summary

import (
	"fmt"

	"raftlab/chaos/internal/humanize"
)

// Ordinary says what became of a finding from virtual time when it was repeated in real time.
type Ordinary struct {
	Tries    int    `json:"tries"` // those that reached a verdict
	Appeared bool   `json:"appeared"`
	Doubtful bool   `json:"doubtful,omitempty"` // a try has failed in the same way, but with an excuse
	Backend  string `json:"backend,omitempty"`
	Other    string `json:"other,omitempty"`   // verdict and reason of the latest try that neither passed nor showed the finding
	Problem  string `json:"problem,omitempty"` // why a try could not be executed
	Dir      string `json:"run,omitempty"`     // of the try that showed the finding, or else of the one in Other
}

const ordinaryMax = 3

// WantsTry reports whether a further try could tell more.
func (r *Ordinary) WantsTry() bool { return r.Tries < ordinaryMax && !r.Appeared && r.Problem == "" }

// Passed reports whether there was a try, and each has passed.
func (r *Ordinary) Passed() bool { return r.Tries > 0 && !r.Appeared && !r.Doubtful && r.Other == "" }

// String returns the rest of a sentence whose subject is the finding.
func (r *Ordinary) String() string {
	switch {
	case r.Appeared:
		return fmt.Sprintf("also reproduced in real time (%s backend), on attempt %d", r.Backend, r.Tries)
	case r.Doubtful:
		return fmt.Sprintf("also reproduced in real time (%s backend), but this machine or the lab may be to blame for that failure",
			r.Backend)
	case r.Tries == 0 && r.Problem != "":
		return "could not be rerun in real time: " + r.Problem
	case r.Tries == 0:
		return "was not rerun in real time, because the hunt ended first"
	}

	text := fmt.Sprintf("did not reproduce in %s in real time (%s backend), where timing varies from run to run",
		humanize.Count(r.Tries, "attempt"), r.Backend)
	if r.Other != "" {
		text += "; one attempt ended in " + r.Other
	}
	if r.Problem != "" {
		text += "; the next attempt failed to execute: " + r.Problem
	}
	return text
}
