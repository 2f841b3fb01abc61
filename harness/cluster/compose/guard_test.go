package compose

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// mockDatabase stands for a developer's own server. It listens on the address of Docker's default bridge, which belongs to this machine.
func mockDatabase(t *testing.T) (address string, requests *atomic.Int64) {
	bridge, err := net.InterfaceByName("docker0")
	testenv.Require(t, err)
	addresses, err := bridge.Addrs()
	testenv.Require(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(addresses[0].(*net.IPNet).IP.String(), "0"))
	if err != nil {
		t.Fatal(err)
	}

	requests = new(atomic.Int64)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return listener.Addr().String(), requests
}

// hiddenHost is a project whose compose file doesn't show the host: only a Dockerfile has the address, to which api and worker forward.
const hiddenHost = `
services:
  api: {build: ., ports: ["8000"]}
  worker: {build: ., ports: ["8000"]}
  front: {image: IMAGE, command: [--listen, ":8000", --primary, "db:8000"], ports: ["8000"]}
  db: {image: IMAGE, command: [--listen, ":8000", --data, /], ports: ["8000"]}
`

func TestACopyByComposeReachesTheHostOnlyFromTheAllowedServices(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()

	for name, tried := range map[string]struct {
		application   bool
		allowed, line string
	}{
		"an application":                  {true, "", "host-access: api"},
		"an application with host-access": {true, "worker", "host-access: worker,api"},
		"a cluster with host-access":      {false, "worker", "host-access: worker,api"},
	} {
		t.Run(name, func(t *testing.T) {
			allowed, line := tried.allowed, tried.line
			database, requests := mockDatabase(t)
			dockerfile := fmt.Sprintf("FROM %s\nCMD [\"--listen\", \":8000\", \"--primary\", %q]", image, database)
			project := strings.ReplaceAll(hiddenHost, "IMAGE", image) + fmt.Sprintf("x-raftlab: {host-access: %q}", allowed)
			dir := write(t, "Dockerfile: "+dockerfile, "compose.yaml: "+project)
			removeImagesLater(t, dir, "api", "worker")
			c := startWith(t, Options{File: dir, Application: tried.application, Nodes: []string{"db"}, Build: true,
				Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
			ctx := kvdtest.Deadline(t, 2*time.Minute)
			await := func(what string, holds func() bool) {
				t.Helper()
				for !holds() {
					select {
					case <-ctx.Done():
						t.Fatalf("timed out waiting for %s; the guard says %v, and the limits are %q", what, c.checkHost(ctx), c.Limits())
					case <-time.After(healthInterval):
					}
				}
			}
			put := func(service string) bool {
				code, _ := kvdtest.Call(t, published{c}, service, "PUT", "/k", "v", time.Second)
				return code == http.StatusOK
			}

			await("a write between two services", func() bool { return put("front") })
			if allowed != "" {
				await("a write of the allowed service to the host", func() bool { return put(allowed) })
			}
			if err := c.checkHost(ctx); err != nil {
				t.Fatalf("before any forbidden connection, the guard says %v", err)
			}

			before := requests.Load()
			await("an attempt of api", func() bool { return put("api") || c.checkHost(ctx) != nil })
			err := c.checkHost(ctx)
			if requests.Load() != before {
				t.Error("api has written to the host")
			}
			if text := fmt.Sprint(err); !errors.Is(err, control.ErrOption) || !strings.Contains(text, "api to "+database) || !strings.HasSuffix(text, line) {
				t.Errorf("got the error %v, want the address and %q", err, line)
			}
		})
	}
}
