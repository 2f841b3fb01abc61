package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// BuildServiceImage builds an image whose only file is a Go program, which has the name of its folder.
func BuildServiceImage(image, folder string) error {
	temp, err := os.MkdirTemp("", "service")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	name := "/" + filepath.Base(folder)
	build := testenv.Build(temp+name, folder)
	build.Env = append(build.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	if said, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	return docker.BuildImage(context.Background(), image, name, map[string]string{name: temp + name})
}

const (
	ExampleFolder = "../../../../harness/examples/orders"
	exampleImage  = "raftlab/orders:test"
)

var buildExample = sync.OnceValue(func() error { return BuildServiceImage(exampleImage, ExampleFolder) })

// Journal is the data of the user.
const Journal = "place old-1234\n"

// ExampleProject returns the folder of a copy of the example, with or without its section x-raftlab.
func ExampleProject(t *testing.T, mistake string, section bool) string {
	t.Helper()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)
	file, err := os.ReadFile(filepath.Join(ExampleFolder, "docker-compose.yml"))
	if err := cmp.Or(err, buildExample()); err != nil {
		t.Fatal(err)
	}

	text := strings.Replace(string(file), "build: .", "image: "+exampleImage, 1)
	text = regexp.MustCompile(`(?m)^  prepare: .*\n`).ReplaceAllString(text, "")
	if !section {
		text, _, _ = strings.Cut(text, "\nx-raftlab:")
	}

	dir := t.TempDir()
	WriteFiles(t, dir, map[string]string{"docker-compose.yml": text, ".env": "MISTAKE=" + mistake, "data/journal": Journal})
	return dir
}

// RunProject executes a schedule in the application of a folder.
func RunProject(t *testing.T, dir, schedule string, flags ...string) (Output, verdict.Result) {
	t.Helper()
	WriteFiles(t, dir, map[string]string{"schedule.txt": schedule})
	args := []string{"run", "--system", dir, "--schedule", filepath.Join(dir, "schedule.txt"), "--out", filepath.Join(dir, "runs")}
	got := Invoke(t, append(args, flags...)...)

	result, err := verdict.ReadResult(filepath.Join(dir, "runs", "latest"))
	if err != nil || result.Application == nil {
		t.Fatalf("%v\n%s%s", err, got.Stdout, got.Stderr)
	}
	return got, result
}
