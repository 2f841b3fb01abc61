package machines

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/google/go-cmp/cmp"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/internal/compose/composefile"
)

// read returns a project whose nodes are the services that begin with n. Each file is NAME: CONTENT.
func read(t *testing.T, services string, files ...string) Result {
	t.Helper()
	project := load(t, services, files...)
	nodes := slices.DeleteFunc(project.ServiceNames(), func(name string) bool { return name[0] != 'n' })
	return Read(project, Options{Nodes: nodes, OnlyNodes: true, Go: mydb, Port: func(_, _ string) int { return 80 }})
}

func load(t *testing.T, services string, files ...string) *types.Project {
	t.Helper()
	dir := t.TempDir()
	for _, file := range append(files, "compose.yaml: name: shop\nservices:\n"+services) {
		name, text, _ := strings.Cut(file, ": ")
		_ = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700) // the write fails too
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	source, err := composefile.Locate([]string{dir}, nil, []string{"TOKEN=word"})
	if err != nil {
		t.Fatal(err)
	}
	project, err := source.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return project
}

func mydb(string) (string, []string) { return "./mydb", []string{"mydb"} }

func TestEachFieldOfAServiceIsHonouredNamedOrRefused(t *testing.T) {
	service := types.ServiceConfig{Deploy: &types.DeployConfig{}}
	service.Build, service.Networks = &types.BuildConfig{}, map[string]*types.ServiceNetworkConfig{"default": {}}
	left := maps.Clone(treatments)
	eachField("", reflect.ValueOf(service), func(name string, _ reflect.Value) {
		if treatments[name].kind == unknown {
			t.Errorf("compose-go has the field %s; decide in the table `treatments` what virtual time does with it", name)
		}
		delete(left, name)
	})
	for name, treatment := range left {
		if treatment.kind != nested {
			t.Errorf("the table has the field %s, which the walk through a service did not find", name)
		}
	}
}

func TestTheManualNamesEachRefusedField(t *testing.T) {
	page, err := os.ReadFile("../../../../harness/docs/guides/virtual-time.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, treatment := range treatments {
		if name = strings.TrimPrefix(name, "networks."); treatment.kind == refused && !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("virtual-time.md does not name %s", name)
		}
	}
}

func TestTheProgramGetsTheArgumentsThatItGetsInAContainer(t *testing.T) {
	const stages = "FROM golang AS dev\nCMD [\"/dev/mydb\", \"-debug\"]\nFROM alpine\nENTRYPOINT [\"/mydb\", \"-a\"]\nCMD [\"-b\"]"
	for _, c := range []struct{ service, dockerfile, want string }{
		{"image: x", "", "mydb"},
		{"image: x, command: -v", "", "mydb|-v"},
		{"image: x, command: [./server, -v]", "", "./server|-v"},
		{"image: x, command: [bin/server, -v]", "", "bin/server|-v"},
		{"image: x, command: /etc/db.yml -v", "", "mydb|/etc/db.yml|-v"},
		{"image: x, command: /data, volumes: [/data]", "", "mydb|/data"},
		{"image: x, command: mydb -v", "", "mydb|-v"},
		{"image: x, entrypoint: [store], command: serve", "", "store|serve"},
		{"image: x, entrypoint: [/sbin/tini, -g, --], command: mydb -v", "", "mydb|-v"},
		{`image: x, environment: {A: a b, E: ""}, command: [sh, -c, 'exec mydb "$$A" "$$E" $$A $$HOSTNAME']`, "", "mydb|a b||a|b|n1"},
		{"build: ., command: server -v", "FROM alpine:3", "server|-v"},
		{"build: .", stages, "/mydb|-a|-b"},
		{"build: ., command: serve", stages, "/mydb|-a|serve"},
		{"build: ., entrypoint: /other", stages, "/other"},
		{"build: {context: ., target: dev}", stages, "/dev/mydb|-debug"},
		{"build: .", stages + "\nFROM dev\nENTRYPOINT [\"/mydb\"]", "/mydb"},
		{"build: .", "FROM alpine\nENV PORT=80\nCMD ./server \\\n --port ${PORT} --id ${ID:-1}", "./server|--port|80|--id|1"},
		{"build: {context: ., args: {P: '81'}}", "ARG B=alpine\nFROM $B\nARG P=80\nENV PORT=$P\nCMD mydb $PORT", "mydb|81"},
		{`build: {dockerfile_inline: "FROM scratch\nCMD [\"/mydb\", \"-i\"]"}`, "", "/mydb|-i"},
	} {
		r := read(t, "  n1: {"+c.service+"}", "Dockerfile: "+c.dockerfile)
		if got := strings.Join(r.Machines[0].Args, "|"); got != c.want || len(r.Obstacles) > 0 {
			t.Errorf("%s with %q: got %s and the obstacles %q, want %s", c.service, c.dockerfile, got, r.Obstacles, c.want)
		}
	}
}

