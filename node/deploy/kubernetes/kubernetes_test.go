// Package kubernetes serves the lab and raftd. Users begin at package node or node/client.
//
// It tests the manifests of this directory on the Kubernetes cluster of the current context. Run the tests with
// `make test-kubernetes`. The environment variable RAFTLAB_IMAGE selects the image of the nodes; the default is
// raftlab/node:dev. Each test deploys into a namespace of its own.
package kubernetes

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// deployment is a cluster of raftd in a namespace.
type deployment struct {
	t         *testing.T
	namespace string
	url       string // URL of the Service raftd, through kubectl proxy
}

// deploy applies the manifests in a new namespace and waits until three pods are ready.
func deploy(t *testing.T) *deployment {
	t.Helper()
	if os.Getenv("RAFTLAB_KUBERNETES") == "" {
		t.Skip("needs a Kubernetes cluster: make test-kubernetes")
	}
	d := &deployment{t: t, namespace: fmt.Sprintf("raftd-test-%x", time.Now().UnixNano())}
	d.kubectl("create", "namespace", d.namespace)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.kubectl("get", "pods,pvc", "-o", "wide"))
			t.Log(d.kubectl("logs", "-l", "app=raftd", "--prefix", "--tail=30"))
		}
		d.kubectl("delete", "namespace", d.namespace, "--wait=false")
	})
	d.proxy()
	// The API server does not pass the header Authorization on, so the nodes can have no token.
	manifests := strings.ReplaceAll(d.kubectl("kustomize", "../kubernetes-open"), "raftlab/node:dev", nodeImage())
	file := filepath.Join(t.TempDir(), "manifests.yaml")
	if err := os.WriteFile(file, []byte(manifests), 0o600); err != nil {
		t.Fatal(err)
	}
	d.kubectl("apply", "-f", file)
	d.awaitMembers(3)
	return d
}

func nodeImage() string { return cmp.Or(os.Getenv("RAFTLAB_IMAGE"), "raftlab/node:dev") }

