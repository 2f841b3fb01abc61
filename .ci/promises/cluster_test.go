package promises

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// A cluster has nodes of one release. On Linux, every address in 127.0.0.0/8 is local, so each cluster has a subnet of its own, and all
// nodes use port 8000.
type cluster struct {
	t         *testing.T
	dir       string
	subnet    string
	claim     net.Listener
	addresses []string
	processes []*process
}

type process struct {
	*os.Process
	ended chan struct{}
}

func randomSubnet() string { return fmt.Sprintf("127.%d.%d", 1+rand.IntN(250), rand.IntN(250)) }

func newCluster(t *testing.T, dir, subnet string, nodes int) *cluster {
	c := &cluster{t: t, dir: dir, subnet: subnet, claim: claim(t, subnet), processes: make([]*process, nodes)}
	for i := range nodes {
		c.addresses = append(c.addresses, fmt.Sprintf("%s.%d:8000", subnet, i+1))
	}
	t.Cleanup(c.close)
	return c
}

// claim waits until no other cluster uses the subnet. Saved data has the addresses of its members, and the tests of another clone may
// open it at the same time.
func claim(t *testing.T, subnet string) net.Listener {
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		listener, err := net.Listen("tcp", subnet+".254:8000")
		if err == nil {
			return listener
		}
		if time.Now().After(deadline) {
			t.Fatalf("another program keeps the subnet of the cluster: %v", err)
		}
	}
}

// close kills the nodes, and frees the subnet.
func (c *cluster) close() {
	c.kill()
	c.claim.Close()
}

func (c *cluster) data(node int) string { return filepath.Join(c.dir, fmt.Sprint("n", node+1)) }

// start starts all nodes with the program of a release, and waits until they are ready.
func (c *cluster) start(release string) {
	c.t.Helper()
	for i := range c.addresses {
		c.launch(i, release)
		if i == 0 && !exists(filepath.Join(c.dir, "formed")) {
			c.awaitReady(0, c.log(0, release)) // the first node starts the cluster, and the others join it
		}
	}
	for i := range c.addresses {
		c.awaitReady(i, c.log(i, release))
	}
	if err := os.WriteFile(filepath.Join(c.dir, "formed"), nil, 0o644); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) log(node int, release string) string { return c.data(node) + "." + release + ".log" }

// launch starts the node i, and does not wait for it.
func (c *cluster) launch(i int, release string) {
	c.t.Helper()
	args := []string{"--listen", c.addresses[i], "--data", c.data(i), "--snapshot-entries", "50"}
	if i > 0 {
		args = append(args, "--join", c.addresses[0])
	}
	log, err := os.Create(c.log(i, release))
	if err != nil {
		c.t.Fatal(err)
	}
	p := exec.Command(path(release, "raftd"), args...)
	p.Stdout, p.Stderr = log, log
	if err := p.Start(); err != nil {
		c.t.Fatal(err)
	}
	log.Close()
	c.processes[i] = &process{p.Process, make(chan struct{})}
	go func(ended chan struct{}) {
		_ = p.Wait()
		close(ended)
	}(c.processes[i].ended)
}

func exists(path string) bool { _, err := os.Stat(path); return err == nil }

func (c *cluster) awaitReady(node int, log string) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		reply, err := http.Get("http://" + c.addresses[node] + "/readyz")
		if err == nil {
			reply.Body.Close()
			if reply.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-c.processes[node].ended:
			deadline = time.Time{}
		default:
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(log)
			c.t.Fatalf("the node with the data directory n%d has ended, or is not ready after a minute. Its log ends with:\n%s", node+1, text)
		}
	}
}

// kill ends all nodes with SIGKILL.
func (c *cluster) kill() {
	for i, p := range c.processes {
		if p != nil {
			_ = p.Kill()
			<-p.ended
			c.processes[i] = nil
		}
	}
}

type reply struct {
	Status int
	Header http.Header
	Body   []byte
}

// ask sends a request to a node. It repeats a request that had no effect because the cluster has no leader for a moment.
func (c *cluster) ask(node int, method, path string, header map[string]string, body []byte) (reply, error) {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		request, err := http.NewRequest(method, "http://"+c.addresses[node]+path, bytes.NewReader(body))
		if err != nil {
			return reply{}, err
		}
		for name, value := range header {
			request.Header.Set(name, value)
		}
		r, err := http.DefaultClient.Do(request)
		if err != nil {
			return reply{}, err
		}
		text, err := io.ReadAll(r.Body)
		r.Body.Close()
		if r.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return reply{r.StatusCode, r.Header, text}, err
		}
	}
}

// get returns the body of a reply with status 200.
func (c *cluster) get(node int, path string) reply {
	c.t.Helper()
	r, err := c.ask(node, http.MethodGet, path, nil, nil)
	if err != nil || r.Status != http.StatusOK {
		c.t.Fatalf("GET %s: status %d, %s, %v", path, r.Status, r.Body, err)
	}
	return r
}

// members returns the id of the cluster, and the addresses of its voters.
func (c *cluster) members(node int) string {
	c.t.Helper()
	var status struct {
		Cluster string
		Voters  []string
	}
	if err := json.Unmarshal(c.get(node, "/__pyraft/status").Body, &status); err != nil {
		c.t.Fatal(err)
	}
	slices.Sort(status.Voters)
	return fmt.Sprint(status.Cluster, status.Voters)
}
