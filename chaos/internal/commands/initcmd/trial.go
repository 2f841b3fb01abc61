package initcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/chaos/internal/run/dead"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/virtual/machine"
)

// trial is a backend that tests the client as soon as the nodes are ready. If the client reports wrong outcomes, the run does not begin.
type trial struct {
	harness.Backend
	client  program.Options
	store   *httpkv.System // takes the place of the client if it is not nil
	field   string         // http or grpc, which describes the store
	file    string         // the compose file with the section
	hasPort bool           // the section has the field port
	say     func(string)
}

// Start starts the cluster, and tests the client against it. It returns the cluster even if the test fails, so that the run can inspect the
// nodes, keep their logs, and close it.
func (t trial) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	c, err := t.Backend.Start(ctx, system, nodes, run)
	if err != nil {
		return nil, err
	}
	if adopted, ok := c.(control.Adopter); ok && !adopted.Started() {
		t.say("project in x-raftlab selects your running containers, and faults will hit them; remove it to test a private copy")
	}

	test := t.test
	if t.store != nil {
		test = t.tryRequests
	}
	err = t.await(ctx, launch.ReadyTimeout, func() error {
		err := test(ctx, c)
		if errors.As(err, new(program.NotReady)) || errors.As(err, new(misfit)) {
			return cmp.Or(dead.CheckMajority(ctx, c), err)
		}
		return err
	})
	if errors.Is(ctx.Err(), context.Canceled) && !errors.Is(context.Cause(ctx), machine.ErrAborted) {
		t.say("wait    the nodes were running, but init had not finished its trial requests")
	}
	return c, err
}

const (
	usualWait   = 5 * time.Second  // a first election takes so long, and needs no message
	remindEvery = 20 * time.Second // the time between two messages about the same wait
)

