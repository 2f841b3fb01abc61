package kubernetes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// These tests need a Kubernetes cluster: make test-kubernetes.

// deploy starts three nodes of raftd in a new namespace.
func deploy(t *testing.T) *Cluster {
	t.Helper()
	if os.Getenv("RAFTLAB_KUBERNETES") == "" {
		t.Skip("needs a Kubernetes cluster: make test-kubernetes")
	}
	namespace := fmt.Sprintf("raftlab-test-%x", time.Now().UnixNano())
	kubectlOrFail(t, "", "create", "namespace", namespace)
	t.Cleanup(func() { kubectlOrFail(t, "", "delete", "namespace", namespace, "--wait=false") })
	image := "raftlab/node:dev"
	manifests := kubectlOrFail(t, "", "kustomize", "../../../node/deploy/kubernetes-open")
	if given := os.Getenv("RAFTLAB_IMAGE"); given != "" {
		manifests, image = strings.ReplaceAll(manifests, image, given), given
	}
	kubectlOrFail(t, manifests, "--namespace", namespace, "apply", "--filename", "-")
	kubectlOrFail(t, "", "--namespace", namespace, "rollout", "status", "statefulset/raftd", "--timeout=3m")
	system := raftkv.New(raftkv.Options{})
	t.Cleanup(system.Close)
	c, err := Start(t.Context(), system, Options{Namespace: namespace, Selector: "app=raftd", RunID: "test", AgentImage: image})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c
}

