package containers

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

const topDirectory = "../../../.."

// This test is not parallel: five nodes with health checks and simulated disks take most of two cores.
func TestACopyOfTheComposeClusterGetsChurnAndDiskFaults(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))

	dir := t.TempDir()
	e2e.WriteFiles(t, dir, map[string]string{"churn.txt": "at 1s replace leader for 1s\nwhen heal wipe follower for 1s\nwhen heal power-cut all for 1s\nend 9s"})

	output, _ := e2e.Shell(t, topDirectory, fmt.Sprintf("raftlab run . --rate 30 --schedule %s/churn.txt --out %[1]s", dir))
	t.Log(output)
	effects.Want(t, filepath.Join(dir, "latest"))
	if !strings.Contains(output, "raftd from the working tree") {
		t.Error("the header does not name the build")
	}
}

// runningCluster is a user's compose project with three raftd nodes, which require a token.
type runningCluster struct {
	t         *testing.T
	name, dir string
}

const tokenCluster = `
x-node: &node
  image: %s
  entrypoint: [/raftd, --listen, ":8000", --data, /data, --token-file, /token, --bootstrap, --join, "n1:8000,n2:8000,n3:8000"]
  ports: ["127.0.0.1::8000"]
services:
  n1: {<<: *node, command: [--advertise, "n1:8000"], volumes: [./token:/token, n1:/data]}
  n2: {<<: *node, command: [--advertise, "n2:8000"], volumes: [./token:/token, n2:/data]}
  n3: {<<: *node, command: [--advertise, "n3:8000"], volumes: [./token:/token, n3:/data]}
volumes: {n1: {}, n2: {}, n3: {}}
`

func startRunningCluster(t *testing.T) runningCluster {
	t.Helper()
	testenv.Require(t, docker.Available(t.Context()))
	image, err := docker.RaftdImage(t.Context(), ".")
	if err != nil {
		t.Fatal(err)
	}

	c := runningCluster{t, "raftlab-test-" + strings.ToLower(rand.Text()[:8]), t.TempDir()}
	e2e.WriteFiles(t, c.dir, map[string]string{"docker-compose.yml": fmt.Sprintf(tokenCluster, image), "token": "a-token-for-this-test"})
	t.Cleanup(func() { c.compose("down -v --remove-orphans") })
	c.compose("up -d")
	c.compose("exec -T n1 /raftd put mine kept --token-file /token --timeout 1m")
	return c
}

func (c runningCluster) compose(args string) string {
	c.t.Helper()
	const script = `if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi`
	command := exec.Command("sh", append([]string{"-c", script, "sh", "-p", c.name}, strings.Fields(args)...)...)
	command.Dir = c.dir

	said, err := command.CombinedOutput()
	if err != nil {
		c.t.Fatalf("docker compose %s: %v: %s", args, err, said)
	}
	return string(said)
}

// voters returns the address and the id of each voter.
func (c runningCluster) voters() (all []string) {
	c.t.Helper()
	listed := c.compose("exec -T n1 /raftd members --token-file /token")
	for _, match := range regexp.MustCompile(`(\w+:8000) +(\w+) +(voter|leader)`).FindAllStringSubmatch(listed, -1) {
		all = append(all, match[1]+" "+match[2])
	}
	slices.Sort(all)
	return all
}

func (c runningCluster) lab(args string) (output string, code int) {
	c.t.Helper()
	output, code = e2e.Shell(c.t, ".", fmt.Sprintf("raftlab %s --project %s --token-file %[3]s/token --out %[3]s/runs", args, c.name, c.dir))
	c.t.Logf("raftlab %s: exit code %d\n%s", args, code, output)
	return output, code
}