// await repeats the test while no node accepts a write, because the system may still start, or another container may still form the
// cluster.
func (t trial) await(ctx context.Context, patience time.Duration, test func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var said time.Time
	last := errors.New("no node answered the client program in time")
	for began := time.Now(); ; {
		err := test()
		notReady := program.NotReady{}
		switch {
		case errors.As(err, &notReady):
			last = err
		case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, harness.ErrStarting):
			return last
		default:
			return err
		}

		isDue := time.Since(began) >= usualWait && time.Since(said) >= remindEvery
		if isDue && ctx.Err() == nil {
			said = time.Now()
			t.say(fmt.Sprintf("wait    no node accepts writes yet; retrying for up to %s; %s",
				humanize.Duration((patience - time.Since(began)).Round(time.Second)), notReady.Answer))
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// unfilledFunction matches the error of a template in libraryFolder. No wait helps against it.
var unfilledFunction = regexp.MustCompile(`fill in the function \w+`)

// test runs the client test with the first node on which the client can write, because the other nodes may be replicas. It blames the
// client only if no node can be the cause.
func (t trial) test(ctx context.Context, c harness.Cluster) error {
	var answers []string
	later := false // a node may accept writes later
	var slow error // the client has not started in time
	for _, node := range control.Names(c) {
		var claims []program.Claim
		endpoint, err := c.Endpoint(ctx, node)
		if err != nil { // the engine may restart the node
			err = program.NotReady{Cause: err, Answer: err.Error()}
		} else {
			claims, err = program.Honesty{Options: t.client, Endpoint: endpoint}.Test(ctx)
		}

		if slow != nil && len(answers) == 0 && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return slow
		} else if ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err == nil {
			if err := t.dropMissingFunctions(claims); err != nil {
				return err
			}
			return t.report(node, claims)
		}

		unfilled := unfilledFunction.FindString(err.Error())
		if unfilled != "" {
			return fmt.Errorf("the client program %s is incomplete: %s and try again", strings.Join(t.client.Command, " "), unfilled)
		}
		if errors.Is(err, harness.ErrStarting) { // the next start can be faster, because a compiler keeps a part of its work
			slow = err
			t.say("wait    " + humanize.OneLine(err))
			continue
		}
		if notReady := (program.NotReady{}); errors.As(err, &notReady) {
			later = true
			err = errors.New(notReady.Answer)
		}
		answers = append(answers, node+": "+humanize.OneLine(err))
	}

	if slow != nil && len(answers) == 0 {
		return slow
	}
	client := strings.Join(t.client.Command, " ")
	answer := strings.Join(answers, "; ")
	if later {
		return program.NotReady{Answer: answer, Cause: fmt.Errorf("no node accepted a write in time: "+
			"either the system didn't start (see nodes/*/log in the run directory), "+
			"or the client program %s doesn't match it: %s", client, answer)}
	}
	return fmt.Errorf("the client program %s failed against every node; fix it and try again: %s", client, answer)
}

// dropMissingFunctions writes the field functions if the client or its system lacks one, and then returns execute.ErrCorrected.
func (t trial) dropMissingFunctions(claims []program.Claim) error {
	var has, lacks []string
	for _, function := range workload.Registers.Functions {
		if slices.ContainsFunc(claims, func(c program.Claim) bool { return c.Lacks == function }) {
			lacks = append(lacks, string(function))
		} else {
			has = append(has, string(function))
		}
	}
	if len(lacks) == 0 {
		return nil
	}

	field := "functions: " + strings.Join(has, ",")
	why := fmt.Sprintf("every %s returned an error and had no effect", strings.Join(lacks, " and "))
	if err := survey.AddField(t.file, field); err != nil {
		return fmt.Errorf("%s, so add `%s` to x-raftlab; init couldn't edit the file: %w", why, field, err)
	}
	t.say(fmt.Sprintf("changed %s, because %s; if your system supports more, fix the client and delete this line", field, why))
	return execute.ErrCorrected
}

// report prints the claims that do not hold, and returns an error if a run with this client would prove nothing.
func (t trial) report(node string, claims []program.Claim) error {
	var failed []program.Claim
	passed := 0
	for _, c := range claims {
		switch {
		case c.Wrong != "" || c.Untested != "" && c.Required:
			failed = append(failed, c)
		case c.Untested == "":
			passed++
		}
	}

	switch {
	case t.client.Spawn != nil:
		t.say(fmt.Sprintf("client  %s passed against %s; the lost-reply tests need containers or %s client-test",
			humanize.Count(passed, "test"), node, ownname.Command()))
	case passed > 0:
		t.say(fmt.Sprintf("client  %s passed against %s, with requests and replies being dropped", humanize.Count(passed, "test"), node))
	default:
		t.say("client  no lost-reply test passed against " + node)
	}

	var text bytes.Buffer
	err := printClaims(&text, failed)
	for line := range strings.Lines(text.String()) {
		t.say("        " + strings.TrimRight(line, "\n"))
	}

	if e := (exit.Status{}); errors.As(err, &e) && e.Code == verdict.ExitUnknown {
		return nil // the run without faults can still show whether the client works
	}
	return err
}

// withTrial adds the test of the client program to a run, for `raftlab init`.
func withTrial(p *launch.Plan) func(*chaos.Test) error {
	return func(t *chaos.Test) error {
		if store, isDescribed := harness.Capability[*httpkv.System](t.System); isDescribed && p.Described() {
			f := p.Folder()
			t.Backend = trial{Backend: t.Backend, store: store, field: f.HTTP.Name, file: f.File(), hasPort: f.Flags["port"] != "", say: t.Say}
			return nil
		}

		client, err := p.ClientProgram()
		client.Functions = harness.Kinds(t.System)
		_, hasField := p.Folder().Flags["functions"]
		if !hasField && slices.Equal(client.Functions, workload.Registers.Functions) {
			client.Functions = nil // the test finds them
		}
		t.Backend = trial{Backend: t.Backend, client: client, file: p.Folder().File(), say: t.Say}
		return err
	}
}
