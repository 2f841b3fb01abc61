package compose

import (
	"cmp"
	"context"
	"debug/elf"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// againEnv is set in a copy of this program that runs one test on another kind of machine. Its value is for this test.
const againEnv = "RAFTLAB_COMPOSE_TEST_AGAIN"

// again returns the command that runs this test in a new process.
func again(t *testing.T, value string) *exec.Cmd {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), againEnv+"="+value, imageEnv+"="+image)
	return cmd
}

func wantPass(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the test has not passed in its new process: %v\n%s", err, out)
	}
}

func engineSocket(t *testing.T) string {
	t.Helper()
	found := strings.TrimPrefix(strings.Join(containers.HostEnv(), ""), "DOCKER_HOST=") // by docker.Available
	socket, isLocal := strings.CutPrefix(cmp.Or(os.Getenv("DOCKER_HOST"), found), "unix://")
	if !isLocal {
		testenv.Require(t, errors.New("this test needs the socket of the engine"))
	}
	return socket
}

// startOneNode starts and removes a cluster of the backend docker. Start returns only when the node has answered.
func startOneNode(t *testing.T, runID string) {
	t.Helper()
	c, err := docker.Start(kvdtest.Deadline(t, 2*time.Minute), kvdtest.New(image, ""), docker.Options{Nodes: 1, RunID: runID})
	if err == nil {
		err = c.Close(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestALabInAContainerReachesTheNodesAndLeavesTheirNetworks(t *testing.T) {
	if project := os.Getenv(againEnv); project != "" {
		testInContainer(t, project)
		return
	}
	t.Parallel()
	file := writeProject(t)
	inner := again(t, filepath.Base(filepath.Dir(file)))

	program, err := elf.Open(inner.Path)
	if err != nil || program.Section(".interp") != nil {
		testenv.Require(t, errors.New("this test needs a static binary for Linux (CGO_ENABLED=0)"))
	}
	program.Close()
	up(t, file)

	cmd := exec.Command("docker", "run", "--rm", "--user=0", "--hostname=dev", "--env="+againEnv, "--env="+imageEnv,
		"--volume="+engineSocket(t)+":/var/run/docker.sock", "--volume="+inner.Path+":/test:ro", "--entrypoint=/test", image)
	cmd.Args = append(cmd.Args, inner.Args[1:]...)
	cmd.Env = inner.Env
	wantPass(t, cmd)
}

func testInContainer(t *testing.T, project string) {
	ctx := kvdtest.Deadline(t, 5*time.Minute)
	before, _ := net.Interfaces()
	wantLeft := func(after string, err error) {
		t.Helper()
		if now, _ := net.Interfaces(); err != nil || len(now) != len(before) {
			t.Fatalf("after %s, the error is %v, and the lab has the interfaces %v, want %v", after, err, now, before)
		}
	}

	startOneNode(t, project+"-node")
	wantLeft("a cluster of its own", nil)

	o := Options{Project: project, Nodes: []string{"db*"}, RunID: project + "-run", AgentImage: image}
	c, err := Start(ctx, kvdtest.New(image, ""), o) // db3 publishes no port
	if err != nil {
		t.Fatal(err)
	}
	wantLeft("a project", c.Close(ctx))

	if _, err := Start(ctx, kvdtest.New(image, ""), o); err != nil {
		t.Fatal(err)
	}
	_, err = docker.Sweep(ctx, o.RunID)
	wantLeft("a run that was never closed", err)
}

// testcontainers reads its settings once in each process.
func TestTheMirrorOfTestcontainersIsNotAskedForALocalImage(t *testing.T) {
	if runID := os.Getenv(againEnv); runID != "" {
		startOneNode(t, runID)
		return
	}
	t.Parallel()
	cmd := again(t, unique("mirror"))
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the mirror was asked for %s", r.URL)
		http.NotFound(w, r)
	}))
	defer mirror.Close()

	cmd.Env = append(cmd.Env, "TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX="+mirror.Listener.Addr().String()+"/hub/")
	wantPass(t, cmd)
}

