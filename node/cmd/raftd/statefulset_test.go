package main

import (
	"context"
	"encoding/json"
	"encoding/pem"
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
	"sync"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/server"
	"raftlab/node/storage/vfs"
)

// pods simulates a Kubernetes StatefulSet. pods starts all nodes with the same flags, and restarts a node that exits. A fake
// API server reports the number of replicas, and a proxy resolves the names of the pods.
type pods struct {
	t         *testing.T
	proxy     string
	api       apiServer
	dir       string
	join      string // the flag --join of all pods
	mutex     sync.Mutex
	first     int // number of the first pod, spec.ordinals.start
	replicas  int
	apiDown   bool
	requests  int               // number of requests to the API server since the last call of setAPI
	addresses map[string]string // IP address and port of each pod, by its name
	running   map[int]*pod
}

type pod struct {
	stop  context.CancelFunc
	ended chan struct{}
}

func newPods(t *testing.T) *pods {
	t.Helper()
	t.Parallel()
	p := &pods{t: t, dir: t.TempDir(), join: strings.Join([]string{podName(0), podName(1), podName(2)}, ","), addresses: map[string]string{}, running: map[int]*pod{}}
	proxy := httptest.NewServer(http.HandlerFunc(p.connect))
	t.Cleanup(proxy.Close)
	p.proxy = proxy.Listener.Addr().String()

	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		ok := r.URL.Path == "/apis/apps/v1/namespaces/test/statefulsets/raftd"
		if !ok || r.Header.Get("Authorization") != "Bearer secret" {
			http.Error(w, "forbidden", http.StatusForbidden)
			return
		}
		p.requests++
		if p.apiDown {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"kind":"StatefulSet","spec":{"replicas":%d,"ordinals":{"start":%d}}}`, p.replicas, p.first)
	}))
	t.Cleanup(api.Close)
	p.api = apiServer{api.URL, t.TempDir()}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, content := range map[string]string{"ca.crt": string(ca), "token": "secret", "namespace": "test"} {
		if err := os.WriteFile(filepath.Join(p.api.credentials, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { // this cleanup runs before the API server stops
		p.setAPI(true, 0) // with 0 replicas, the pods stop without waiting for a quorum
		for ordinal := range p.running {
			p.stop(ordinal)
		}
	})
	return p
}

// setAPI sets the number of replicas that the API server reports. If up is false, the API server returns errors.
func (p *pods) setAPI(up bool, replicas int) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.apiDown, p.replicas, p.requests = !up, replicas, 0
}

// connect handles requests to the HTTP CONNECT proxy, which resolves the names of the pods.
func (p *pods) connect(w http.ResponseWriter, r *http.Request) {
	p.mutex.Lock()
	address := p.addresses[r.Host]
	p.mutex.Unlock()
	to, err := net.Dial("tcp", address)
	if address == "" || err != nil {
		http.Error(w, "no such pod", http.StatusBadGateway)
		return
	}
	from, _, err := w.(http.Hijacker).Hijack()
	if err != nil {
		p.t.Error(err)
		return
	}
	io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
	for _, pair := range [][2]net.Conn{{from, to}, {to, from}} {
		go func() {
			io.Copy(pair[0], pair[1])
			pair[0].Close()
		}()
	}
}

func podName(ordinal int) string { return fmt.Sprintf("raftd-%d.raftd-nodes:8000", ordinal) }

func (p *pods) data(ordinal int) string { return filepath.Join(p.dir, fmt.Sprint(ordinal), "data") }

// start starts a pod at a new address. The pod runs until the test calls stop.
func (p *pods) start(ordinal int) {
	p.t.Helper()
	name, address := podName(ordinal), freeAddress(p.t)
	p.mutex.Lock()
	p.addresses[name] = address
	p.mutex.Unlock()
	o, err := parseOptions([]string{"--listen", address, "--advertise", name, "--peer-proxy", p.proxy, "--data", p.data(ordinal),
		"--statefulset", "raftd", "--bootstrap", "--join", p.join, "--join-timeout", "24h"}, io.Discard)
	if err != nil {
		p.t.Fatal(err)
	}
	o.api = p.api
	ctx, stop := context.WithCancel(context.Background())
	running := &pod{stop, make(chan struct{})}
	p.running[ordinal] = running
	go func() {
		defer close(running.ended)
		for ctx.Err() == nil {
			err := runNode(ctx, o, nil, slog.New(slog.NewTextHandler(p.t.Output(), nil)))
			p.t.Logf("%s ended: %v", name, err)
		}
	}()
}

// stop ends a pod as SIGTERM does, and waits until the pod has ended.
func (p *pods) stop(ordinal int) {
	p.running[ordinal].stop()
	<-p.running[ordinal].ended
	delete(p.running, ordinal)
}

// scale changes the number of replicas, and starts or stops the affected pods in parallel.
func (p *pods) scale(replicas int) {
	p.t.Helper()
	p.setAPI(true, replicas)
	var condemned []*pod
	for ordinal, pod := range p.running {
		if ordinal >= replicas {
			pod.stop()
			condemned = append(condemned, pod)
			delete(p.running, ordinal)
		}
	}
	for _, pod := range condemned {
		<-pod.ended
	}
	for ordinal := range replicas {
		if p.running[ordinal] == nil {
			p.start(ordinal)
		}
	}
}

// awaitVoters asks the first given pod for the members, until these are exactly the given pods and all of them are voters.
func (p *pods) awaitVoters(ordinals ...int) {
	p.t.Helper()
	var want, got []string
	for _, ordinal := range ordinals {
		want = append(want, podName(ordinal))
	}
	slices.Sort(want)
	await(p.t, func() string {
		var known struct {
			Peers []struct {
				Address string
				Learner bool
			}
		}
		code, body := p.ask("GET", ordinals[0], "/__pyraft/peers", "")
		if code != 200 || json.Unmarshal([]byte(body), &known) != nil {
			return fmt.Sprint("the last reply was ", code, " ", body)
		}
		got = nil
		for _, peer := range known.Peers {
			if peer.Learner {
				peer.Address += " (learner)"
			}
			got = append(got, peer.Address)
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return ""
		}
		return fmt.Sprintf("the cluster has the members %v, want %v", got, want)
	})
}

// ask sends a request to a pod and returns status code and body of the reply. The status code is 0 if the pod does not
// answer.
func (p *pods) ask(method string, ordinal int, path, body string) (int, string) {
	p.t.Helper()
	p.mutex.Lock()
	address := p.addresses[podName(ordinal)]
	p.mutex.Unlock()
	return (&member{t: p.t, address: address}).request(method, path, body)
}

// must repeats a request until the reply has status 200. The first attempts may fail, because there is no leader or because
// another membership change is pending.
func (p *pods) must(method string, ordinal int, path, body string) {
	p.t.Helper()
	await(p.t, func() string {
		if status, reply := p.ask(method, ordinal, path, body); status != 200 {
			return fmt.Sprintf("%s %s: the last reply was %d %s", method, path, status, reply)
		}
		return ""
	})
}

func (p *pods) mustWrite(ordinal int) {
	p.t.Helper()
	p.must("PUT", ordinal, "/k", "v")
}

func TestPodsJoinAndLeaveWhenAStatefulSetIsScaled(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.mustWrite(0)
	p.scale(5)
	p.awaitVoters(0, 1, 2, 3, 4)
	p.scale(1) // most of the voters leave at the same time
	p.awaitVoters(0)
	p.mustWrite(0)
	for _, ordinal := range []int{1, 4} {
		if left, err := os.ReadDir(p.data(ordinal)); err != nil || len(left) > 0 {
			t.Errorf("pod %d left the cluster but kept the data %v (error %v)", ordinal, left, err)
		}
	}
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.mustWrite(2)
}

// In this test the API server fails while pod 3 stops, so the pod does not know that it must leave the cluster.
func TestTheLeaderRemovesAMemberWhosePodIsGone(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(4)
	p.awaitVoters(0, 1, 2, 3)
	p.setAPI(false, 3)
	p.stop(3)
	p.awaitVoters(0, 1, 2, 3)
	p.setAPI(true, 3)
	p.awaitVoters(0, 1, 2)
}

func TestAPodWithoutItsVolumeReplacesItsOldMember(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	_, before := p.ask("GET", 1, "/__pyraft/identity", "")
	p.stop(1)
	if err := os.RemoveAll(p.data(1)); err != nil {
		t.Fatal(err)
	}
	p.start(1)
	p.awaitVoters(1, 0, 2)
	if _, after := p.ask("GET", 1, "/__pyraft/identity", ""); after == before {
		t.Errorf("a pod that lost its data directory must join as a new node, but has the same identity as before: %s", after)
	}
	p.mustWrite(1)
}

// Pod 3 has the data of the cluster, but --join does not list pod 3. Only the API server tells the other pods that pod 3 exists.
func TestPodsWithoutVolumesStartNoSecondCluster(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(4)
	p.awaitVoters(0, 1, 2, 3)
	p.setAPI(true, 0) // the pods stop without waiting for a quorum
	for ordinal := range 3 {
		p.stop(ordinal)
		if err := os.RemoveAll(p.data(ordinal)); err != nil {
			t.Fatal(err)
		}
	}
	p.setAPI(false, 4)
	for ordinal := range 3 {
		p.start(ordinal)
	}
	p.awaitRequests(6)
	p.setAPI(true, 4)
	for ordinal := range 3 {
		p.awaitFoundCluster(ordinal)
	}
}

// awaitRequests waits until the API server has received n requests since the last call of setAPI. The second
// request shows that a pod without data had time to start a new cluster, but did not.
func (p *pods) awaitRequests(n int) {
	p.t.Helper()
	await(p.t, func() string {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		if p.requests < n {
			return fmt.Sprintf("the API server has received %d requests, want %d; a pod that has started a cluster sends none", p.requests, n)
		}
		return ""
	})
}

// awaitFoundCluster waits until a pod without data has found a cluster. The cluster must have no majority, so that the pod cannot
// join it yet.
func (p *pods) awaitFoundCluster(ordinal int) {
	p.t.Helper()
	var node struct{ ID, Cluster string }
	await(p.t, func() string {
		_, body := p.ask("GET", ordinal, server.IdentityPath, "")
		if json.Unmarshal([]byte(body), &node) != nil || node.ID == "" {
			return fmt.Sprintf("pod %d has not found a cluster: %s", ordinal, body)
		}
		return ""
	})
	if node.Cluster != "" {
		p.t.Errorf("pod %d belongs to the cluster %s, but without a majority it cannot have joined the old cluster", ordinal, node.Cluster)
	}
}

func TestARemovedPodJoinsAgain(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.must("DELETE", 0, "/__pyraft/peer/"+podName(2), "")
	p.awaitVoters(0, 1, 2)
	p.mustWrite(2)
}

// After a power cut, a pod that has lost its volume may start before the other pods, and must not start a new cluster.
func TestAPodStartsAClusterOnlyWhenAllOthersAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		advertise string
		other     error
		want      bool
	}{
		"all other nodes answer":   {podName(0), nil, true},
		"one node does not answer": {podName(0), errNotRaftd, false},
		"--join lacks this node":   {podName(3), nil, false},
	} {
		o, err := parseOptions([]string{"--advertise", c.advertise, "--data", t.TempDir(), "--statefulset", "raftd", "--join", podName(0) + "," + podName(1)}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		s := newStartupServer(nil, o)
		s.search = o.searchFor(o.listsItself, "")
		var answers []answer
		for _, pod := range o.joins {
			answers = append(answers, answer{pod, founding.Report{Address: pod, Number: "x", Choice: s.search.Number, Nodes: []string{pod}}, c.other})
		}
		if verdict, err := s.decide(answers, true); (verdict == founding.Found) != c.want {
			t.Errorf("%s: the verdict is %v (%v), want a new cluster: %v", name, verdict, err, c.want)
		}
	}
}

// The data directory may be a mount point, so the node can neither rename nor delete the directory itself.
func TestTheDataOfARemovedNodeIsDeletedButNotItsDirectory(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		data := t.TempDir() + "/"
		for _, name := range []string{"snapshots/1", "lost+found"} {
			if err := os.MkdirAll(data+name, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		j := &joiner{options: options{data: data}, logger: slog.New(slog.DiscardHandler)}
		if interrupted { // the next start must complete the deletion
			if err := os.WriteFile(data+removedName, nil, 0o644); err != nil {
				t.Fatal(err)
			}
			newStatefulSet(j)
		} else if err := newStatefulSet(j).deleteData(); err != nil {
			t.Fatal(err)
		}
		if left, err := (vfs.OS{}).List(data); err != nil || !slices.Equal(left, []string{"lost+found"}) {
			t.Errorf("after the deletion (interrupted: %v), the directory contains %v (error %v), want only lost+found", interrupted, left, err)
		}
	}
}
