package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// fake is a shell script that replaces kubectl. fake prints the files that a test has prepared. It appends its arguments to the
// file `calls`, and also the new object of `kubectl replace` and the questions to the agent.
// If the agent is asked to kill a node, `kubectl get --watch` prints the file `killed`.
const fake = `#!/bin/sh
cd "$(dirname "$0")"
echo "$@" >> calls
case "$*" in
*current-context*) echo here;;
*"config view"*) echo shop;;
*"auth can-i "$(cat forbidden)*) echo no; exit 1;;
*"auth can-i"*) cat answer; test "$(cat answer)" = yes;;
*--watch*)
	test -s killed || exec sleep 1000
	until grep -q "^kill$" calls; do sleep 0.01; done
	cat killed
	exec sleep 1000;;
*port-forward*)
	test -s ports || exec sleep 1000
	line=$(grep -c port-forward calls)p
	sed -n "$line" errors >&2
	echo "Forwarding from $(sed -n "$line" ports) -> 5432"
	exec sleep 1000;;
*"exec --stdin"*)
	echo '"ready"'
	while read -r question; do echo "$question" >> calls; echo '{"output": "{\"rules\": []}"}'; done;;
*"logs unsteady "*) test "$(grep -c "logs unsteady" calls)" = 2;;
*"logs off "* | *" api-down "*) exit 1;;
*"logs "* | *"get pod "*"output name") ;;
*"get pods"*) cat pods;;
*"get configmaps"*) cat runs;;
*"get namespace"*) cat namespace;;
*"get statefulset"*) cat replicas;;
*"get persistentvolumeclaim"*) cat claim;;
*"patch statefulset"* | *"patch pod"* | *"delete pod"* | *"delete persistentvolumeclaim"*) ;;
*"get --raw /version"*) cat platform;;
*"get pod "*nodeName*) echo m1;;
*"get pod db-0"*) echo '{"metadata": {"name": "db-0"}, "spec": {"containers": []}}';;
*replace*) { cat; echo; } >> calls; cat refused >&2; test ! -s refused;;
*) echo "unexpected: $@" >&2; exit 1;;
esac
`

// fakeKubectl puts the script fake into PATH as kubectl. The returned function reads the file `calls`.
func fakeKubectl(t *testing.T, files map[string]string) func() string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"kubectl": fake, "forbidden": "nothing", "answer": "yes", "namespace": "namespace/shop", "pods": pods, "refused": "", "platform": "linux/amd64", "ports": "", "errors": "", "replicas": "1", "claim": "", "killed": "", "runs": `{"items": []}`} {
		if changed, ok := files[name]; ok {
			text = changed
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() string {
		calls, err := os.ReadFile(filepath.Join(dir, "calls"))
		if err != nil {
			t.Fatal(err)
		}
		return string(calls)
	}
}

const pods = `{"items": [{
	"metadata": {"name": "db-0", "uid": "a", "ownerReferences": [{"kind": "StatefulSet", "name": "db"}]},
	"spec": {"subdomain": "db", "containers": [{"name": "db", "ports": [{"containerPort": 5432}]}, {"name": "log"}]},
	"status": {"podIPs": [{"ip": "10.1.0.5"}], "containerStatuses": [{"name": "db", "state": {"terminated": {"exitCode": 137}}}]}
}]}`

// withClaim returns the pod db-0 with a PersistentVolumeClaim.
func withClaim(name string) string {
	return strings.Replace(pods, `"subdomain"`, `"volumes": [{"persistentVolumeClaim": {"claimName": "`+name+`"}}], "subdomain"`, 1)
}

func TestTheAddressOfAPodIsItsNameInTheHeadlessService(t *testing.T) {
	fakeKubectl(t, nil)
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.detach()
	if nodes := c.Nodes(); len(nodes) != 1 || nodes[0].Name != "db-0" || nodes[0].Address != "db-0.db:5432" {
		t.Errorf("the cluster has the nodes %v, want db-0 at db-0.db:5432", nodes)
	}
	if probe, err := c.Probe(t.Context(), "db-0"); err != nil || probe.State != harness.Exited || probe.Exit != 137 {
		t.Errorf("the probe of a container that ended with code 137 returned %v and the error %v; want the state exited with code 137", probe, err)
	}
}

func TestStartFailsWithoutChangesIfFaultsAreImpossible(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct{ file, text, says string }{
		"missing permission": {"forbidden", "create pods --subresource exec", "you have no permission to create pods/exec in namespace shop"},
		"Pod Security":       {"refused", `violates PodSecurity "baseline:latest": non-default capabilities`, "NET_ADMIN"},
		"no pod":             {"pods", `{"items": []}`, "no pod in namespace shop has the labels app=db"},
		"Deployment":         {"pods", strings.Replace(pods, "StatefulSet", "ReplicaSet", 1), "belongs to no StatefulSet"},
		"two ports":          {"pods", strings.Replace(pods, `5432}`, `5432}, {"containerPort": 80}`, 1), "--port selects the port for clients"},
	} {
		t.Run(name, func(t *testing.T) {
			calls := fakeKubectl(t, map[string]string{c.file: c.text})
			_, err := Start(t.Context(), kvdtest.New("", ""), Options{Selector: "app=db", RunID: "r", AgentImage: "i"})
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("Start returned %v, want an error with %q", err, c.says)
			}
			if c.file == "forbidden" && !errors.Is(err, harness.ErrUnsupported) {
				t.Errorf("the error does not wrap ErrUnsupported: %v", err)
			}
			for call := range strings.Lines(calls()) {
				if strings.Contains(call, "create") && !strings.Contains(call, "can-i") || strings.Contains(call, "replace") && !strings.Contains(call, "dryRun=All") {
					t.Errorf("kubectl changed something in the cluster: %s", call)
				}
			}
		})
	}
}

