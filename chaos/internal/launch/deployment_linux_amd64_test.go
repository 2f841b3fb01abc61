package launch

import (
	"errors"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

const drawnRun = "default --backend virtual --nodes 3 --deployment drawn --seed 7"

func TestTheRepeatCommandNamesWhatWasDrawn(t *testing.T) {
	p := planned(t, drawnRun)
	if command := p.Invocation().Command(); !strings.Contains(command, "--deployment "+p.Deployed()) || p.Deployed() == "" {
		t.Errorf("%q lacks the deployment %q", command, p.Deployed())
	}
}

func TestAnotherSeedOfAScheduleDrawsAgain(t *testing.T) {
	p := planned(t, drawnRun+" --workload mixed")
	p.Schedule.Seed = 8
	if err := p.Redraw(); err != nil {
		t.Fatal(err)
	}

	want := planned(t, drawnRun+" --workload mixed --seed 8")
	if p.Deployed() != want.Deployed() || p.opener.mixed.String() != want.opener.mixed.String() {
		t.Errorf("got %s and %s, want %s and %s", p.Deployed(), p.opener.mixed, want.Deployed(), want.opener.mixed)
	}
}

func TestARunThatACorrectRaftdWouldFailIsRefused(t *testing.T) {
	for line, want := range map[string]string{
		"--deployment requests=1":          "needs --workload mixed",
		"--faults restore --workload lock": "needs the workload registers",
	} {
		_, err := parsed(t, "default --backend virtual "+line).Plan()
		if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestASavedRunWithTheFormerSmallLimitsKeepsThem(t *testing.T) {
	var s Settings
	err := s.Read(map[string]any{"node-args": "--lab-small-limits", "declared": ""})
	if err != nil || s.NodeArgs != "--lab-limits=sessions=40,backlog=4096" {
		t.Errorf("got %q and the error %v", s.NodeArgs, err)
	}
}
