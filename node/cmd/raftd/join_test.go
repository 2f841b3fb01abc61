package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/server"
)

// The transfer of the snapshot to the new node takes longer than --join-timeout.
func TestANodeJoinsEvenIfItsSnapshotTakesLong(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	release := make(chan struct{})
	first := start(t, "", t.TempDir(), "--snapshot-entries", "10", "--peer-proxy", holdSnapshots(t, release))
	for range 30 {
		first.put("k", "v")
	}
	asked := make(chan struct{}, 100)
	there := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: first.address})
	there.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) } // the client has disconnected, so there is no reply to send
	door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			asked <- struct{}{}
		}
		there.ServeHTTP(w, r)
	}))
	defer door.Close()
	second := launch(t, "", t.TempDir(), "--join", strings.TrimPrefix(door.URL, "http://"), "--join-timeout", "500ms")
	for n := range 3 { // each request times out after --join-timeout, and then the node must send another
		select {
		case <-asked:
		case <-time.After(20 * time.Second):
			t.Fatalf("the node sent only %d requests to join within 20 s, want 3", n)
		}
	}
	close(release)
	second.awaitReady()
}

// The only voter stops while it sends a snapshot to the learner.
func TestALearnerKeepsRunningWithoutALeader(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first := start(t, "", t.TempDir(), "--snapshot-entries", "10", "--peer-proxy", holdSnapshots(t, nil))
	for range 30 {
		first.put("k", "v")
	}
	second := launch(t, "", t.TempDir(), "--join", first.address, "--join-timeout", "500ms")
	awaitSilence := func(atLeast time.Duration) {
		t.Helper()
		await(t, func() string {
			var status struct {
				Contact int64 `json:"leader_contact_ms"`
			}
			text := second.ask(200, "GET", "/__pyraft/status", "") // fails if the process has ended
			if err := json.Unmarshal([]byte(text), &status); err != nil || status.Contact < atLeast.Milliseconds() {
				return fmt.Sprintf("the learner last heard from a leader %d ms ago (error %v), want at least %v", status.Contact, err, atLeast)
			}
			return ""
		})
	}
	await(t, func() string {
		if status, reply := second.request("GET", "/__pyraft/status", ""); status != 200 {
			return "the learner has not started: " + reply
		}
		return ""
	})
	awaitSilence(0)
	first.kill()
	awaitSilence(3 * time.Second)
	start(t, first.address, first.data)
	second.awaitReady()
}

// holdSnapshots starts an HTTP CONNECT proxy that delays snapshots until release is closed, and returns its address. The proxy resolves
// every host name to 127.0.0.1.
func holdSnapshots(t *testing.T, release <-chan struct{}) string {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, port, _ := strings.Cut(r.Host, ":")
		there, err := (&net.Dialer{}).DialContext(ctx, "tcp", "127.0.0.1:"+port)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer context.AfterFunc(ctx, func() { there.Close() })()
		defer there.Close()
		here, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer here.Close()
		go func() {
			defer here.Close()
			io.Copy(here, there)
		}()
		io.WriteString(here, "HTTP/1.1 200 OK\r\n\r\n")
		from := bufio.NewReader(here)
		if method, _ := from.Peek(4); string(method) == "POST" {
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		io.Copy(there, from)
	}))
	t.Cleanup(func() { cancel(); proxy.Close() })
	return strings.TrimPrefix(proxy.URL, "http://")
}

// The first node in --join refuses all requests to join, for example because it does not know the host name in --join.
func TestANodeJoinsThroughTheNextNodeIfTheFirstRefuses(t *testing.T) {
	t.Parallel()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `{"error":"unknown_host","message":"unknown host name","definite":true}`)
	}))
	defer refusing.Close()
	first := start(t, "", t.TempDir())
	start(t, "", t.TempDir(), "--join", strings.TrimPrefix(refusing.URL, "http://")+","+first.address)
}

