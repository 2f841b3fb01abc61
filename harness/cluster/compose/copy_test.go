package compose

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// succeeds is a script for an image without a shell.
const succeeds = "#!/kvd --help\n"

// startCopy starts the application in dir.
func startCopy(t *testing.T, dir string) *Cluster {
	t.Helper()
	o := Options{File: dir, Application: true, Build: true, Env: []string{"COMPOSE_PROJECT_NAME=shop"}, RunID: unique("copy"), AgentImage: image}
	c, err := Start(kvdtest.Deadline(t, 5*time.Minute), kvdtest.New(image, ""), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c
}

// removeImagesLater removes the images that a copy builds for some services. Call it before startCopy.
func removeImagesLater(t *testing.T, dir string, services ...string) {
	t.Helper()
	project, err := open(t.Context(), Options{File: dir, Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
	if err != nil {
		t.Fatal(err)
	}
	original, err := project.resolve(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		for _, name := range services {
			docker.RemoveImage(context.Background(), projectcopy.Image(original.Project, original.AllServices()[name]))
		}
	})
}

func TestACopyByComposeIsTheProject(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()
	base := "raftlab-test/" + unique("base") // the user has never built it
	dir := write(t, "base.txt: FROM "+image+"\nCOPY check.sh /from-base", "api.txt: FROM "+base, "check.sh: "+succeeds, "compose.yaml: "+
		strings.NewReplacer("IMAGE", image, "BASE", base, "SUBNET", newSubnet()).Replace(`
services:
  base: {image: BASE, build: {context: ., dockerfile: base.txt}, profiles: [build]}
  api: {build: {context: ., dockerfile: api.txt}, command: [--listen, ":8000", --primary, "shop-db-2:8000"], read_only: true, ports: ["8000"], networks: [front, back]}
  db: {image: IMAGE, command: [--listen, ":8000", --data, /], deploy: {replicas: 2}, ports: ["8000"], networks: [back]}
networks: {front: {}, back: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:7261:SUBNET::/64"}]}}}`))
	must := func(t *testing.T, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(t, os.Chmod(filepath.Join(dir, "check.sh"), 0o755), os.Mkdir(filepath.Join(dir, "tests"), 0o755),
		os.Symlink("../check.sh", filepath.Join(dir, "tests", "link.sh")))
	removeImagesLater(t, dir, "api", "base")
	c := startCopy(t, dir)
	ctx, inside := kvdtest.Deadline(t, 5*time.Minute), c.Inside()
	runs := func(t *testing.T, program string) {
		t.Helper()
		if out, err := inside.Run(ctx, "api", []string{program}); err != nil || out.Exit != 0 {
			t.Errorf("%s gives %+v (error %v)", program, out, err)
		}
	}

	t.Run("an image begins with the new base, whose name stays unused", func(t *testing.T) {
		runs(t, "/from-base")
		if _, err := docker.FindImage(ctx, base); !errors.As(err, &docker.ImageMissing{}) {
			t.Errorf("the lab has built %s (error %v)", base, err)
		}
	})
	t.Run("a script behind a link reaches a read-only service", func(t *testing.T) {
		must(t, inside.Provide(ctx, "api", dir, []string{"tests"}))
		runs(t, "./tests/link.sh")
	})
	t.Run("only Displace changes an address", func(t *testing.T) {
		before := fmt.Sprint(c.Addresses("db-1"), c.Addresses("db-2"))
		for _, order := range [][]string{{"db-1", "db-2"}, {"db-2", "db-1"}} { // the engine would swap them in one of these orders
			must(t, c.Kill(ctx, "db-1", syscall.SIGKILL), c.Kill(ctx, "db-2", syscall.SIGKILL), c.Start(ctx, order[0]), c.Start(ctx, order[1]))
			if after := fmt.Sprint(c.Addresses("db-1"), c.Addresses("db-2")); after != before {
				t.Fatalf("the addresses were %s, and are %s", before, after)
			}
		}

		old := slices.Concat(c.Addresses("db-1"), c.Addresses("db-2"))
		must(t, c.Kill(ctx, "db-2", syscall.SIGKILL), inside.Displace(ctx, "db-2"), c.Start(ctx, "db-2"))
		if now := c.Addresses("db-2"); len(now) != 2 || slices.Contains(old, now[0]) || slices.Contains(old, now[1]) || len(c.Limits()) > 0 {
			t.Errorf("the addresses were %v, db-2 has %v, and the limits are %q", old, now, c.Limits())
		}
	})
	t.Run("a replica has the name that compose gives its container", func(t *testing.T) {
		nodes := published{c}
		for ctx.Err() == nil { // db-2 has just started
			if code, _ := kvdtest.Call(t, nodes, "api", "PUT", "/k", "v", 5*time.Second); code == 200 {
				break
			}
			<-time.After(healthInterval)
		}
		if code, body := kvdtest.Call(t, nodes, "db-2", "GET", "/k", "", time.Minute); code != 200 {
			t.Errorf("db-2 lacks what api has written to shop-db-2: %d %s", code, body)
		}
	})
}

// published reaches the services of an application, which have no port for clients.
type published struct{ *Cluster }

func (p published) Endpoint(ctx context.Context, node string) (string, error) {
	return p.EndpointOf(ctx, node, 8000)
}

func TestAFolderThatOnlyTheEngineCanMeasureHasALimitToo(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()
	a := docker.Adoption{RunID: unique("fill"), AgentImage: image}
	defer docker.Sweep(context.Background(), a.RunID)

	// A volume without a name ends with its container.
	large := containers.Copy{Dir: write(t, "data: "+strings.Repeat("x", 1<<20)), SizeMax: 1 << 10}
	err := docker.FillVolumes(t.Context(), a, []containers.Copy{large})
	if err == nil || !strings.Contains(err.Error(), "copy-max") {
		t.Errorf("the copy gives the error %v, want one that names the setting", err)
	}
}
