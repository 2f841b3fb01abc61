package fault

import (
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// SecondCopy runs a service of an application twice, as production does, and stops one of the two, as each deployment does.
const SecondCopy Kind = "second-copy"

func init() {
	Register(Type{
		Kind: SecondCopy, Does: "lets two containers of a service race for its work, and stops one during a request",
		Params: []Param{{Name: "promised", Unit: Word, Default: "yes", Words: []string{"yes", "no"},
			Means: "no: the service may be meant to run alone, so any failure in the run is unconfirmed"}},
		Impact: Impact{Nodes: Restarting}, Uses: usesSteps, Excludes: []Kind{AtStep}, Timeout: restartMax,
		New: func() Action { return &secondCopy{} },
	})
}

// doubler is an application in a run.
type doubler interface {
	TrySecondCopy(ctx context.Context, planned steps.SecondCopy, r steps.Replicas) (steps.SecondCopy, error)
}

// secondCopy takes one target after the other. It has Apply and steps.Processes from atStep.
type secondCopy struct {
	atStep
	rule  control.StopRule            // of the current target, and of the container that is added to it
	shown map[string]steps.SecondCopy // by target
}

func (s *secondCopy) Act(ctx context.Context, i *Injection) (err error) {
	system, _ := harness.Capability[doubler](i.System)
	s.shown = map[string]steps.SecondCopy{}

	for _, target := range i.Nodes {
		s.rule, err = i.Cluster.(control.Stopper).StopRule(ctx, target)
		if err != nil {
			return err
		}
		if s.rule.Grace < 0 {
			s.rule.Grace = containers.UsualGrace
		}

		planned := steps.SecondCopy{Number: i.Number, Replica: target, Unpromised: i.Fault.Word("promised") == "no"}
		s.shown[target], err = system.TrySecondCopy(ctx, planned, s)
		if err != nil {
			return err
		}
	}
	return nil
}

// Heal has work only after an error of the backend.
func (*secondCopy) Heal(ctx context.Context, i *Injection) error { return startEnded(ctx, i) }

func (s *secondCopy) Verify(i *Injection, f *Findings) {
	f.quiet = true // a service may refuse to run twice
	for _, target := range i.Nodes {
		shown := s.shown[target]
		f.MetAt(target, len(shown.Stops) > 0, "the second container of %s did not run until its stop", target)
		if len(shown.Stops) == 0 {
			continue
		}

		if shown.Added {
			f.Say("%s ran alongside %s", shown.Replica, target)
		} else {
			f.Require(another(i.Seen.Before[target], i.Seen.After[target]), "%s was not restarted", target)
		}
		if shown.Held > 0 {
			f.Say("the lab held back %s", humanize.Count(shown.Held, "write"))
		}
		f.Say("%s", stopsText(shown))
	}
}

func stopsText(shown steps.SecondCopy) string {
	last := shown.Stops[len(shown.Stops)-1]
	when := "during a request"
	if !last.Busy {
		when = "although no request had kept it busy"
	}
	if len(shown.Stops) > 1 {
		when = "in a row, the last one " + when
	}
	if last.Killed {
		when += ", and was killed after its grace period"
	}
	return fmt.Sprintf("%s had %s %s", shown.Replica, humanize.Count(len(shown.Stops), "stop"), when)
}

// Signal implements steps.Replicas.
func (s *secondCopy) Signal(ctx context.Context, container string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, restartMax)
	defer cancel()

	s.injection.noteCause(signalCause(container, s.rule.Signal))
	return s.rule.Grace, s.injection.Cluster.(control.Killer).Kill(ctx, container, s.rule.Signal)
}

// HasEnded implements steps.Replicas.
func (s *secondCopy) HasEnded(ctx context.Context, container string) bool {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()

	p, err := s.injection.Cluster.Probe(ctx, container)
	return err == nil && p.State == harness.Exited
}
