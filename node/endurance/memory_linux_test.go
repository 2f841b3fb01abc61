package endurance

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/backend/ports"
	"raftlab/internal/testenv"
)

const memoryFull = `"error":"memory_full"`

// limited is a cluster of three containers with a limit of memory and no swap. The nodes listen on loopback, because a proxy of Docker
// would buffer the replies to slow readers.
type limited struct {
	t         *testing.T
	name      string // of the image, and the prefix of the containers
	megabytes int
	addresses []string
	client    *http.Client
}

func TestNoNodeIsKilledWithinItsMemoryLimit(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, exec.Command("docker", "version").Run())
	for _, megabytes := range []int{128, 512} {
		for name, valueBytes := range map[string]int{"small": 100, "large": 1_000_000} {
			t.Run(fmt.Sprintf("%dMB/%s", megabytes, name), func(t *testing.T) { outgrow(startLimited(t, megabytes), valueBytes) })
		}
	}
}

func outgrow(c *limited, valueBytes int) {
	t := c.t
	c.must(0, "PUT", "/large", strings.Repeat("v", 1_000_000))
	for i := range 10 {
		c.must(0, "POST", "/v1/txn", transaction(fmt.Sprintf("%0100d", i), "put", `,"value":"v"`))
	}
	stopReaders := c.readSlowly(3000)
	defer stopReaders()

	// Small values go in transactions, because a million requests would take too long.
	write := func(n int64) (string, string, string) {
		if valueBytes > 1000 {
			return "PUT", fmt.Sprint("/k", n), strings.Repeat("v", valueBytes)
		}
		return "POST", "/v1/txn", transaction(fmt.Sprint("k", n), "put", `,"value":"`+strings.Repeat("v", valueBytes)+`"`)
	}
	remove := func(n int64) {
		if valueBytes > 1000 {
			c.must(0, "DELETE", fmt.Sprint("/k", n), "")
		} else {
			c.must(0, "POST", "/v1/txn", transaction(fmt.Sprint("k", n), "delete", ""))
		}
	}
	var written atomic.Int64
	fill := func() {
		for _, writers := range []int{6, 1} { // the writes under way count in the budget, so the last ones come one by one
			var done sync.WaitGroup
			for node := range writers {
				done.Go(func() {
					for !t.Failed() {
						method, path, body := write(written.Add(1))
						if strings.Contains(c.ask(node%3, method, path, body), memoryFull) {
							return
						}
					}
				})
			}
			done.Wait()
		}
		c.report("filled")
		if used, limit := c.metric(0, "raftd_data_bytes"), c.metric(0, "raftd_data_limit_bytes"); used < 0.9*limit || used > limit {
			t.Fatalf("writes are refused at %.0f bytes of data, but the limit is %.0f", used, limit)
		}
	}
	fill()

	for node := range 3 {
		c.docker("kill", c.container(node))
	}
	for node := range 3 {
		c.docker("start", c.container(node))
	}
	c.report("restarted")

	c.must(0, "POST", "/__pyraft/leader?to="+c.addresses[0], "")
	c.docker("stop", c.container(2))
	stopped := c.metric(0, "raft_log_last_index")
	for n := range written.Load() / 2 { // more than the log keeps
		remove(n)
	}
	for before := written.Load(); written.Load() < before+before/3; {
		method, path, body := write(written.Add(1))
		c.must(0, method, path, body)
	}
	for node := range 2 { // the leader may keep the log for a member that was catching up when it stopped
		for deadline := time.Now().Add(3 * time.Minute); c.metric(node, "raft_log_first_index") <= stopped+1; {
			if time.Now().After(deadline) {
				t.Fatalf("node %d still has the entries that the stopped follower lacks", node)
			}
			c.must(0, "PUT", "/large", strings.Repeat("v", 1_000_000))
			c.must(node, "POST", "/__pyraft/snapshot", "")
		}
	}
	c.docker("start", c.container(2))
	c.report("a follower with old data has caught up")
	if c.metric(2, "raft_snapshots_installed_total") == 0 {
		t.Fatal("the follower has needed no snapshot, so the test has not tried one")
	}

	c.must(0, "DELETE", "/__pyraft/peer/"+c.addresses[2], "")
	c.docker("rm", "--force", "--volumes", c.container(2))
	c.run(2)
	c.report("a follower was replaced")
	fill()
}

func transaction(prefix, operation, fields string) string {
	steps := make([]string, 100)
	for i := range steps {
		steps[i] = fmt.Sprintf(`{"%s":"%s-%d"%s}`, operation, prefix, i, fields)
	}
	return `{"then":[` + strings.Join(steps, ",") + `]}`
}

func startLimited(t *testing.T, megabytes int) *limited {
	c := &limited{t: t, name: fmt.Sprintf("raftlab-memory-%x", rand.Uint32()), megabytes: megabytes, client: &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}}
	t.Cleanup(c.client.CloseIdleConnections)
	if err := os.WriteFile(filepath.Join(filepath.Dir(raftd), "Dockerfile"), []byte("FROM scratch\nCOPY raftd /\nVOLUME /data\nENTRYPOINT [\"/raftd\"]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.docker("build", "--tag", c.name, filepath.Dir(raftd))
	t.Cleanup(func() {
		for node := range 3 {
			if t.Failed() {
				log, _ := exec.Command("docker", "logs", "--tail", "8", c.container(node)).CombinedOutput()
				t.Logf("log of node %d:\n%s", node, log)
			}
			exec.Command("docker", "rm", "--force", "--volumes", c.container(node)).Run()
		}
		c.docker("rmi", c.name)
	})
	for range 3 {
		address, reserved, err := ports.Free()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { reserved.Close() })
		c.addresses = append(c.addresses, address)
	}
	for node := range c.addresses {
		c.run(node, "--bootstrap")
	}
	return c
}

