package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

var signalParam = Param{Name: "signal", Unit: Word, Default: "KILL", Words: []string{"KILL", "TERM"},
	Means: "KILL: the process exits immediately; TERM: it can close its files first; a container is stopped as by docker stop"}

const killedExit = 128 + int(syscall.SIGKILL)

// ErrIgnoresTerm means that a process has outlived SIGTERM, but not SIGKILL. Linux gives the first process of a container only the
// signals for which it has a handler: pid_namespaces(7).
var ErrIgnoresTerm = errors.New("the process did not exit after SIGTERM; " +
	"in a container, it needs a handler for this signal, or `init: true`")

func (f Fault) signal() syscall.Signal {
	if f.Kind.Type().has(signalParam.Name) && f.Word(signalParam.Name) == "TERM" {
		return syscall.SIGTERM
	}
	return syscall.SIGKILL
}

// stops contains how the targets of a fault with signal=TERM are stopped. Its zero value is for all other faults.
type stops struct {
	rules   map[string]control.StopRule // empty if the cluster is no control.Stopper
	overdue *sync.Map                   // has a key for each target that the lab had to kill
}

func readStops(ctx context.Context, i *Injection) (stops, error) {
	s := stops{map[string]control.StopRule{}, &sync.Map{}}
	stopper, declares := i.Cluster.(control.Stopper)
	if !declares || i.Fault.signal() != syscall.SIGTERM {
		return s, nil
	}
	return s, each(i.Nodes, "read the stop signal of", func(node string) error {
		rule, err := stopper.StopRule(ctx, node)
		if err == nil {
			s.rules[node] = rule
		}
		return err
	})
}

// grace returns the longest time that a target gets to end.
func (s stops) grace() (longest time.Duration) {
	for _, rule := range s.rules {
		longest = max(longest, rule.Grace)
	}
	return longest
}

func (s stops) killed(node string) bool {
	if s.overdue == nil {
		return false
	}
	_, killed := s.overdue.Load(node)
	return killed
}

// rule returns how a target is ended. Without a rule of the cluster, only the timeout of the fault limits the wait.
func (i *Injection) rule(node string, signal syscall.Signal) control.StopRule {
	rule, declared := i.stops.rules[node]
	if !declared || signal != syscall.SIGTERM {
		return control.StopRule{Signal: signal, Grace: -1}
	}
	return rule
}

// The function end ends a process, and returns its final state. SIGTERM stands for the stop rule of the node. If the process does not end
// before ctx, end kills it and returns an error. Otherwise, the process could end after the heal, and stay down.
func end(ctx context.Context, i *Injection, node string, signal syscall.Signal) (harness.Probe, error) {
	killer := i.Cluster.(control.Killer)
	rule := i.rule(node, signal)
	defer i.exits().Begin(signalCause(node, rule.Signal))()
	err := killer.Kill(ctx, node, rule.Signal)
	if err != nil {
		return harness.Probe{}, err
	}

	patient := ctx
	if rule.Grace >= 0 {
		var cancel context.CancelFunc
		patient, cancel = context.WithTimeout(ctx, rule.Grace)
		defer cancel()
	}
	p, missed := awaitExit(patient, i, node)
	if missed == nil {
		return p, nil
	}

	if rule.Signal != syscall.SIGKILL {
		defer i.exits().Begin(exits.Cause{Kind: exits.Stuck, Node: node, Why: "did not end after its stop signal"})()
	}
	uncancelled, cancel := context.WithTimeout(context.WithoutCancel(ctx), ProbeTimeout)
	defer cancel()
	refused := killer.Kill(uncancelled, node, syscall.SIGKILL) // fails if the process has just ended
	p, err = awaitExit(uncancelled, i, node)
	if err != nil || signal != syscall.SIGTERM || patient.Err() != context.DeadlineExceeded {
		return p, errors.Join(missed, refused, err)
	}

	if i.stops.overdue != nil && p.Exit == killedExit {
		i.stops.overdue.Store(node, true)
	}
	if ctx.Err() != nil {
		return p, ErrIgnoresTerm // `missed` may blame the engine, because the deadline has cut off a probe
	}
	return p, nil // the platform kills the process too
}

func awaitExit(ctx context.Context, i *Injection, node string) (p harness.Probe, err error) {
	err = poll(ctx, "the process is still running", func() (_ bool, err error) {
		p, err = i.Cluster.Probe(ctx, node)
		return p.State == harness.Exited, err
	})
	return p, err
}

// anyExitCode is a system whose programs may end with any code after their stop signal. In a node of a cluster, such a code can be a crash.
type anyExitCode interface{ StopsWithAnyCode() }

// verifyExit requires that the signal of the fault explains the exit code. After its stop signal, a process may also exit with 0.
func (i *Injection) verifyExit(f *Findings, node string, exit int) {
	rule := i.rule(node, i.Fault.signal())
	name := cmp.Or(unix.SignalName(rule.Signal), fmt.Sprintf("signal %d", int(rule.Signal)))

	if i.stops.killed(node) && rule.Grace >= 0 {
		f.Say("%s did not stop cleanly: it was still running %v after %s, so it was killed, as docker stop does", node, rule.Grace, name)
		return
	}

	_, free := harness.Capability[anyExitCode](i.System)
	ownCode := exit > 0 && exit < 128
	chosen := exit == 0 || free && ownCode
	explained := exit == 128+int(rule.Signal) || chosen && rule.Signal != syscall.SIGKILL
	f.Require(explained, "%s exited with code %d, not from %s", node, exit, name)
	if rule.Signal != i.Fault.signal() {
		f.Say("%s received its stop signal %s", node, name)
	}
}
