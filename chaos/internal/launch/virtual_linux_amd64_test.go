package launch

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

func goFolder(t *testing.T, lab, services string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"docker-compose.yml": "x-raftlab: {client: sh, " + lab + "}\nservices:\n" + services, "db.conf": "fast"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const inGo = "go: ./cmd/mydb, go-client: ./cmd/client"

func TestTheServicesOfAFolderBecomeMachinesInVirtualTime(t *testing.T) {
	dir := goFolder(t, inGo+", environment: {SIZE: large}", `
  db1:
    image: mydb
    command: --name "db 1"
    environment: {SIZE: "${SIZE}"}
    expose: ["80"]
    volumes: [/data, "./db.conf:/etc/db.conf:ro"]
  db2: {image: mydb, command: [/bin/mydb, -v], ports: ["8081:81"], hostname: second, container_name: two, working_dir: /work}
`)
	want := []machine.Machine{
		{Name: "db1", Service: "db1", Port: 80, Exposed: []int{80}, Declared: []int{80}, Args: []string{"mydb", "--name", "db 1"},
			Env: []string{"SIZE=large"}, Dirs: []string{"/data"}, Files: map[string][]byte{"/etc/db.conf": []byte("fast")}},
		{Name: "db2", Service: "db2", Published: []int{81}, Hostname: "second", Aliases: []string{"two"}, Port: 81,
			Args: []string{"/bin/mydb", "-v"}, WorkDir: "/work", Files: map[string][]byte{}},
	}
	p := planned(t, "no-faults --backend virtual --system "+dir)
	if diff := cmp.Diff(want, p.virtual.lab.Machines, cmpopts.EquateComparable(netip.Addr{}),
		cmpopts.IgnoreFields(machine.Machine{}, "DNSNames")); diff != "" {
		t.Error(diff)
	}
	if again := p.Invocation().Command(); !strings.HasSuffix(again, " --backend virtual") {
		t.Errorf("the command repeats what the folder says: %s", again)
	}
}

func TestACommandPrepareThatBuildsAnotherProgramIsALimit(t *testing.T) {
	for lab, named := range map[string]bool{
		"prepare: go build -o mydb .":                              false,
		"prepare: go build -tags fixed .":                          true,
		"prepare: go build -ldflags '-X main.sync=no' .":           true,
		"prepare: go build $OPTIONS .":                             true,
		"prepare: go build ., environment: {GOFLAGS: -tags=fixed}": true,
	} {
		got := dryRun(t, "no-faults --backend virtual --system "+goFolder(t, inGo+", port: 80, "+lab, "  db1: {image: mydb}\n"))
		if strings.Contains(got, "prepare did not run") != named {
			t.Errorf("with %s, the dry run says:\n%s", lab, got)
		}
	}
}

func TestAHuntKnowsTheNodesOfAFolderInVirtualTimeBeforeItsFirstRun(t *testing.T) {
	dir := goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n")
	if _, err := planned(t, "no-faults --backend virtual --system "+dir).Space(nil, "partition"); err == nil || !strings.Contains(err.Error(), "only 1 node") {
		t.Errorf("got %v", err)
	}
}

func TestVirtualTimeRefusesAFolderThatItCannotRun(t *testing.T) {
	for _, c := range []struct{ lab, service, want string }{
		{"port: 80", "network_mode: host", "does not have network_mode"},
		{"port: 80, go: {db3: .}", "", `--go: service "db3" is not`},
		{"port: 80, go: 'db1=.,db2'", "", `"db2" is not a per-service package`},
		{"port: 80, cover: true", "", "need one Go package for all nodes"},
		{inGo, "", "select the client port with the field port"},
		{inGo + ", port: 80", "command: sh start", "no shell"},
		{inGo + ", port: 80", "tmpfs: /data", "does not have tmpfs"},
		{inGo + ", port: 80", "volumes: ['a:/data']", "a name of two letters"},
		{inGo + ", port: 80", "working_dir: ../data", "must be an absolute path"},
		{inGo + ", port: 80, date: tomorrow", "", "is not a day"},
		{inGo + ", port: db3=80", "", `--port: service "db3" is not`},
		{inGo + ", port: 80, nodes: db1", "profiles: [db]", "their profiles are db"},
		{inGo + ", port: 80, profile: bd", "profiles: [db]", `no service has the profile "bd"`},
	} {
		dir := goFolder(t, c.lab, "  db1: {image: mydb, "+c.service+"}\n  db2: {image: mydb}\n")
		if got := dryRun(t, "no-faults --backend virtual --system "+dir); !strings.Contains(got, c.want) {
			t.Errorf("with %s and %q, want %q, got: %s", c.lab, c.service, c.want, got)
		}
	}
}

func TestAFaultAtAServiceThatVirtualTimeLeavesOutIsRefused(t *testing.T) {
	dir := goFolder(t, inGo+", port: 80, nodes: db*", "  db: {image: mydb, scale: 2}\n  web: {image: web}\n")
	const refused = "no fault can hit the service web, because virtual time leaves out"
	for fault, want := range map[string]string{"crash web": refused, "partition db-1 from=web": refused, "crash db-2": "aren't nodes: web\n"} {
		f := parsed(t, "default --backend virtual --system "+dir)
		f.Scenario = ""
		if err := f.Set.Set("faults", fault); err != nil {
			t.Fatal(err)
		}
		p, err := f.Plan()
		got := fmt.Sprint(err)
		if err == nil {
			got = printed(p)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", fault, got, want)
		}
	}
}

func TestGoSelectsTheServicesThatRunWithoutTheirImages(t *testing.T) {
	f, err := OpenFolder(goFolder(t, "port: 80, go: {api: ./cmd/api, 'db*': ./cmd/db}", `
  api: {image: api}
  cache: {image: redis}
  db1: {image: db}
`))
	if err != nil {
		t.Fatal(err)
	}
	r, err := readMachines(f, ProjectSettings{Port: 80}, f.Flags["go"], nil)
	if err != nil || len(r.Obstacles) > 0 || !slices.Equal(r.Imaged, []string{"cache"}) {
		t.Fatalf("the images are %q, the obstacles %q, and the error is %v", r.Imaged, r.Obstacles, err)
	}
	if got := r.Machines[0].Args[0] + " " + r.Machines[2].Args[0]; got != "api db" {
		t.Errorf("the programs are %s", got)
	}
}

func TestANodeOfAnotherProfileIsRefusedWithThatProfile(t *testing.T) {
	testenv.Long(t)
	_, err := compose.Config(t.Context(), compose.Options{File: goFolder(t, "", "  db: {image: mydb}\n")})
	testenv.Require(t, err)
	dir := goFolder(t, "nodes: db", "  db: {image: mydb, profiles: [store]}\n  web: {image: web}\n")
	if got := dryRun(t, "no-faults --system "+dir); !strings.Contains(got, "include db; their profiles are store") {
		t.Errorf("got %s", got)
	}
}

func TestBothBackendsGetTheProjectThatComposeWouldRun(t *testing.T) {
	testenv.Long(t)
	const lab = "x-raftlab: {client: sh, port: 80, " + inGo + "}\n"
	const main = lab + `services:
  n1: {image: mydb, environment: {A: "${FROM_ENV}", B: main}}
  n2: {extends: {file: base.yml, service: base}}
  n3: {image: mydb, profiles: [more]}
  tool: {image: tool, profiles: [tools]}
`
	const override = "services: {n1: {environment: {B: override}}, n4: {image: mydb}}\n"
	for name, files := range map[string]map[string]string{
		"old names": {"docker-compose.yml": main, "docker-compose.override.yml": override, ".env": "COMPOSE_PROFILES=more\n"},
		"new names": {"compose.yaml": main, "compose.override.yaml": override + "x-raftlab: {profile: more}\n",
			"docker-compose.yml": "services: {}"},
		"COMPOSE_FILE": {"a.yml": main, "b.yml": override, "compose.yaml": "services: {}",
			".env": "COMPOSE_FILE=a.yml:b.yml\nCOMPOSE_PROFILES=more\n"},
	} {
		dir := t.TempDir()
		files[".env"] += "FROM_ENV=file\n"
		files["base.yml"] = "services: {base: {image: mydb, environment: {C: base}}}\n"
		for file, text := range files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		want, inVirtual := map[string]string{"n1": "A=file B=override", "n2": "C=base", "n3": "", "n4": ""}, map[string]string{}
		for _, m := range planned(t, "no-faults --backend virtual --system "+dir).virtual.lab.Machines {
			inVirtual[m.Name] = strings.Join(m.Env, " ")
		}
		p := planned(t, "no-faults --system "+dir)
		config, err := compose.Config(t.Context(), p.project.options()) // the words of the installed compose
		if errors.Is(err, harness.ErrUnsupported) {
			testenv.Require(t, err)
		}
		services, unread := composefile.AsWritten([]byte(config))
		inContainers := map[string]string{}
		for _, s := range services {
			if slices.Contains(p.project.services, s.Name) { // docker-compose 1 prints the services of all profiles
				inContainers[s.Name] = strings.Join(s.Environment.ToMapping().Values(), " ")
			}
		}
		if err != nil || unread != nil || !maps.Equal(inVirtual, want) || !maps.Equal(inContainers, want) {
			t.Errorf("%s: virtual time has %q, and compose has %q (errors %v, %v), want %q",
				name, inVirtual, inContainers, err, unread, want)
		}
	}
}

func TestARunWithoutFsyncIsNotRepeatedWithFsync(t *testing.T) {
	p := planned(t, "no-faults --backend virtual --ignore-fsync")
	if again := p.Invocation().Command(); !strings.Contains(again, " --ignore-fsync") {
		t.Errorf("the command is %s", again)
	}
	if _, err := p.Ordinary(); err == nil {
		t.Error("ordinary builds are offered")
	}
}

func TestAFolderForVirtualTimeStillRunsInContainers(t *testing.T) {
	dir := goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n")
	ordinary, err := planned(t, "no-faults --backend virtual --system "+dir).Ordinary()
	if err != nil || ordinary.Backend != "compose" || ordinary.Go != "" || ordinary.Compose != filepath.Join(dir, "docker-compose.yml") {
		t.Errorf("got %+v, %v", ordinary, err)
	}
	f := NewFlags()
	values := map[string]string{"compose": "x", "go": "."}
	if f.forBackend(values); values["compose"] == "" || values["go"] != "" {
		t.Errorf("without --backend, the folder sets %v", values)
	}
}

func TestAHuntInVirtualTimeSaysThatOrdinaryBuildsLackAnEngine(t *testing.T) {
	p := planned(t, "no-faults --backend virtual --system "+goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n"))
	programs := t.TempDir()
	if err := os.WriteFile(filepath.Join(programs, "docker"), []byte("#!/bin/sh\n[ \"$2\" = version ] || { echo Traceback >&2; exit 1; }\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs)
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(programs, "missing.sock"))
	if err := p.OrdinaryCopy(t.Context()); err == nil || strings.Contains(err.Error(), "Traceback") || !strings.Contains(err.Error(), "missing.sock") {
		t.Errorf("got %v", err)
	}
}

func TestVirtualTimeTakesTheFilesOfTheOptionF(t *testing.T) {
	writeNamedFiles(t)
	p := planned(t, "no-faults --backend virtual "+namingFiles[0])
	if !slices.Equal(p.project.services, []string{"db1", "db2"}) {
		t.Errorf("got the services %q", p.project.services)
	}
}

func TestAScenarioReplacesARemovedNodeOnlyIfItMustNotReturn(t *testing.T) {
	const hraft = "--system ../../../harness/gallery/known/hraft"
	for flags, want := range map[string]fault.Kind{
		hraft:                           fault.Leave,
		hraft + " --not-promised leave": fault.Remove,
		"--system raftd":                fault.Remove,
	} {
		p := planned(t, "removed-node --backend virtual --seed 1 "+flags)
		if got := p.Schedule.Events[0].Fault.Kind; got != want {
			t.Errorf("%s: the fault is %s, want %s", flags, got, want)
		}
	}
}

func TestAWrittenChainReplacesANodeThatMustNotReturnUnlessItSaysOtherwise(t *testing.T) {
	const dragonboat = "--system ../../../harness/gallery/virtual/stores/dragonboat"
	for param, want := range map[string]string{"": "replaced", "removed=returns": "returns"} {
		file := filepath.Join(t.TempDir(), "schedule.txt")
		if err := os.WriteFile(file, []byte("at 100ms chain all plan=remove:a "+param+" for 100ms\nend 1s\n"), 0o644); err != nil {
			t.Fatal(err)
		}

		p := planned(t, "default --seed 1 --schedule "+file+" "+dragonboat)
		if got := p.Schedule.Events[0].Fault.Word("removed"); got != want {
			t.Errorf("with %q, removed is %s, want %s", param, got, want)
		}
	}
}

func TestAReplayKeepsItsChainAsItWas(t *testing.T) {
	file := filepath.Join(t.TempDir(), "schedule.txt")
	if err := os.WriteFile(file, []byte("at 100ms chain all plan=remove:a for 100ms\nend 1s\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	settings := parsed(t, "default --seed 1 --schedule "+file+" --system ../../../harness/gallery/virtual/stores/dragonboat")
	settings.Reused = true
	p, err := settings.Plan()
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Schedule.Events[0].Fault.Word("removed"); got != "returns" {
		t.Errorf("removed is %s", got)
	}
}
