package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
)

// The tests in this file use one part each, without a Watch.

func noFindings() *findings {
	found := &findings{}
	found.broken, found.breakOff = context.WithCancel(context.Background())
	return found
}

func fleetOf(services ...string) *fleet {
	f := &fleet{baseline: &application.Baseline{}}
	for _, service := range services {
		c := newContainer(service)
		c.service = service
		c.state.Running = true
		f.containers = append(f.containers, c)
	}
	return f
}

func TestFaultsWithoutARecoveryBetweenThemAreOneGroup(t *testing.T) {
	var run timeline
	first := run.beginFault(time.Unix(1, 0))
	second := run.beginFault(time.Unix(2, 0))
	run.recovered = run.faults
	third := run.beginFault(time.Unix(3, 0))

	if !first || second || !third {
		t.Errorf("the three faults begin a group: %t, %t, %t", first, second, third)
	}
}

func TestTheObserverTakesAnEarlyExitForAJobAndALateOneForAFailure(t *testing.T) {
	for frozen, want := range map[time.Time]application.Symptom{{}: "", time.Unix(1, 0): application.Down} {
		o := &observer{environment: &environment{}, timeline: &timeline{frozen: frozen}, fleet: &fleet{}}
		c := newContainer("worker")

		if seen := o.pollProcess(c, containers.State{}, time.Now()); seen.symptom != want || c.job != (want == "") {
			t.Errorf("the symptom is %q, want %q; it is a job: %t", seen.symptom, want, c.job)
		}
	}
}

func TestTheLearnerAllowsThreeTimesTheSlowestStart(t *testing.T) {
	ln := &learner{timeline: &timeline{}, fleet: fleetOf("api", "db")}
	ln.fleet.containerNamed("db").start = time.Minute

	if got := ln.currentTimeLimit(); got != 3*time.Minute {
		t.Errorf("the time limit is %v", got)
	}
}

func TestACalmWorkloadWaitsBetweenRequestsThatDecideNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wl := &workload{timeline: &timeline{calm: time.Second}, fleet: fleetOf(), requested: time.Now()}
		atOnce := wl.wantsRequest()
		time.Sleep(time.Second) // in the bubble

		if atOnce || !wl.wantsRequest() {
			t.Errorf("it wants a request at once: %t; after its pause: %t", atOnce, wl.wantsRequest())
		}
	})
}

func TestTheInvariantCheckerEndsTheRunOnlyForAnOutput(t *testing.T) {
	for _, output := range []string{"", "order-4711"} {
		p := &project{check: func(time.Duration) containers.Output { return containers.Output{Stdout: output} }}
		run := &timeline{timeLimit: time.Hour}
		ic := &invariantChecker{
			environment: &environment{inside: p, listener: tap.NewListener()}, timeline: run,
			findings: noFindings(), damages: &damages{timeline: run, ids: &requestIDs{}}, trials: &trialLog{},
			all: []*invariant{{Rule: rules[0], hosts: fleetOf("db").containers}},
		}

		ic.checkAlways(t.Context())
		if ic.all[0].Output != output || ic.findings.isBroken() != (output != "") {
			t.Errorf("after the output %q, the invariant is %+v", output, ic.all[0])
		}
	}
}

func TestTheWaiterFailsASymptomOnlyAfterItsDeadline(t *testing.T) {
	healed := time.Now().Add(-time.Hour)
	for deadline, fails := range map[time.Time]bool{healed.Add(time.Minute): true, healed.Add(24 * time.Hour): false} {
		wt := &waiter{timeline: &timeline{}, fleet: fleetOf("api"), trials: &trialLog{}, workload: &workload{}}
		api := wt.fleet.containerNamed("api")
		api.note(observation{application.Unhealthy, "fails its health check"}, healed)
		api.note(observation{application.Unhealthy, "fails its health check"}, time.Now())

		if r, decided := wt.decide(wait{since: healed, deadline: deadline}, healed); decided != fails || r.failed() != fails {
			t.Errorf("with %v left, the wait is decided: %t, with %v", time.Until(deadline), decided, r.troubles)
		}
	}
}
