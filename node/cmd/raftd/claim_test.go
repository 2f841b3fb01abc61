package main

import (
	"testing"

	"raftlab/internal/testenv"
)

const claimed = "has a member at its address"

// The second start is that of a service manager, and finds the directory of the first.
func TestAFirstNodeWithoutItsDataDoesNotServeBesideItsCluster(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].put("k", "v")
	nodes[0].stop()

	empty := t.TempDir()
	launch(t, nodes[0].address, empty).awaitFailure(claimed)
	launch(t, nodes[0].address, empty).awaitFailure(claimed)

	start(t, nodes[0].address, nodes[0].data).expect("k", "v")
}

func TestALoneFounderStopsWhenItsOldClusterReturns(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 2)
	nodes[0].kill()
	nodes[1].kill()
	lone := start(t, nodes[0].address, t.TempDir())

	launch(t, nodes[1].address, nodes[1].data)
	lone.awaitFailure(claimed)
}

// A new shell has another working directory, and lacks RAFTD_TOKEN too.
func TestAFirstNodeWithoutItsDataAndItsTokenDoesNotServeBesideItsCluster(t *testing.T) {
	t.Parallel()
	first := start(t, "", t.TempDir(), "--token", "secret")
	start(t, "", t.TempDir(), "--token", "secret", "--join", first.address)
	first.kill()

	launch(t, first.address, t.TempDir()).awaitFailure(claimed)
}

// No joining node counts as a claim, and data that had a token is served with it again.
func TestTwentyNodesWithATokenJoinALoneFounderAtOnce(t *testing.T) {
	testenv.Long(t)
	flags := []string{"--token", "secret", "--heartbeat", "250ms", "--election", "3s", "--join-timeout", "2m"}
	founder := start(t, "", t.TempDir(), flags...)
	founder.stop()
	founder = start(t, founder.address, founder.data, flags...)

	var joiners []*member
	for range 20 {
		joiners = append(joiners, launch(t, "", t.TempDir(), append(flags, "--join", founder.address)...))
	}
	for _, m := range joiners {
		m.awaitReady()
	}
	founder.ask(200, "PUT", "/k", "v", "Authorization", "Bearer secret")
}
