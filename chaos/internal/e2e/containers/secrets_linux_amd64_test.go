package containers

import (
	"crypto/rand"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

// chatterbox prints all that it knows, in colour. Without an argument it is a server, which logs this as an error.
const chatterbox = `package main

import (
	"fmt"
	"os"
	"time"
)

func main() {
	secret, _ := os.ReadFile("/run/secrets/login")
	for {
		fmt.Printf("\x1b[31merror\x1b[0m 4711: %s %s %s\n", os.Args[1:], secret, os.Environ())
		if len(os.Args) > 1 {
			return
		}
		time.Sleep(time.Second)
	}
}
`

// chatterboxProject has a secret from each source. All of them contain the word hushed.
var chatterboxProject = map[string]string{
	"main.go":  chatterbox,
	".env":     "DB_PASSWORD='hushed$in<dotenv>'\n",
	"api.env":  "API_KEY=hushed-in-env-file\n",
	"login":    "hushed-in-secret",
	"schedule": "seed 1\nend 1s\n",
	"compose.yaml": `services:
  api:
    image: IMAGE
    env_file: api.env
    secrets: [login]
    environment: {DB_PASSWORD: $DB_PASSWORD, SECRET: hushed-in-file, BROKER: "amqp://app:hushed-in-url@broker"}
secrets:
  login: {file: login}
x-raftlab:
  clients: 1
  rate: 1
  converge-within: 1s
  load:
    api: [/chatterbox, $DB_PASSWORD]
  always:
    silent:
      api: [/chatterbox, $SHELL_TOKEN, hushed-in-file]
`,
}

func TestNoResultContainsAPlantedPassword(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)

	dir := t.TempDir()
	image := "raftlab/chatterbox:" + rand.Text()
	for name, text := range chatterboxProject {
		err := os.WriteFile(filepath.Join(dir, name), []byte(strings.Replace(text, "IMAGE", image, 1)), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}

	program := filepath.Join(dir, "chatterbox")
	build := testenv.Build(program, "main.go")
	build.Dir = dir
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	said, err := build.CombinedOutput()
	if err == nil {
		err = docker.BuildImage(t.Context(), image, "/chatterbox", map[string]string{"/chatterbox": program})
	}
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", image).Run() })

	for backend, flags := range map[string][]string{"containers": nil, "virtual": {"--backend", "virtual"}} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			if backend == "virtual" {
				testenv.Require(t, machine.CheckSupervisor())
			}

			out := t.TempDir()
			env := []string{"SHELL_TOKEN=hushed-in-shell", "XDG_CACHE_HOME=" + t.TempDir()}
			args := []string{"run", "--system", dir, "--schedule", filepath.Join(dir, "schedule"), "--out", out}
			got := e2e.InvokeIn(t, t.TempDir(), env, append(args, flags...)...)
			if got.Code != verdict.ExitFail {
				t.Fatalf("seed 1: exit code %d, want a violation:\n%s%s", got.Code, got.Stdout, got.Stderr)
			}

			results := filesBelow(t, out)
			results["the terminal"] = got.Stdout + got.Stderr
			for name, text := range results {
				if i := strings.Index(text, "hushed"); i >= 0 {
					t.Errorf("seed 1: %s contains %.40q", name, text[i:])
				}
			}

			for name, want := range map[string]string{"nodes/api/log": "API_KEY=******", "report.html": "$SHELL_TOKEN", "summary.md": "error 4711"} {
				text, _ := os.ReadFile(filepath.Join(out, "latest", name))
				if !strings.Contains(string(text), want) {
					t.Errorf("seed 1: %s lacks %q", name, want)
				}
			}
		})
	}
}

// filesBelow returns the content of each regular file, by its path.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
