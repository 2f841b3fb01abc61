package targets

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

const project = `
services:
  db: &node {image: IMAGE, command: [--peers, "db,api,hub", --data, /data], expose: ["8000"], volumes: [/data], dns: [127.0.0.1]}
  api: {<<: *node, scale: 2}
  hub: {<<: *node, scale: 2}
  worker: {image: IMAGE, command: [--peers, hub], dns: [127.0.0.1]}
`

func built(t *testing.T, pkg string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(pkg))
	build := testenv.Build(path, pkg)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	said, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return path
}

// projects counts the projects of this program, so that each has its own name.
var projects atomic.Int32

// optionsOf writes a compose file, in which IMAGE stands for a new image with the witness and the agent.
func optionsOf(t *testing.T, text string, nodes ...string) compose.Options {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	id := fmt.Sprintf("targets-%d-%d", os.Getpid(), projects.Add(1))
	o := compose.Options{File: filepath.Join(t.TempDir(), "docker-compose.yml"), Nodes: nodes, RunID: id, AgentImage: "raftlab-test/witness:" + id}
	programs := map[string]string{"/witness": built(t, "./testdata/witness"), "/raftlab-agent": built(t, "raftlab/chaos/agent")}
	err := cmp.Or(docker.BuildImage(t.Context(), o.AgentImage, "/witness", programs),
		os.WriteFile(o.File, []byte(strings.ReplaceAll(text, "IMAGE", o.AgentImage)), 0o600))
	t.Cleanup(func() { docker.RemoveImage(context.Background(), o.AgentImage) })
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// kept is a backend whose runs all use one project.
type kept struct {
	compose.Backend
	cluster *compose.Cluster
}

func keep(t *testing.T, o compose.Options) kept {
	t.Helper()
	c, err := compose.Start(t.Context(), &witnesses{}, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := c.Close(context.Background())
		if err != nil {
			t.Error(err)
		}
	})
	return kept{compose.Backend{Options: o}, c}
}

func (k kept) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	return &open{k.cluster}, nil
}

func (k kept) Can(ctx context.Context, a control.Ability) error {
	return k.cluster.Abilities().Can(ctx, a)
}

// open is a cluster that stays after a run.
type open struct{ *compose.Cluster }

func (*open) Close(context.Context) error                 { return nil }
func (*open) Leftovers(context.Context) ([]string, error) { return nil, nil }

// engine runs the command docker, so that the test does not look through the eyes of the lab.
func engine(t *testing.T, args ...string) string {
	t.Helper()
	said, err := exec.CommandContext(t.Context(), "docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %v: %v: %s", args, err, said)
	}
	return string(said)
}

// containers maps the names of nodes and services to the ids of their containers.
type containers map[string]string

func (k kept) containers(t *testing.T) containers {
	t.Helper()
	ids := containers{}
	format := `{{.ID}} {{.Label "com.docker.compose.service"}} {{.Label "com.docker.compose.container-number"}}`
	for line := range strings.Lines(engine(t, "ps", "--all", "--filter", "label=com.docker.compose.project="+k.cluster.Project(), "--format", format)) {
		words := strings.Fields(line)
		ids[words[1]], ids[words[1]+"-"+words[2]] = words[0], words[0]
	}
	return ids
}

func (c containers) startTimes(t *testing.T, names []string) []string {
	t.Helper()
	args := []string{"inspect", "--format", "{{.State.StartedAt}}"}
	for _, name := range names {
		args = append(args, c[name])
	}
	return strings.Fields(engine(t, args...))
}

// seenWithin is the deadline for a witness on a busy machine.
const seenWithin = 30 * time.Second

// lacking waits until a condition holds for each name, and returns the names for which it does not by the deadline.
func lacking(names []string, holds func(name string) bool) []string {
	names = slices.DeleteFunc(slices.Clone(names), holds)
	for deadline := time.Now().Add(seenWithin); len(names) > 0 && time.Now().Before(deadline); {
		<-time.After(200 * time.Millisecond)
		names = slices.DeleteFunc(names, holds)
	}
	return names
}

// blind returns those of the containers that do not log the text between a time and the deadline.
func (c containers) blind(t *testing.T, names []string, text string, since time.Time) []string {
	t.Helper()
	return lacking(names, func(name string) bool {
		return strings.Contains(engine(t, "logs", "--since", since.Format(time.RFC3339Nano), c[name]), "saw "+text)
	})
}