func TestANodeLogsThatItWaitsForOthers(t *testing.T) {
	t.Parallel()
	said, err := command(t, "--listen", freeAddress(t), "--data", "new", "--join", "127.0.0.1:1", "--join-timeout", "2500ms")
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("raftd exited with %v, want exit code 1", err)
	}
	for _, want := range []string{"waiting for a cluster member to respond", "join=127.0.0.1:1 timeout=2.5s", "connection refused", "no cluster member responded (tried for 2.5s)"} {
		if !strings.Contains(said, want) {
			t.Errorf("the log of the node lacks %q:\n%s", want, said)
		}
	}
}

func TestANodeThatCannotJoinWithoutAMajorityNamesRaftdRecover(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 2)
	nodes[1].kill()
	said, err := command(t, "--listen", nodes[1].address, "--data", "new", "--join", nodes[0].address, "--join-timeout", "4s")
	if err == nil || !strings.Contains(said, "no leader is known") || !strings.Contains(said, "start all members, or mount their disks on other machines; as a last resort, run raftd recover") {
		t.Errorf("the node ended with %v, want an error that names raftd recover:\n%s", err, said)
	}
	if !strings.Contains(said, `msg="waiting to join the cluster"`) { // on Kubernetes, the node waits for a day
		t.Errorf("the node did not log why it waits:\n%s", said)
	}
}

// awaitAddresses waits until the node reports members with the given addresses, in any order.
func (m *member) awaitAddresses(want []string) {
	m.t.Helper()
	want = slices.Sorted(slices.Values(want))
	await(m.t, func() string {
		var known struct{ Peers []struct{ Address string } }
		_, body := m.request("GET", "/__pyraft/peers", "")
		err := json.Unmarshal([]byte(body), &known)
		got := []string{}
		for _, p := range known.Peers {
			got = append(got, p.Address)
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return ""
		}
		return fmt.Sprintf("%s reports the members %v (error %v), want %v", m.address, got, err, want)
	})
}

// The nodes in this test move to new addresses and start with the same --join. Each node keeps its identity, because the data
// directory contains the identity.
func TestNodesFormTheSameClusterAtNewAddresses(t *testing.T) {
	testenv.Long(t)
	ipv6 := func(t *testing.T) string {
		l, err := net.Listen("tcp", "[::1]:0")
		if err != nil {
			t.Skip("no IPv6 on this machine")
		}
		l.Close()
		return strings.Replace(freeAddress(t), "127.0.0.1", "[::1]", 1) // the kernel could choose the same port twice
	}
	for name, c := range map[string]struct {
		nodes int
		move  func(t *testing.T, old []string) []string // returns the address of each node after the move
	}{
		"one of three nodes moves": {3, func(t *testing.T, old []string) []string { return []string{freeAddress(t), old[1], old[2]} }},
		"two of three nodes move":  {3, func(t *testing.T, old []string) []string { return []string{freeAddress(t), old[1], freeAddress(t)} }},
		"all three nodes move": {3, func(t *testing.T, old []string) []string {
			return []string{freeAddress(t), freeAddress(t), freeAddress(t)}
		}},
		"two nodes swap addresses":   {3, func(t *testing.T, old []string) []string { return []string{old[1], old[0], old[2]} }},
		"three nodes swap addresses": {3, func(t *testing.T, old []string) []string { return []string{old[1], old[2], old[0]} }},
		"five nodes move to IPv6": {5, func(t *testing.T, old []string) []string {
			return []string{ipv6(t), ipv6(t), ipv6(t), ipv6(t), ipv6(t)}
		}},
		"the only node moves": {1, func(t *testing.T, old []string) []string { return []string{freeAddress(t)} }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes, old := cluster(t, c.nodes), []string{}
			for _, n := range nodes {
				old = append(old, n.address)
			}
			nodes[0].put("k", "precious")
			now := c.move(t, old)
			for i, n := range nodes {
				if now[i] != old[i] {
					n.kill()
				}
			}
			for i, n := range nodes {
				if now[i] != old[i] {
					nodes[i] = launch(t, now[i], n.data, "--join", strings.Join(now, ","))
				}
			}
			for _, n := range nodes {
				n.awaitReady()
				n.awaitAddresses(now)
				n.expect("k", "precious")
				n.put("k2", "v") // followers must forward the write to the new address of the leader
			}
		})
	}
}

