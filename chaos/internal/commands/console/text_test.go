package console

import (
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/page/report"
	"raftlab/linearizability"
)

func TestAPageKeepsItsTextAndItsCodeOnATerminal(t *testing.T) {
	const page = "## Title\n\nSee **the**\n[guide](guide.md#top).\n\n- one\n- two\n\n```sh\n# [a](b) **c**\n```\n\n" +
		"| line | meaning |\n|---|---|\n| `db\\*` | a pattern |\n"
	const want = "TITLE\n\nSee the guide.\n\n- one\n- two\n\n    # [a](b) **c**\n\nLINE   MEANING\ndb*    a pattern\n"
	got := PlainText(page)
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestTheConsoleNamesProblemsOfTheClientProgram(t *testing.T) {
	var failed chaos.Result
	failed.Verdict = chaos.Fail
	failed.Linearizable.Keys = []linearizability.KeyReport{{Key: "k1", Verdict: linearizability.Fail,
		Explanation: &linearizability.Explanation{Pattern: linearizability.PhantomFailure}}}
	got := strings.Join(ClientProblems("./client.py", failed), "\n")
	if want := report.FailureHint; got != want {
		t.Errorf("the console names the problems %q, want %q", got, want)
	}
}