func TestChurnInARunningClusterLeavesItsMembersAndData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startRunningCluster(t)

	e2e.WriteFiles(t, c.dir, map[string]string{"churn.txt": "at 1s replace leader for 1s"})
	c.lab("run --rate 30 --schedule " + filepath.Join(c.dir, "churn.txt"))
	effects.Want(t, filepath.Join(c.dir, "runs", "latest"))
	before := c.voters()

	for _, step := range []struct {
		fault        string
		code, voters int
	}{{"add", 0, 4}, {"add", 0, 5}, {"add", 3, 5}, {"remove n3", 64, 5}, {"remove lab1", 0, 4}} {
		_, code := c.lab("fault " + step.fault)
		voters := c.voters()
		if code != step.code || len(voters) != step.voters {
			t.Errorf("after fault %s, the exit code is %d, and the voters are %q; want %+v", step.fault, code, voters, step)
		}
	}

	// The same sweep follows a killed run.
	_, err := docker.Sweep(t.Context(), "by-hand-"+c.name)
	after := c.voters()
	if err != nil || len(after) != 3 || !slices.Equal(after, before) {
		t.Errorf("the voters were %q, and are now %q (error: %v)", before, after, err)
	}
	if value := c.compose("exec -T n3 /raftd get mine --token-file /token"); !strings.Contains(value, "kept") {
		t.Errorf("the user's key has the value %q", value)
	}
}

func TestAHealSaysThatTheAddedMemberHasLeft(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startRunningCluster(t)
	c.lab("fault add")

	said, _ := c.lab("fault heal")

	if !strings.Contains(said, "lab1 left the cluster; its nodes are n1 n2 n3") {
		t.Errorf("fault heal says:\n%s", said)
	}
}

func TestAHealBringsBackTheNodesOfAKilledRun(t *testing.T) {
	testenv.Long(t) // not in parallel, because any other run heals these nodes too
	c := startRunningCluster(t)
	e2e.WriteFiles(t, c.dir, map[string]string{"faults.txt": "at 1s pause n2 for 200s\nat 2s kill n3 for 200s"})

	const script = `states() { docker ps -a --filter label=com.docker.compose.project=%[1]s --format '{{.State}}' | sort | xargs; }
		raftlab run --project %[1]s --token-file %[2]s/token --out %[2]s/runs --rate 10 --schedule %[2]s/faults.txt &
		until [ "$(states)" = "exited paused running" ]; do kill -0 $! || exit 1; sleep 0.2; done
		kill -9 $!; wait $!
		raftlab fault heal --project %[1]s --token-file %[2]s/token --out %[2]s/runs && states`
	e2e.WriteFiles(t, c.dir, map[string]string{"kill.sh": fmt.Sprintf(script, c.name, c.dir)})
	said, code := e2e.Shell(t, ".", "sh "+filepath.Join(c.dir, "kill.sh"))

	if code != 0 || !strings.Contains(said, "running running running") {
		t.Errorf("exit code %d:\n%s", code, said)
	}
}

func TestAHealFailsWhileAServiceStaysPaused(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startRunningCluster(t)
	image, err := docker.RaftdImage(t.Context(), ".")
	if err != nil {
		t.Fatal(err)
	}
	beside := fmt.Sprintf("services: {beside: {image: %s, entrypoint: [/raftlab-agent, wait]}}", image)
	e2e.WriteFiles(t, c.dir, map[string]string{"docker-compose.override.yml": beside})
	c.compose("up -d beside")
	c.compose("pause beside")

	if said, code := c.lab("fault heal"); code == 0 || !strings.Contains(said, "still paused or killed: beside") {
		t.Errorf("exit code %d:\n%s", code, said)
	}
}

func TestAnAddedMemberLeavesEvenIfComposeHasRemovedItsContainer(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	c := startRunningCluster(t)
	c.lab("fault add")
	c.compose("down --remove-orphans")

	_, err := docker.Sweep(t.Context(), "by-hand-"+c.name)
	if err == nil || !strings.Contains(err.Error(), "lab1:8000 may still be a member") {
		t.Errorf("while the project is down, a sweep has the error %v", err)
	}

	c.compose("up -d")
	c.compose("exec -T n1 /raftd put mine again --token-file /token --timeout 1m")
	_, code := c.lab("fault heal")
	voters := c.voters()
	if code != 0 || len(voters) != 3 {
		t.Errorf("fault heal has the exit code %d, and leaves the voters %q", code, voters)
	}
}
