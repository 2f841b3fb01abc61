package machines

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"raftlab/chaos/internal/launch/images"
	"raftlab/internal/virtual/machine"
)

// fromImage returns a project whose services all run one image. That has the user db, and a link from /data to /var/db.
func fromImage(t *testing.T, config images.Config, services string, files ...string) Result {
	t.Helper()
	root := t.TempDir()
	for _, err := range []error{
		os.MkdirAll(root+"/var/db", 0o700), os.Mkdir(root+"/etc", 0o700), os.Symlink("/var/db", root+"/data"),
		os.WriteFile(root+"/etc/passwd", []byte("root:x:0:0::/root:\ndb:x:70:71::/var/db:\n"), 0o600),
		os.WriteFile(root+"/etc/group", []byte("db:x:71:\nssl:x:9:db\n"), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	project := load(t, services, files...)
	o := Options{Nodes: project.ServiceNames(), Images: map[string]images.Image{}, Port: func(_, _ string) int { return 80 }}
	o.Go = func(string) (string, []string) { return "", nil }
	for _, name := range o.Nodes {
		o.Images[name] = images.Image{Root: root, Config: config}
	}
	return Read(project, o)
}

func TestAServiceGetsTheCommandTheUserAndTheVariablesOfItsImage(t *testing.T) {
	config := images.Config{Entrypoint: []string{"/start"}, Cmd: []string{"db"}, Env: []string{"A=1", "B=1"}}
	config.User, config.StopSignal = "db", "SIGINT"
	m := fromImage(t, config, "  n1: {image: x, command: other, environment: {B: 2}}").Machines[0]
	c := m.Container
	want := []any{[]string{"/start", "other"}, []string{"A=1", "B=2", "HOME=/var/db"}, uint32(70), []uint32{9, 71}, syscall.SIGINT}
	if diff := cmp.Diff(want, []any{m.Args, m.Env, c.UID, c.Groups, c.StopSignal}); diff != "" {
		t.Error(diff)
	}
}

func TestAJobIsMarkedAndHasAMachineForItsInvariant(t *testing.T) {
	t.Parallel()
	project := load(t, "  api: {image: x}\n  migrate: {image: x, restart: 'no'}")
	o := Options{Nodes: project.ServiceNames(), Application: true, Executes: []string{"migrate"}}
	o.Go = func(string) (string, []string) { return "", nil }

	r := Read(project, o)
	if api, job := r.Machines[0], r.Machines[1]; api.Once || !job.Once {
		t.Errorf("Once is %v for the service, and %v for the job", api.Once, job.Once)
	}
	if _, found := r.Twins["migrate"]; !found {
		t.Error("the job has no twin")
	}
}

func TestTheHealthCheckOfAServiceChangesThatOfItsImage(t *testing.T) {
	config := images.Config{Cmd: []string{"db"}, Healthcheck: &images.Healthcheck{Test: []string{"CMD-SHELL", "ping"}, Retries: 9}}
	r := fromImage(t, config, "  n1: {image: x, healthcheck: {interval: 2s}}\n  n2: {image: x, healthcheck: {disable: true}}")
	want := []*machine.Health{
		{Args: []string{"/bin/sh", "-c", "ping"}, Interval: 2 * time.Second, Timeout: 30 * time.Second,
			StartInterval: 5 * time.Second, Retries: 9},
		nil,
	}
	if diff := cmp.Diff(want, []*machine.Health{r.Machines[0].Health(), r.Machines[1].Health()}); diff != "" {
		t.Error(diff)
	}
}

func TestAServiceCanChangeOnlyCopiesOfTheUsersFiles(t *testing.T) {
	r := fromImage(t, images.Config{Cmd: []string{"db"}, Volumes: map[string]struct{}{"/data": {}}},
		"  n1: {image: x, tmpfs: /run, volumes: ['./conf:/conf:ro', './out:/out'], secrets: [token]}\n"+
			"secrets: {token: {environment: TOKEN}}",
		"conf/a: a", "out/b: b")
	got := map[string][]any{}
	for _, m := range r.Machines[0].Container.Mounts {
		got[m.Target] = []any{m.Kind, filepath.Base(m.Source) + string(m.Content)}
	}
	want := map[string][]any{
		"/conf": {machine.Bound, "conf"}, "/out": {machine.Volume, "out"}, "/run": {machine.Tmpfs, "."}, "/var/db": {machine.Volume, "db"},
		"/run/secrets/token": {machine.Text, ".word"},
	}
	if diff := cmp.Diff(want, got); diff != "" || len(r.Obstacles) > 0 {
		t.Error(diff, r.Obstacles)
	}
}

func TestWhatAnImageCannotHaveInVirtualTimeIsAnObstacle(t *testing.T) {
	for service, want := range map[string]string{
		"user: nobody":                                  "user: unable to find user nobody",
		"entrypoint: ['']":                              "has a command",
		"stop_signal: SIGNONE":                          "unknown stop signal",
		"volumes: ['/proc:/host:ro']":                   "exposes the host",
		"volumes: ['/dev/null:/null']":                  "neither a file nor a directory",
		"configs: [lost]":                               "no such file",
		"networks: {default: {ipv4_address: 10.1.0.2}}": "the ipv4_address of n0",
	} {
		r := fromImage(t, images.Config{Cmd: []string{"db"}}, "  n0: {image: x, networks: {default: {ipv4_address: 10.1.0.2}}}\n"+
			"  n1: {image: x, "+service+"}\nconfigs: {lost: {file: lost.conf}}")
		if !slices.ContainsFunc(r.Obstacles, func(o string) bool { return strings.HasPrefix(o, "n1: ") && strings.Contains(o, want) }) {
			t.Errorf("%s: the obstacles are %q, want %q", service, r.Obstacles, want)
		}
	}
}

func TestTheVerdictNamesMountsThatOverlapAndCanChange(t *testing.T) {
	for mounts, want := range map[[2]string]bool{
		{"./db:/a", "./db/e:/b"}:       true,
		{"./db:/a:ro", "./db/e:/b"}:    true,
		{"./db:/a", "./db/e:/b:ro"}:    true,
		{"./db:/a:ro", "./db/e:/b:ro"}: false,
		{"/a", "./db:/b"}:              false,

		{"db:/a", "{type: volume, source: db, target: /b, volume: {subpath: e}}"}: true,
	} {
		services := "  n1: {image: x, volumes: [" + mounts[0] + "]}\n  n2: {image: x, volumes: [" + mounts[1] + "]}\nvolumes: {db: {}}"
		r := fromImage(t, images.Config{Cmd: []string{"db"}}, services, "db/e/f: f")
		if slices.Contains(r.Limits, "db and the mounts inside it were separate copies") != want || !want && len(r.Limits) > 0 {
			t.Errorf("%s: the limits are %q", mounts, r.Limits)
		}
	}
}