// --join names the nodes alias.example:PORT, and --advertise names them 127.0.0.1:PORT, so no node recognises its own address in
// --join.
func TestNodesWithEqualFlagsStartOneCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	release := make(chan struct{})
	close(release)
	addresses, proxy := []string{freeAddress(t), freeAddress(t), freeAddress(t)}, holdSnapshots(t, release)
	join := strings.ReplaceAll(strings.Join(addresses, ","), "127.0.0.1", "alias.example")
	var nodes []*member
	for _, a := range addresses {
		nodes = append(nodes, launch(t, a, t.TempDir(), "--join", join, "--bootstrap", "--peer-proxy", proxy))
	}
	for _, n := range nodes {
		n.awaitReady()
		n.awaitAddresses(addresses)
	}
}

// The node does not recognise its own address in --join, so it also asks itself. Its own answer must not count as a second node.
func TestANodeThatAsksItselfStartsNoCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	address := freeAddress(t)
	join := strings.ReplaceAll(address+","+freeAddress(t), "127.0.0.1", "localhost")
	n := launch(t, address, t.TempDir(), "--join", join, "--bootstrap", "--join-timeout", "5s")
	defer time.AfterFunc(time.Minute, func() { n.cmd.Process.Kill() }).Stop()
	if err := n.cmd.Wait(); err == nil || !strings.Contains(n.stderr.String(), "start the missing node") {
		t.Errorf("the node ended with %v, want an error that asks for the missing node", err)
	}
}

// search returns the result of findCluster for a new node with --bootstrap.
func search(t *testing.T, dial dialFunc, joins ...string) (found bool, err error) {
	o := options{joins: joins, bootstrap: true, joinTimeout: time.Second, data: t.TempDir(), tokens: new(server.Tokens)}
	s := newStartupServer(nil, o)
	s.search = o.searchFor(true, "")
	return newJoiner(o, dial, slog.New(slog.DiscardHandler)).findCluster(context.Background(), s, nil)
}

// The refusing node might belong to a cluster, but the new node cannot read its answer.
func TestANodeStartsNoClusterWhileAnotherNodeRefusesToAnswer(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	waiting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"address":"n2:8000","starting":"ffffffffffffffff"}`)
	}))
	defer waiting.Close()
	for name, answer := range map[string]http.HandlerFunc{
		"status 403": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, `{"error":"unknown_host","message":"unknown host name","definite":true}`)
		},
		"status 429":          func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
		"status 502":          func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"another document":    func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>") },
		"a closed connection": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"no reply":            func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		refusing := httptest.NewServer(answer)
		defer refusing.Close()
		address := func(s *httptest.Server) string { return strings.TrimPrefix(s.URL, "http://") }
		found, err := search(t, dialer(""), address(refusing), address(waiting))
		if found || err == nil || !strings.Contains(err.Error(), address(refusing)) {
			t.Errorf("%s: findCluster returned %t and the error %v, want false and an error that names the node %s", name, found, err, address(refusing))
		}
	}
}

// This node listens only on localhost, or a firewall protects it. A cluster that it starts would have only one node.
func TestANodeThatTheOthersCannotReachStartsNoCluster(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"address":%q,"starting":"ffffffffffffffff","nodes":[%[1]q]}`, r.Host)
	}))
	defer other.Close()
	if found, err := search(t, dialer(""), strings.TrimPrefix(other.URL, "http://")); found || err == nil || !strings.Contains(err.Error(), "cannot reach this node") {
		t.Errorf("findCluster returned %t and the error %v, want false and an error that says that the other node has not reached this node", found, err)
	}
}

