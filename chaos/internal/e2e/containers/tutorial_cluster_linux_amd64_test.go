package containers

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

const redisImage = "raftlab/redis:test"

// buildRedisImage builds the image of the tutorial from this machine's redis-server and its libraries, so it needs no registry.
func buildRedisImage(t *testing.T) {
	t.Helper()
	server, err := exec.LookPath("redis-server")
	testenv.Require(t, err)
	libraries, code := e2e.Shell(t, ".", "ldd "+server)
	if code != 0 {
		t.Fatal(libraries)
	}

	files := map[string][]byte{}
	for _, path := range append(regexp.MustCompile(`/\S+`).FindAllString(libraries, -1), server) {
		files["root"+path], err = os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
	}

	if err := docker.BuildFrom(t.Context(), redisImage, "FROM scratch\nCOPY root /\nWORKDIR /data\n", files); err != nil {
		t.Fatal(err)
	}
}

func TestTheClusterTutorialFindsThatRedisLosesWrites(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)
	buildRedisImage(t)

	dir := t.TempDir()
	saveProject := func(block string) {
		project := strings.TrimSuffix(strings.TrimPrefix(block, "```yaml\n"), "```")
		if strings.HasPrefix(project, "services:") {
			e2e.WriteFiles(t, dir, map[string]string{"compose.yml": strings.ReplaceAll(project, "my/redis", redisImage)})
		}
	}

	codes := e2e.FollowTutorial(t, "../../../../harness/docs/tutorials/cluster.md", dir, "", saveProject)
	if want := []int{verdict.ExitPass, verdict.ExitFail}; !slices.Equal(codes, want) {
		t.Errorf("init and the hunt exit with %v, want %v", codes, want)
	}
}
