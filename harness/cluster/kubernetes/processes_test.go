package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

// restart restarts the node db-0. Its pod has the state `after` once the lab has killed the node. The fake never replaces or starts a
// pod, so the context of Restart ends when the lab has called kubectl with the arguments `last`.
func restart(t *testing.T, signal syscall.Signal, after, last string) (ended harness.Probe, calls string, err error) {
	t.Helper()
	before := podWith("first", `"running": {}`)
	if strings.Contains(after, "emptyDir") {
		before = temporary(before)
	}
	event := strings.TrimSuffix(strings.TrimPrefix(after, `{"items": [`), `]}`)
	read := fakeKubectl(t, map[string]string{"pods": before, "killed": fmt.Sprintf(`{"type": "MODIFIED", "object": %s}`, event)})
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	ended, err = c.Restart(untilCalled(t, read, last), "db-0", signal)
	return ended, read(), err
}

// untilCalled returns a context that ends when kubectl has been called with these arguments.
func untilCalled(t *testing.T, calls func() string, arguments string) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	go func() {
		defer cancel()
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil && !strings.Contains(calls(), arguments); {
			<-tick
		}
	}()
	return ctx
}

func TestRestartReplacesAPodThatTheKubeletRestartsLate(t *testing.T) {
	ended, calls, err := restart(t, syscall.SIGKILL, podWith("first", `"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"exitCode": 137}`), "delete pod db-0")
	if ended.Exit != 137 || !strings.Contains(calls, "delete pod db-0") {
		t.Errorf("Restart returned %+v and the error %v, and called kubectl with\n%swant exit code 137 and the deletion of the pod", ended, err, calls)
	}
}

// The kernel ignores a SIGTERM to the first process of a container if this process has no handler. Most shells have none.
func TestRestartKillsAProcessThatIgnoresSIGTERM(t *testing.T) {
	ended, calls, err := restart(t, syscall.SIGTERM, podWith("second", `"running": {}}, "lastState": {"terminated": {"exitCode": 137}`), "delete pod db-0")
	if ended.Exit != 137 || err == nil || !strings.Contains(err.Error(), "db-0 still ran 0s after SIGTERM") || !strings.Contains(calls, "\nterm\n") {
		t.Errorf("Restart returned %+v and the error %v, and called kubectl with\n%swant exit code 137, and an error that names the ignored SIGTERM", ended, err, calls)
	}
}

// temporary replaces the PersistentVolumeClaim of a pod by an emptyDir.
func temporary(pods string) string {
	return strings.Replace(pods, `"persistentVolumeClaim": {"claimName": "data-db-0"}`, `"emptyDir": {}`, 1)
}

// A new pod would lose the data in an emptyDir, so the lab must wait for the kubelet.
func TestTheStoreIsNotBlamedIfTheKubeletDelaysItsRestart(t *testing.T) {
	testenv.Long(t)
	delayed := func(exit int) string {
		return temporary(podWith("first", fmt.Sprintf(`"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"exitCode": %d}`, exit)))
	}
	_, calls, err := restart(t, syscall.SIGKILL, delayed(137), "can-i patch pods")
	var reason control.EnvironmentError
	if !errors.As(err, &reason) || !strings.Contains(reason.Error(), "db-0 (CrashLoopBackOff)") || strings.Contains(calls, "delete pod db-0") {
		t.Errorf("Restart returned %v, and called kubectl with\n%swant an EnvironmentError that names the state of db-0, and no deletion of the pod", err, calls)
	}
	for _, ended := range []struct {
		exit      int
		signalled string // the container that the lab has signalled
		blamed    bool
	}{{0, "first", false}, {137, "first", false}, {143, "first", false}, {1, "first", true}, {137, "earlier", true}} {
		fakeKubectl(t, map[string]string{"pods": delayed(ended.exit)})
		c, err := attach(t.Context(), Options{Selector: "app=db"})
		must(t, err)
		defer c.detach()
		n, err := c.node("db-0")
		must(t, err)
		n.signalled = "containerd://" + ended.signalled
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := c.Start(ctx, "db-0"); err == nil || errors.As(err, &reason) == ended.blamed {
			t.Errorf("the lab signalled the %s container, the last process ended with exit code %d, and Start returned %v; want an error that blames the store: %v", ended.signalled, ended.exit, err, ended.blamed)
		}
	}
}

func TestAProcessMayUseTheGracePeriodOfItsPodToEnd(t *testing.T) {
	fakeKubectl(t, map[string]string{"pods": strings.Replace(pods, `"subdomain"`, `"terminationGracePeriodSeconds": 120, "subdomain"`, 1)})
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	if grace := c.Grace("db-0"); grace != 2*time.Minute {
		t.Errorf("Grace returned %v, want the 2m0s of the pod", grace)
	}
}

// With the default policy OrderedReady, a StatefulSet creates no pod while another pod is being deleted.
func TestStartNamesThePolicyIfKubernetesCreatesNoPod(t *testing.T) {
	fakeKubectl(t, nil)
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	c.watch.become(t, `{}`)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := c.Start(ctx, "db-0"); err == nil || !strings.Contains(err.Error(), "podManagementPolicy: Parallel") {
		t.Errorf("Start returned %v, want an error that names podManagementPolicy: Parallel", err)
	}
}