func (c *limited) container(node int) string { return fmt.Sprint(c.name, "-", node) }

func (c *limited) run(node int, flags ...string) {
	memory := fmt.Sprint(c.megabytes, "m")
	c.docker(append([]string{"run", "--detach", "--name", c.container(node), "--network", "host", "--memory", memory, "--memory-swap", memory, c.name,
		"--listen", c.addresses[node], "--data", "/data", "--join", strings.Join(c.addresses, ","), "--election", "3s", "--join-timeout", "5m"}, flags...)...)
}

func (c *limited) docker(args ...string) string {
	c.t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// ask repeats a request until it succeeds or the memory is full, and returns the reply. If the node has ended, the test fails.
func (c *limited) ask(node int, method, path, body string) string {
	last := ""
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline) && !c.t.Failed(); <-time.After(100 * time.Millisecond) {
		request, _ := http.NewRequest(method, "http://"+c.addresses[node]+path, strings.NewReader(body))
		response, err := c.client.Do(request)
		if err != nil {
			state, _ := exec.Command("docker", "inspect", "--format", "{{.State.Status}} with code {{.State.ExitCode}}", c.container(node)).Output()
			if last = fmt.Sprintf("%v; the container: %s", err, state); strings.HasPrefix(string(state), "exited") {
				break
			}
			continue
		}
		reply, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if last = string(reply); response.StatusCode == http.StatusOK || strings.Contains(last, memoryFull) {
			return last
		}
	}
	c.t.Errorf("node %d, %s %s: %.300s", node, method, path, last)
	return ""
}

func (c *limited) must(node int, method, path, body string) string {
	c.t.Helper()
	reply := c.ask(node, method, path, body)
	if c.t.Failed() || strings.Contains(reply, memoryFull) {
		c.t.Fatalf("%s %s failed: %.300s", method, path, reply)
	}
	return reply
}

func (c *limited) metric(node int, name string) float64 {
	c.t.Helper()
	found := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindStringSubmatch(c.must(node, "GET", "/metrics", ""))
	if found == nil {
		c.t.Fatalf("node %d has no metric %s", node, name)
	}
	value, _ := strconv.ParseFloat(found[1], 64)
	return value
}

// report waits until all nodes are ready and serve reads, and logs their peak memory.
func (c *limited) report(what string) {
	c.t.Helper()
	var peaks []string
	for node := range 3 {
		c.must(node, "GET", "/readyz", "")
		c.must(node, "HEAD", "/large", "")
		status, _ := os.ReadFile("/proc/" + c.docker("inspect", "--format", "{{.State.Pid}}", c.container(node)) + "/status")
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		peak, _, _ = strings.Cut(peak, "\n")
		peaks = append(peaks, cmp.Or(strings.TrimSpace(peak), "unknown"))
	}
	c.t.Logf("%s: %.0f keys; peak memory %s", what, c.metric(0, "raftd_keys"), strings.Join(peaks, ", "))
}

// readSlowly keeps clients at the first node that ask for large replies of each kind, and read nothing. Each connects again after 20 s.
func (c *limited) readSlowly(clients int) (stop func()) {
	const read = `{"then":[{"get":"large"}]}`
	requests := []string{
		"GET /v1/kv?limit=1000&timeout=60s HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"GET /large?timeout=60s HTTP/1.1\r\nHost: localhost\r\n\r\n",
		fmt.Sprintf("POST /v1/txn?timeout=60s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(read), read),
	}
	dialer := net.Dialer{Timeout: time.Second, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { // otherwise the buffers of loopback take the whole reply
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400)
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 8192)
		})
	}}
	var (
		done      sync.WaitGroup
		connected atomic.Int64
		stopped   = make(chan struct{})
	)
	pause := func(d time.Duration) bool {
		select {
		case <-time.After(d):
			return true
		case <-stopped:
			return false
		}
	}
	for i := range clients {
		done.Go(func() {
			for goesOn := pause(time.Duration(i) * time.Millisecond); goesOn; {
				conn, err := dialer.Dial("tcp", c.addresses[0])
				if err == nil {
					connected.Add(1)
					io.WriteString(conn, requests[i%len(requests)])
				}
				if goesOn = pause(20 * time.Second); err == nil {
					conn.Close()
				}
			}
		})
	}
	return func() {
		// A reader that has met a restart tries again after 20 s. A fast machine is done sooner.
		for deadline := time.Now().Add(time.Minute); connected.Load() < int64(clients) && time.Now().Before(deadline) && !c.t.Failed(); {
			pause(100 * time.Millisecond)
		}
		close(stopped)
		done.Wait()
		if n := connected.Load(); n < int64(clients) {
			c.t.Errorf("only %d of %d slow readers have connected; raise ulimit -n", n, clients)
		}
	}
}
