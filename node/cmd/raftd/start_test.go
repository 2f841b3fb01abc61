package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/server"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// oneName starts an HTTP CONNECT proxy, which returns the address of another node whenever a node connects to kv:8000, like a load balancer.
func oneName(t *testing.T, nodes []string) string {
	t.Helper()
	var turn atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		to := r.Host
		if to == "kv:8000" {
			to = nodes[int(turn.Add(1))%len(nodes)]
		}
		there, err := net.Dial("tcp", to)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer there.Close()
		here, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer here.Close()
		io.WriteString(here, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			defer here.Close()
			io.Copy(here, there)
		}()
		io.Copy(there, here)
	}))
	t.Cleanup(proxy.Close)
	return strings.TrimPrefix(proxy.URL, "http://")
}

func TestNodesBehindOneNameStartOneCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	addresses := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	proxy := oneName(t, addresses)
	var nodes []*member
	for _, a := range addresses {
		nodes = append(nodes, launch(t, a, t.TempDir(), "--join", "kv:8000", "--bootstrap-expect", "3", "--peer-proxy", proxy))
	}
	for _, n := range nodes {
		n.awaitReady()
		n.awaitAddresses(addresses)
	}
}

// Each node may reach only itself through the name. Two such nodes must not start two clusters.
func TestOneNameWithoutANumberOfNodesStartsNoCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, others := range []int{0, 1} {
		address := freeAddress(t)
		proxy := oneName(t, []string{address, address})
		if others > 0 {
			other := freeAddress(t)
			proxy = oneName(t, []string{address, other})
			launch(t, other, t.TempDir(), "--join", "kv:8000", "--bootstrap", "--peer-proxy", proxy)
		}
		said, err := command(t, "--listen", address, "--data", "new", "--join", "kv:8000", "--bootstrap", "--peer-proxy", proxy, "--join-timeout", "3s")
		if err == nil || !strings.Contains(said, "kv:8000 may resolve to several nodes") || !strings.Contains(said, "--bootstrap-expect") {
			t.Errorf("with %d other nodes, the node ended with %v, want an error that names --bootstrap-expect:\n%s", others, err, said)
		}
	}
}

// The first node returns on a copy of its data from before the others joined. In this copy, it is the only voter.
func TestAFirstNodeOnAnOldCopyNeverLeadsAlone(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first := start(t, "", t.TempDir())
	first.put("x", "old")
	first.stop()
	backup := first.copyData()
	nodes := []*member{start(t, first.address, first.data)}
	for range 2 {
		nodes = append(nodes, start(t, "", t.TempDir(), "--join", first.address))
	}
	all := strings.Join([]string{nodes[0].address, nodes[1].address, nodes[2].address}, ",")
	nodes[1].put("x", "new")
	for _, n := range nodes {
		n.kill()
	}
	copied := launch(t, first.address, backup, "--join", all) // the other nodes are down
	copied.awaitRefusal("starting", "waiting for a cluster member")
	if status, _ := copied.request("PUT", "/y", "lost"); status != 503 {
		t.Errorf("the node on the old copy answers a write with status %d, want 503", status)
	}
	for i, n := range nodes[1:] {
		nodes[i+1] = launch(t, n.address, n.data, "--join", all)
	}
	for _, n := range nodes[1:] {
		n.awaitReady()
	}
	for i := range 10 {
		nodes[1].put(fmt.Sprint("k", i), "v")
		if status, value := copied.request("GET", "/x", ""); status == 200 {
			t.Errorf("the node on the old copy serves the value %q", value)
		}
	}
	copied.kill()

	// Without --join, the node cannot ask the others. They exclude it as soon as they reach it.
	alone := launch(t, first.address, backup)
	alone.awaitRefusal("no_leader", "older copy of its data directory")
	for _, path := range []string{"/x", "/x?consistency=stale", "/__pyraft/snapshot/data"} {
		alone.ask(503, "GET", path, "")
	}
	alone.ask(503, "PUT", "/y", "lost")
	alone.kill()
	alone = launch(t, first.address, backup)
	alone.awaitRefusal("no_leader", "older copy of its data directory")
}