func TestANodeGetsTheVariablesAndFilesOfItsDockerfile(t *testing.T) {
	r := read(t, "  n1: {build: ., image: own}\n  n2: {image: own, environment: {B: service}, volumes: ['./n2.conf:/etc/a.conf:ro']}",
		"a.conf: a", "b.conf: b", "n2.conf: n2", "unused.conf: no", "certs/key: k", "certs/old: no", ".dockerignore: certs/old",
		`Dockerfile: FROM golang AS build
WORKDIR /src
COPY . .
FROM alpine
ENV A=image B=image
WORKDIR /app
WORKDIR work
COPY a.conf /etc/
COPY --from=build /src/certs certs
COPY . /all
VOLUME /data
ENTRYPOINT ["/mydb", "--more=/all/b.conf"]`)
	m := r.Machines[1]
	files := map[string][]byte{"/etc/a.conf": []byte("n2"), "/app/work/certs/key": []byte("k"), "/all/b.conf": []byte("b")}
	want := []any{[]string{"A=image", "B=service"}, "/app/work", []string{"/data"}, files, "a", []string(nil)}
	got := []any{m.Env, m.WorkDir, m.Dirs, m.Files, string(r.Machines[0].Files["/etc/a.conf"]), r.Obstacles}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestANodeGetsTheFilesThatAnotherStagePassesOn(t *testing.T) {
	r := read(t, "  n1: {build: .}", "a.conf: a", "b.yml: b", `Dockerfile: FROM golang AS build
COPY a.conf /out/etc/
COPY . /src
FROM alpine
COPY --from=build /out /app
COPY --from=build /src/*.yml /out/etc/*.conf /more/`)
	want := map[string][]byte{"/app/etc/a.conf": []byte("a"), "/more/b.yml": []byte("b"), "/more/a.conf": []byte("a")}
	if diff := cmp.Diff(want, r.Machines[0].Files); diff != "" {
		t.Error(diff)
	}
}

func TestACopyThatANodeLacksIsALimit(t *testing.T) {
	large := strings.Repeat("x", 1<<20+1)
	r := read(t, "  n1: {build: .}", "small: s", "seed.db: "+large, "mydb: "+large,
		"Dockerfile: FROM alpine\nCOPY . /app\nCOPY small seed.db mydb /opt/\nCMD [\"/opt/mydb\"]")
	if all := strings.Join(r.Limits, "\n"); !strings.Contains(all, "COPY puts at /app, /opt/seed.db, the nodes") {
		t.Errorf("the limits are:\n%s", all)
	}
}

func TestRunStepsAndABaseImageAreLimitsOnlyIfTheDockerfileHasThem(t *testing.T) {
	for _, dockerfile := range []string{"FROM scratch", "FROM alpine", "FROM golang\nRUN make\nFROM scratch"} {
		limits := strings.Join(read(t, "  n1: {build: .}", "Dockerfile: "+dockerfile).Limits, "\n")
		for inFile, inLimit := range map[string]string{"RUN": "RUN lines", "alpine": "base image"} {
			if strings.Contains(limits, inLimit) != strings.Contains(dockerfile, inFile) {
				t.Errorf("%q has the limits %q", dockerfile, limits)
			}
		}
	}
}

func TestBuildsThatDifferAreALimit(t *testing.T) {
	for build, differs := range map[string]bool{
		"build: .": false, "image: shop-n1": false, "build: {context: ., target: old}": true, "build: {context: ., args: [TAGS=old]}": true,
	} {
		r := read(t, "  n1: {build: .}\n  n2: {"+build+"}", "Dockerfile: FROM alpine AS old\nFROM alpine")
		if strings.Contains(strings.Join(r.Limits, "\n"), "their builds differ") != differs || len(r.Obstacles) > 0 {
			t.Errorf("%s: the limits are %q, and the obstacles %q", build, r.Limits, r.Obstacles)
		}
	}
}

func TestTwoProgramsAreAnObstacleEvenIfTheFirstNodeNamesNone(t *testing.T) {
	r := read(t, "  n1: {image: x}\n  n2: {image: x, command: /mydb}\n  n3: {image: x, command: /proxy}")
	if len(r.Obstacles) != 1 || !strings.HasPrefix(r.Obstacles[0], "n3: it starts proxy") {
		t.Errorf("the obstacles are %q", r.Obstacles)
	}
}

func TestADirectoryWithOnlyAPlaceholderIsAnEmptyVolume(t *testing.T) {
	r := read(t, "  n1: {image: x, volumes: ['./data:/data']}", "data/.gitkeep: ")
	if len(r.Obstacles) > 0 || !slices.Equal(r.Machines[0].Dirs, []string{"/data"}) {
		t.Errorf("the obstacles are %q, and the directories %q", r.Obstacles, r.Machines[0].Dirs)
	}
}

func TestThePortThatAServiceExposesWinsOverThoseOfItsDockerfile(t *testing.T) {
	n := &node{reader: &reader{obstacles: map[string][]string{}}, image: &dockerfile.Image{Expose: []string{"80", "7000"}}}
	n.Expose, n.Port = []string{"80"}, func(_, _ string) int { return 0 }
	if got := n.port("n1"); got != 80 {
		t.Errorf("the port is %d, and the obstacles are %q", got, n.obstacles)
	}
}

func TestConfigsAndSecretsAreFiles(t *testing.T) {
	r := read(t, `  n1: {image: x, configs: [plain, {source: file, target: /etc/c}], secrets: [token]}
configs: {plain: {content: text}, file: {file: c.conf}}
secrets: {token: {environment: TOKEN}}`, "c.conf: c")
	want := map[string][]byte{"/plain": []byte("text"), "/etc/c": []byte("c"), "/run/secrets/token": []byte("word")}
	if diff := cmp.Diff(want, r.Machines[0].Files); diff != "" {
		t.Error(diff)
	}
}

func TestReplicasAndDependenciesHaveTheNamesOfTheirContainers(t *testing.T) {
	r := read(t, `  na: {image: x, deploy: {replicas: 2}, healthcheck: {test: [CMD, x], interval: 2s}}
  nb: {image: x, depends_on: {na: {condition: service_healthy}}, links: ["nc:third"]}
  nc: {image: x}
  nd: {image: x, scale: 0}`)
	var got [][]any
	for _, m := range r.Machines {
		after, afterHealthy := strings.Join(m.After, " "), strings.Join(m.AfterHealthy, " ")
		got = append(got, []any{m.Name, strings.Join(m.Aliases, " "), after, afterHealthy, m.HealthEvery})
	}
	want := [][]any{
		{"na-1", "na shop-na-1 shop_na_1", "", "", 2 * time.Second}, {"na-2", "na shop-na-2 shop_na_2", "", "", 2 * time.Second},
		{"nb", "", "nc", "na-1 na-2", time.Duration(0)}, {"nc", "third", "", "", time.Duration(0)},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestWhatTheRunLacksIsALimit(t *testing.T) {
	r := read(t, `  n1: {image: x, restart: always, deploy: {resources: {limits: {memory: 1g}}}, labels: [a],
    depends_on: [jaeger], healthcheck: {test: x}}
  jaeger: {image: jaeger, tmpfs: /tmp}`)
	all := strings.Join(r.Limits, "\n") + "\n"
	for _, want := range []string{"aren't nodes: jaeger\n", "began without jaeger", ": deploy.resources, restart\n",
		"the image x", "healthcheck"} {
		if !strings.Contains(all, want) || len(r.Obstacles) > 0 {
			t.Errorf("the limits lack %q, or there are the obstacles %q:\n%s", want, r.Obstacles, all)
		}
	}
}

func TestTheLimitNamesOnlyTheRestartPolicyThatTheFileHas(t *testing.T) {
	r := read(t, "  n1: {image: x, deploy: {restart_policy: {condition: on-failure}}}")
	if all := strings.Join(r.Limits, "\n") + "\n"; !strings.Contains(all, ": deploy.restart_policy\n") {
		t.Errorf("got the limits:\n%s", all)
	}
}

func TestWhatWouldMakeItAnotherSystemIsAnObstacle(t *testing.T) {
	for service, want := range map[string]string{
		"image: x, external_links: [a]":                                            "does not have external_links;",
		"image: x, networks: {default: {ipv6_address: 'fd00::1'}}":                 "networks.ipv6_address",
		"image: x, command: serve -v":                                              `whether "serve"`,
		"image: x, command: sh -c 'sleep 1 && mydb'":                               "more than one command",
		"image: x, command: sh -c 'mydb $$(hostname)'":                             "no shell for sh",
		"image: x, command: go run . -v":                                           "cannot run go",
		"image: x, command: /usr/bin/taskset -c 0 /mydb -v":                        "cannot run /usr/bin/taskset",
		"image: x, entrypoint: doppler run -- mydb -v":                             "cannot run doppler",
		"image: x, entrypoint: docker-entrypoint.sh":                               "cannot run docker-entrypoint.sh",
		"image: x, entrypoint: /start, volumes: ['./conf/start:/start']":           "cannot run /start",
		"image: x, entrypoint: /proxy":                                             "it starts proxy, and n0 starts mydb",
		"image: grafana":                                                           "it runs the image grafana, and n0 runs the image x",
		"image: x, volumes: ['./conf:/conf']":                                      "mount it with :ro",
		"image: x, volumes: ['shared:/conf:ro']":                                   "can write its volume shared",
		"image: x, scale: 2, volumes: ['own:/data']":                               "can write its volume own",
		"image: x, volumes: ['outer:/data']":                                       "external",
		"image: x, depends_on: {job: {condition: service_completed_successfully}}": "waits for job to complete",
		"image: x, depends_on: {job: {condition: service_healthy}}":                "waits for job to be healthy",
		"build: {context: ., target: test}":                                        "Dockerfile: it has no stage test",
	} {
		r := read(t, "  n0: {image: x, command: mydb}\n  n1: {"+service+"}\n  job: {image: job, volumes: ['shared:/out']}\n"+
			"volumes: {shared: {}, own: {}, outer: {external: true}}", "conf/start: #!/bin/sh", "Dockerfile: FROM alpine")
		if !slices.ContainsFunc(r.Obstacles, func(o string) bool { return strings.HasPrefix(o, "n1: ") && strings.Contains(o, want) }) {
			t.Errorf("%s: the obstacles are %q, want %q", service, r.Obstacles, want)
		}
	}
}

func TestAllObstaclesAreListedAtOnceAndEachOnce(t *testing.T) {
	r := read(t, "  n1: {image: x, tmpfs: /a, network_mode: host}\n  n2: {image: x, tmpfs: /a, working_dir: up}")
	var got []string
	for _, obstacle := range r.Obstacles {
		before, _, _ := strings.Cut(obstacle, ";")
		got = append(got, before)
	}
	want := []string{
		"n1, n2: a service in `go` does not have tmpfs", "n1: virtual time does not have network_mode",
		"n2: working_dir up must be an absolute path",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestDifferentImagesThatStartTheSameProgramAreALimit(t *testing.T) {
	r := read(t, "  n1: {image: x, entrypoint: /mydb}\n  n2: {image: y, entrypoint: /mydb}")
	if !slices.Contains(r.Limits, "all nodes ran one build of mydb, although their images differ") || len(r.Obstacles) > 0 {
		t.Errorf("the limits are %q, and the obstacles %q", r.Limits, r.Obstacles)
	}
}

func TestANodeAlsoHasItsNameWithThatOfItsNetwork(t *testing.T) {
	r := read(t, "  n1: {image: x}\n  n2: {image: x, command: --join n1.shop_default}")
	if aliases := r.Machines[0].Aliases; !slices.Contains(aliases, "n1.shop_default") {
		t.Errorf("the aliases of n1 are %q", aliases)
	}
}
