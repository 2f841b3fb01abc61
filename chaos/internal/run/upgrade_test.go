package run_test

import (
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/virtual"
)

// upgradedTo returns a backend whose nodes start with raftd, and get a build with a patch as their upgrade.
func upgradedTo(t *testing.T, name, patch string) virtual.Programs {
	t.Helper()
	changes, err := mutants.ParsePatch(patch)
	if err != nil {
		t.Fatal(err)
	}

	backend := patched(t, mutants.Mutant{ID: name, Patch: changes})
	backend.OldBinary = raftd(t).Binary
	return backend
}

func TestACorrectClusterPassesDuringAnUpgradeAndADowngrade(t *testing.T) {
	// Other flags of the linker give raftd another checksum, but the same behaviour.
	backend := inVirtualTime(t, "relinked", func(path string) error {
		return virtual.Build(t.Context(), path, raftdPackage, "-tags=lab", "-ldflags=-s -w")
	})
	backend.OldBinary = raftd(t).Binary

	result := judged(t, virtualTest(t, backend, `seed 1
at 500ms upgrade all mixed=100ms for 1s
at 2s upgrade follower to=old for 1s
end 4s`))
	if result.Verdict != chaos.Pass {
		t.Fatalf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	for i, want := range []string{"5 nodes restarted, 5 of them with a different build; now running the new build ", "1 node restarted, 1 of them with a different build; now running the old build "} {
		if says := result.Faults[i].Evidence.Says; !strings.HasPrefix(says, want) {
			t.Errorf("the evidence is %q, want a text that begins with %q", says, want)
		}
	}
}

// The patched build writes snapshots of version 99, which the old build cannot read. The patched build reads both versions. It does not
// tell the other nodes that its snapshots need a newer build.
const newSnapshots = `--- a/node/internal/kv/freeze.go
+++ b/node/internal/kv/freeze.go
@@ -71 +71 @@
-	b = append(b, byte(level))
+	b = append(b, 98+byte(level))
--- a/node/internal/kv/restore.go
+++ b/node/internal/kv/restore.go
@@ -117 +117 @@
-	level := format.Level(head[len(snapshotMagic)])
+	level := format.Level(head[len(snapshotMagic)] % 98)
`

func TestANodeMayRefuseADowngradeIfItLogsAReason(t *testing.T) {
	// With a short log, a slow node that still has the old build would get such a snapshot during the upgrade, and could never catch up.
	result := judged(t, virtualTest(t, upgradedTo(t, "new-snapshots", newSnapshots), `seed 1
at 500ms upgrade all mixed=100ms for 1s
at 4s upgrade follower to=old for 1s
end 6s`, "--tail-entries", "100000"))
	if result.Verdict != chaos.Pass {
		t.Fatalf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	if says := result.Faults[1].Evidence.Says; !strings.Contains(says, "refused the old build and runs the new build ") {
		t.Errorf("the evidence is %q; want that a node refused the old build", says)
	}
}