// The name leads only to the node on the copy, because the other nodes are down.
func TestANodeOnAnOldCopyDoesNotTrustOneNameThatLeadsToItself(t *testing.T) {
	t.Parallel()
	first := start(t, "", t.TempDir())
	first.stop()
	copied := launch(t, first.address, first.copyData(), "--join", "kv:8000", "--peer-proxy", oneName(t, []string{first.address}))
	copied.awaitRefusal("starting", "kv:8000 may resolve to several nodes")
}

// A volume that is rolled back keeps the creation times of its files, so the node cannot tell that it runs on a copy. The other node answers
// questions, but has not connected to this node yet.
func TestTheOnlyVoterOfARolledBackVolumeDoesNotLeadBesideALaterVoter(t *testing.T) {
	t.Parallel()
	first := start(t, "", t.TempDir())
	var own founding.Report
	if err := json.Unmarshal([]byte(first.ask(200, "GET", server.IdentityPath, "")), &own); err != nil {
		t.Fatal(err)
	}
	first.stop()
	for _, learner := range []bool{false, true} { // a crash of the leader can lose the entry that added a learner
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"id":"0000000100000009","cluster":%q,"address":%q,"peers":[{"id":"0000000100000009","learner":%t}]}`, own.Cluster, r.Host, learner)
		}))
		defer other.Close()
		again := launch(t, first.address, first.data, "--join", other.Listener.Addr().String())
		if learner {
			again.awaitReady()
		} else {
			again.awaitRefusal("starting", "belongs to the same cluster, but joined it later")
		}
		again.kill()
	}
}

// Three new nodes start behind one name. The last node of the old cluster has the same name. It hangs, or it requires another token.
func TestASilentNodeBehindTheSameNamePreventsANewCluster(t *testing.T) {
	t.Parallel()
	hanging, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	protected := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer protected.Close()
	o, err := parseOptions([]string{"--advertise", "n1:8000", "--data", t.TempDir(), "--join", "kv:8000", "--bootstrap-expect", "3"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]founding.Verdict{
		hanging.Addr().String(): founding.Wait, protected.Listener.Addr().String(): founding.Wait, freeAddress(t): founding.Found,
	} {
		s := newStartupServer(nil, o)
		s.search = o.searchFor(true, "")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		old := newJoiner(o, dialer(""), nil).askOne(ctx, address)
		cancel()
		old.address = "kv:8000"
		answers := []answer{old}
		for _, n := range []string{"n2:8000", "n3:8000"} {
			answers = append(answers, answer{"kv:8000", founding.Report{Address: n, Number: "x", Choice: s.search.Number, Nodes: []string{n}}, nil})
		}
		var verdict founding.Verdict
		for range answersOfSharedName {
			verdict, err = s.decide(withoutClosed(answers), true)
		}
		if verdict != want {
			t.Errorf("the fourth address returned the error %v, and the verdict is %v (%v), want %v", old.err, verdict, err, want)
		}
	}
}

// This node agrees that n1 starts the cluster, and restarts. Then only n3 answers. The old agreement may still let n1 start a cluster.
func TestARestartedNodeMustReachTheNodesThatItHadFound(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", "n2:8000", "--data", t.TempDir(), "--join", "kv:8000", "--bootstrap-expect", "2"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for _, found := range []string{"n1:8000", "n3:8000", "n3:8000"} { // three processes of this node, and what they find
		before, err := readFound(o.data)
		if err != nil {
			t.Fatal(err)
		}
		s := newStartupServer(nil, o)
		s.search = o.searchFor(true, "", before...)
		var verdict founding.Verdict
		for range answersOfSharedName {
			other := founding.Report{Address: found, Number: "x", Choice: s.search.Number, Nodes: []string{found}}
			verdict, err = s.decide([]answer{{"kv:8000", other, nil}}, true)
		}
		if verdict != founding.Wait || len(before) > 0 && (err == nil || !strings.Contains(err.Error(), "found n1:8000 before it restarted")) {
			t.Errorf("after a restart with the nodes %q, the verdict is %v (%v), want %v", before, verdict, err, founding.Wait)
		}
	}
}

func TestOnlyItsUserCanReadADataDirectoryThatBeganWithTheFoundNodes(t *testing.T) {
	data := filepath.Join(t.TempDir(), "n1")
	if err := storeFound(data, nil, []string{"n2:8000"}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{data, filepath.Join(data, wal.FoundName)} {
		if info, err := os.Stat(name); err != nil {
			t.Error(err)
		} else if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v, want no rights for other users", name, info.Mode())
		}
	}
}

// No node has --bootstrap, so none may start a cluster. Then n1 restarts with --bootstrap, and this node agrees.
func TestANodeStoresTheNodesThatItHadFoundBeforeItAgrees(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", "n2:8000", "--data", t.TempDir(), "--join", "n1:8000"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	s := newStartupServer(nil, o)
	s.search = o.searchFor(false, "")
	for _, number := range []string{"", "x"} {
		s.decide([]answer{{"n1:8000", founding.Report{Address: "n1:8000", Number: number, Nodes: []string{"n1:8000"}}, nil}}, true)
	}
	if stored, err := readFound(o.data); s.report.Choice != "x" || !slices.Contains(stored, "n1:8000") {
		t.Errorf("this node has told others that it chose %q, and has stored the nodes %q (%v), want x and n1:8000", s.report.Choice, stored, err)
	}
}

// The only node of a cluster moves to another disk. At the same time, the operator adds two nodes, and gives all the same flags.
func TestEmptyNodesJoinANodeThatReturnsOnACopy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first := start(t, "", t.TempDir())
	first.put("k", "v")
	first.stop()
	addresses := []string{first.address, freeAddress(t), freeAddress(t)}
	flags := []string{"--join", strings.Join(addresses, ","), "--bootstrap"}
	nodes := []*member{launch(t, addresses[0], first.copyData(), flags...)}
	nodes[0].awaitRefusal("starting", "older copy")
	nodes = append(nodes, launch(t, addresses[1], t.TempDir(), flags...))
	nodes[1].awaitRefusal("no_leader", "no leader is known") // it has a data directory now, and asks to join the first node
	nodes = append(nodes, launch(t, addresses[2], t.TempDir(), flags...))
	for _, n := range nodes {
		n.awaitReady()
		n.expect("k", "v")
	}
}

// The disk of n1 was lost, and n1 has started a cluster of its own. The other members still have the data, and --join is one name for all.
func TestAMemberStartsAlthoughAnotherMemberBehindTheSameNameHasLeft(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"id":"0000000100000009","cluster":"0000000100000008","address":"n1:8000"}`)
	}))
	defer other.Close()
	o := options{joins: []string{strings.TrimPrefix(other.URL, "http://")}, tokens: new(server.Tokens)}
	j := newJoiner(o, dialer(""), slog.New(slog.DiscardHandler))
	for address, starts := range map[string]bool{"n1:8000": true, "n4:8000": false} {
		known := raft.Configuration{Members: []raft.Member{{ID: 1, Address: address}, {ID: 2, Address: "n2:8000"}}}
		await(t, func() string { // on a busy machine, the answer can come too late
			err := j.checkCluster(t.Context(), wal.Identity{ID: 2, Cluster: 7}, known)
			if (err == nil) != starts {
				return fmt.Sprintf("a member of a cluster with the node %s starts with the error %v, want a start: %v", address, err, starts)
			}
			return ""
		})
	}
}

// All nodes were down. None serves HTTP before this check, so each would wait for the others.
func TestAMemberStartsAlthoughNoNodeAtJoinAnswers(t *testing.T) {
	t.Parallel()
	silent := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer silent.Close()
	o := options{joins: []string{strings.TrimPrefix(silent.URL, "http://")}, tokens: new(server.Tokens)}
	j := newJoiner(o, dialer(""), slog.New(slog.DiscardHandler))
	known := raft.Configuration{Members: []raft.Member{{ID: 1, Address: o.joins[0]}, {ID: 2, Address: "n2:8000"}}}

	if err := j.checkCluster(t.Context(), wal.Identity{ID: 2, Cluster: 7}, known); err != nil {
		t.Errorf("the member does not start: %v", err)
	}
}
