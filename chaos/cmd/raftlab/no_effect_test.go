package main

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/judge/verdict"
)

func TestASettingThatWouldHaveNoEffectIsRefused(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster + "x-raftlab: {client: cat}", "Dockerfile": "FROM scratch"})
	const dry = "run no-faults --dry-run "
	for line, want := range map[string]string{
		dry + "--backend virtual --node-env A=1 --node-env A=2": "two values for A",
		dry + "--backend process --leader-log won":              "no effect without a client",
		dry + "--system . --leader-log won --functions status":  "the client supports status",
		dry + "--system . --leader-log won --no-failover":       "no effect with --no-failover",
		dry + "--system . --leader-log (?P<role>won)":           "the group role has no effect",
		dry + "--system . --leader-log (":                       "missing closing )",
		"init --protocol grpc":                                  "no effect on an existing client",
		"init --protocol soap":                                  "unknown --protocol",
		"init --command .":                                      "already has an x-raftlab section",
	} {
		if got := typed(line); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
}

func TestTheLastValueOfAFlagWinsWithAWarning(t *testing.T) {
	got := typed("run no-faults --dry-run --backend process --seed 1 --seed=2")
	if got.code != verdict.ExitPass || !strings.Contains(got.stdout, "seed 2\n") || !strings.Contains(got.stderr, "warning: --seed is given twice") {
		t.Errorf("got %+v", got)
	}
}

func TestAScenarioToleratesNoOutageIfTheUserHasSetALimit(t *testing.T) {
	for _, scenario := range []string{"bridge", "one-way"} {
		for _, limit := range []string{"", "--terms-max 5", "--leader-within 3s", "--served-within 1m"} {
			got := typed("run " + scenario + " --dry-run --backend process " + limit)
			if got.code != verdict.ExitPass || strings.Contains(got.stdout, "\ntolerate ") != (limit == "") {
				t.Errorf("%s %s: got %+v", scenario, limit, got)
			}
		}
	}
}