func TestTheCopyOfAFileKeepsAnOwnerWhoIsNotTheUser(t *testing.T) {
	if dir := os.Getenv(againEnv); dir != "" {
		inside := startCopy(t, dir).Inside()
		for _, script := range []string{"/open.sh", "/closed.sh"} { // only their owner can execute them
			if out, err := inside.Run(t.Context(), "db", []string{script}); err != nil || out.Exit != 0 {
				t.Errorf("%s gives %+v (error %v)", script, out, err)
			}
		}
		return
	}
	t.Parallel()
	const service, nobody = 999, 65534
	dir := write(t, "open.sh: "+succeeds, "compose.yaml: services: {db: {image: '"+image+`', user: "999", tmpfs: [/tmp],
  command: [--listen, ":8000", --data, /tmp], volumes: ["./open.sh:/open.sh", "./data/closed.sh:/closed.sh"]}}`)
	cmd := again(t, dir)
	testenv.Require(t, os.Chown(dir+"/open.sh", service, service))

	var socket syscall.Stat_t
	err := errors.Join(syscall.Stat(engineSocket(t), &socket), copyFile(dir+"/test", cmd.Path), os.Mkdir(dir+"/data", 0o700),
		os.Chmod(dir+"/open.sh", 0o744), copyFile(dir+"/data/closed.sh", dir+"/open.sh"))
	for _, name := range []string{"..", ".", "test", "compose.yaml"} {
		err = errors.Join(err, os.Chown(filepath.Join(dir, name), nobody, nobody))
	}
	if err != nil {
		t.Fatal(err)
	}

	cmd.Path = dir + "/test"
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "HOME="+dir, "TMPDIR="+dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody, Groups: []uint32{socket.Gid}}}
	wantPass(t, cmd)
}

func TestComposeGetsTheFilesOfALabInAContainerByThePathsOfTheEngine(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := write(t, "db.conf: fast", "key: secret", `compose.yaml: services:
  db: {image: db, secrets: [key], volumes: ["./db.conf:/db.conf:ro", "/sys:/host:ro", "/data"]}
secrets: {key: {file: ./key}}`)
	command, err := open(t.Context(), Options{File: dir})
	testenv.Require(t, err)
	private, err := scratch.Make()
	if err != nil {
		t.Fatal(err)
	}
	mounted, _ := filepath.EvalSymlinks(dir)

	c := &Cluster{command: command, private: private, paths: projectcopy.Paths{mounted: "/home/me/shop"}}
	if err := c.useEnginePaths(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer c.private.Close()

	text, err := c.command.config(t.Context())
	for _, want := range []string{"/home/me/shop/db.conf", "/home/me/shop/key", "/sys", "/data"} {
		if !strings.Contains(text, want) || strings.Contains(text, dir) {
			t.Fatalf("want %s, and no path of the lab; got the error %v and\n%s", want, err, text)
		}
	}
}

func TestComposeAcceptsAProjectWithoutMountsFromALabInAContainer(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	command, err := open(t.Context(), Options{File: write(t, "compose.yaml: "+kvdService("db"))})
	testenv.Require(t, err)
	private, err := scratch.Make()
	if err != nil {
		t.Fatal(err)
	}

	c := &Cluster{command: command, private: private, paths: projectcopy.Paths{}}
	err = c.useEnginePaths(t.Context())
	_, refused := c.command.accepted(t.Context())

	if err := errors.Join(err, refused, c.private.Close()); err != nil {
		t.Error(err)
	}
}

// failing returns a compose that prints a text, in which $1 is its file.
func failing(t *testing.T, text string) command {
	c := command{words: []string{"sh", "-c", `echo "` + text + `" >&2; exit 1`}}
	c.source.Files = []string{filepath.Join(write(t, "compose.yaml: services: {}"), "compose.yaml")}
	return c
}

func TestOnlyAFileThatExistsGetsTheAdviceAboutSnap(t *testing.T) {
	for said, advised := range map[string]bool{
		"open $1: no such file or directory":                           true,
		"FileNotFoundError: [Errno 2] No such file or directory: '$1'": true,
		"open /shop/.env: no such file or directory":                   false,
		"validating $1: services must be a mapping":                    false,
	} {
		_, err := failing(t, said).run(context.Background(), "up")
		if strings.Contains(err.Error(), "point TMPDIR") != advised {
			t.Errorf("after %q, the error is: %v", said, err)
		}
	}
}

func TestAnEngineWithoutAFreeSubnetIsNoFaultOfTheProject(t *testing.T) {
	for said, exhausted := range map[string]bool{
		"could not find an available, non-overlapping IPv4 address pool among the defaults to assign to the network": true,
		"all predefined address pools have been fully subnetted":                                                     true,
		"Pool overlaps with other one on this address space":                                                         false,
		"networks have overlapping IPv4":                                                                             false,
	} {
		if err := errors.New(said); poolsExhausted(err) != exhausted || subnetTaken(err) == exhausted {
			t.Errorf("%q: exhausted is %v, and taken is %v", said, poolsExhausted(err), subnetTaken(err))
		}
	}
}
