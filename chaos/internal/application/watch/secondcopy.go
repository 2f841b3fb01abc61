package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file runs the fault second-copy: two containers of a service race for its work, and then one is stopped. It adds the result to the
// trialLog, ends the run in the findings if the stop fails requests, and runs its races as trials of the stepper. A container that the lab
// adds runs only during the fault, so it isn't polled, and the baseline still applies to the recovery.

// secondCopy is the state of one fault second-copy.
type secondCopy struct {
	steps.SecondCopy
	stepper  *stepper
	project  *tap.Project
	replicas steps.Replicas
	start    time.Duration // that a container of the service usually needs
	serves   bool          // another service connects to it
}

// TrySecondCopy lets two containers of a service race for its work, and then stops one. Call Strike first. `planned` has the number of the
// fault, a container of the service, and whether the service may be meant to run alone.
func (w *Watch) TrySecondCopy(ctx context.Context, planned steps.SecondCopy, r steps.Replicas) (steps.SecondCopy, error) {
	if err := w.listener.Err(); err != nil {
		return planned, fmt.Errorf("the lab cannot see the messages between services: %w", err)
	}
	project, release := w.stepper.newProject()
	defer release()

	w.lock()
	named := w.fleet.containerNamed(planned.Replica)
	s := &secondCopy{SecondCopy: planned, stepper: w.stepper, project: project, replicas: r,
		start: named.usual.Start, serves: w.fleet.isServer(named)}
	s.Service = named.service
	s.Added = len(sets.Filter(w.fleet.running(), func(c *container) bool { return c.service == s.Service })) == 1
	s.Unpromised = s.Unpromised && !w.Broken() // it must not hide an earlier failure
	isAlone := w.timeline.activeFaults == 1
	w.unlock()
	if !isAlone {
		return planned, errors.New("another fault is active; schedule second-copy at least a second after it ends")
	}

	err := s.run(ctx)

	w.lock()
	defer w.unlock()
	w.trials.secondCopies = append(w.trials.secondCopies, s.SecondCopy)
	if application.FailsStop(s.SecondCopy) {
		w.findings.breakOff()
	}
	return s.SecondCopy, err
}

// run takes the fault through its phases.
func (s *secondCopy) run(ctx context.Context) (err error) {
	if s.Added {
		if err := s.add(ctx); err != nil {
			return err
		}
		defer func() { err = cmp.Or(err, s.remove(ctx)) }()

		if err := s.startReplica(ctx); err != nil {
			return err
		}
	}

	s.stepper.beginSingle(ctx)
	if s.Added || !s.serves { // the replicas of a server race in each step-late
		if err := s.race(ctx); err != nil {
			return err
		}
	}
	return s.stop(ctx)
}

// add creates a second container of the service.
func (s *secondCopy) add(ctx context.Context) error {
	double, err := s.stepper.inside.Double(ctx, s.Replica)
	if err == nil {
		s.Replica = double.Name
		s.stepper.listener.Place(double.Name, s.Service, double.Addresses)
	}
	return err
}

// remove stops the added container while no request runs, so that it takes no job with it, and can give up its locks.
func (s *secondCopy) remove(ctx context.Context) error {
	sleep.For(ctx, s.project.Catalog.Work)
	uncancelled := context.WithoutCancel(ctx)
	if s.replicas.HasEnded(uncancelled, s.Replica) {
		return nil
	}

	grace, err := s.replicas.Signal(uncancelled, s.Replica)
	if tap.AwaitEnd(ctx, s.replicas, s.Replica, grace) {
		return nil
	}
	return cmp.Or(err, s.replicas.Kill(uncancelled, s.Replica))
}

// startReplica starts the container, and waits until it has had the time to work.
func (s *secondCopy) startReplica(ctx context.Context) error {
	if err := s.replicas.Start(context.WithoutCancel(ctx), s.Replica); err != nil {
		return err
	}

	if s.Added {
		sleep.For(ctx, 2*s.start+steady)
	} else {
		s.project.Application.AwaitWork(ctx, s.Replica)
	}
	return nil
}

// race holds back each write of the service. The other container then finds the data as the first one has read it.
func (s *secondCopy) race(ctx context.Context) error {
	for _, strike := range races(s.project.Catalog, s.Service) {
		if ctx.Err() != nil || s.replicas.HasEnded(ctx, s.Replica) {
			break
		}

		trial, err := s.stepper.tryNumbered(ctx, s.project, s.Number, strike, s.replicas)
		if err != nil {
			return err
		}
		s.Held += trial.Struck
	}
	return nil
}

// racesMax limits the writes that one fault holds back. A worker claims its job with one of the first.
const racesMax = 6

// races returns a delay for each write of a service. It outlasts the next poll of the other container, and not much more: a client that
// runs into its timeout gives up the job, and so hides the race.
func races(catalog steps.Catalog, service string) (strikes []steps.Strike) {
	var polls []time.Duration
	for _, step := range catalog.Background {
		if step.Sender == service && !step.Reply {
			polls = append(polls, step.Every)
		}
	}
	within := 100 * time.Millisecond
	if len(polls) > 0 { // a trial adds about a second
		within = max(within, min(slices.Min(polls)-time.Second, steps.Brief))
	}

	for _, step := range catalog.All() {
		mayWrite := step.Durable || step.Opaque && !step.InBackground()
		if step.Sender == service && !step.Reply && mayWrite {
			strike := steps.NewStrike(step.Step, steps.Late)
			strike.Within = within
			strikes = append(strikes, strike)
		}
	}
	return strikes[:min(len(strikes), racesMax)]
}

// lateMax is the number of stops that are repeated because they came too late for their requests, as on a busy machine.
const lateMax = 3

// stop restarts the replica until a stop drops no request.
func (s *secondCopy) stop(ctx context.Context) (err error) {
	stopper := s.project.Stopper(s.Service, s.Replica)
	for late := 0; len(s.Stops) < steps.StopsMax; {
		if ctx.Err() != nil || s.replicas.HasEnded(ctx, s.Replica) { // a second scheduler may refuse to run
			return nil
		}

		stop, err := stopper.Stop(ctx, s.replicas)
		if err != nil {
			return err
		}
		if err := s.startReplica(ctx); err != nil {
			return err
		}

		if stop.Late {
			if late++; late <= lateMax {
				continue
			}
			stop = steps.Stop{Killed: stop.Killed}
		}
		s.Stops = append(s.Stops, stop)
		if stop.Dropped == "" {
			return nil
		}
	}

	s.Drops, err = stopper.WorksWithoutStop(ctx)
	return err
}
