package compose

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// outsider is a kvd container that stands for a developer's own server. Its network has no route to anything else, so a guard that fails
// lets a test reach only this container.
type outsider struct {
	name       string // of the container and of its network
	ipv4, ipv6 string
}

func startOutsider(t *testing.T) outsider {
	o := outsider{name: unique("outsider")}
	runDocker(t, "network", "create", "--internal", "--ipv6", "--subnet", "fd00:7261:"+newSubnet()+"::/64", o.name)
	t.Cleanup(func() { exec.Command("docker", "network", "rm", o.name).Run() })
	runDocker(t, "run", "--detach", "--name", o.name, "--network", o.name, image, "--listen", ":8000", "--data", "/")
	t.Cleanup(func() { exec.Command("docker", "rm", "--force", o.name).Run() })

	addresses := runDocker(t, "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.GlobalIPv6Address}}{{end}}", o.name)
	o.ipv4, o.ipv6, _ = strings.Cut(addresses, " ")
	return o
}

// admit gives a service of a copy a route to the outsider.
func (o outsider) admit(t *testing.T, c *Cluster, service string) {
	container := runDocker(t, "ps", "--quiet", "--filter", "name="+c.project+"."+service)
	runDocker(t, "network", "connect", o.name, container)
}

// hiddenServer is a project whose compose file doesn't show the outsider: only the Dockerfile of api and worker has its address.
const hiddenServer = `
services:
  api: {build: ., ports: ["8000"]}
  worker: {build: ., ports: ["8000"]}
  front: {image: IMAGE, command: [--listen, ":8000", --primary, "db:8000"], ports: ["8000"]}
  db: {image: IMAGE, command: [--listen, ":8000", --data, /], ports: ["8000"]}
`

