package replaycmd

import (
	"context"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
)

func TestAComparisonAnswersForTheOtherSystemBeforeItTriesTheOriginal(t *testing.T) {
	for _, c := range []struct {
		old, fixed  chaos.Verdict
		untilFail   bool
		order, said string
		code        int
	}{
		{chaos.Fail, chaos.Pass, false, "fixed fixed old old", "--system fixed failed 0 of 2 tries", verdict.ExitPass},
		{chaos.Pass, chaos.Pass, false, "fixed fixed old old", "the original system never failed", verdict.ExitUnknown},
		{chaos.Fail, chaos.Fail, false, "fixed fixed old old", "--system fixed failed 2 of 2 tries", verdict.ExitFail},
		{chaos.Fail, chaos.Fail, true, "fixed", "--system fixed failed 1 of 1 try", verdict.ExitFail},
		{chaos.Fail, chaos.Unknown, false, "fixed fixed old old", "failed 0 of 2 tries, and passed 0", verdict.ExitUnknown},
		{chaos.Fail, chaos.Environment, false, "fixed fixed", "could not be run", verdict.ExitEnvironment},
	} {
		var old, fixed launch.Plan
		old.System, fixed.System = "old", "fixed"
		var said strings.Builder
		var order []string
		both := several.Tries{Stdout: &said, Count: 2, UntilFail: c.untilFail}
		both.Execute = func(_ context.Context, p *launch.Plan) (r chaos.Result, _ error) {
			order = append(order, p.System)
			r.Verdict = map[string]chaos.Verdict{"old": c.old, "fixed": c.fixed}[p.System]
			return r, nil
		}
		err := compareWith(t.Context(), both, &old, &fixed, "--system fixed")
		if got := strings.Join(order, " "); got != c.order || exit.Of(err).Code != c.code || !strings.Contains(said.String(), c.said) {
			t.Errorf("tried %s with exit code %d, want %s, %d and %q:\n%s", got, exit.Of(err).Code, c.order, c.code, c.said, &said)
		}
	}
}