func (d *deployment) kubectl(args ...string) string {
	d.t.Helper()
	out, err := exec.Command("kubectl", append([]string{"--namespace", d.namespace}, args...)...).CombinedOutput()
	if err != nil {
		d.t.Errorf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// proxy starts kubectl proxy. The test sends its requests to the Service through this proxy, because the machine that runs the test
// may have no route to the network of the cluster.
func (d *deployment) proxy() {
	d.t.Helper()
	proxy := exec.Command("kubectl", "proxy", "--port=0")
	out, err := proxy.StdoutPipe()
	if err != nil {
		d.t.Fatal(err)
	}
	if err := proxy.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() {
		proxy.Process.Kill()
		proxy.Wait() // returns an error, because the process was killed
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(line)
	if address == "" {
		d.t.Fatalf("kubectl proxy printed %q (error %v), want the address at which it listens", line, err)
	}
	d.url = "http://" + address + "/api/v1/namespaces/" + d.namespace + "/services/raftd:http/proxy/"
}

// ask sends a request to any ready node, and returns status 0 if no node replies.
func (d *deployment) ask(method, path, body string) (status int, reply string) {
	request, err := http.NewRequest(method, d.url+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	client := http.Client{Timeout: 10 * time.Second}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(b)
}

// members returns the node id of each member by the name of its pod. If a member is still a learner or no node replies, members
// returns nil.
func (d *deployment) members() map[string]string {
	var known struct {
		Peers []struct {
			ID, Address string
			Learner     bool
		}
	}
	status, reply := d.ask(http.MethodGet, "__pyraft/peers", "")
	if status != http.StatusOK || json.Unmarshal([]byte(reply), &known) != nil {
		return nil
	}
	members := map[string]string{}
	for _, p := range known.Peers {
		if p.Learner {
			return nil
		}
		pod, _, _ := strings.Cut(p.Address, ".")
		members[pod] = p.ID
	}
	return members
}

func (d *deployment) await(what string, holds func() bool) {
	d.t.Helper()
	deadline, tick := time.Now().Add(3*time.Minute), time.NewTicker(200*time.Millisecond)
	defer tick.Stop()
	for !holds() {
		if time.Now().After(deadline) {
			d.t.Fatalf("condition not met after 3 minutes: %s", what)
		}
		<-tick.C
	}
}

// awaitMembers waits until the first n pods are ready and the voters are exactly these n pods.
func (d *deployment) awaitMembers(n int) {
	d.t.Helper()
	want := fmt.Sprintf("%d/%d", n, n)
	d.await(fmt.Sprintf("%d voters, all ready", n), func() bool {
		members := d.members()
		for i := range n {
			if members[fmt.Sprintf("raftd-%d", i)] == "" {
				return false
			}
		}
		return len(members) == n && strings.Contains(d.kubectl("get", "statefulset", "raftd"), want)
	})
}

// load writes new keys until the test calls `stop`. The function `stop` checks that every acknowledged write can be read, and
// returns the longest time without an acknowledged write.
func (d *deployment) load() (stop func() time.Duration) {
	done, ended := make(chan struct{}), make(chan struct{})
	var acknowledged, refused []string
	longest, last := time.Duration(0), time.Now()
	go func() {
		defer close(ended)
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			default:
			}
			key := fmt.Sprintf("load-%d", i)
			status, reply := d.ask(http.MethodPut, key, key)
			if status != http.StatusOK {
				refused = append(refused, fmt.Sprintf("%d %.150s", status, reply))
				continue
			}
			acknowledged = append(acknowledged, key)
			longest, last = max(longest, time.Since(last)), time.Now()
		}
	}()
	return func() time.Duration {
		d.t.Helper()
		close(done)
		<-ended
		longest = max(longest, time.Since(last))
		for _, key := range acknowledged {
			var status int
			var reply string
			d.await("a read of "+key+" succeeds", func() bool { // reads fail while there is no leader
				status, reply = d.ask(http.MethodGet, key, "")
				return status == http.StatusOK || status == http.StatusNotFound
			})
			if reply != key {
				d.t.Errorf("the write of %s was acknowledged, but a read returns status %d and %q, want the written value", key, status, reply)
			}
		}
		d.t.Logf("%d writes were acknowledged and %d were not; the longest time without an acknowledged write was %v", len(acknowledged), len(refused), longest.Round(time.Millisecond))
		slices.Sort(refused)
		for _, reason := range slices.Compact(refused) {
			d.t.Log("not acknowledged: ", reason)
		}
		if len(acknowledged) == 0 {
			d.t.Error("during the whole test, no write was acknowledged")
		}
		return longest
	}
}

func TestScalingChangesTheMembers(t *testing.T) {
	d := deploy(t)
	stop := d.load()
	d.kubectl("scale", "statefulset", "raftd", "--replicas=5")
	d.awaitMembers(5)
	d.kubectl("scale", "statefulset", "raftd", "--replicas=3")
	d.awaitMembers(3)
	stop()
}

// pauseMax is the longest allowed time without an acknowledged write. The restart of a pod takes longer, so the test fails if
// writes have to wait for a restarted pod.
const pauseMax = 5 * time.Second

func TestARollingUpdateKeepsAMajority(t *testing.T) {
	d := deploy(t)
	before := d.kubectl("get", "pods", "-l", "app=raftd", "-o", "jsonpath={.items[*].metadata.uid}")
	stop := d.load()
	d.kubectl("rollout", "restart", "statefulset", "raftd")
	d.kubectl("rollout", "status", "statefulset", "raftd", "--timeout=5m")
	if pause := stop(); pause > pauseMax {
		t.Errorf("no write succeeded for %v, want at most %v", pause, pauseMax)
	}
	after := d.kubectl("get", "pods", "-l", "app=raftd", "-o", "jsonpath={.items[*].metadata.uid}")
	for uid := range strings.FieldsSeq(before) {
		if strings.Contains(after, uid) {
			t.Errorf("the pod with UID %s still exists after the rolling update, want a new pod", uid)
		}
	}
}

func TestAPodThatLostItsVolumeIsReplaced(t *testing.T) {
	d := deploy(t)
	before := d.members()
	stop := d.load()
	d.kubectl("delete", "pvc", "data-raftd-1", "--wait=false") // Kubernetes deletes the volume only after the pod
	d.kubectl("delete", "pod", "raftd-1")
	d.await("raftd-1 joins as a new node", func() bool {
		now := d.members()["raftd-1"]
		return now != "" && now != before["raftd-1"]
	})
	d.awaitMembers(3)
	stop()
}

func TestTheClusterRecoversAfterAllPodsDieAtOnce(t *testing.T) {
	d := deploy(t)
	addresses := func() []string {
		return strings.Fields(d.kubectl("get", "pods", "-l", "app=raftd", "-o", "jsonpath={.items[*].status.podIP}"))
	}
	before := addresses()
	stop := d.load()
	d.kubectl("delete", "pod", "-l", "app=raftd", "--grace-period=0", "--force")
	d.awaitMembers(3)
	stop()
	for _, address := range addresses() {
		if slices.Contains(before, address) {
			t.Errorf("a pod came back at its old address %s, so the test does not show that nodes find each other at new addresses", address)
		}
	}
}

func TestTheCommandsOfTheREADMERecoverTheOnlyRemainingVolume(t *testing.T) {
	d := deploy(t)
	d.await("a write succeeds", func() bool {
		status, _ := d.ask(http.MethodPut, "k", "precious")
		return status == http.StatusOK
	})
	d.kubectl("scale", "statefulset", "raftd", "--replicas=0")
	d.kubectl("wait", "--for=delete", "pod", "-l", "app=raftd", "--timeout=5m")
	d.kubectl("delete", "pvc", "data-raftd-0", "data-raftd-1")
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "**Two of three volumes are lost.**")
	_, script, _ := strings.Cut(section, "```sh\n")
	script, _, found := strings.Cut(script, "```")
	if !found {
		t.Fatal("README.md has no commands for the loss of two volumes")
	}
	script = "kubectl() { command kubectl --namespace " + d.namespace + " \"$@\"; }\n" + script
	if out, err := exec.Command("sh", "-euxc", script).CombinedOutput(); err != nil {
		t.Fatalf("the commands of README.md ended with the error %v:\n%s", err, out)
	}
	d.awaitMembers(3)
	if status, reply := d.ask(http.MethodGet, "k", ""); status != http.StatusOK || reply != "precious" {
		t.Errorf("after the recovery, a read returns status %d and %q, want the value from before", status, reply)
	}
}