func TestAFaultWithoutItsPermissionIsRefusedWithoutChanges(t *testing.T) {
	testenv.Long(t)
	inMemory := strings.Replace(pods, `"subdomain"`, `"volumes": [{"emptyDir": {}}], "subdomain"`, 1)
	for name, c := range map[string]struct {
		ability          control.Ability
		file, text, says string
	}{
		"delete a pod":        {control.Kill, "forbidden", "delete pods", "you have no permission to delete pods in namespace shop"},
		"evict a pod":         {control.Drain, "forbidden", "create pods --subresource eviction", "you have no permission to create pods/eviction"},
		"cordon a machine":    {control.Drain, "forbidden", "patch nodes", "you have no permission to patch nodes"},
		"data in an emptyDir": {control.Kill, "pods", inMemory, "delete pod db-0 and its data"},
		"turn off a machine":  {control.PowerOff, "pods", pods, "--power-off and --power-on"},
		"delete a volume":     {control.Resize, "forbidden", "delete persistentvolumeclaims", "no permission to delete persistentvolumeclaims"},
		"scale":               {control.Resize, "forbidden", "patch statefulsets --subresource scale", "no permission to patch statefulsets/scale"},
		"wipe without volume": {control.Resize, "pods", pods, "db-0 has no PersistentVolumeClaim"},
		"shared volume":       {control.Resize, "pods", withClaim("shared"), "other pods may also use its PersistentVolumeClaim shared"},
		"no consent":          {control.Resize, "pods", withClaim("data-db-0"), "set --delete-volumes"},
		"clock on arm64":      {control.ChangeClocks, "platform", "linux/arm64", "only on amd64 processors"},
		"fill a disk":         {control.SimulateDisks, "pods", pods, "needs a simulated disk"},
	} {
		t.Run(name, func(t *testing.T) {
			calls := fakeKubectl(t, map[string]string{c.file: c.text})
			err := New(Options{Selector: "app=db", DeleteVolumes: name != "no consent"}).Abilities().Can(t.Context(), c.ability)
			if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("Can returned %v, want ErrUnsupported with %q", err, c.says)
			}
			if c.ability == control.PowerOff || c.ability == control.SimulateDisks || name == "no consent" {
				return
			}
			for call := range strings.Lines(calls()) {
				if !strings.Contains(call, "can-i") && !strings.Contains(call, "config") && !strings.Contains(call, "get ") {
					t.Errorf("Can called kubectl %s, want only commands that change nothing in the cluster", call)
				}
			}
		})
	}
	fakeKubectl(t, nil)
	for _, a := range []control.Ability{control.Kill, control.Pause, control.CutLinks, control.Drain, control.BreakDisks, control.ChangeClocks} {
		if err := New(Options{Selector: "app=db"}).Abilities().Can(t.Context(), a); err != nil {
			t.Errorf("the user has every permission, but Can(%q) returned %v", a, err)
		}
	}
}

func TestOnlyTheAnswerNoIsAMissingPermission(t *testing.T) {
	for answer, missing := range map[string]bool{"no": true, "no - denied by a webhook": true, "": false} {
		fakeKubectl(t, map[string]string{"answer": answer})
		err := New(Options{Selector: "app=db"}).Abilities().Can(t.Context(), control.Kill)
		if err == nil || errors.Is(err, harness.ErrUnsupported) != missing || !missing && !strings.Contains(err.Error(), "kubectl auth can-i delete pods") {
			t.Errorf("kubectl answered %q, and Can returned %v; want an error, which is a missing permission: %v", answer, err, missing)
		}
	}
}