func kubectlOrFail(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	cmd := exec.Command("kubectl", args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (c *Cluster) probeOrFail(t *testing.T, node string) harness.Probe {
	t.Helper()
	p, err := c.Probe(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFaultsOfPods(t *testing.T) {
	c := deploy(t)
	t.Run("Kubernetes replaces a killed pod only after Start", func(t *testing.T) {
		before := c.probeOrFail(t, "raftd-0")
		must(t, c.Kill(t.Context(), "raftd-0", syscall.SIGKILL))
		for c.probeOrFail(t, "raftd-0").State != harness.Exited {
			awaitChange(t, c)
		}
		if p := c.probeOrFail(t, "raftd-0"); p.Exit != 128+int(syscall.SIGKILL) {
			t.Errorf("after SIGKILL the probe returned %+v, want exit code 137", p)
		}
		must(t, c.Start(t.Context(), "raftd-0"))
		if p := c.probeOrFail(t, "raftd-0"); p.State != harness.Running || p.Same(before) {
			t.Errorf("the probe returned %+v before Kill and %+v after Start; want a new running process", before, p)
		}
	})
	t.Run("the kubelet restarts a killed process in the same pod", func(t *testing.T) {
		pod, before := c.watch.pod("raftd-1").Metadata.UID, c.probeOrFail(t, "raftd-1")
		ended, err := c.Restart(t.Context(), "raftd-1", syscall.SIGKILL)
		must(t, err)
		if ended.Exit != 128+int(syscall.SIGKILL) {
			t.Errorf("the process ended with exit code %d, want 137", ended.Exit)
		}
		if p := c.probeOrFail(t, "raftd-1"); p.State != harness.Running || p.Same(before) || c.watch.pod("raftd-1").Metadata.UID != pod {
			t.Errorf("the probe returned %+v before Restart and %+v after it; want a new running process in the same pod", before, p)
		}
	})
	t.Run("a paused process gets no CPU until Resume", func(t *testing.T) {
		before := c.probeOrFail(t, "raftd-2")
		must(t, c.Pause(t.Context(), "raftd-2"))
		first := c.probeOrFail(t, "raftd-2")
		if second := c.probeOrFail(t, "raftd-2"); first.State != harness.Paused || first.Ran == 0 || second.Ran != first.Ran {
			t.Errorf("the probes of a paused process returned %+v and %+v; want the state paused and no change of Ran", first, second)
		}
		must(t, c.Resume(t.Context(), "raftd-2"))
		if after := c.probeOrFail(t, "raftd-2"); after.State != harness.Running || !after.Same(before) {
			t.Errorf("the probe returned %+v before Pause and %+v after Resume; want the same running process", before, after)
		}
	})
	t.Run("Add lets a dropped node return", func(t *testing.T) {
		must(t, c.Drop(t.Context(), "raftd-0"))
		if left := c.Former(); len(left) != 1 || left[0] != "raftd-0" {
			t.Errorf("after Drop, Former returned %v, want raftd-0", left)
		}
		added, err := c.Add(t.Context())
		must(t, err)
		if added.Name != "raftd-0" || len(c.Nodes()) != 3 {
			t.Errorf("Add returned %+v, and the cluster has %d nodes; want raftd-0 and 3 nodes", added, len(c.Nodes()))
		}
	})
	t.Run("a cut also applies to the pod that replaces a deleted pod", func(t *testing.T) { cutFollows(t, c) })
	t.Run("a partition that is healed while its node is down ends", func(t *testing.T) { healWhileDown(t, c) })
	t.Run("a node can be restarted many times in a row", func(t *testing.T) {
		for range 4 { // without a new pod, the kubelet would wait 10 s, 20 s and 40 s
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
			ended, err := c.Restart(ctx, "raftd-2", syscall.SIGKILL)
			cancel()
			must(t, err)
			if ended.Exit != 128+int(syscall.SIGKILL) {
				t.Errorf("the process ended with exit code %d, want 137", ended.Exit)
			}
		}
		awaitReady(t, c)
	})
	t.Run("clients reach a new pod through kubectl port-forward", func(t *testing.T) { clientsFollow(t, c) })
	t.Run("Clean heals the faults of a killed lab", func(t *testing.T) { cleanHeals(t, c) })
}

func awaitChange(t *testing.T, c *Cluster) {
	t.Helper()
	select {
	case <-c.watch.next():
	case <-time.After(time.Minute):
		t.Fatal("no pod has changed for a minute")
	}
}

func cutFollows(t *testing.T, c *Cluster) {
	cut, links := isolate(t, c)
	old := c.watch.pod("raftd-0")
	kubectlOrFail(t, "", "--namespace", c.kubectl.namespace, "delete", "pod", "raftd-0", "--now")
	for c.watch.pod("raftd-0").Metadata.UID == old.Metadata.UID || c.probeOrFail(t, "raftd-0").State != harness.Running {
		awaitChange(t, c)
	}
	must(t, c.Start(t.Context(), "raftd-0")) // Start also cuts the links of the new pod
	before, err := cut.Dropped(t.Context())
	must(t, err)
	deadline := time.Now().Add(time.Minute)
	for {
		now, err := cut.Dropped(t.Context())
		must(t, err)
		if len(now) == links && sum(now) > sum(before) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cut dropped no packet of the new pod within a minute: the packet counts were %v after Start, and are %v now", before, now)
		}
	}
	must(t, cut.Heal(t.Context()))
	awaitReady(t, c)
}

func awaitReady(t *testing.T, c *Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, polling.AwaitReady(ctx, c, raftkv.New(raftkv.Options{})))
}

// isolate cuts all links of raftd-0.
func isolate(t *testing.T, c *Cluster) (control.Cut, int) {
	t.Helper()
	var links []control.Link
	for _, other := range []string{"raftd-1", "raftd-2"} {
		links = append(links, control.Link{From: "raftd-0", To: other}, control.Link{From: other, To: "raftd-0"})
	}
	cut, err := c.Cut(t.Context(), links)
	must(t, err)
	return cut, len(links)
}

func healWhileDown(t *testing.T, c *Cluster) {
	cut, _ := isolate(t, c)
	n := c.nodes["raftd-0"]
	delayed := func() bool { return n.isDelayed(c.watch.pod(n.name)) }
	for !delayed() { // after the second end, the kubelet waits 10 s before it restarts the container
		old := n.containerID()
		_, err := n.signal(t.Context(), syscall.SIGKILL)
		must(t, err)
		for !delayed() && (n.containerID() == old || c.probeOrFail(t, n.name).State != harness.Running) {
			awaitChange(t, c)
		}
	}
	must(t, cut.Heal(t.Context()))
	for c.probeOrFail(t, n.name).State != harness.Running {
		awaitChange(t, c)
	}
	must(t, c.prepare(t.Context(), n))
	if rules, err := n.agent.Run(t.Context(), "counters"); err != nil || !strings.Contains(string(rules), `"rules":[]`) {
		t.Errorf("after the restart, the rules of the healed partition are %s (error %v), want none", rules, err)
	}
	awaitReady(t, c)
}

func sum(dropped map[control.Link]uint64) (total uint64) {
	for _, packets := range dropped {
		total += packets
	}
	return total
}

// cleanHeals kills a pod, pauses a process and cordons a machine. A second Cluster then heals these faults, as Clean does.
func cleanHeals(t *testing.T, c *Cluster) {
	must(t, c.Kill(t.Context(), "raftd-0", syscall.SIGKILL))
	must(t, c.Pause(t.Context(), "raftd-1"))
	machine, err := c.Machine(t.Context(), "raftd-2")
	must(t, err)
	must(t, c.Drain(t.Context(), machine, nil))
	c.stopFollowing() // from here on, c starts no agents, like a lab that was killed
	<-c.followed
	second, err := attach(t.Context(), c.options)
	must(t, err)
	second.notes = c.notes
	must(t, second.Close(t.Context()))
	if text := kubectlOrFail(t, "", "get", "node", machine); strings.Contains(text, "SchedulingDisabled") {
		t.Errorf("the machine is still cordoned: %s", text)
	}
	for _, name := range control.Names(c) {
		for c.probeOrFail(t, name).State == harness.Exited {
			awaitChange(t, c)
		}
	}
	left, err := c.Leftovers(t.Context())
	if err != nil || len(left) > 0 {
		t.Errorf("after Close, Leftovers returned %v and the error %v; want no leftovers and no error", left, err)
	}
}
