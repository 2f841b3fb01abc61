package watch

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/containers"
)

// health is what the lab knows about the health check of a container.
type health struct {
	checked  time.Time // when the latest check began
	passed   time.Time // when the latest check began that has passed
	failures int       // since then
	sick     sight
	useless  string        // why the check does not count: how it has failed from the start
	fastest  time.Duration // of the checks that have passed, with the time that the engine needs to start one
}

func (h *health) seemsLate(took, timeout time.Duration) bool {
	return !h.passed.IsZero() && took > h.fastest+timeout
}

// checkEvery is longer than a look, because a health check starts a process in the container.
const checkEvery = 2 * time.Second

func (c *container) hasHealthCheck() bool {
	return c.state.HealthCheck != nil && c.health.useless == ""
}

// lookAtHealth executes the health check itself, because the engine needs three intervals of 30 s by default until it calls a container
// unhealthy. It follows Docker's rule: a check that outlasts its timeout has failed, and a healthy container stays so until `retries`
// checks in a row have failed (https://docs.docker.com/reference/dockerfile/#healthcheck).
func (w *Watch) lookAtHealth(ctx context.Context, c *container, began time.Time) sight {
	if !w.checkIsDue(c, began) {
		return c.health.sick
	}
	asked := time.Now()
	failure, lacksProgram := w.check(ctx, c)
	took := time.Since(asked)

	w.mu.Lock()
	defer w.mu.Unlock()
	h := &c.health
	h.checked = began

	if failure.symptom == "" && !h.seemsLate(took, c.state.HealthTimeout) {
		w.notePass(c, began, took)
		return sight{}
	}

	h.failures++
	if failure.symptom == "" { // no recovery is complete until a check is in time, or the engine has decided
		h.sick = sight{}
		return h.sick
	}
	h.sick = failure
	wasHealthy := h.passed.After(later(c.state.Started, w.healed))
	if wasHealthy && h.failures < c.state.HealthRetries {
		h.sick = sight{}
	}

	hopeless := w.baseline == nil && (lacksProgram || (c.state.Unhealthy && !w.patient()))
	if h.passed.IsZero() && failure.symptom == application.Unhealthy && (h.useless != "" || hopeless) {
		h.useless = failure.detail
		h.sick = sight{}
	}
	return h.sick
}

func (w *Watch) checkIsDue(c *container, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	h := c.health
	if c.state.HealthCheck == nil || (h.useless != "" && !w.fixed.IsZero()) {
		return false
	}
	if w.onDemand() {
		return w.wantsHealthCheck(c, now)
	}

	stale := h.checked.Before(later(w.asked, c.state.Started))
	awaited := w.waiting != nil && h.failures > 0
	resting := w.atRequest && h.failures == 0 // a check costs more than most trials, and the wait after them has its own
	return stale || awaited || (now.Sub(h.checked) >= checkEvery && !resting)
}

// notePass needs w.mu.
func (w *Watch) notePass(c *container, at time.Time, took time.Duration) {
	fastest := min(took, c.health.fastest)
	if c.health.passed.IsZero() {
		fastest = took
		w.showsSign(c, c.health.failures > 0)
	}
	if c.looked.IsZero() {
		c.awaitedByCompose = w.began.Sub(c.state.Started)
	}
	c.health = health{checked: at, passed: at, fastest: fastest}
}

// check executes the health check once.
func (w *Watch) check(ctx context.Context, c *container) (failure sight, lacksProgram bool) {
	timeout := c.state.HealthTimeout
	limited, cancel := context.WithTimeout(ctx, timeout+answerTimeout)
	defer cancel()

	began := time.Now()
	out, err := w.inside.Run(limited, c.name, c.state.HealthCheck)
	cutOff := err != nil && limited.Err() != nil
	// Docker does not count the time that it needs to start a check (daemon/health.go in Moby), and on a busy machine that is seconds. So a
	// check that seems late is no failure as long as the engine goes on to call the container healthy.
	engineVouches := c.state.Healthy && !c.state.HealthEnded
	lateForEngine := time.Since(began) > timeout && !engineVouches

	switch {
	case cutOff || lateForEngine:
		return sight{application.Unhealthy, fmt.Sprintf("does not finish its health check within %v", timeout)}, false
	case err != nil:
		return unseen(err), false
	case out.Exit != 0:
		return sight{application.Unhealthy, "fails its health check with " + exitText(out)}, notFound.MatchString(out.Stderr + out.Stdout)
	}
	return sight{}, false
}

// notFound matches what dash, BusyBox, bash and runc say about a program that the image lacks, such as curl.
var notFound = regexp.MustCompile(`(?m)sh: .*: (command )?not found$|executable file not found`)

// progressMeter matches the head and the rows of the meter that curl prints without -s (progress_meter in its lib/progress.c). An error
// can follow a row without a line break.
var progressMeter = regexp.MustCompile(`(?m)^ *% Total +% Received.*\n *Dload +Upload.*\n|` +
	`\r?(?: *[\d.]+[kMGTP]?){8}(?: +[-\d]+:[-\d]+:[-\d]+){3} +[\d.]+[kMGTP]?\n?`)

// exitText returns the exit code, and the end of what a program has said.
func exitText(out containers.Output) string {
	said := strings.TrimSpace(progressMeter.ReplaceAllString(out.Stderr, ""))
	if said == "" {
		said = strings.TrimSpace(out.Stdout)
	}

	lines := strings.Split(said, "\n")
	end := application.Shorten(strings.Join(lines[max(0, len(lines)-2):], " "))
	return strings.TrimSuffix(fmt.Sprintf("exit code %d: %s", out.Exit, end), ": ")
}
