package compose

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/harness/kvdtest"
)

// clusterCopy returns the copy of a cluster in dir, whose nodes are db*.
func clusterCopy(t *testing.T, dir, text string) (*types.Project, error) {
	t.Helper()
	p := newCopy(load(t, filepath.Join(dir, "compose.yaml"), text), Options{Nodes: []string{"db*"}})
	p.dir = t.TempDir()
	p.local = true
	rewritten, err := p.fileFor(text)
	if err != nil {
		return nil, err
	}
	return load(t, filepath.Join(p.dir, "compose.yaml"), string(rewritten)), nil
}

func TestTheCopyOfAClusterSharesNothingWritableWithTheMachine(t *testing.T) {
	t.Parallel()
	dir := write(t, "store.db: mine")
	err := errors.Join(os.Mkdir(filepath.Join(dir, "pipes"), 0o755), syscall.Mkfifo(filepath.Join(dir, "pipes", "orders"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	copied, err := clusterCopy(t, dir, `
services:
  db:
    image: db
    pid: host
    ipc: host
    volumes: ["./store.db:/store.db", "./data:/data", "./pipes:/pipes:ro", "old:/old", "named:/named", "bound:/bound"]
volumes:
  old: {external: true}
  named: {name: mine}
  bound: {driver_opts: {type: none, o: bind, device: `+dir+`}}
networks:
  default: {name: shared, external: true}
`)
	if err != nil {
		t.Fatal(err)
	}

	db := copied.Services["db"]
	for _, m := range db.Volumes {
		if strings.HasPrefix(m.Source, dir) {
			t.Errorf("the copy mounts %s", m.Source)
		}
	}
	for name, volume := range copied.Volumes {
		if !strings.HasPrefix(volume.Name, anyCopy) || len(volume.DriverOpts) > 0 {
			t.Errorf("the volume %s of the copy is %+v", name, volume)
		}
	}
	if db.Pid != "" || db.Ipc != "" || copied.Networks["default"].Name == "shared" {
		t.Errorf("the copy has pid %q, ipc %q and the networks %v", db.Pid, db.Ipc, copied.Networks)
	}
}

func TestAClusterKeepsAnExternalVolumeThatItOnlyReads(t *testing.T) {
	t.Parallel()
	copied, err := clusterCopy(t, t.TempDir(), "services: {db: {image: db, volumes: ['certs:/certs:ro']}}\nvolumes: {certs: {external: true}}")
	if err != nil || !copied.Volumes["certs"].External {
		t.Errorf("got %v and the error %v", copied, err)
	}
}

func TestANodeThatReachesOutIsRefusedAndNotLeftOut(t *testing.T) {
	t.Parallel()
	_, err := clusterCopy(t, t.TempDir(), "services: {db1: {image: db}, db2: {image: db, network_mode: host}}")
	if err == nil || !strings.Contains(err.Error(), "db2 uses the host network") {
		t.Errorf("got %v", err)
	}
}

func TestAFileSelectsACopyAlthoughItsProjectRuns(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	log := filepath.Join(filepath.Dir(file), "conf", "log")
	text := strings.NewReplacer("IMAGE", image, "depends_on:", "container_name: "+unique("late")+", depends_on:").Replace(ordered)
	err := errors.Join(os.Mkdir(filepath.Dir(log), 0o755), os.WriteFile(log, []byte(mine), 0o666), os.WriteFile(file, []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	up(t, file)

	c := startWith(t, Options{File: file, Port: 8000})
	if code, body := kvdtest.Call(t, c, "late", "PUT", "/k", "v", time.Minute); code != 200 {
		t.Fatalf("a put returned %d: %s", code, body)
	}

	after, err := os.ReadFile(log)
	if c.Project() == projectOf(file) || string(after) != mine {
		t.Errorf("the lab tests the project %s, and the user's file contains %q (%v)", c.Project(), after, err)
	}
}
