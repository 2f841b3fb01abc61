package launch

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

// runProjects simulates a daemon with the projects `ours`, which has five raftd nodes under a team's image name, and `other`.
func runProjects(t *testing.T) {
	container := func(project, service string) string {
		return fmt.Sprintf(`{"Id": %q, "Command": "/raftd", "Labels": {"com.docker.compose.project": %q, "com.docker.compose.service": %[1]q}}`,
			service, project)
	}
	all := []string{container("other", "db")}
	for i := range 5 {
		all = append(all, container("ours", fmt.Sprint("n", i+1)))
	}

	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(path.Dir(r.URL.Path)) {
		case "containers":
			fmt.Fprintf(w, "[%s]", strings.Join(all, ","))
		case "db":
			fmt.Fprint(w, `{"Path": "/raftd", "Config": {"Labels": {"com.docker.compose.project": "other"}}}`)
		default:
			fmt.Fprint(w, `{"Path": "/raftd", "Config": {"Image": "team/kv:1", "Env": ["RAFTD_IMAGE_VOLUME=/data"],
				"Labels": {"com.docker.compose.project": "ours"}}}`)
		}
	}))
	t.Cleanup(daemon.Close)
	t.Setenv("DOCKER_HOST", "tcp://"+daemon.Listener.Addr().String())
}

func TestARunningProjectOfRaftdNeedsNoClient(t *testing.T) {
	runProjects(t)
	for project, isRaftd := range map[string]bool{"ours": true, "other": false} {
		f := NewFlags()
		f.Project = project
		err := composeBackend{}.checkFlags(f)
		if (err == nil) != isRaftd || f.System != raftd.name {
			t.Errorf("%s: the system is %q, and the error %v", project, f.System, err)
		}
	}
}

func TestARunningProjectWithoutADaemonReportsThatDockerIsUnavailable(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(testenv.SocketDir(t), "absent.sock"))

	_, err := parsed(t, "default --project raftlab").Plan()
	if !errors.Is(err, docker.ErrUnavailable) || errors.Is(err, control.ErrOption) {
		t.Errorf("got the error %v", err)
	}
}

func TestNoScenarioRemovesANodeOfARunningProject(t *testing.T) {
	testenv.Long(t)
	runProjects(t)
	for _, scenario := range scenarios.Runnable() {
		p, err := parsed(t, scenario.Name+" --project ours --seed 1").Plan()
		if err == nil {
			err = p.refuseImpossible()
		}
		if err != nil {
			if slices.Contains([]string{"member-churn", "churn-and-crashes", "replace-all", "wipe-rejoin"}, scenario.Name) {
				t.Errorf("%s: %v", scenario.Name, err)
			}
			continue
		}

		for _, f := range p.Schedule.Planned() {
			members := f.Kind.Type().Impact.Members
			if members != fault.Unchanged && members != fault.Joins {
				t.Errorf("%s has the fault %s", scenario.Name, f)
			}
		}
	}
}

func TestTheRemovalOfANamedNodeOfARunningProjectIsRefused(t *testing.T) {
	runProjects(t)
	for _, kind := range []fault.Kind{fault.Remove, fault.Replace, fault.Wipe} {
		f := parsed(t, "default --project ours")
		f.Faults = string(kind) + " n3"
		_, err := f.Plan()
		if !errors.Is(err, errKeepsMembers) {
			t.Errorf("%s: got the error %v", f.Faults, err)
		}
	}
}

func TestTheNodesOfARunningProjectKeepAQuorumWithoutTheLab(t *testing.T) {
	runProjects(t)
	for count, isRefused := range map[int]bool{4: false, 5: true} {
		f := parsed(t, "default --project ours")
		f.Faults = fmt.Sprintf("add count=%d", count)
		_, err := f.Plan()
		if (err != nil) != isRefused || isRefused && !errors.Is(err, control.ErrOption) {
			t.Errorf("%s: got the error %v", f.Faults, err)
		}
	}
}

func TestTheComposeFileOfTheCloneIsAClusterOfRaftdWithChurn(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix:///nonexistent/docker.sock")
	t.Setenv("PATH", t.TempDir()) // Compose would take a second to list the services

	for _, inHunt := range []bool{false, true} {
		f := parsed(t, "member-churn --system ../../..")
		f.Reused = inHunt
		p, err := f.Plan()
		if err != nil {
			t.Fatal(err)
		}
		if p.Application() || p.System != raftd.name || len(p.Unsupported) > 0 || p.refuseImpossible() != nil {
			t.Errorf("got the plan\n%s", printed(p))
		}
	}
}

