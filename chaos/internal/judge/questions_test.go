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
	"raftlab/internal/harness/control"
)

func withQuestion(r *record.Record) {
	r.Question = &control.Question{Why: "status 200 maybe", Unknown: []string{"'put 200 !=OK'"}}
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

func TestABlockedAttemptComesAfterAViolationButExplainsAnExit(t *testing.T) {
	const attempt = "the lab blocked a connection"
	block := func(r *record.Record) { r.Failed = record.Failures{Run: attempt, Blocked: true} }

	for name, want := range map[string]verdict.Verdict{
		"classic-local-read":    verdict.Fail,
		"exit-declared-excused": verdict.Environment,
		"exit-kill-fails":       verdict.Environment,
	} {
		got := Run(t.Context(), savedRecord(t, name, block))
		isShown := slices.ContainsFunc(got.Checks, func(c verdict.Check) bool { return c.Verdict == verdict.Environment && c.Reason == attempt })
		if got.Verdict != want || got.ExitCode != verdict.ExitCode(want) || !isShown {
			t.Errorf("%s: got %s with the exit code %d, and the attempt is shown: %t; %s", name, got.Verdict, got.ExitCode, isShown, got.Reason)
		}
	}
}
