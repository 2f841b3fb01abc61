package watch

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file runs a container's health check, and follows its results as Docker does. It changes only a health.

// health is what the lab knows about the health check of a container.
type health struct {
	checked  time.Time     // when the latest check began
	passed   time.Time     // when the latest check began that has passed
	failures int           // since then
	sick     observation   // the symptom that the failures amount to; zero while Docker would still call it healthy
	useless  string        // why the check does not count: how it has failed from the start
	fastest  time.Duration // of the checks that have passed, including the time that the Docker daemon needs to start one
}

// healthResult is the result of one run of a health check.
type healthResult struct {
	failure     observation
	lacksBinary bool
	took        time.Duration
}

// passes reports whether a run of the health check has succeeded in time. The fastest run so far stands for the overhead of the Docker
// daemon.
func (h *health) passes(r healthResult, state containers.State) bool {
	seemsLate := !h.passed.IsZero() && r.took > h.fastest+state.HealthTimeout
	return r.failure.symptom == "" && !seemsLate
}

func (h *health) notePass(at time.Time, took time.Duration) {
	fastest := min(took, h.fastest)
	if h.passed.IsZero() {
		fastest = took
	}
	*h = health{checked: at, passed: at, fastest: fastest}
}

// noteFailure follows Docker's rule: a check that outlasts its timeout has failed, and a healthy container stays so until `retries` checks
// in a row have failed (https://docs.docker.com/reference/dockerfile/#healthcheck). `hopeless` says that it will never pass.
func (h *health) noteFailure(failure observation, at time.Time, state containers.State, healed time.Time, hopeless bool) {
	h.checked = at
	h.failures++
	h.sick = failure // empty if it only seems late: no recovery is complete until a check is in time, or the Docker daemon has decided

	wasHealthy := h.passed.After(later(state.Started, healed))
	if wasHealthy && h.failures < state.HealthRetries {
		h.sick = observation{}
	}
	if h.passed.IsZero() && failure.symptom == application.Unhealthy && (h.useless != "" || hopeless) {
		h.useless = failure.detail
		h.sick = observation{}
	}
}

// missing says what a recovery still needs from the health check of a container that shows no symptom.
func (h *health) missing(m moment) string {
	switch {
	case h.failures > 0:
		return "must pass its health check in time"
	case m.onDemand() && m.isQuiet() && h.passed.Before(m.decisive()):
		return "must pass its health check"
	}
	return ""
}

// checkEvery is longer than a poll, because a health check starts a process in the container.
const checkEvery = 2 * time.Second

// hasHealthCheck reports whether the container has a health check that counts. One that has failed from the start doesn't.
func (c *container) hasHealthCheck() bool {
	return c.state.HealthCheck != nil && c.health.useless == ""
}

// checkHealth executes the health check once.
func checkHealth(ctx context.Context, inside containers.Containers, name string, state containers.State) healthResult {
	timeout := state.HealthTimeout
	limited, cancel := context.WithTimeout(ctx, timeout+answerTimeout)
	defer cancel()

	began := time.Now()
	out, err := inside.Run(limited, name, state.HealthCheck)
	r := healthResult{took: time.Since(began)}
	cutOff := err != nil && limited.Err() != nil
	// Docker does not count the time that it needs to start a check (daemon/health.go in Moby), and on a busy machine that is seconds. So a
	// check that seems late is no failure as long as the Docker daemon goes on to call the container healthy.
	daemonVouches := state.Healthy && !state.HealthEnded
	lateForDaemon := r.took > timeout && !daemonVouches

	switch {
	case cutOff || lateForDaemon:
		r.failure = observation{application.Unhealthy, fmt.Sprintf("does not finish its health check within %v", timeout)}
	case err != nil:
		r.failure = unseen(err)
	case out.Exit != 0:
		r.failure = observation{application.Unhealthy, "fails its health check with " + exitText(out)}
		r.lacksBinary = notFound.MatchString(out.Stderr + out.Stdout)
	}
	return r
}

// notFound matches what dash, BusyBox, bash and runc say about a binary that the image lacks, such as curl.
var notFound = regexp.MustCompile(`(?m)sh: .*: (command )?not found$|executable file not found`)

// progressMeter matches the head and the rows of the meter that curl prints without -s (progress_meter in its lib/progress.c). An error
// can follow a row without a line break.
var progressMeter = regexp.MustCompile(`(?m)^ *% Total +% Received.*\n *Dload +Upload.*\n|` +
	`\r?(?: *[\d.]+[kMGTP]?){8}(?: +[-\d]+:[-\d]+:[-\d]+){3} +[\d.]+[kMGTP]?\n?`)

// exitText returns the exit code of a command, and the end of its output.
func exitText(out containers.Output) string {
	said := cmp.Or(strings.TrimSpace(progressMeter.ReplaceAllString(out.Stderr, "")), strings.TrimSpace(out.Stdout))

	lines := strings.Split(said, "\n")
	end := application.Shorten(strings.Join(lines[max(0, len(lines)-2):], " "))
	return strings.TrimSuffix(fmt.Sprintf("exit code %d: %s", out.Exit, end), ": ")
}