// raftdProject returns the directory of a project with a raftd node, a proxy, and a line in x-raftlab.
func raftdProject(t *testing.T, line string) string {
	t.Setenv("DOCKER_HOST", "unix:///nonexistent/docker.sock")
	t.Setenv("PATH", t.TempDir())
	clone, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	text := fmt.Sprintf("services: {n1: {build: %q, command: [--open], ports: ['8000']}, proxy: {image: nginx}}\nx-raftlab: {%s}", clone, line)
	if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestOnlyALoadOrAnInvariantMakesRaftdAnApplication(t *testing.T) {
	for line, isApplication := range map[string]bool{
		"host-access: n1": false, "copy-max: 1GiB": false, "known: known.yml": false, "about: ours": false, "for: 5m": false,
		"workload: queue": false, "nodes: n1": false, "environment: {A: b}": false, "prepare: make": false,
		"load: {n1: /raftd health}": true, "always: {healthy: {n1: /raftd health}}": true,
	} {
		if p := planned(t, "default --system "+raftdProject(t, line)); p.Application() != isApplication {
			t.Errorf("with %s, got the plan\n%s", line, printed(p))
		}
	}
}

func TestRaftdInTheProfileOfTheSectionIsACluster(t *testing.T) {
	dir := raftdProject(t, "profile: cluster")
	if err := os.WriteFile(filepath.Join(dir, "compose.override.yaml"), []byte("services: {n1: {profiles: [cluster]}}"), 0o600); err != nil {
		t.Fatal(err)
	}

	if p := planned(t, "default --system "+dir); p.Application() {
		t.Errorf("got the plan\n%s", printed(p))
	}
}

// The run would refuse such nodes as an application only after their start, which a dry run cannot foresee.
func TestRaftdInAnImageThatIsNotBuiltYetIsACluster(t *testing.T) {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/_ping" && !strings.HasSuffix(r.URL.Path, "/images/team/kv:1/json") {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		fmt.Fprint(w, `{"Id": "kv", "Config": {"Entrypoint": ["/raftd"], "Cmd": ["--data", "/data"], "Env": ["RAFTD_IMAGE_VOLUME=/data"]}}`)
	}))
	t.Cleanup(daemon.Close)
	t.Setenv("DOCKER_HOST", "tcp://"+daemon.Listener.Addr().String())

	const marked = "FROM scratch\nENV RAFTD_IMAGE_VOLUME=/data\n"
	for _, c := range []struct {
		services, dockerfile string
		isCluster            bool
	}{
		{"n1: {build: .}", "FROM team/kv:1\nENV TZ=UTC", true},
		{"n1: {build: .}", marked + `ENTRYPOINT ["/bin/raftd"]`, true},
		{"n1: {build: ., command: [raftd, --open]}", marked, true},
		{"n1: {build: ., image: 'team/kv:1'}", "FROM team/kv:1", true},
		{"n1: {build: ., image: 'team/kv:1'}", "FROM not/pulled:1", true},
		{"n1: {image: mine}, tool: {build: ., image: mine, command: [health]}", "FROM team/kv:1", true},
		{"n1: {build: ., command: [health]}", "FROM team/kv:1", false},
		{"n1: {build: .}", "FROM team/kv:1\nCMD [\"health\"]", false},
		{"n1: {build: .}", "FROM team/kv:1\nENTRYPOINT [\"/api\"]", false},
		{"n1: {build: .}", "FROM team/kv:1 AS tools\nFROM scratch\nCOPY --from=tools /raftd /", false},
		{"n1: {build: .}", "FROM not/pulled:1", false},
	} {
		f, _ := OpenFolder(folderWith(t, map[string]string{"compose.yaml": "services: {" + c.services + "}", "Dockerfile": c.dockerfile}))
		if got := isRaftdCluster(f, ""); got != c.isCluster {
			t.Errorf("%s with %q: is a cluster: %v", c.services, c.dockerfile, got)
		}
	}
}

func TestAnUndeclaredApplicationIsRefusedIfItTurnsOutToRunRaftd(t *testing.T) {
	runProjects(t)
	for project, isRefused := range map[string]bool{"ours": true, "other": false} {
		err := withoutRaftd{files: "compose.yaml"}.checkProject(t.Context(), project)
		if errors.Is(err, control.ErrOption) != isRefused || err != nil && !isRefused {
			t.Errorf("%s: got the error %v", project, err)
		}
	}
}

func TestTheFieldsOfARaftdClusterTakeEffect(t *testing.T) {
	dir := raftdProject(t, "known: known.yml, workload: queue, environment: {A: b}, prepare: make")

	p := planned(t, "default --system "+dir)
	hasEnvironment := slices.Contains(p.project.options().Env, "A=b")
	if p.project.knownFile() != filepath.Join(dir, "known.yml") || p.Workload != "queue" || !hasEnvironment || !p.project.unprepared {
		t.Errorf("the known file is %q, the variables are %q, and the plan is\n%s", p.project.knownFile(), p.project.options().Env, printed(p))
	}
}

func TestAFieldThatARaftdClusterCannotUseIsRefused(t *testing.T) {
	for _, line := range []string{"backend: virtual", "setup: {n1: /raftd health}", "probe: proxy=/health"} {
		_, err := parsed(t, "default --system "+raftdProject(t, line)).Plan()
		if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "tested as a cluster") {
			t.Errorf("with %s, got the error %v", line, err)
		}
	}
}

func TestADryRunRefusesTheCopyOfAClusterThatARunWouldRefuse(t *testing.T) {
	dir := raftdProject(t, "copy-max: 1KiB")
	override := "services: {n1: {volumes: ['./data:/data']}}"
	err := errors.Join(os.WriteFile(filepath.Join(dir, "compose.override.yaml"), []byte(override), 0o600), os.Mkdir(filepath.Join(dir, "data"), 0o700),
		os.WriteFile(filepath.Join(dir, "data", "large"), make([]byte, 1<<20), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	err = planned(t, "default --system "+dir).DryRun(t.Context())
	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "copy-max") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheHeaderNamesTheWorkloadAndSaysIfItIsEmulated(t *testing.T) {
	for workload, isEmulated := range map[string]bool{"registers": false, "counter": false, "queue": true} {
		title := planned(t, "default --backend process --workload "+workload).Title()
		if !strings.Contains(title, "workload "+workload) || strings.Contains(title, "emulated on registers") != isEmulated {
			t.Errorf("got the header\n%s", title)
		}
	}
}
