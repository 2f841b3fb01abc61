package campaign

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
)

func TestACampaignRefusesFlagsThatReplaceItsScenarioOrSeeds(t *testing.T) {
	for flags, want := range map[string]string{
		"--faults partition": "--faults is not allowed after --", "--schedule x.txt": "--schedule is not allowed", "--seed 5": "--seed is not allowed",
		"--count 3": "--count is not allowed", "--dry-run": "--dry-run is not allowed", "--nodes 3 kill-all": `"kill-all" is not allowed after --`, "--nodes 3": "",
	} {
		c := options{Campaign: Campaign{Runs: 2, First: 7, Parallel: 1}, scenarios: []string{"kill-leader"}, runFlags: strings.Fields(flags)}
		requests, _, err := c.requests()
		if want != "" && (exit.Of(err).Code != verdict.ExitUsage || !strings.Contains(err.Error(), want)) {
			t.Errorf("raftlab campaign run kill-leader -- %s: got the error %v, want %q", flags, err, want)
		}
		if want == "" && (err != nil || *requests[1].TrySeed != 8 || requests[1].Plan.Nodes != 3) {
			t.Errorf("raftlab campaign run kill-leader -- %s: got %+v, %v; want seed 8 and 3 nodes", flags, requests, err)
		}
	}
}
