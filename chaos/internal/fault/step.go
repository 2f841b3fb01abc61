package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// AtStep executes a single request of an application, and strikes at one of its messages.
const AtStep Kind = "step"

func init() {
	Register(Type{
		Kind: AtStep, Does: "runs a single request of an application, and injects a fault at one of its messages", Target: All,
		Params: []Param{
			{Name: "fault", Unit: Word, Default: string(steps.Reset), Words: humanize.Strings(steps.Faults()),
				Means: "what happens at the message; it still arrives if an end is killed or paused"},
			{Name: "request", Unit: Text, Default: steps.Unset,
				Means: "the name of a request of the load, or " + steps.Start + " for a restart of the sender; any: the first that has the step"},
			{Name: "sender", Unit: Text, Default: steps.Unset, Means: "the service that sends the message, or " + steps.Load},
			{Name: "receiver", Unit: Text, Default: steps.Unset, Means: "the service that gets it; sender, receiver and message come together"},
			{Name: "message", Unit: Text, Default: steps.Unset, Means: "its name with + for each space, such as reply+to+COMMIT; any: all steps in turn"},
			{Name: "nth", Unit: Number, Default: "1", Min: "0", Max: "1000000",
				Means: "which of these messages of the request; 0: one in the background"},
			{Name: "times", Unit: Number, Default: "1", Min: "1", Max: "100",
				Means: "the number of requests in a row that get the fault; for fault=refuse, the maximum number of errors"},
			{Name: "error", Unit: Word, Default: steps.Unset, Words: append([]string{steps.Unset}, steps.Errors...),
				Means: "for fault=refuse; any: the first of these that the request can get"},
			{Name: "within", Unit: Duration, Default: steps.Brief.String(), Min: "1ms", Max: "10m",
				Means: "the longest delay or pause if no caller gives up; 65s for fault=never; 6m for fault=mute; 10s of errors for fault=refuse"},
		},
		Check: func(f Fault) error {
			if f.Target != All {
				return errors.New("sender and receiver name the services, so omit the target")
			}
			_, err := steps.ParseStrike(f.Params)
			return err
		},
		Uses:     usesSteps,
		Excludes: []Kind{AtStep},
		Timeout:  restartMax,
		New:      func() Action { return &atStep{} },
	})
}

// hasSteps is an application.
type hasSteps interface{ HasSteps() }

// stepStriker is an application in a run.
type stepStriker interface {
	// TryStep returns a trial for each step that the strike stands for. `remark` says why these are other steps than it names.
	TryStep(ctx context.Context, number int, strike steps.Strike, p steps.Processes) (trials []steps.Trial, remark string, err error)
}

func usesSteps(_ Fault, s harness.System) ([]control.Ability, error) {
	if _, has := harness.Capability[hasSteps](s); !has && s != nil {
		return nil, fmt.Errorf("only an application has steps: %w", harness.ErrUnsupported)
	}
	// A backend has a tap exactly where it can change addresses: in the copy of an application.
	return []control.Ability{control.Kill, control.Pause, control.ChangeAddresses}, nil
}

type atStep struct {
	injection *Injection
	stopped   []string // the containers that it has killed or paused, and not started or resumed yet
	trials    []steps.Trial
	remark    string
}

func (a *atStep) Apply(_ context.Context, i *Injection) error {
	a.injection = i
	if _, ok := harness.Capability[stepStriker](i.System); !ok {
		return fmt.Errorf("only a run can send an application's requests: %w", harness.ErrUnsupported)
	}
	return nil
}

// Act leaves as the targets only the containers that have sent and received the message.
func (a *atStep) Act(ctx context.Context, i *Injection) (err error) {
	striker, _ := harness.Capability[stepStriker](i.System)
	strike, _ := steps.ParseStrike(i.Fault.Params) // ParseFault has checked them
	a.trials, a.remark, err = striker.TryStep(ctx, i.Number, strike, a)

	var ends []string
	for _, trial := range a.trials {
		ends = sets.Union(ends, trial.Ends)
	}
	if len(ends) > 0 {
		i.Nodes = ends
	}
	return err
}

// Heal has work only after an error of the backend.
func (a *atStep) Heal(ctx context.Context, i *Injection) error {
	return each(slices.Clone(a.stopped), "continue", func(node string) error {
		p, err := i.Cluster.Probe(ctx, node)
		switch {
		case err != nil:
			return err
		case p.State == harness.Paused:
			return a.Resume(ctx, node)
		case p.State == harness.Exited:
			return a.Start(ctx, node)
		}
		return nil
	})
}

func (a *atStep) Verify(i *Injection, f *Findings) {
	struck := sets.Filter(a.trials, func(t steps.Trial) bool { return t.Struck != 0 })
	f.quiet = true // a request need not reach a step
	f.unreached = len(struck) == 0
	f.ofCluster(i.Nodes, len(struck) > 0)
	if a.remark != "" {
		f.Say("%s", a.remark)
	}

	switch {
	case len(a.trials) == 0:
		f.Met(false, "no such step was seen")
	case len(struck) == 0:
		f.Met(false, "inconclusive: %s", a.trials[0].Evidence)
	case len(a.trials) > 1:
		f.Require(!slices.ContainsFunc(a.trials, func(t steps.Trial) bool { return t.Cut }), "some steps were not tried, because requests failed")
		f.Say("%d of %s got their fault", len(struck), humanize.Count(len(a.trials), "step"))
	case struck[0].Strike.Acts() > 1:
		f.Met(struck[0].Struck == struck[0].Strike.Times, "too few requests reached the step")
		f.Say("%s, in %s", struck[0].Evidence, humanize.Count(struck[0].Struck, "request"))
	default:
		f.Say("%s", struck[0].Evidence)
	}
}

// The next methods implement steps.Processes.

func (a *atStep) Kill(ctx context.Context, container string) error {
	ctx, cancel := context.WithTimeout(ctx, restartMax)
	defer cancel()

	a.stopped = append(a.stopped, container)
	_, err := end(ctx, a.injection, container, syscall.SIGKILL)
	return err
}

func (a *atStep) Start(ctx context.Context, container string) error {
	return a.undo(ctx, container, a.injection.Cluster.Start)
}

func (a *atStep) Pause(ctx context.Context, container string) error {
	ctx, cancel := context.WithTimeout(ctx, restartMax)
	defer cancel()

	a.stopped = append(a.stopped, container)
	return a.injection.Cluster.(control.Pauser).Pause(ctx, container)
}

func (a *atStep) Resume(ctx context.Context, container string) error {
	return a.undo(ctx, container, a.injection.Cluster.(control.Pauser).Resume)
}

func (a *atStep) undo(ctx context.Context, container string, call func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, restartMax)
	defer cancel()

	err := call(ctx, container)
	if err == nil {
		a.stopped = sets.Without(a.stopped, container)
	}
	return err
}