// surviving returns those of the containers that have not ended by the deadline.
func (c containers) surviving(t *testing.T, names []string) []string {
	t.Helper()
	return lacking(names, func(name string) bool {
		return strings.TrimSpace(engine(t, "inspect", "--format", "{{.State.Running}}", c[name])) == "false"
	})
}

const (
	// A fault that its targets notice while it is in force lasts heldMin, and then until they have. One that ends them lasts until then.
	heldMin = 1200 * time.Millisecond
	// heldBlindly is the time of the other faults. A witness needs 0.8 s of it.
	heldBlindly = 3 * time.Second
)

// inject runs a test with the fault of a row. It returns the result, and the witnesses that have not seen the fault.
func (k kept) inject(t *testing.T, ids containers, r row, targets []string) (result chaos.Result, blind []string) {
	t.Helper()
	see, _ := r.witnessesOf(targets)
	seenInForce := !r.late && !r.restarts

	lasts := heldBlindly
	if seenInForce || r.ends {
		lasts = 3 * seenWithin
	}
	run := test(t, k, r.at(targets...), lasts)
	run.WarmUp = time.Second // so that no witness still waits for an answer that the previous fault has swallowed
	warmedUp := time.Now().Add(run.WarmUp)
	begun := make(chan time.Time, 1)
	run.Say = func(line string) {
		if strings.Contains(line, "fault #1 ") && len(begun) == 0 {
			begun <- warmedUp // the line comes only when the fault is in force
		}
	}

	ctx, heal := context.WithCancel(t.Context())
	ended := make(chan struct{})
	defer func() {
		heal()
		<-ended
	}()
	var err error
	go func() {
		defer close(ended)
		result, err = run.Run(ctx)
	}()

	var began time.Time
	select {
	case began = <-begun:
	case <-ended:
		t.Fatalf("the fault has not begun (error %v): %s", err, result.Reason)
	}

	if seenInForce {
		<-time.After(heldMin)
		blind = ids.blind(t, see, r.sees, began)
		heal()
	} else if r.ends {
		if left := ids.surviving(t, targets); len(left) > 0 {
			t.Errorf("%v did not end during the fault", left)
		}
		heal()
	}
	<-ended
	if err != nil {
		t.Fatal(err)
	}
	if !seenInForce {
		blind = ids.blind(t, see, r.sees, began)
	}
	return result, blind
}

// wantEffect injects the fault of a row at all its targets at once. A busy machine stalls the witnesses too, so only virtual time shows that
// the other nodes see nothing.
func (k kept) wantEffect(t *testing.T, ids containers, r row, targets []string) {
	t.Helper()
	all := append(slices.Clone(targets), spared)
	before := ids.startTimes(t, all)

	result, blind := k.inject(t, ids, r, targets)

	if len(blind) > 0 {
		t.Errorf("%v did not see %s", blind, r.sees)
	}
	for n, after := range ids.startTimes(t, all) {
		if (after != before[n]) != (r.restarts && all[n] != spared) {
			t.Errorf("the container of %s had started at %s, and now at %s", all[n], before[n], after)
		}
	}
	lacks := unproven(r, result, targets)
	if lacks != "" {
		t.Error(lacks)
		k.cluster.Recover(t.Context(), all) // a heal that has failed must not fail the next rows too
	}
}

func TestInContainersEachFaultReachesEachKindOfTargetOrIsRefused(t *testing.T) {
	t.Parallel()
	o := optionsOf(t, project, "db", "api", "hub")
	o.Disks = true
	k := keep(t, o)
	ids := k.containers(t)
	for _, r := range table {
		t.Run(r.fault, func(t *testing.T) {
			refused := func(target, cause string) {
				_, err := test(t, k, r.at(target), time.Second).Run(t.Context())
				wantRefusal(t, r.at(target), err, cause)
			}
			targets := []string{node, replica, service}
			if r.inContainers != "" {
				for _, target := range targets {
					refused(target, r.inContainers)
				}
				return
			}
			if r.atService != "" {
				refused(service, r.atService)
			}
			if r.atService != "" || r.only != "" {
				targets = targets[:2]
			}
			k.wantEffect(t, ids, r, targets)
		})
	}
}

// checkOf returns a check of a run by its name.
func checkOf(r chaos.Result, name string) chaos.Check {
	return r.Checks[slices.IndexFunc(r.Checks, func(c chaos.Check) bool { return c.Name == name })]
}
