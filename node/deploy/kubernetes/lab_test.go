package kubernetes

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	program  = "../../../bin/raftlab"
	roleFile = "../../../harness/cluster/kubernetes/role.yaml"
)

// lab runs raftlab with only the permissions of the Roles in role.yaml.
type lab struct {
	*deployment
	config string // file with the credentials of the service account raftlab
	dir    string // working directory
}

func (d *deployment) lab() *lab {
	d.t.Helper()
	l := &lab{deployment: d, dir: d.t.TempDir()}
	l.config = filepath.Join(l.dir, "kubeconfig")
	d.kubectl("apply", "-f", roleFile)
	d.kubectl("create", "rolebinding", "raftlab-volumes", "--role", "raftlab-volumes", "--serviceaccount", d.namespace+":raftlab")
	if err := os.WriteFile(l.config, []byte(d.kubectl("config", "view", "--raw", "--minify", "--flatten")), 0o600); err != nil {
		d.t.Fatal(err)
	}
	token := strings.TrimSpace(d.kubectl("create", "token", "raftlab"))
	d.kubectl("--kubeconfig", l.config, "config", "set-credentials", "raftlab", "--token", token)
	d.kubectl("--kubeconfig", l.config, "config", "set-context", "--current", "--user", "raftlab", "--namespace", d.namespace)
	return l
}

func (l *lab) command(args ...string) *exec.Cmd {
	l.t.Helper()
	path, err := filepath.Abs(program)
	if err != nil {
		l.t.Fatal(err)
	}
	command := exec.Command(path, args...)
	command.Dir, command.Env = l.dir, append(os.Environ(), "KUBECONFIG="+l.config)
	return command
}

// run returns the exit code and the output of raftlab.
func (l *lab) run(args ...string) (int, string) {
	l.t.Helper()
	command := l.command(args...)
	said, err := command.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		l.t.Fatal(err)
	}
	l.t.Logf("raftlab %s: exit %d\n%s", strings.Join(args, " "), command.ProcessState.ExitCode(), said)
	return command.ProcessState.ExitCode(), string(said)
}

// state lists the pods and ConfigMaps that match `selector`, with their resource versions. Every change of an object changes its
// resource version.
func (d *deployment) state(selector string) string {
	return d.kubectl("get", "pods,configmaps", "--selector", selector, "-o", `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.resourceVersion}{"\n"}{end}`)
}

func TestTheLabPassesAnHonestClusterAndChangesNoOtherPod(t *testing.T) {
	d := deploy(t)
	l := d.lab()
	d.kubectl("run", "bystander", "--image", nodeImage(), "--labels", "app=bystander", "--env", "RAFTD_OPEN=true")
	d.kubectl("wait", "pod/bystander", "--for=condition=Ready", "--timeout=1m")
	before := d.state("app!=raftd")
	if code, said := l.run("run", "--backend", "kubernetes", "--faults", "partition leader,clock-skew all,disk-hang leader,add all", "--for", "25s", "--delete-volumes"); code != 0 || !strings.Contains(said, "\nPASS ") {
		t.Errorf("raftlab exited with code %d, want 0 and the verdict PASS", code)
	}
	if after := d.state("app!=raftd"); after != before {
		t.Errorf("the run changed objects that do not match its selector:\n%s\nbefore:\n%s", after, before)
	}
}

// The planted bug makes raftd return stale reads. Clients outside the Kubernetes cluster are too slow to observe them, so the
// clients run in pods.
func TestTheLabDetectsAMutantWithClientsInTheCluster(t *testing.T) {
	d := deploy(t)
	l := d.lab()
	d.plantBug()
	l.config = os.Getenv("KUBECONFIG") // this run creates a Job, which role.yaml does not permit
	code, said := l.run("run", "partition-leader", "--namespace", d.namespace, "--in-cluster", strings.Replace(nodeImage(), "/node:", "/lab:", 1))
	if code != 1 || !strings.Contains(said, "\nFAIL ") {
		t.Errorf("raftlab exited with code %d, want the verdict FAIL", code)
	}
	if _, err := os.Stat(filepath.Join(l.dir, "runs/latest-fail/report.html")); err != nil {
		t.Errorf("raftlab did not copy the report from the cluster to this machine: %v", err)
	}
}

