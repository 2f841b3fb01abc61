package compose

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

// project has three nodes on two networks, and a service that is not a node. db1 stores the data; db2 and db3 forward
// requests to db1.
const project = `
version: "2.4"
services:
  db1: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --data, /tmp], networks: [front, back], ports: ["8000"], tmpfs: [/tmp]}
  db2: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --primary, "db1:8000"], networks: [front, back], ports: ["8000"]}
  db3: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --primary, "db1:8000"], networks: [back], expose: ["8000"]}
  app: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --primary, "db1:8000"], networks: [front], ports: ["8000"]}
networks:
  front: {}
  back: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:7261:SUBNET::/64"}]}}
`

// image contains the agent and kvd, a key-value store for tests. One test starts a copy of this test program, which reads the
// name of the image from imageEnv.
var image = cmp.Or(os.Getenv(imageEnv), fmt.Sprintf("raftlab-test/compose:%d", os.Getpid()))

const imageEnv = "RAFTLAB_COMPOSE_TEST_IMAGE"

// The tests whose result may depend on the version of Compose have this word in their names. CI repeats only these with a second version.
func TestMain(m *testing.M) {
	code := 1
	flag.Parse()
	if testing.Short() || os.Getenv(imageEnv) != "" || docker.Available(context.Background()) != nil {
		code = m.Run() // without a new image: either the tests skip themselves, or another test process has built the image
	} else if err := buildImage(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
		docker.RemoveImage(context.Background(), image)
	}
	os.Exit(code)
}

func buildImage() error {
	dir, err := os.MkdirTemp("", "compose-test")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	programs := map[string]string{}
	for path, pkg := range map[string]string{"/kvd": kvdtest.Package, "/raftlab-agent": "raftlab/chaos/agent"} {
		if programs[path], err = kvdtest.Build(dir, pkg); err != nil {
			return err
		}
	}
	return docker.BuildImage(context.Background(), image, "/kvd", programs)
}

var lastNumber atomic.Int32

// unique returns a name for a run or a project that no other test has, in any process.
func unique(prefix string) string {
	return fmt.Sprintf("%s-%d-%d", prefix, os.Getpid(), lastNumber.Add(1))
}

// newSubnet returns two groups of an IPv6 address that no other test has.
func newSubnet() string { return fmt.Sprintf("%x:%x", os.Getpid()%0xffff, lastNumber.Add(1)) }

func writeProject(t *testing.T) (file string) {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	file = filepath.Join(t.TempDir(), unique("project"), "docker-compose.yml") // compose names a project after its folder
	text := strings.NewReplacer("IMAGE", image, "SUBNET", newSubnet()).Replace(project)
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

func start(t *testing.T, file string) *Cluster {
	t.Helper()
	return startNodes(t, file, "db*")
}

func startNodes(t *testing.T, file string, nodes ...string) *Cluster {
	t.Helper()
	return startWith(t, Options{File: file, Nodes: nodes})
}

// projectOf returns the name that compose gives to the project of a file from writeProject.
func projectOf(file string) string { return filepath.Base(filepath.Dir(file)) }

// attach tests the containers that `up` has started.
func attach(t *testing.T, file string) *Cluster {
	t.Helper()
	return startWith(t, Options{Project: projectOf(file), Nodes: []string{"db*"}})
}

func startWith(t *testing.T, o Options) *Cluster {
	t.Helper()
	o.RunID = cmp.Or(os.Getenv(killedRunEnv), unique("test"))
	o.AgentImage = image
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
		if left, err := c.Leftovers(context.Background()); err != nil || len(left) > 0 {
			t.Errorf("Close did not remove %v (error %v); want everything removed", left, err)
		}
	})
	return c
}

// The image of the project does not exist, so an error that names the node comes before the start of the containers.
func TestANodeThatIsNotInTheFileIsReportedBeforeTheProjectStarts(t *testing.T) {
	t.Parallel()
	testenv.Require(t, docker.Available(t.Context()))
	file := filepath.Join(t.TempDir(), "docker-compose.yml")
	if err := os.WriteFile(file, []byte("version: \"2.4\"\nservices:\n  db1: {image: \"localhost:1/none\"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Start(kvdtest.Deadline(t, time.Minute), kvdtest.New(image, ""), Options{File: file, Nodes: []string{"db1", "db4"}, RunID: fmt.Sprintf("absent-%d", os.Getpid()), AgentImage: image})
	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), `"db4" is not in the compose project`) {
		t.Errorf("Start returned %v, want an error that says that db4 is not in the project", err)
	}
}

func TestStartSaysWhichPortDoesNotAnswer(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, bytes.Replace(text, []byte(`expose: ["8000"]`), []byte(`expose: ["8000", "9"]`), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), Options{
		File: file, Nodes: []string{"db3"}, Port: 9, ReadyTimeout: time.Second, RunID: fmt.Sprintf("port-%d", os.Getpid()), AgentImage: image,
	})
	if err == nil || !strings.Contains(err.Error(), "db3:9") {
		t.Errorf("Start returned %v, want an error that names the address db3:9", err)
	}
}

