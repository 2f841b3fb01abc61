package huntcmd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/launch"
)

func TestOnlyAFailureThatWouldBeAFindingEndsARunOfAHunt(t *testing.T) {
	knownFile := filepath.Join(t.TempDir(), "known.yml")
	err := os.WriteFile(knownFile, []byte("findings:\n- check: one leader per term\n  reason: accepted\n  entries: [random]\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	findings := t.TempDir()
	if err := os.WriteFile(filepath.Join(findings, "fixed.txt"), []byte("at 1s kill leader for 2s\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	for flag, keepsGoing := range map[string]bool{"--known=" + knownFile: true, "--not-promised=availability": true, "--not-promised=clocks": false} {
		var h options
		own := h.register()
		flags := launch.NewFlags()
		flags.Set.ParseErrorsAllowlist.UnknownFlags = true
		own.ParseErrorsAllowlist.UnknownFlags = true
		args := []string{"--system", "../../../../harness/examples/raft", "--backend", "virtual", "--findings", findings, flag}
		err := errors.Join(own.Parse(args), flags.Set.Parse(args))
		if err != nil {
			t.Fatal(err)
		}

		_, err = h.plan(*flags, own)
		if err != nil || h.request.KeepGoing != keepsGoing {
			t.Fatalf("%s: got KeepGoing %v and the error %v", flag, h.request.KeepGoing, err)
		}
		if got := h.regressions[0].plan.KeepGoing; got != keepsGoing {
			t.Errorf("%s: the regression test has KeepGoing %v", flag, got)
		}
	}
}
