package compose

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
)

// stores are three separate stores, each with another kind of volume. Only `lazy` does not fsync.
const stores = `
version: "2.4"
services:
  honest:
    image: IMAGE
    command: [--listen, "0.0.0.0:8000", --data, .]
    working_dir: /data
    user: "1234:1234"
    volumes: ["./mine:/data", "./docker-compose.yml:/data/settings:ro"]
    read_only: true
    cap_drop: [ALL]
    restart: always
    networks: [front, back]
    ports: ["8000"]
  lazy: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --data, /data, --lazy], volumes: ["named:/data"], init: true, networks: [back], ports: ["8000"]}
  plain: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --data, /var/db], volumes: [/var/db, /logs], networks: [back], ports: ["8000"]}
  beside: {image: IMAGE, command: [--listen, "0.0.0.0:8001", --primary, "honest:8000"], network_mode: "service:plain"}
networks: {front: {}, back: {}}
volumes: {named: {}}
`

const mine = `{"key":"old","value":"of the user","index":1}` + "\n"

func TestTheVolumesOfAComposeProjectLoseOnlyUnsyncedWrites(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	log := filepath.Join(filepath.Dir(file), "mine", "log")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(errors.Join(os.WriteFile(file, []byte(strings.ReplaceAll(stores, "IMAGE", image)), 0o644), os.Mkdir(filepath.Dir(log), 0o755), os.WriteFile(log, []byte(mine), 0o644)))
	ctx, system := kvdtest.Deadline(t, 5*time.Minute), kvdtest.New(image, "")
	c, err := Start(ctx, system, Options{File: file, Nodes: []string{"honest", "lazy", "plain"}, Disks: true, RunID: fmt.Sprintf("disks-%d", os.Getpid()), AgentImage: image})
	must(err)
	defer func() { must(c.Close(context.Background())) }()
	nodes := control.Names(c)
	for _, node := range nodes {
		if code, body := kvdtest.Call(t, c, node, "PUT", "/k", "v", time.Minute); code != 200 {
			t.Fatalf("a put at %s returned %d: %s", node, code, body)
		}
	}
	must(c.CutPower(ctx, []string{"honest", "lazy"}, control.PowerCut{Keep: "none"}))
	must(c.Kill(ctx, "plain", syscall.SIGKILL))
	if counted, err := c.DiskCounters(ctx, "plain"); err != nil || counted.Syncs == 0 {
		t.Errorf("after a kill, the counters are %+v (%v), want the fsyncs before it", counted, err)
	}
	must(control.Parallel(nodes, func(node string) error { return c.Start(ctx, node) })) // fails if the engine has started a node
	must(cluster.AwaitReady(ctx, c, system))
	for _, want := range []struct {
		node, path string
		code       int
	}{{"honest", "/k", 200}, {"honest", "/old", 200}, {"lazy", "/k", 404}, {"plain", "/k", 200}} {
		if code, body := kvdtest.Call(t, c, want.node, "GET", want.path, "", time.Minute); code != want.code {
			t.Errorf("a get of %s at %s returned %d, want %d: %s", want.path, want.node, code, want.code, body)
		}
	}
	if text, err := os.ReadFile(log); err != nil || string(text) != mine || !c.Seeded() {
		t.Errorf("the user's file contains %q (%v), and Seeded is %v; want an unchanged file, and true because of its keys", text, err, c.Seeded())
	}
}

func TestDiskFaultsAreRefusedWithWhatTheyWouldTake(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{"volumes: [/data]": {File: writeProject(t)}, "omit --project": {Project: "mine"}} {
		o.Disks, o.AgentImage = true, image
		if err := (Backend{o}).Can(t.Context(), control.SimulateDisks); !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), want) {
			t.Errorf("the answer is %v, want a refusal that contains %q", err, want)
		}
	}
}
