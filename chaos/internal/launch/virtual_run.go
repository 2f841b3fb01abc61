package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/hugeheap"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/machine"
)

// Run executes the test that Build has returned. In virtual time, it records the run inside a bubble, where goroutines see the virtual
// clock, and checks the record afterwards in real time.
func (p *Plan) Run(ctx context.Context, test chaos.Test) (chaos.Result, error) {
	if !p.Virtual() {
		test.Limits = p.project.ignoredFields()
		return test.Run(ctx)
	}

	recorded, err := p.virtual.record(ctx, test)
	if recorded == nil {
		result := chaos.Result{Verdict: chaos.Environment, ExitCode: verdict.ExitEnvironment}
		if errors.Is(err, control.ErrOption) {
			result.ExitCode = verdict.ExitUsage
			return result, err
		}
		return result, p.virtual.withMachines(err, p.CommandLines())
	}

	result, unjudged := recorded.Judge(ctx)
	if errors.Is(err, control.ErrOption) {
		result.ExitCode = verdict.ExitUsage
	} else if result.Verdict == chaos.Environment && err != nil && !errors.Is(err, httpkv.ErrNotServed) {
		err = p.virtual.withMachines(err, p.CommandLines())
	} else if result.Verdict != chaos.Pass && len(result.Faults) == 0 && !result.Interrupted && test.Say != nil {
		for _, line := range p.CommandLines() {
			test.Say("node    " + line)
		}
	}
	return result, errors.Join(err, unjudged)
}

// withMachines adds to the error of a start how the nodes of a folder were started, and what they lacked.
func (v *virtualNodes) withMachines(err error, commandLines []string) error {
	if err == nil || len(v.lab.Machines) == 0 {
		return err
	}

	for _, line := range slices.Concat(commandLines, v.lab.Limits) {
		err = fmt.Errorf("%w · %s", err, line)
	}
	return err
}

// brokenClient is the cause with which a client program that can't work ends its run. Unlike an interrupt, it must not halt the nodes,
// because the halt would hide this error.
type brokenClient struct{ error }

func (b brokenClient) Unwrap() error { return b.error }

// record executes the test in a bubble of virtual time, and returns what it has measured.
func (v *virtualNodes) record(ctx context.Context, test chaos.Test) (recorded *chaos.Recorded, err error) {
	test.Began = time.Now()
	test.Progress = nil
	hugeheap.Use()
	if !v.lab.Application { // its checks decide during the run, and would blame it for the killed services
		v.lab.Halted = func() bool { return ctx.Err() != nil && !errors.As(context.Cause(ctx), new(brokenClient)) }
	}

	outside := ctx
	enter.BubbleAt(outside, v.start, func(ctx context.Context) {
		if v.supervised() || child.HasLentCore() {
			defer child.StayOnCore()()
		}
		ctx, cancel := context.WithCancelCause(ctx)
		v.lab.Abort = func() {
			if v.lab.Halted != nil && v.lab.Halted() { // the interrupt has not yet reached the bubble
				cancel(context.Cause(outside))
			}
			cancel(machine.ErrAborted)
		}
		recorded, err = test.Record(ctx)
		for s := test.System; s != nil; { // connections and processes of clients can be closed only in their bubble
			closeSystem(s)
			wrapper, wraps := s.(interface{ Unwrap() harness.System })
			s = nil
			if wraps {
				s = wrapper.Unwrap()
			}
		}
	})
	return recorded, err
}

// Repeats executes a run in virtual time again, and says in a sentence whether the second was the same. The plan is that of the first run,
// and the changes are those that were made to its test.
func (p *Plan) Repeats(ctx context.Context, first chaos.Result, changes ...func(*chaos.Test) error) string {
	difference, err := p.again(ctx, first, changes)
	switch {
	case err != nil:
		return "not known whether the seed repeats, because the second run has failed: " + humanize.OneLine(err)
	case difference != "":
		return "the seed does NOT repeat this run; the first difference of a second run: " + difference
	}
	return fmt.Sprintf("the seed repeats this run exactly: a second run had the same history, and the same fingerprint %s",
		first.Fingerprint)
}

// again builds and records the run a second time, and restores the plan. It returns the first difference, or an empty string.
func (p *Plan) again(ctx context.Context, first chaos.Result, changes []func(*chaos.Test) error) (difference string, err error) {
	temp, err := scratch.Make()
	if err != nil {
		return "", err
	}
	defer temp.Close()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	before := *p // the second run uses p itself, because a change may start clients through it
	defer func() { *p = before }()
	p.Out = temp.Path()
	test, cleanup, err := p.Build(ctx, io.Discard, cancel)
	if err != nil {
		return "", err
	}
	defer cleanup()

	test.Say = func(string) {}
	for _, change := range changes {
		if err := change(&test); err != nil {
			return "", err
		}
	}

	if !maps.Equal(test.About.Tested, first.Tested) {
		return "", errors.New("a program or an image has changed")
	}
	if _, err := p.virtual.record(ctx, test); err != nil || ctx.Err() != nil {
		return "", errors.Join(err, context.Cause(ctx))
	}

	if difference = before.virtual.lab.Trace.Difference(p.virtual.lab.Trace); difference != "" {
		return difference, nil
	}
	digest, err := record.Digest(test.Dir.Dir())
	if digest != first.Digest {
		difference = "the nodes did the same, but the lab's clients recorded another history"
	}
	return difference, err
}
