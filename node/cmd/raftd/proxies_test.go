package main

import (
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

var proxyArgs = map[string][]string{"nginx": {"-g", "daemon off; error_log stderr;", "-c"}, "haproxy": {"-f"}}

// startProxy starts three nodes, and a proxy with its file from deploy/proxies.
func startProxy(t *testing.T, name string) (proxy *member, nodes []*member) {
	if _, err := exec.LookPath(name); err != nil {
		testenv.Require(t, errors.New(name+" is not installed"))
	}
	files, err := filepath.Glob("../../deploy/proxies/" + name + ".*")
	if err != nil || len(files) != 1 {
		t.Fatalf("found the configurations %v, want one: %v", files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	nodes = cluster(t, 3)
	proxy = &member{t: t, address: freeAddress(t)}
	config := strings.Replace(string(text), "127.0.0.1:8080", proxy.address, 1)
	for i, n := range nodes {
		config = strings.Replace(config, fmt.Sprint("127.0.0.1:800", i+1), n.address, 1)
	}
	dir := t.TempDir()
	if name == "nginx" {
		config = "pid " + dir + "/pid;\n" + config
	}
	file := filepath.Join(dir, "config")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy.cmd = exec.Command(name, append(proxyArgs[name], file)...)
	proxy.cmd.Stderr = &proxy.stderr
	proxy.run()
	t.Cleanup(func() { // SIGKILL would leave the workers of nginx running
		proxy.signal(syscall.SIGTERM)
		proxy.cmd.Wait() // the exit code does not matter
	})
	return proxy, nodes
}

// Each proxy must pass the largest value, survive the loss of a node, never send a write to a second node, and keep an EventSource trying.
func TestTheProxyConfigurationsWork(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name := range proxyArgs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy, nodes := startProxy(t, name)
			value := strings.Repeat("v", 1<<20)
			write := func(key string) {
				t.Helper()
				await(t, func() string {
					if status, reply := proxy.request("PUT", "/"+key, value); status != 200 {
						return reply
					}
					return ""
				})
			}
			write("before")
			proxy.refuseForeignPage()
			proxy.leaveHungNode(nodes[1])
			nodes[2].kill()
			for i := range 6 {
				write(fmt.Sprint("after", i))
			}
			nodes[0].expect("after5", value)
			nodes[0].kill()
			nodes[1].kill()
			await(t, func() string {
				if status, reply := proxy.request("GET", "/v1/watch", "", "Accept", "text/event-stream"); status != 200 || reply != "retry: 1000\n\n" {
					return fmt.Sprintf("without nodes, an EventSource gets %d %q, and so gives up", status, reply)
				}
				return ""
			})
		})
	}
}

var openWatches = regexp.MustCompile(`\nraftd_watches (\d+)`)

func TestEndedWatchesLeaveTheNodesBehindEachProxy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name := range proxyArgs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy, nodes := startProxy(t, name)
			c, err := client.New(client.Config{Nodes: []string{proxy.address}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()

			const lasting = 3 // these keep the streams open
			for i := range lasting + 100 {
				next, stop := iter.Pull2(c.WatchWith(t.Context(), client.WatchOptions{Key: "k", Progress: time.Minute}))
				defer stop()
				for event := (client.Event{}); !event.Reset; {
					event, err, _ = next()
					if err != nil {
						t.Fatal(err)
					}
				}
				if i >= lasting {
					stop()
				}
			}

			await(t, func() string {
				sum := 0
				for _, n := range nodes {
					count, _ := strconv.Atoi(openWatches.FindStringSubmatch(n.ask(200, "GET", "/metrics", ""))[1]) // it has only digits
					sum += count
				}
				if sum > lasting {
					return fmt.Sprintf("the nodes have %d watches, want %d", sum, lasting)
				}
				return ""
			})
		})
	}
}

// refuseForeignPage asks for a backup as a web page does after DNS rebinding.
func (proxy *member) refuseForeignPage() {
	proxy.t.Helper()
	request, err := http.NewRequestWithContext(proxy.t.Context(), "GET", proxy.url()+"/__pyraft/snapshot/data", nil)
	if err != nil {
		proxy.t.Fatal(err)
	}
	request.Host = "site.test"

	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		proxy.t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusForbidden {
		proxy.t.Errorf("a page of another site got the status %d for a backup, want 403", reply.StatusCode)
	}
}

// leaveHungNode sends writes through the proxy while a node hangs, one for each node. Their clients leave after a second, and the proxy must
// then close its connection to the node that hung, so that this node drops the write.
func (proxy *member) leaveHungNode(hung *member) {
	proxy.t.Helper()
	handled, done := hung.handledPuts(), hung.donePuts()
	hung.suspend()
	client := http.Client{Timeout: time.Second}
	for i := range 3 {
		request, err := http.NewRequestWithContext(proxy.t.Context(), "PUT", fmt.Sprint(proxy.url(), "/lost", i), strings.NewReader("v"))
		if err != nil {
			proxy.t.Fatal(err)
		}
		request.Header.Set("Padding", strings.Repeat("p", paddingBytes))
		if reply, err := client.Do(request); err == nil { // an error is what this test expects of one request
			reply.Body.Close()
		}
	}

	await(proxy.t, hung.openPaddedRequest) // the proxy closes a moment after the client
	hung.resume()
	await(proxy.t, func() string {
		if hung.handledPuts() == handled {
			return "the resumed node has not handled its request"
		}
		return ""
	})
	if now := hung.donePuts(); now != done {
		proxy.t.Errorf("the node that hung has executed a write whose client had left: its metric changed from %s to %s", done, now)
	}
}

// paddingBytes gives a request a size by which it differs from the unread messages of other nodes.
const paddingBytes = 6000

// openPaddedRequest names an established connection on which such a request waits for the node. The columns of /proc/net/tcp are in
// Documentation/networking/proc_net_tcp.rst.
func (m *member) openPaddedRequest() (problem string) {
	const established = 1

	table, _ := os.ReadFile("/proc/net/tcp") // only Linux has it
	for line := range strings.Lines(string(table)) {
		var ignored, port, state, unread uint32
		_, err := fmt.Sscanf(line, "%d: %x:%x %x:%x %x %x:%x", &ignored, &ignored, &port, &ignored, &ignored, &state, &ignored, &unread)

		isPadded := unread > paddingBytes && unread < paddingBytes+500
		if err == nil && state == established && isPadded && strings.HasSuffix(m.address, fmt.Sprint(":", port)) {
			return "the proxy keeps the connection of a client that has left: " + line
		}
	}
	return ""
}

var donePuts = regexp.MustCompile(`raftd_proposals_total{operation="put",outcome="done"} (\d+)`)

func (m *member) donePuts() string {
	m.t.Helper()
	return fmt.Sprint(donePuts.FindStringSubmatch(m.ask(200, "GET", "/metrics", "")))
}
