package compose

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/kvdtest"
)

func TestAfterComposeHasFailedEachNameIsTakenBeforeTheSweep(t *testing.T) {
	file := writeProject(t)
	text := strings.ReplaceAll(`
version: "2.4"
services:
  good: {image: IMAGE, network_mode: none}
  bad: {image: IMAGE, network_mode: none, depends_on: [good], working_dir: not/absolute}
`, "IMAGE", image)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	ctx := kvdtest.Deadline(t, 3*time.Minute)
	run := unique("failed")
	_, err := Start(ctx, kvdtest.New(image, ""), Options{File: file, RunID: run, AgentImage: image})
	if err == nil || !strings.Contains(err.Error(), "not/absolute") {
		t.Fatalf("Start returned %v, want the error of the engine", err)
	}

	said, err := exec.CommandContext(ctx, "docker", "events", "--since", "1", "--until", time.Now().Format(time.RFC3339Nano),
		"--filter", "type=container", "--filter", "event=destroy", "--format", "{{.Actor.Attributes.name}}").Output()
	var removed []string
	for name := range strings.FieldsSeq(strings.ReplaceAll(string(said), "_", "-")) {
		if service, isOwn := strings.CutPrefix(name, docker.ProjectName(run)+"-"); isOwn {
			removed = append(removed, service)
		}
	}

	// If the lab spelled the names in another way than compose, it would take a second one for good.
	slices.Sort(removed)
	if want := []string{"bad-1", "good-1"}; err != nil || !slices.Equal(removed, want) {
		t.Errorf("the sweep has removed %v (error %v), want %v", removed, err, want)
	}
}