func TestStartReturnsAtOnceIfANodeHasEnded(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, bytes.Replace(text, []byte(`--data, /tmp`), []byte(`--date, /tmp`), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), Options{
		File: file, Nodes: []string{"db1"}, ReadyTimeout: time.Hour, RunID: fmt.Sprintf("ended-%d", os.Getpid()), AgentImage: image,
	})
	if err == nil || !strings.Contains(err.Error(), "db1 ended with code 2") || !strings.Contains(err.Error(), "-date") {
		t.Errorf("Start returned %v, want an error with the exit code and the log of db1", err)
	}
}

func TestACutStopsTheTrafficOfAllNetworks(t *testing.T) {
	t.Parallel()
	c := start(t, writeProject(t))
	if names := control.Names(c); fmt.Sprint(names) != "[db1 db2 db3]" {
		t.Fatalf("the cluster has the nodes %v, want db1, db2 and db3", names)
	}
	put := func(node string) int {
		code, _ := kvdtest.Call(t, c, node, "PUT", "/k", "v", 2*time.Second)
		return code
	}
	if code := put("db2"); code != 200 {
		t.Fatalf("a put through db2 before the cut returned status %d, want 200", code)
	}
	cut, err := c.Cut(t.Context(), []control.Link{{From: "db1", To: "db2"}, {From: "db2", To: "db1"}})
	if err != nil {
		t.Fatal(err)
	}
	if code := put("db2"); code == 200 {
		t.Error("db2 reached db1, although the link was cut")
	}
	if code := put("db3"); code != 200 {
		t.Errorf("a put through db3, which is not cut off, returned status %d, want 200", code)
	}
	if dropped, err := cut.Dropped(t.Context()); err != nil || dropped[control.Link{From: "db2", To: "db1"}] == 0 {
		t.Errorf("Dropped returned %v and the error %v; want more than 0 packets from db2 to db1", dropped, err)
	}
	if err := cut.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	if code := put("db2"); code != 200 {
		t.Errorf("a put through db2 after the heal returned status %d, want 200", code)
	}
}

func TestACutFollowsNodesWhoseAddressesChange(t *testing.T) {
	t.Parallel()
	c := start(t, writeProject(t))
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cut, err := c.Cut(t.Context(), []control.Link{{From: "db1", To: "db2"}, {From: "db2", To: "db1"}})
	do(err)
	for _, node := range []string{"db2", "db3"} {
		do(c.Kill(t.Context(), node, syscall.SIGKILL))
	}
	for _, node := range []string{"db3", "db2"} { // Docker may give db3 the former address of db2
		do(c.Containers.Start(t.Context(), node))
	}
	do(polling.AwaitReady(kvdtest.Deadline(t, time.Minute), c, kvdtest.New(image, "")))
	if code, body := kvdtest.Call(t, c, "db3", "PUT", "/k", "v", 5*time.Second); code != 200 {
		t.Errorf("a put through db3, which is not cut off, returned status %d, want 200: %s", code, body)
	}
	if code, _ := kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 2*time.Second); code == 200 {
		t.Error("db2 reached db1, although the link was cut")
	}
	do(cut.Heal(t.Context()))
	if code, body := kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 5*time.Second); code != 200 {
		t.Errorf("a put after the heal returned status %d, want 200: %s", code, body)
	}
}

// up starts the user's own project, and returns a function that runs docker compose for it.
func up(t *testing.T, file string) (compose func(args ...string) string) {
	t.Helper()
	command, err := findCommand(t.Context())
	testenv.Require(t, err)
	command.source.Files = []string{file}
	compose = func(args ...string) string {
		t.Helper()
		said, err := command.run(context.Background(), args...)
		if err != nil {
			t.Fatal(err)
		}
		return said
	}
	t.Cleanup(func() { compose("down", "--volumes", "--timeout", "0") })
	compose("up", "--detach")
	return compose
}

func TestAFailedStartDoesNotStartTheStoppedContainersOfARunningProject(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	compose := up(t, file)
	compose("stop", "--timeout", "0", "db3")
	_, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), Options{
		Project: projectOf(file), Nodes: []string{"db*"}, RunID: fmt.Sprintf("stopped-%d", os.Getpid()), AgentImage: image,
	})
	if err == nil || !strings.Contains(err.Error(), "db3 ended") {
		t.Errorf("Start returned %v, want an error that says that db3 has ended", err)
	}
	if runs, err := docker.RunningProject(t.Context(), strings.Fields(compose("ps", "--quiet", "db3"))); runs != "" || err != nil {
		t.Errorf("after Start, db3 runs in the project %q (error %v), want db3 stopped", runs, err)
	}
}

// built is a project whose image has a name of the user.
const built = `
version: "2.4"
services:
  db: {image: "IMAGE-built", build: ., command: [--listen, "0.0.0.0:8000", --data, /], expose: ["8000"]}
`

