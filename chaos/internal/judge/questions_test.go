package judge

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
)

func withQuestion(r *record.Record) {
	r.Question = &control.Question{Why: "status 200 maybe", Unknown: []string{"'put 200 !=OK'"}}
}

func withBlockedAttempt(r *record.Record) {
	r.Blocked.Attempts = []egress.Attempt{{Service: "n1", Host: "db.example", Port: 5432}}
}

func withExitOfService(r *record.Record) {
	exit := exits.Exit{Node: "proxy", At: time.Second, Code: 1, Line: "bye", Tail: []string{"no upstream", "bye"}}
	if r.Ends == nil {
		r.Ends = &exits.Record{}
	}
	r.Ends.Services = []exits.Exit{exit}
}

func TestAQuestionComesAfterAViolationAndBeforeAPass(t *testing.T) {
	for _, ask := range []func(*record.Record){withQuestion, withExitOfService} {
		for name, want := range map[string]verdict.Verdict{"exit-declared-excused": verdict.Unknown, "exit-stop-undeclared-fails": verdict.Fail} {
			got := Run(t.Context(), savedRecord(t, name, ask))
			if got.Verdict != want || got.ExitCode != verdict.ExitCode(want) || len(got.Undeclared) == 0 {
				t.Errorf("%s: got %s, which lacks %+v: %s", name, got.Verdict, got.Undeclared, got.Reason)
			}

			inHunt := got.WithoutQuestions()
			if (inHunt.Verdict == verdict.Fail) != (want == verdict.Fail) || inHunt.Verdict == verdict.Unknown || len(inHunt.Undeclared) == 0 {
				t.Errorf("%s: a hunt gets %s, and asks for %+v", name, inHunt.Verdict, inHunt.Undeclared)
			}
		}
	}
}

func TestTheExitOfAServiceIsShownAndPassesWithThePrintedLine(t *testing.T) {
	got := Run(t.Context(), savedRecord(t, "exit-declared-excused", withExitOfService))
	if shown := strings.Join(got.Lines(), "\n"); !strings.Contains(shown, "| no upstream") {
		t.Errorf("the last lines are missing in:\n%s", shown)
	}

	declared := savedRecord(t, "exit-declared-excused", func(r *record.Record) {
		withExitOfService(r)
		r.Ends.Deliberate = regexp.MustCompile(strings.Join(got.Undeclared[0].Patterns, "|"))
	})
	if again := Run(t.Context(), declared); again.Verdict != verdict.Pass {
		t.Errorf("with %s, got %s: %s", got.Undeclared[0].Line(), again.Verdict, again.Reason)
	}
}

func TestABlockedAttemptComesAfterAViolationButMayExplainAnExit(t *testing.T) {
	for name, want := range map[string]verdict.Verdict{
		"classic-local-read":    verdict.Fail,
		"exit-declared-excused": verdict.Unknown,
		"exit-kill-fails":       verdict.Unknown,
	} {
		got := Run(t.Context(), savedRecord(t, name, withBlockedAttempt))
		asks := slices.ContainsFunc(got.Undeclared, func(m declare.Missing) bool { return m.Line() == "optional-destinations: db.example:5432" })
		if got.Verdict != want || got.ExitCode != verdict.ExitCode(want) || !asks {
			t.Errorf("%s: got %s with the exit code %d, which lacks %+v; %s", name, got.Verdict, got.ExitCode, got.Undeclared, got.Reason)
		}
	}
}
