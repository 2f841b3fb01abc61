package report

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/linearizability"
)

func pageOfApplication(t *testing.T, text string) string {
	t.Helper()
	var r Run
	r.Verdict, r.Nodes, r.Options = Fail, []string{"api"}, map[string]any{"at_leader": 0}
	r.Faults = []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.Pause, Target: "api"}, Nodes: r.Nodes, From: time.Second,
		To:       2 * time.Second,
		HealedAt: 2 * time.Second}}
	r.History.Operations = []linearizability.Operation{{ID: 1, Kind: "load", Call: 1, Return: 2,
		Result: linearizability.Result{Error: text}}}
	command := application.Command{Service: "api", Written: []string{text}}
	r.Application = &application.Record{
		Containers: []application.Container{{Name: "api", Service: "api", Errors: []application.Error{{Example: text, Count: 2}},
			Outages: []application.Span{{From: time.Second, To: 2 * time.Second, Symptom: application.Paused}}}},
		Load: []application.Command{command},
		Invariants: []application.Invariant{{Rule: application.Rule{Name: "charged once", Command: command}, Output: text,
			At:    3 * time.Second,
			Lines: []application.LogLine{{At: 1500 * time.Millisecond, Container: "api", Text: "paid " + text}}}},
	}
	r.Checks = []Check{{Name: "charged once", Verdict: Fail, Reason: text}}
	var page strings.Builder
	if err := r.HTML(&page); err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?s)<style>.*?</style>|<script>.*?</script>`).ReplaceAllString(page.String(), "")
}

func TestThePageOfAnApplicationTellsItsViolationWithoutWordsOfRaft(t *testing.T) {
	page := pageOfApplication(t, "4711")
	story := regexp.MustCompile(`(?s)<h1>The invariant &#34;charged once&#34; is violated.</h1>.*#1 pause api begins.*paid 4711.*` +
		`#1 pause api ends.*<th scope="row">api</th>`)
	if !story.MatchString(page) {
		t.Errorf("the page lacks the headline, the log lines between the faults, or the row of the service:\n%s", page)
	}
	if word := regexp.MustCompile(`(?i)\b(terms?|members?|leader|majority|nodes?)\b`).FindString(page); word != "" {
		t.Errorf("the page has the word %q", word)
	}
}

func TestCommandsOfAnApplicationAndTheirOutputStayText(t *testing.T) {
	if page := pageOfApplication(t, "<img src=x>"); strings.Contains(page, "<img src=x") {
		t.Errorf("the page contains a tag of the application:\n%s", page)
	}
}
