package docker

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/kvdtest"
)

// These are from before TestMain, which also connects to the engine.
var (
	firstEnvironment = os.Environ()
	firstLogger      = tclog.Default()
)

func TestAClusterChangesNoSettingOfTheProcess(t *testing.T) {
	startKVD(t, 1)

	for _, variable := range os.Environ() {
		if !slices.Contains(firstEnvironment, variable) {
			t.Errorf("the lab has set %s", variable)
		}
	}
	if tclog.Default() != firstLogger {
		t.Error("the lab has replaced the logger of testcontainers")
	}
}

func TestRyukWouldFindEachObjectOfACluster(t *testing.T) {
	c, _ := startKVD(t, 1)
	c.StartAgents(t.Context())

	all, err := c.engine.objects(t.Context(), labelRun+"="+c.runID)
	if err != nil || len(all) != 4 {
		t.Fatalf("found %v (error %v), want a network, a node, its volume and its agent", all, err)
	}
	for _, o := range all {
		for label, value := range testcontainers.GenericLabels() {
			if o.labels[label] != value {
				t.Errorf("the %s %s lacks the label %s=%s", o.kind, o.name, label, value)
			}
		}
	}
}

func TestTestcontainersStopsRestartsAndRemovesANode(t *testing.T) {
	c, _ := startKVD(t, 1)
	created := c.known["n1"].created

	for _, step := range []struct {
		name    string
		do      func() error
		running bool
	}{
		{"Kill", func() error { return c.Kill(t.Context(), "n1", syscall.SIGKILL) }, false},
		{"Start", func() error { return c.Start(t.Context(), "n1") }, true},
		{"Close", func() error { return c.Close(t.Context()) }, false},
	} {
		err := step.do()
		if err != nil || created.IsRunning() != step.running {
			t.Fatalf("after %s (error %v), testcontainers says that the node runs: %v", step.name, err, created.IsRunning())
		}
	}
}

