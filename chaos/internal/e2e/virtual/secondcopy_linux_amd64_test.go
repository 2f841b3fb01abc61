package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestASecondWorkerShipsTwiceUnlessTheStoreDecides(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for name, c := range map[string]struct {
		mistake, promised string
		flags             []string
		code              int
		says              string
	}{
		"correct":       {"", "yes", inVirtualTime, verdict.ExitPass, "2 invariants held"},
		"not promised":  {"ships-twice", "no", inVirtualTime, verdict.ExitPass, `does not tolerate a second copy: the invariant "shipped once"`},
		"in containers": {"ships-twice", "yes", nil, verdict.ExitFail, "broken shipped once"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			schedule := "at 1s second-copy worker promised=" + c.promised + " for 1s\nend 3s\n"
			flags := append([]string{"--converge-within", "10s"}, c.flags...)
			got, r := e2e.RunProject(t, e2e.ExampleProject(t, c.mistake, true), schedule, flags...)

			log, _ := os.ReadFile(filepath.Join(r.Dir, "nodes", "worker-copy", "log"))
			said := strings.Join(strings.Fields(got.Stdout), " ")
			if got.Code != c.code || !strings.Contains(said, c.says) || !strings.Contains(string(log), "working on order") {
				t.Errorf("exit code %d, and the second worker has logged %.200q\n%s%s", got.Code, log, got.Stdout, got.Stderr)
			}
		})
	}
}
