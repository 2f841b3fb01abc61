package chaos

import (
	"os/exec"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// A project that tests its own store with the packages of raftlab must not depend on etcd or on raftd. Only chaostest, which starts a system
// with an image in containers, may depend on a Docker client.
func TestLibraryPackagesDoNotDependOnDockerEtcdOrRaftd(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("go"); err != nil {
		t.Fatal(err)
	}
	for _, pkg := range []string{"raftlab/chaos/chaostest", "raftlab/harness/systems/httpkv", "raftlab/harness/cluster/process", "raftlab/harness/systems/etcd", "raftlab/linearizability"} {
		said, err := exec.Command("go", "list", "-deps", pkg).Output()
		if err != nil {
			t.Fatalf("go list -deps %s: %v", pkg, err)
		}
		deps := strings.Fields(string(said))
		if len(deps) < 50 {
			t.Fatalf("for %s, go list printed only %d packages, want at least 50: %v", pkg, len(deps), deps)
		}

		forbidden := []string{"raftlab/node", "raftlab/raft", "go.etcd.io", "google.golang.org/grpc"}
		if pkg != "raftlab/chaos/chaostest" {
			forbidden = append(forbidden, "raftlab/harness/cluster/docker", "github.com/moby", "github.com/docker", "github.com/testcontainers")
		}
		for _, dep := range deps {
			for _, not := range forbidden {
				if dep == not || strings.HasPrefix(dep, not+"/") {
					t.Errorf("%s depends on %s", pkg, dep)
				}
			}
		}
	}
}