// The only node in --join has found a cluster, but has not joined it yet. Its cluster may be down.
func TestAJoiningNodeDoesNotHelpToStartAnotherCluster(t *testing.T) {
	t.Parallel()
	joining := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"id":"0000000100000002","cluster":"","address":%q}`, r.Host)
	}))
	defer joining.Close()
	if found, err := search(t, dialer(""), strings.TrimPrefix(joining.URL, "http://")); found || err == nil || !strings.Contains(err.Error(), "is waiting for its cluster") {
		t.Errorf("findCluster returned %t and the error %v, want false and an error that says that the other node waits for its cluster", found, err)
	}
}

// Connections to the silent node time out. This node might have the data of a cluster, for example after a power cut in which the volumes of the
// other nodes were not mounted again.
func TestNoClusterStartsWhileANodeDoesNotAnswer(t *testing.T) {
	const silent = "192.0.2.3:80"         // a name would need the resolver, which can't run in a bubble
	synctest.Test(t, func(t *testing.T) { // on a busy machine, the other node would not answer in time either
		waiting := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"address":"192.0.2.2:80","starting":"ffffffffffffffff"}`)
		}))
		dialWaiting := waiting.Client().Transport.(*http.Transport).DialContext
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == silent {
				return nil, syscall.EHOSTUNREACH
			}
			return dialWaiting(ctx, network, address)
		}

		found, err := search(t, dial, "192.0.2.2:80", silent)
		if found || err == nil || !strings.Contains(err.Error(), silent) {
			t.Errorf("findCluster returned %t and the error %v, want false and an error that names %s", found, err, silent)
		}
	})
}

// With --not-leader redirect and TLS, a follower replies with the https:// URL of the leader, which is on another host.
func TestANodeJoinsThroughAFollowerThatRedirects(t *testing.T) {
	t.Parallel()
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut || r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer leader.Close()
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", strings.Replace(leader.URL, "http://127.0.0.1", "https://localhost", 1)+r.URL.Path)
		w.WriteHeader(http.StatusTemporaryRedirect)
	}))
	defer follower.Close()
	o := options{advertise: "n3:8000", token: "secret"}
	if err := o.readTokens(); err != nil {
		t.Fatal(err)
	}
	j := newJoiner(o, dialer(""), nil)
	if err := j.askToJoin(t.Context(), strings.TrimPrefix(follower.URL, "http://"), time.Now().Add(time.Minute)); err != nil {
		t.Errorf("the request ended with %v, want the answer of the leader", err)
	}
}

// A waiting node must pass the liveness probe, or Kubernetes would restart the node.
func TestANodeThatWaitsForItsClusterPassesTheLivenessProbe(t *testing.T) {
	n := launch(t, "", t.TempDir(), "--join", "127.0.0.1:1")
	n.awaitRefusal("starting", "waiting for a cluster member")
	n.ask(200, "GET", "/livez", "")
}

func TestSIGTERMEndsANodeThatWaitsForItsClusterWithOneLogLine(t *testing.T) {
	n := launch(t, "", t.TempDir(), "--join", "127.0.0.1:1")
	n.awaitRefusal("starting", "waiting for a cluster member")
	n.stop()
	lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(n.stderr.String()), "\n"), func(line string) bool {
		return strings.Contains(line, "waiting for a cluster member") // on a slow machine, the node logs this before SIGTERM
	})
	if len(lines) != 1 || !strings.Contains(lines[0], `msg="stopped before any cluster member responded" join=127.0.0.1:1`) {
		t.Errorf("after SIGTERM the node logged %q, want one line that says that it stopped", lines)
	}
}

func TestANodeOfANewClusterSaysThatAllNodesMustRun(t *testing.T) {
	n := launch(t, "", t.TempDir(), "--join", freeAddress(t), "--bootstrap")
	n.awaitRefusal("starting", "requires every node in --join to be running")
}