func TestAMissingNamespaceIsAnError(t *testing.T) {
	fakeKubectl(t, map[string]string{"pods": `{"items": []}`, "namespace": ""})
	_, started := Start(t.Context(), kvdtest.New("", ""), Options{Selector: "app=db", RunID: "r", AgentImage: "i"})
	_, _, cleaned := Clean(t.Context(), "", "", "")
	for name, err := range map[string]error{"Start": started, "Clean": cleaned} {
		if err == nil || !strings.Contains(err.Error(), "the namespace shop does not exist") {
			t.Errorf("%s returned %v, want an error that says that the namespace does not exist", name, err)
		}
	}
}

func TestCleanDoesNotHealThePodsOfAnActiveRun(t *testing.T) {
	fakeKubectl(t, map[string]string{"runs": fmt.Sprintf(`{"items": [{"data": {"run": "r", "owner": %q, "selector": "app=db"}}]}`, scratch.Owner())})
	healed, _, err := Clean(t.Context(), "", "", "r")
	want := fmt.Sprintf("run r is active (process %d); wait for it to finish", os.Getpid())
	if len(healed) > 0 || err == nil || err.Error() != want {
		t.Errorf("Clean healed %v and returned %v; want nothing healed and the error %q", healed, err, want)
	}
}

func TestALabInTheClusterDoesNotTurnOffItsOwnMachine(t *testing.T) {
	calls := fakeKubectl(t, nil)
	c, err := attach(t.Context(), Options{Selector: "app=db", PowerOff: "false"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.detach()
	c.kubectl.inPod, c.notes = true, map[string]string{}
	if err := c.PowerOff(t.Context(), "m1"); !errors.Is(err, harness.ErrUnsupported) || strings.Contains(calls(), "replace") {
		t.Errorf("PowerOff of the lab's own machine returned %v, want ErrUnsupported and no change; calls of kubectl:\n%s", err, calls())
	}
	if err := c.PowerOff(t.Context(), "m2"); err == nil || !strings.Contains(err.Error(), "false m2") {
		t.Errorf("PowerOff of another machine returned %v, want the error of the command \"false m2\"", err)
	}
}

// An agent that belongs to a container ends when this container ends. While the lab heals a pod, a crash of a container must
// not end the agent.
func TestAnAgentThatHealsBelongsToNoContainer(t *testing.T) {
	running := strings.Replace(pods, `"terminated": {"exitCode": 137}`, `"running": {}`, 1)
	for _, healing := range []bool{false, true} {
		calls := fakeKubectl(t, map[string]string{"pods": running})
		c, err := attach(t.Context(), Options{Selector: "app=db", AgentImage: "i"})
		must(t, err)
		defer c.detach()
		c.healing = healing
		_, err = c.addAgent(t.Context(), c.nodes["db-0"], "")
		must(t, err)
		if request := calls(); strings.Contains(request, "targetContainerName") == healing {
			t.Errorf("with healing = %v, addAgent called kubectl with %s; want a targetContainerName only if healing is false", healing, request)
		}
	}
}

func TestOneFailedRequestDoesNotMeanThatAMachineIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := fakeKubectl(t, nil)
		must(t, new(Cluster).awaitSilence(t.Context(), &node{name: "unsteady"})) // only the second request succeeds
		if asked := strings.Count(calls(), "logs unsteady"); asked != 4 {
			t.Errorf("awaitSilence returned after %d requests, want 4: the first one fails, the second succeeds, and two more fail", asked)
		}
	})
}

// If the container of a node has ended, its agent starts when Kubernetes restarts the container, so the lab waits. On a machine
// that is off, no agent can start.
func TestTheWaitForAnAgentEndsEarlyOnlyIfTheMachineIsOff(t *testing.T) {
	fakeKubectl(t, map[string]string{"pods": strings.Replace(pods, `"state"`, `"containerID": "x", "state"`, 1)})
	c, err := attach(t.Context(), Options{Selector: "app=db", AgentImage: "i"})
	must(t, err)
	defer c.detach()
	n := c.nodes["db-0"]
	for off, timeout := range map[string]time.Duration{"": time.Second, "x": 20 * time.Second} {
		n.off = off
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		_, err := n.agent.container(ctx)
		if waited := ctx.Err() != nil; waited != (off == "") {
			t.Errorf("machine is off: %v; reached the timeout: %v; error: %v; want to reach the timeout only if the machine is on", off != "", waited, err)
		}
		cancel()
	}
}

// In some networks, a proxy accepts connections to any address, even if no pod has this address.
func TestAnAddressWithoutAPodIsNotReachable(t *testing.T) {
	fakeKubectl(t, map[string]string{"pods": strings.Replace(pods, "10.1.0.5", "198.51.100.5", 1)}) // reserved for documentation, so no pod has this address
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	if c.reachable() {
		t.Error("reachable returned true for an address that belongs to no pod, want false")
	}
}
