package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// usersCluster is the cluster of the README's compose file.
type usersCluster struct {
	*testing.T
	project, root string
}

// startUsersCluster lets the engine choose the ports, and stores a key of the user.
func startUsersCluster(t *testing.T) usersCluster {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}

	c := usersCluster{t, fmt.Sprint("readme", os.Getpid()), root}
	t.Cleanup(func() { c.make("down") })
	c.make("up", "IMAGE_TAGS=dev")
	c.await("the cluster has stored the user's key", func() bool { return c.ask(http.MethodPut, "n1", "/mine") != "" })
	c.awaitReady()
	return c
}

func (c usersCluster) make(args ...string) {
	cmd := exec.Command("make", args...)
	cmd.Dir = c.root
	cmd.Env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+c.project, "N1_PORT=0", "N2_PORT=0", "N3_PORT=0", "N4_PORT=0", "N5_PORT=0")
	if said, err := cmd.CombinedOutput(); err != nil {
		c.Fatalf("make %s: %v\n%s", args, err, said)
	}
}

var publishedPort = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// ask returns the body of a reply with the status 200, and otherwise nothing. A restart changes the port of a node.
func (c usersCluster) ask(method, node, path string) string {
	ports, _ := exec.Command("docker", "ps", "--format", "{{.Ports}}", "--filter", "label=com.docker.compose.project="+c.project,
		"--filter", "label=com.docker.compose.service="+node).Output()
	address := publishedPort.Find(ports)
	if address == nil {
		return ""
	}

	request, _ := http.NewRequestWithContext(c.Context(), method, fmt.Sprintf("http://%s%s", address, path), strings.NewReader("mine"))
	request.Close = true
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer reply.Body.Close()
	body, _ := io.ReadAll(reply.Body)
	if reply.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// await gives containers more time than processes need.
func (c usersCluster) await(what string, done func() bool) {
	for deadline := time.Now().Add(2 * time.Minute); !done(); <-time.After(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatalf("timed out while waiting until %s", what)
		}
	}
}

func (c usersCluster) awaitReady() {
	for _, node := range []string{"n1", "n2", "n3", "n4", "n5"} {
		c.await(node+" is ready", func() bool { return c.ask(http.MethodGet, node, "/readyz") != "" })
	}
}

// state returns the keys with their versions, and the ids of the members.
func (c usersCluster) state() string {
	c.awaitReady()
	keys, _, _ := strings.Cut(c.ask(http.MethodGet, "n1", "/v1/kv"), `"index"`)
	members := regexp.MustCompile(`"id":"\w+"`).FindAllString(c.ask(http.MethodGet, "n1", "/__pyraft/peers"), -1)
	slices.Sort(members)
	return fmt.Sprint(keys, members)
}

func TestARunChecksTheComposeClusterAndLeavesItAsItWas(t *testing.T) {
	c := startUsersCluster(t)
	before := c.state()
	if !strings.Contains(before, `"mine"`) {
		t.Fatalf("the cluster lacks the user's key: %s", before)
	}
	schedule := filepath.Join(t.TempDir(), "schedule.txt")
	if err := os.WriteFile(schedule, []byte("seed 1\nat 500ms partition leader for 3s\nat 4s kill follower for 1s\nend 6s\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{"run", "--project", c.project, "--schedule", schedule}

	got := invoke(t, nil, args...)
	intent := strings.Index(got.stdout, "plan    inject these faults")
	saysFirst := 0 <= intent && intent < strings.Index(got.stdout, "fault #1")
	if got.code != verdict.ExitPass || !saysFirst || !strings.Contains(got.stdout, "checked by porcupine") {
		t.Errorf("exit code %d, want a PASS by porcupine after the intent:\n%s%s", got.code, got.stdout, got.stderr)
	}
	if after := c.state(); after != before {
		t.Errorf("the run has changed the cluster from %s to %s", before, after)
	}

	// The keys of locks survive the deletion of their prefix, and this workload has some.
	code := interruptAt(t, "fault #1", append(args, "--workload", "trees")...)
	if after := c.state(); code != verdict.ExitInterrupted || after != before {
		t.Errorf("an interrupted run has ended with code %d, and has changed the cluster from %s to %s", code, before, after)
	}
}

// interruptAt presses Ctrl-C when raftlab prints a text, and returns its exit code.
func interruptAt(t *testing.T, text string, args ...string) int {
	cmd := exec.CommandContext(t.Context(), lab, args...)
	cmd.Dir = t.TempDir()
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}

	pressed := false // a second Ctrl-C would end the clean-up
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if !pressed && strings.Contains(lines.Text(), text) {
			pressed = cmd.Process.Signal(os.Interrupt) == nil
		}
	}
	_ = cmd.Wait()
	return cmd.ProcessState.ExitCode()
}