func TestTheBuildOfAClusterLeavesTheNamesOfTheUsersImagesAlone(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	err := errors.Join(os.WriteFile(file, []byte(strings.ReplaceAll(built, "IMAGE", image)), 0o600),
		os.WriteFile(filepath.Join(filepath.Dir(file), "Dockerfile"), []byte("FROM "+image), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	startWith(t, Options{File: file, Build: true})
	if _, err := docker.FindImage(t.Context(), image+"-built"); !errors.As(err, &docker.ImageMissing{}) {
		t.Errorf("the search for the user's image gives the error %v, want that it is missing", err)
	}
}

func TestComposeBuildsWithoutTheResultsOfTheLab(t *testing.T) {
	t.Parallel()
	for _, isApplication := range []bool{false, true} {
		file := writeProject(t)
		dir := filepath.Dir(file)
		_, err := harness.CreateRunDir(filepath.Join(dir, "out"), "pause", 1, time.Now())
		err = errors.Join(err,
			os.WriteFile(file, []byte("services: {db: {build: .}}"), 0o600),
			os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY Dockerfile out/.gitignore /"), 0o600))
		if err != nil {
			t.Fatal(err)
		}

		o := Options{File: file, Build: true, Application: isApplication, RunID: unique("results"), AgentImage: image}
		_, err = Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
		if err == nil || !strings.Contains(err.Error(), "out/.gitignore") {
			t.Errorf("application %t: got %v, want a build that lacks the folder out", isApplication, err)
		}
	}
}

// ordered is a compose file with the nodes `early` and `late`, which have two ports each. `early` mounts a file of the host,
// and `late` starts after `early`.
const ordered = `
version: "2.4"
services:
  late: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --primary, "early:8000"], expose: ["8000", "9000"], depends_on: [early]}
  early: {image: IMAGE, command: [--listen, "0.0.0.0:8000", --data, /conf], expose: ["8000", "9000"], volumes: ["./conf/log:/conf/log"]}
`

func TestAComposeFileGivesNodesPortsFilesAndAStartOrder(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	conf := filepath.Join(filepath.Dir(file), "conf")
	err := errors.Join(os.Mkdir(conf, 0o755), os.WriteFile(filepath.Join(conf, "log"), []byte(`{"key":"k","value":"from the file","index":1}`+"\n"), 0o600),
		os.WriteFile(file, []byte(strings.ReplaceAll(ordered, "IMAGE", image)), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), Options{File: file, Port: 8000, RunID: fmt.Sprintf("ordered-%d", os.Getpid()), AgentImage: image})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if code, body := kvdtest.Call(t, c, "late", "GET", "/k", "", 5*time.Second); code != 200 || body != "from the file" {
		t.Errorf("the node returned %d %q, want the value from the file of the host", code, body)
	}
	early, first := c.Probe(t.Context(), "early")
	late, second := c.Probe(t.Context(), "late")
	if err := errors.Join(first, second); err != nil || !late.Started.After(early.Started) {
		t.Errorf("late started at %v, want a time after the start of early at %v (error %v)", late.Started, early.Started, err)
	}
}

// A test starts a copy of this test program, which injects faults, and then kills the copy. Only the copy has the environment
// variable killedEnv, with the path of the compose file, and killedRunEnv, with the id of its run.
const killedEnv, killedRunEnv = "RAFTLAB_COMPOSE_TEST_FILE", "RAFTLAB_COMPOSE_TEST_RUN"

func TestAfterAKilledLabTheFaultsInAComposeProjectAreHealed(t *testing.T) {
	t.Parallel()
	if file := os.Getenv(killedEnv); file != "" {
		c := attach(t, file)
		_, err := c.Cut(t.Context(), []control.Link{{From: "db2", To: "db1"}})
		if err := errors.Join(err, c.Pause(t.Context(), "db2"), c.Kill(t.Context(), "db3", syscall.SIGKILL)); err != nil {
			t.Fatal(err)
		}
		fmt.Println("faults are in force")
		select {} // until the test kills this process
	}
	file := writeProject(t)
	up(t, file)
	lab := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	run := unique("test")
	lab.Env = append(os.Environ(), killedEnv+"="+file, killedRunEnv+"="+run, imageEnv+"="+image)
	stdout, err := lab.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := lab.Start(); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for lines := bufio.NewScanner(stdout); lines.Scan() && lines.Text() != "faults are in force"; {
		fmt.Fprintln(&said, lines.Text())
	}
	lab.Process.Kill()
	lab.Wait()
	if _, err := docker.Sweep(t.Context(), run); err != nil {
		t.Fatalf("Sweep failed: %v\n%s", err, said.String())
	}
	c := attach(t, file)
	for _, node := range []string{"db2", "db3"} {
		if code, body := kvdtest.Call(t, c, node, "PUT", "/k", "v", 5*time.Second); code != 200 {
			t.Errorf("a put through %s after the heal returned status %d, want 200: %s\n%s", node, code, body, said.String())
		}
	}
}
