package main

import (
	"strings"
	"testing"

	"raftlab/chaos"
)

func TestASettingThatWouldHaveNoEffectIsRefused(t *testing.T) {
	enterFiles(t, map[string]string{"compose.yaml": exampleCluster + "x-raftlab: {client: cat}", "Dockerfile": "FROM scratch"})
	const dry = "run no-faults --dry-run "
	for line, want := range map[string]string{
		dry + "--seed 1 --seed=2": "--seed is given twice",
		"hunt . --dry-run --not-promised clocks --not-promised restarts": "--not-promised is given twice",
		dry + "--backend virtual --node-env A=1 --node-env A=2":          "two values for A",
		dry + "--backend process --leader-log won":                       "no effect without a client",
		dry + "--system . --leader-log won --functions status":           "the client has the function status",
		dry + "--system . --leader-log won --no-failover":                "no effect with --no-failover",
		dry + "--system . --leader-log (?P<role>won)":                    "the group role has no effect",
		dry + "--system . --leader-log (":                                "missing closing )",
		"init --protocol grpc":                                           "no effect on a client that exists",
		"init --protocol soap":                                           "is not known",
		"init --command .":                                               "without a compose file",
	} {
		if got := typed(line); got.code != chaos.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
}
