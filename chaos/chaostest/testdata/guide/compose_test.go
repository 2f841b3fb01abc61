package guide

import (
	"testing"

	"raftlab/chaos/composetest"
)

// This test is only compiled. Those of package composetest run a project.

func TestTheStoreSurvivesAPartition(t *testing.T) {
	composetest.Run(t, composetest.Test{Project: "..", Scenario: "partition-leader"})
}