func TestACopyByComposeReachesAnOutsiderOnlyFromTheAllowedServices(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()

	for name, tried := range map[string]struct {
		application   bool
		allowed, line string
	}{
		"an application":                  {true, "", "host-access: "},
		"an application with host-access": {true, "worker", "host-access: worker,"},
		"a cluster with host-access":      {false, "worker", "host-access: worker,"},
	} {
		t.Run(name, func(t *testing.T) {
			allowed, line := tried.allowed, tried.line
			server := startOutsider(t)
			database := server.ipv4 + ":8000"
			dockerfile := fmt.Sprintf("FROM %s\nCMD [\"--listen\", \":8000\", \"--primary\", %q]", image, database)
			project := strings.ReplaceAll(hiddenServer, "IMAGE", image) + fmt.Sprintf("x-raftlab: {host-access: %q}", allowed)
			dir := write(t, "Dockerfile: "+dockerfile, "compose.yaml: "+project)
			removeImagesLater(t, dir, "api", "worker")
			c := startWith(t, Options{File: dir, Application: tried.application, Nodes: []string{"db"}, Build: true,
				Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
			server.admit(t, c, "api")
			server.admit(t, c, "worker")

			ctx := kvdtest.Deadline(t, 2*time.Minute)
			await := func(what string, holds func() bool) {
				t.Helper()
				for !holds() {
					select {
					case <-ctx.Done():
						t.Fatalf("timed out waiting for %s; the guard says %v, and the limits are %q", what, attemptsOf(ctx, c), c.Limits())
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
				await("a write of the allowed service to the outsider", func() bool { return put(allowed) })
			}
			if attempts := attemptsOf(ctx, c); attempts != "" {
				t.Fatalf("before any forbidden connection, the guard says %v", attempts)
			}

			await("an attempt of api", func() bool {
				if put("api") {
					t.Fatal("api has written to the outsider")
				}
				return attemptsOf(ctx, c) != ""
			})
			blocked, err := c.Blocked(ctx)
			if text := blocked.String(); err != nil || !strings.Contains(text, database+" from api") || !strings.HasSuffix(text, line+database) {
				t.Errorf("got %s and the error %v, want the address after %q", text, err, line)
			}
		})
	}
}

func TestAGuardThatHasFailedRefusesTheRun(t *testing.T) {
	t.Parallel()
	access, err := projectcopy.ReadHostAccess(&types.Project{Services: types.Services{"api": {Name: "api"}}})
	if err != nil {
		t.Fatal(err)
	}

	_, err = (&guard{access: access}).read(containers.GuardReport{Failure: "no nftables"})
	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "no nftables") {
		t.Errorf("got the error %v, want a refusal with its cause", err)
	}
}

// staying is a project whose services are all inside the copy. The name server is an outsider, for which only the guard answers.
const staying = `
x-peer: &peer {image: IMAGE, ports: ["8000"], dns: [OUTSIDER], dns_search: [corp.invalid], user: "1000", cap_drop: [ALL], read_only: true}
services:
  a: {<<: *peer, restart: always}
  b: {<<: *peer, networks: {default: {aliases: [b.shop.invalid]}}}
  down: *peer
  beside: *peer
  pinger: *peer
  unstarted: {<<: *peer, profiles: [debug]}
networks: {default: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:7261:SUBNET::/64"}]}}}`

// attemptsOf returns what the guard reports, in the order of the attempts.
func attemptsOf(ctx context.Context, c *Cluster) string {
	blocked, err := c.Blocked(ctx)
	if err != nil {
		return err.Error()
	}

	var attempts []string
	for _, a := range blocked.Attempts {
		attempts = append(attempts, "from "+a.Service+" to "+a.Destination.String())
	}
	return strings.Join(attempts, ", ")
}

func (p tapped) blocked() string { return attemptsOf(p.ctx, p.c) }

func TestEachNameOfAServiceReachesItInTheCopy(t *testing.T) {
	project := strings.ReplaceAll(`
x-peer: &peer {image: IMAGE, ports: ["8000"], dns: [127.0.0.1]}
services:
  a: {<<: *peer, links: ["b:linked"], external_links: ["shop_b_1:legacy"]}
  b: {<<: *peer, hostname: primary, networks: {default: {aliases: [alias]}}}
  c: {<<: *peer, container_name: NAMED}
  many: {<<: *peer, deploy: {replicas: 2}}
networks: {default: {name: shop.test}}`, "IMAGE", buildPeer(t))
	named := unique("named")
	p := startTappedWith(t, strings.ReplaceAll(project, "NAMED", named), Options{Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
	for _, service := range []string{"a", "b", "c", "many-1", "many-2"} {
		p.await(service+" answers", "ok", func() string { return p.call(service, "nothing") })
	}

	for _, name := range []string{"b", "linked", "legacy", "primary", "alias", "shop-b-1", "shop_b_1", named, "many", "shop-many-2"} {
		p.want("a", "dial "+name+":7000", "ok")
		p.want("a", "dial "+name+".shop.test:7000", "ok")
	}
	p.await("the guard has blocked", "", p.blocked)
}

func TestTheReplicasOfAClusterKeepTheirNamesInTheCopy(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	dir := write(t, "compose.yaml: "+strings.ReplaceAll(`
services:
  front: {image: IMAGE, command: [--listen, ":8000", --primary, "shop-db-2.shop_default:8000"], ports: ["8000"], dns: [127.0.0.1]}
  db: {image: IMAGE, command: [--listen, ":8000", --data, /], ports: ["8000"], deploy: {replicas: 2}}`, "IMAGE", image))

	c := startWith(t, Options{File: dir, Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
	if code, said := kvdtest.Call(t, c, "front", "PUT", "/k", "v", time.Minute); code != http.StatusOK {
		t.Errorf("got %d %s", code, said)
	}
}

func TestAGateThatExitsIsAFailureOfTheLab(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	profile := filepath.Join(t.TempDir(), "seccomp.json")
	const noConnect = `{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["connect"], "action": "SCMP_ACT_ERRNO"}]}`
	if err := os.WriteFile(profile, []byte(noConnect), 0o644); err != nil {
		t.Fatal(err)
	}
	dir := write(t, fmt.Sprintf("compose.yaml: services: {db: {image: %s, ports: ['8000'], security_opt: ['seccomp:%s']}}", image, profile))

	c, err := Start(t.Context(), kvdtest.New(image, ""), Options{File: dir, RunID: unique("gate"), AgentImage: image})
	if err == nil {
		c.Close(t.Context())
	}
	if !strings.Contains(fmt.Sprint(err), "before it could start db, which is no fault of the project") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheGuardStopsOnlyWhatLeavesTheCopy(t *testing.T) {
	peerImage := buildPeer(t)
	server := startOutsider(t)
	project := strings.NewReplacer("IMAGE", peerImage, "SUBNET", newSubnet(), "OUTSIDER", server.ipv4).Replace(staying)
	p := startTappedWith(t, project, Options{Env: []string{"COMPOSE_PROJECT_NAME=shop"}})
	for _, service := range []string{"a", "b", "down", "pinger"} {
		p.await(service+" answers", "ok", func() string { return p.call(service, "nothing") })
	}

	down := strings.Fields(runDocker(t, "ps", "--format", "{{.ID}} {{.Names}}", "--filter", "name="+p.c.project+".down"))
	p.must(p.c.Kill(p.ctx, "down", syscall.SIGKILL))
	for _, host := range []string{"b", "b.shop.invalid", p.c.Addresses("b")[0].String(), p.c.Addresses("b")[1].String()} {
		p.want("a", "dial "+net.JoinHostPort(host, "7000"), "ok")
	}
	for _, host := range []string{"down", down[0], down[1], "shop-down-1", "shop_down_1", "unstarted", "lab1"} {
		p.want("a", "try "+host+":7000", "no such host")
	}
	p.want("a", "lookup unused.invalid", "ok")
	p.want("a", "reverse "+p.c.Addresses("b")[0].String(), "ok")
	p.want("a", "reverse 240.0.0.1", "no such host")
	p.await("the guard has blocked", "", p.blocked)

	p.call("a", "crash")
	p.await("a has restarted", "ok", func() string {
		_, err := p.c.Inside().State(p.ctx, "a")
		p.must(err)
		return p.call("a", "nothing")
	})
	p.want("a", "try staging.invalid:5432", "connection refused")
	want := "from a to staging.invalid:5432"
	p.await("the guard has blocked", want, p.blocked)

	p.want("b", "try staging:5432", "connection refused")
	want += ", from b to staging:5432"
	p.await("the guard has blocked", want, p.blocked)

	twin, err := p.c.Inside().Twin(p.ctx, "beside", "", nil)
	p.must(err)
	shell, err := twin.Open(p.ctx)
	p.must(err)
	defer shell.Close()
	_, err = shell.Run(p.ctx, containers.Request{Args: []string{"/peer", "try load.invalid:80"}})
	p.must(err)
	want += ", from beside to load.invalid:80"
	p.await("the guard has blocked", want, p.blocked)

	outside := net.JoinHostPort(server.ipv6, "9")
	server.admit(t, p.c, "pinger")
	p.call("pinger", "datagram "+outside)
	p.must(p.c.Kill(p.ctx, "pinger", syscall.SIGKILL)) // its attempt must outlast it
	p.must(p.c.Start(p.ctx, "down"))
	p.await("down answers", "ok", func() string { return p.call("down", "nothing") })
	p.await("the guard has blocked", want+", from pinger to "+outside, p.blocked)
}

func TestTheGuardAlsoStopsANodeThatIsAddedOrWiped(t *testing.T) {
	peerImage := buildPeer(t)
	outside := startOutsider(t).ipv4 + ":8000"
	p := startTappedWith(t, strings.ReplaceAll(`
x-node: &node {image: PEER, entrypoint: [/raftd], command: [--listen, ":8000"], environment: [RAFTD_IMAGE_VOLUME=1], ports: ["8000"]}
services: {n1: *node, n2: *node}`, "PEER", peerImage), Options{Raftd: true})

	added, err := p.c.Add(p.ctx)
	p.must(err)
	p.must(p.c.Kill(p.ctx, "n2", syscall.SIGKILL))
	p.must(p.c.Wipe(p.ctx, "n2"))
	p.must(p.c.Start(p.ctx, "n2"))
	for _, node := range []string{added.Name, "n2"} {
		p.await(node+" answers", "ok", func() string { return p.call(node, "nothing") })
	}
	p.want("n2", "dial "+added.Name+":7000", "ok")
	p.await("the guard has blocked", "", p.blocked)

	p.want(added.Name, "try "+outside, "connection refused")
	want := "from n1 to " + outside // it has the gate of its model
	p.await("the guard has blocked", want, p.blocked)
	p.want("n2", "try "+outside, "connection refused")
	p.await("the guard has blocked", want+", from n2 to "+outside, p.blocked)
}

func TestAGateHasTheCommandOfAnImageThatComposeHasJustPulled(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	plain, err := findCommand(t.Context())
	testenv.Require(t, err)

	name := "raftlab-test/" + unique("pulled")
	if said, err := exec.Command("docker", "tag", image, name).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	pulled := buildPeerImage(t)
	t.Cleanup(func() { docker.RemoveImage(context.Background(), name) })

	// There is no registry, so a wrapper of Compose moves the name as a pull would.
	script := fmt.Sprintf(`case " $* " in *" up "*) docker tag %s %s;; esac; exec "$@"`, pulled, name)
	t.Setenv("PATH", os.Getenv("PATH")+":"+t.TempDir())
	installed.Store(os.Getenv("PATH"), command{words: append([]string{"sh", "-c", script, "sh"}, plain.words...), old: plain.old})

	p := startTappedProject(t, "services: {a: {image: "+name+", pull_policy: always, ports: ['8000']}}")
	p.await("a answers", "ok", func() string { return p.call("a", "nothing") })
}

func TestAGateKeepsTheCommandThatDockerWouldRun(t *testing.T) {
	t.Parallel()
	image := docker.Image{EntryPoint: []string{"init"}, Cmd: []string{"serve", "$HOME"}}
	for fields, want := range map[string]string{
		"":                                  "[gate init] [serve $$HOME]",
		"command: work hard":                "[gate init] [work hard]",
		"entrypoint: [sh]":                  "[gate sh] []",
		"entrypoint: [], command: [work]":   "[gate] [work]",
		`entrypoint: [""], command: [work]`: "[gate] [work]",
	} {
		project := load(t, filepath.Join(t.TempDir(), "compose.yaml"), "services: {a: {image: a, "+fields+"}}")
		service := gated(project.Services["a"], image, []string{"gate"})
		if got := fmt.Sprint(service["entrypoint"], service["command"]); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
