package virtual

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/machine"
)

// keeper does for a machine of a compose project what the engine does for a container: it checks its health, and restarts it.
type keeper struct {
	machine machine.Machine
	// The conditions of depends_on. The cause of each says why the machine will not meet it, or is context.Canceled if it has.
	started, healthy, succeeded stage

	mu       sync.Mutex
	stopped  *process      // the lab has signalled this process, so the policy does not restart it
	restarts int           // by the policy, since the last start by the lab
	wait     time.Duration // before the last of these
	due      bool          // the policy makes the next start
	passed   *process      // the latest process that has passed its health check
	failed   *process      // the latest process that has used up its retries
}

type stage struct {
	context.Context
	decide context.CancelCauseFunc
}

func newKeeper(m machine.Machine) *keeper {
	k := &keeper{machine: m}
	for _, s := range []*stage{&k.started, &k.healthy, &k.succeeded} {
		s.Context, s.decide = context.WithCancelCause(context.Background())
	}
	return k
}

// stop keeps the policy from restarting a process, as `docker kill` does.
func (k *keeper) stop(p *process) {
	if k != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.stopped = p
	}
}

// restarting reports whether the process has ended, and the policy will start the next one.
func (k *keeper) restarting(p *process) bool {
	if k == nil || p == nil {
		return false
	}

	ended, exit := p.state()
	k.mu.Lock()
	defer k.mu.Unlock()

	r := k.machine.Restart
	policyApplies := r.OnFailure && exit != 0 || r.OnSuccess
	attemptsLeft := r.Attempts == 0 || k.restarts < r.Attempts
	endedByItself := ended && p.guest.quit.Load() && k.stopped != p
	return endedByItself && policyApplies && attemptsLeft
}

// Docker doubles the wait before each restart, and begins again after a process that has lasted (ShouldRestart in package restartmanager).
const restartMin, restartMax, restartLasted = 100 * time.Millisecond, time.Minute, 10 * time.Second

// keep accompanies one process, whose end is that of ctx.
func (c *programs) keep(ctx context.Context, k *keeper, p *process) {
	k.mu.Lock()
	if !k.due {
		k.restarts = 0
		k.wait = 0
	}
	k.due = false
	k.mu.Unlock()

	go k.noteStart(ctx, p)
	k.check(ctx, p)
	<-p.done
	if !k.restarting(p) {
		k.ended(p)
		return
	}

	k.mu.Lock()
	if time.Since(p.started) >= restartLasted {
		k.wait = 0
	}
	k.wait = min(max(2*k.wait, restartMin), restartMax)
	wait := k.wait
	k.mu.Unlock()

	if !sleep.For(c.open, wait) {
		return
	}
	m, _ := c.member(k.machine.Name)
	if m.proc != p || !k.restarting(p) {
		return
	}

	k.mu.Lock()
	k.restarts++
	k.due = true
	k.mu.Unlock()
	if err := c.Start(c.open, k.machine.Name); err != nil {
		c.conductor.fail(err)
	}
}

func (k *keeper) ended(p *process) {
	_, exit := p.state()
	why := fmt.Errorf("%s exited with code %d: %s", k.machine.Name, exit, p.guest.log.end())

	k.started.decide(nil)
	k.healthy.decide(why)
	if exit == 0 {
		why = nil
	}
	k.succeeded.decide(why)
}

// The next container begins some time after the one on which it depends. A Go program gets this time until it has opened its port.
const startGap, startGapMax = 300 * time.Millisecond, 3 * time.Second

func (k *keeper) noteStart(ctx context.Context, p *process) {
	if k.machine.Container != nil {
		sleep.For(ctx, startGap)
	}
	for k.started.Err() == nil && !k.serves(p) && time.Since(p.started) < startGapMax {
		if !sleep.For(ctx, 10*time.Millisecond) {
			break
		}
	}
	k.started.decide(nil)
}

// serves is all that the lab knows about the health of a machine without a check that it can execute.
func (k *keeper) serves(p *process) bool {
	return k.machine.Container != nil || k.machine.Port == 0 || slices.Contains(p.host.Ports(), k.machine.Port)
}

// check executes the health check until it passes, or until the end of ctx. The first one comes an interval after the start:
// https://docs.docker.com/reference/dockerfile/#healthcheck
func (k *keeper) check(ctx context.Context, p *process) {
	h := k.machine.Health()
	if h == nil {
		for !k.serves(p) && sleep.For(ctx, cmp.Or(k.machine.HealthEvery, 10*time.Millisecond)) {
		}
		if every := k.machine.HealthEvery; every > 0 && time.Since(p.started) < every {
			sleep.For(ctx, every)
		}
		if ctx.Err() == nil {
			k.healthy.decide(nil)
		}
		return
	}

	for failures := 0; ; {
		interval := h.Interval
		if time.Since(p.started) < h.StartPeriod {
			interval = h.StartInterval
		}
		if !sleep.For(ctx, interval) {
			return
		}

		counts := time.Since(p.started) >= h.StartPeriod
		why := checkOnce(ctx, p.guest, h)
		if counts {
			failures++
		}

		k.mu.Lock()
		if why == "" {
			k.passed = p
			k.healthy.decide(nil)
		} else if failures >= h.Retries && ctx.Err() == nil {
			k.failed = p
			k.healthy.decide(fmt.Errorf("%s is %w: its health check %s", k.machine.Name, errUnhealthy, why))
		}
		k.mu.Unlock()

		if why == "" {
			return
		}
	}
}

// checkOnce returns how the check has failed, or an empty string.
func checkOnce(ctx context.Context, g *guest, h *machine.Health) string {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	var said containers.Kept
	switch exit, err := g.run(ctx, h.Args, nil, &said, &said); {
	case err != nil:
		return fmt.Sprintf("did not finish within %v", h.Timeout)
	case exit != 0:
		return strings.TrimSuffix(fmt.Sprintf("exited with code %d: %.200s", exit, strings.Join(strings.Fields(said.String()), " ")), ": ")
	}
	return ""
}

// health returns the verdict of the check for a process. Both are false before there is one.
func (k *keeper) health(p *process) (healthy, unhealthy bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.passed == p, k.passed != p && k.failed == p
}