func TestAKillIsACrashWhateverTheStopSignalIs(t *testing.T) {
	polite := testcontainers.WithConfigModifier(func(config *container.Config) { config.StopSignal = "SIGINT" })
	c, _ := startWith(t, Backend{Options{Nodes: 1}}.With(polite).Options)

	if err := c.Kill(t.Context(), "n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}

	probe, err := c.Probe(t.Context(), "n1")
	if err != nil || probe.Exit != killedExit {
		t.Errorf("the node has exited with code %d (error %v), want that of SIGKILL", probe.Exit, err)
	}
	rule, err := c.StopRule(t.Context(), "n1")
	if err != nil || rule.Signal != syscall.SIGINT {
		t.Errorf("a clean stop would send %v (error %v), want SIGINT", rule.Signal, err)
	}
}

// mockDaemon is a Docker daemon without a registry, which has only the image `store`. It refuses to create anything.
type mockDaemon struct {
	host    string
	handler http.Handler

	mu    sync.Mutex
	posts []string
}

func newMockDaemon(t *testing.T, id string) *mockDaemon {
	d := &mockDaemon{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", client.MaxAPIVersion)
		w.Header().Set("Content-Type", "application/json")
		route := regexp.MustCompile(`^/v[0-9.]+`).ReplaceAllString(r.URL.Path, "")

		switch {
		case r.Method == http.MethodPost:
			d.mu.Lock()
			defer d.mu.Unlock()
			d.posts = append(d.posts, r.UserAgent()[:2]+" "+route+" "+r.FormValue("fromImage"))
			http.Error(w, `{"message": "the mock refuses"}`, http.StatusInternalServerError)
		case route == "/_ping", route == "/info", route == "/images/store/json":
			fmt.Fprintf(w, `{"ID": %q}`, id)
		case route == "/networks":
			fmt.Fprint(w, `[{"Name": "bridge"}]`)
		case route == "/containers/json", route == "/images/json":
			fmt.Fprint(w, "[]")
		case route == "/volumes":
			fmt.Fprint(w, "{}")
		default:
			http.Error(w, `{"message": "not found"}`, http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	d.handler = server.Config.Handler
	d.host = "tcp://" + server.Listener.Addr().String()
	return d
}

// createsNetwork is a request from testcontainers, whose User-Agent is tc-go.
const createsNetwork = "tc /networks/create"

func (d *mockDaemon) asked(request string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.posts, func(post string) bool { return strings.Contains(post, request) })
}

// roleVariable is set in a copy of this program that plays a user's test or the command. testcontainers reads its settings only once.
const roleVariable = "RAFTLAB_TEST_ROLE"

func TestStartInAnotherProcess(t *testing.T) {
	role := os.Getenv(roleVariable)
	if role == "" {
		return
	}
	os.Unsetenv(ryukSwitch) // package testenv has set it
	if role == "command" {
		containers.OwnProcess()
	}

	_, err := Start(kvdtest.Deadline(t, time.Minute), kvdtest.New("store", ""), Options{Nodes: 1, RunID: "mock", AgentImage: "store"})
	fmt.Printf("Start: %v\nswitch: %q\n", err, os.Getenv(ryukSwitch))
}

// startAs returns the output of TestStartInAnotherProcess for a user who has only these settings.
func startAs(t *testing.T, role, properties string, variables ...string) string {
	t.Helper()
	home := t.TempDir()
	if err := os.WriteFile(filepath.Join(home, ".testcontainers.properties"), []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}

	other := exec.CommandContext(t.Context(), os.Args[0], "-test.short", "-test.run=^TestStartInAnotherProcess$")
	other.Env = append(variables, "HOME="+home, roleVariable+"="+role)
	said, err := other.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return string(said)
}

func TestAUsersTestWithoutRyukIsToldTheSwitch(t *testing.T) {
	daemon := newMockDaemon(t, "one")

	said := startAs(t, "test", "", "DOCKER_HOST="+daemon.host)

	if !daemon.asked("testcontainers/ryuk") || !strings.Contains(said, "set TESTCONTAINERS_RYUK_DISABLED=true") {
		t.Errorf("the daemon got %q, and the test has said:\n%s", daemon.posts, said)
	}
}

func TestAUsersTestFollowsThePropertiesOfTestcontainers(t *testing.T) {
	chosen := newMockDaemon(t, "one")
	other := newMockDaemon(t, "two")

	said := startAs(t, "test", "ryuk.disabled=true\ntc.host="+chosen.host, "DOCKER_HOST="+other.host)

	if chosen.asked("ryuk") || !chosen.asked(createsNetwork) || other.asked("/") || strings.Contains(said, ryukSwitch) {
		t.Errorf("the chosen daemon got %q, the other one %q, and the test has said:\n%s", chosen.posts, other.posts, said)
	}
}

func TestTheCommandNeedsNoRyukAndKeepsTheSwitchToItself(t *testing.T) {
	daemon := newMockDaemon(t, "one")

	said := startAs(t, "command", "", "DOCKER_HOST="+daemon.host)

	isQuiet := strings.HasPrefix(said, "Start:")
	if daemon.asked("ryuk") || !daemon.asked(createsNetwork) || !strings.Contains(said, `switch: ""`) || !isQuiet {
		t.Errorf("the daemon got %q, and the command has said:\n%s", daemon.posts, said)
	}
}

func TestTheCommandLeadsTestcontainersToTheDockerContext(t *testing.T) {
	daemon := newMockDaemon(t, "one")

	said := startAs(t, "command", "", "DOCKER_CONFIG="+writeContext(t, daemon.host))

	if !daemon.asked(createsNetwork) {
		t.Errorf("the daemon got %q, and the command has said:\n%s", daemon.posts, said)
	}
}

func TestTheCommandGivesTestcontainersTheCertificatesOfTheContext(t *testing.T) {
	daemon := newMockDaemon(t, "one")
	server := httptest.NewTLSServer(daemon.handler)
	defer server.Close()
	dir := writeContext(t, "tcp://"+server.Listener.Addr().String())

	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate := &fstest.MapFile{Data: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})}
	err = os.CopyFS(fmt.Sprintf("%s/contexts/tls/%x/docker", dir, sha256.Sum256([]byte("far"))), fstest.MapFS{
		"ca.pem": certificate, "cert.pem": certificate, "key.pem": {Data: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})},
	})
	if err != nil {
		t.Fatal(err)
	}

	said := startAs(t, "command", "", "DOCKER_CONFIG="+dir)

	if !daemon.asked(createsNetwork) {
		t.Errorf("the daemon got %q, and the command has said:\n%s", daemon.posts, said)
	}
}

func TestTheCommandCreatesNothingOnAnotherDaemon(t *testing.T) {
	chosen := newMockDaemon(t, "one")
	other := newMockDaemon(t, "two")

	said := startAs(t, "command", "tc.host="+other.host, "DOCKER_HOST="+chosen.host)

	if other.asked("/") || !strings.Contains(said, "remove tc.host") {
		t.Errorf("the other daemon got %q, and the command has said:\n%s", other.posts, said)
	}
}

func TestOneDaemonMayHaveTwoAddresses(t *testing.T) {
	socket := newMockDaemon(t, "one")
	proxy := newMockDaemon(t, "one")

	said := startAs(t, "command", "tc.host="+proxy.host, "DOCKER_HOST="+socket.host)

	if !proxy.asked(createsNetwork) {
		t.Errorf("the daemon got %q, and the command has said:\n%s", proxy.posts, said)
	}
}
