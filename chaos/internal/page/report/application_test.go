package report

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/linearizability"
)

// violatedApplication returns a run whose commands, logs and invariant have this text.
func violatedApplication(text string) (r Run) {
	r.Verdict, r.Nodes, r.Options = verdict.Fail, []string{"api"}, map[string]any{"at_leader": 0}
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
	r.Checks = []verdict.Check{{Name: "charged once", Verdict: verdict.Fail, Reason: text}}
	return r
}

func pageOfApplication(t *testing.T, r Run) string {
	t.Helper()
	var page strings.Builder
	if err := r.HTML(&page); err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?s)<style>.*?</style>|<script>.*?</script>`).ReplaceAllString(page.String(), "")
}

func TestThePageOfAnApplicationTellsItsViolationWithoutWordsOfRaft(t *testing.T) {
	page := pageOfApplication(t, violatedApplication("4711"))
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
	if page := pageOfApplication(t, violatedApplication("<img src=x>")); strings.Contains(page, "<img src=x") {
		t.Errorf("the page contains a tag of the application:\n%s", page)
	}
}

func TestThePageOfARunNamesAndDrawsTheStepThatIsToBlame(t *testing.T) {
	strike := steps.NewStrike(steps.Step{Kind: steps.Kind{Sender: "api", Receiver: "db", Message: "COMMIT"}, Nth: 1}, steps.Late)
	usual := steps.Line{Sender: "api", Receiver: "db", Message: "COMMIT"}
	struck := steps.Line{Sender: "api", Receiver: "db", Message: "COMMIT", Note: "held back for 2s", Fault: true}

	r := violatedApplication("4711")
	r.Faults[0].Fault = application.FaultOf(strike)
	r.Application.Trials = []steps.Trial{{Number: 1, Strike: strike, Struck: 1, Lines: []steps.Line{struck}}}
	r.Application.Baseline = &application.Baseline{Steps: steps.Catalog{Requests: []steps.Request{{Lines: []steps.Line{usual}}}}}
	r.Checks[0].Reason = "if COMMIT from api to db arrives late: 4711"

	story := regexp.MustCompile(`(?s)is violated if COMMIT from api to db arrives late.</h1>.*it printed: 4711.</p>.*` +
		`With the fault.*✕ held back for 2s.*Without the fault`)
	if page := pageOfApplication(t, r); !story.MatchString(page) {
		t.Errorf("the page lacks the step in its headline, the output alone in its lead, or the diagrams:\n%s", page)
	}

	r.Application.Trials[0].Struck = 0
	if page := pageOfApplication(t, r); strings.Contains(page, "With the fault") || strings.Contains(page, "is violated if") {
		t.Errorf("the page blames a step that no request has reached:\n%s", page)
	}
}

func TestTheNameOfAViolatedInvariantNeverStandsAloneAsIfItHeld(t *testing.T) {
	r := violatedApplication("4711")
	r.Application.Invariants = append(r.Application.Invariants,
		application.Invariant{Rule: application.Rule{Name: "jobs are done"}, Output: "17"})
	r.Checks = append(r.Checks, verdict.Check{Name: "jobs are done", Verdict: verdict.Fail, Reason: "17"})

	page := pageOfApplication(t, r)
	alone := regexp.MustCompile(`<(h\d|dt)>(charged once|jobs are done)`).FindString(page)
	if alone != "" || !strings.Contains(page, "&#34;jobs are done&#34; is violated: 17") {
		t.Errorf("the page has %q, or does not say that the second invariant is violated:\n%s", alone, page)
	}
}
