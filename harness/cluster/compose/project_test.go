package compose

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// write writes the files of a project into a new directory. Each file is a line in `files`, as NAME: CONTENT.
func write(t *testing.T, files ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, file := range files {
		name, text, _ := strings.Cut(file, ": ")
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func kvdService(names ...string) string {
	text := "version: '2.4'\nservices:\n"
	for _, name := range names {
		text += "  " + name + ": {image: none}\n"
	}
	return text
}

func TestAnOversizedDotEnvNeverReachesCompose(t *testing.T) {
	dir := write(t, "docker-compose.yml: "+kvdService("db1"), ".env: ")
	if err := os.Truncate(filepath.Join(dir, ".env"), 17<<20); err != nil {
		t.Fatal(err)
	}

	if _, err := Config(t.Context(), Options{Files: []string{dir}}); !errors.Is(err, composefile.ErrTooLarge) {
		t.Errorf("got the error %v", err)
	}
}

func TestTheProjectIsTheOneThatDockerComposeWouldRun(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	command, err := findCommand(t.Context())
	testenv.Require(t, err)
	main, override := "docker-compose.yml: "+kvdService("db1"), "docker-compose.override.yml: "+kvdService("etcd1")
	for name, c := range map[string]struct {
		files    []string
		selected string
		profiles []string
		want     string
	}{
		"a file":                         {[]string{main}, "docker-compose.yml", nil, "db1"},
		"an override file":               {[]string{main, override}, "docker-compose.yml", nil, "db1 etcd1"},
		"a directory":                    {[]string{main, override}, ".", nil, "db1 etcd1"},
		"two files, without an override": {[]string{main, override, "more.yml: " + kvdService("web")}, "docker-compose.yml more.yml", nil, "db1 web"},
		"a file beside another default":  {[]string{main, "compose.yaml: " + kvdService("other")}, "docker-compose.yml", nil, "db1"},
		"a profile": {[]string{"docker-compose.yml: " + kvdService("db1") + "  job: {image: none, profiles: [tools]}\n  web: {image: none, profiles: [other]}\n"},
			"docker-compose.yml", []string{"tools"}, "db1 job"},
		"extends": {[]string{"base.yml: " + kvdService("base"), "docker-compose.yml: version: '2.4'\nservices:\n  db1: {extends: {file: base.yml, service: base}}\n"},
			"docker-compose.yml", nil, "db1"},
		"variables in .env": {[]string{".env: IMAGE=none", "docker-compose.yml: version: '2.4'\nservices:\n  db1: {image: \"${IMAGE:?missing}\"}\n"},
			"docker-compose.yml", nil, "db1"},
		"include": {[]string{"more.yml: services: {etcd1: {image: none}}", "docker-compose.yml: include: [more.yml]\nservices: {db1: {image: none}}\n"},
			"docker-compose.yml", nil, "db1 etcd1"},
	} {
		dir := write(t, c.files...)
		o := Options{Profiles: c.profiles}
		for file := range strings.FieldsSeq(c.selected) {
			o.Files = append(o.Files, filepath.Join(dir, file))
		}
		got, err := Services(kvdtest.Deadline(t, time.Minute), o)
		if name == "include" && command.old != "" {
			if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "doesn't support newer features such as `include`") {
				t.Errorf("%s: got the error %v, want one that says that this version does not know include", name, err)
			}
			continue
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: the project has the services %v (error %v), want %s", name, got, err, c.want)
		}
	}
}

// refusal returns the error of Start for a project that it must refuse before a container runs.
func refusal(t *testing.T, dir string, o Options) error {
	t.Helper()
	o.File, o.RunID, o.AgentImage = filepath.Join(dir, "docker-compose.yml"), fmt.Sprintf("refused-%d-%d", os.Getpid(), time.Now().UnixNano()), image
	began := time.Now()
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
	if err == nil {
		err = errors.Join(errors.New("Start accepted the project"), c.Close(context.Background()))
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("the refusal took %v, want seconds", took)
	}
	return err
}

func TestAComposeProjectThatTheLabCannotTestIsRefusedAtOnceWithTheReason(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	node := "docker-compose.yml: version: '2.4'\nservices:\n  db1: {image: \"" + image + "\", command: [--listen, \"0.0.0.0:8000\", --data, /tmp], %s}\n"
	host := write(t, fmt.Sprintf(node, "network_mode: host"))
	if err := refusal(t, host, Options{Port: 8000}); !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "db1 uses the host network") {
		t.Errorf("for a node in the network of the host, Start returned %v, want this reason", err)
	}
}

// The pattern db* also matches the job db-init, which ends before the nodes are ready. The nodes have different ports.
func TestNodesCanHaveDifferentPortsAndAJobIsNoNode(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	dir := write(t, "docker-compose.yml: "+strings.ReplaceAll(`version: "2.4"
services:
  db1: {image: IMAGE, command: [--listen, "0.0.0.0:8001", --data, /tmp], expose: ["8001", "9000"], tmpfs: [/tmp]}
  db2: {image: IMAGE, command: [--listen, "0.0.0.0:8002", --primary, "db1:8001"], expose: ["8002", "9000"]}
  db-init: {image: IMAGE, command: [--help], expose: ["8000"]}
`, "IMAGE", image))
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), Options{File: filepath.Join(dir, "docker-compose.yml"), Nodes: []string{"db*"},
		Port: 8000, Ports: map[string]int{"db1": 8001, "db2": 8002}, RunID: fmt.Sprintf("ports-%d", os.Getpid()), AgentImage: image})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if names := control.Names(c); fmt.Sprint(names) != "[db1 db2]" {
		t.Errorf("the nodes are %v, want db1 and db2 without the job", names)
	}
	if code, body := kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 5*time.Second); code != 200 {
		t.Errorf("a put through db2 returned status %d, want 200: %s", code, body)
	}
}

func TestACommandThatHangsIsNotMissingAndTheErrorNamesTheLimit(t *testing.T) {
	dir := write(t, "docker-compose.yml: "+kvdService("db1"))
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\nexec sleep 600\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	defer func(limit time.Duration) { resolveTimeout = limit }(resolveTimeout)
	resolveTimeout = 20 * time.Millisecond
	if _, err := Config(t.Context(), Options{File: dir}); err == nil || errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "within 20ms") {
		t.Errorf("Config returned %v, want an error that names the limit", err)
	}
}