// With a client program, raftlab can test any system if its pods have a common label. In this test the system is raftd, and the
// client program is client.py.
func TestAClientProgramPassesAnHonestStoreAndConvictsAMutant(t *testing.T) {
	d := deploy(t)
	l := d.lab()
	client, err := filepath.Abs("../../../harness/examples/clients/client.py")
	if err != nil {
		t.Fatal(err)
	}
	if code, _ := l.run("run", "partition-leader", "--selector", "app=raftd", "--client", client); code != 0 {
		t.Errorf("raftlab exited with code %d for raftd without a planted bug, want 0", code)
	}
	d.plantBug()
	if code, _ := l.run("run", "partition-leader", "--selector", "app=raftd", "--client", client); code != 1 {
		t.Errorf("raftlab exited with code %d for raftd with a planted bug, want 1", code)
	}
}

// plantBug replaces all nodes by a build of raftd that returns stale reads.
func (d *deployment) plantBug() {
	d.t.Helper()
	d.kubectl("set", "image", "statefulset", "raftd", "raftd="+strings.Replace(nodeImage(), ":dev", ":local-read", 1))
	d.kubectl("rollout", "status", "statefulset", "raftd", "--timeout=3m")
}

func TestTheLabNamesAMissingRightAndChangesNothing(t *testing.T) {
	d := deploy(t)
	l := d.lab()
	d.kubectl("patch", "role", "raftlab", "--type=json", "--patch", `[{"op": "remove", "path": "/rules/1"}]`) // this rule permits reading the logs of pods
	before := d.state("")
	if code, said := l.run("run", "partition-leader", "--backend", "kubernetes"); code != 3 || !strings.Contains(said, "you have no permission to get pods/log in namespace "+d.namespace) {
		t.Errorf("raftlab exited with code %d, want 3 and an error that names the missing permission", code)
	}
	if after := d.state(""); after != before {
		t.Errorf("raftlab refused to run, but changed objects in the namespace:\n%s\nbefore:\n%s", after, before)
	}
}

func TestCleanHealsThePodsOfAKilledRun(t *testing.T) {
	d := deploy(t)
	l := d.lab()
	schedule := filepath.Join(l.dir, "schedule")
	if err := os.WriteFile(schedule, []byte("seed 1\nat 1s partition leader for 5m\nend 6m\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	command := l.command("run", "--backend", "kubernetes", "--schedule", schedule)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	d.await("the isolated leader is not ready", func() bool { return strings.Contains(d.kubectl("get", "statefulset", "raftd"), "2/3") })
	command.Process.Kill()
	command.Wait() // returns an error, because the process was killed
	agents := func() string {
		return d.kubectl("get", "pods", "-l", "app=raftd", "-o", "jsonpath={.items[*].status.ephemeralContainerStatuses[*].state.running}")
	}
	if agents() == "" {
		t.Fatal("after raftlab was killed, no pod has a running agent container, so the test cannot check that raftlab clean removes agents")
	}
	all := agents()
	isolated := d.kubectl("get", "pods", "-l", "app=raftd", "-o", "jsonpath={.items[?(@.status.containerStatuses[0].ready==false)].metadata.name}")
	d.killProcess(isolated)
	d.await("the agent of the isolated pod ends after raftd was killed", func() bool { return len(agents()) < len(all) })
	if code, said := l.run("clean", "--backend", "kubernetes"); code != 0 || !strings.Contains(said, "healed the pods of") || !strings.Contains(said, "it is healed now") {
		t.Errorf("raftlab clean exited with code %d, want 0 and a report of the healed pods", code)
	}
	if left := agents() + d.kubectl("get", "configmaps", "-l", "raftlab=run", "-o", "name"); left != "" {
		t.Errorf("raftlab clean did not remove these objects: %s", left)
	}
	d.kubectl("wait", "pod", "--selector", "app=raftd", "--for=condition=Ready", "--timeout=1m") // the pod becomes ready only if clean has healed the partition
}

// killProcess kills the raftd process of a pod, through the agent. The agent is a container that raftlab has added to the pod to
// inject faults. The agent ends together with raftd, but the packet filter rules that isolate the pod stay in place.
func (d *deployment) killProcess(pod string) {
	d.t.Helper()
	status := strings.Fields(d.kubectl("get", "pod", pod, "-o", "jsonpath={.status.containerStatuses[0].containerID} {.status.ephemeralContainerStatuses[0].name}"))
	_, id, _ := strings.Cut(status[0], "://")
	kill := exec.Command("kubectl", "--namespace", d.namespace, "exec", "--stdin", pod, "--container", status[1], "--", "/raftlab-agent", "hold", id)
	kill.Stdin = strings.NewReader("kill\n")
	said, err := kill.CombinedOutput()
	d.t.Logf("kill %s: %v %s", pod, err, said) // an error is normal here, because the agent ends together with the killed process
}
