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

func TestALineToAddIsNeverWrapped(t *testing.T) {
	long := strings.Repeat("no  leader; · ", 10)
	for advice, line := range map[string]string{
		"add this under http:":   "unknown: ['put 200 " + long + "', delete 200]",
		"add this under grpc:":   "unknown: ['put OK " + long + "']",
		"add this to x-raftlab:": "harmless: 'it''s " + long + "'",
	} {
		for rest, last := range map[string]string{"": "", " · more": Indent + "more\n", "; more": Indent + "more\n"} {
			want := Indent + advice + "\n" + Indent + line + "\n" + last
			if got := Paragraph(advice + " " + line + rest); got != want {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		}
	}
}
