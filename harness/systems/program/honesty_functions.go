package program

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// hasRegisters reports whether the test may call put and get. It calls only the functions that the user has listed, if there is a list.
func (t *honestyTest) hasRegisters() bool {
	listed := t.system.options.Functions
	return len(listed) == 0 || slices.Contains(listed, linearizability.Put) && slices.Contains(listed, linearizability.Get)
}

// with returns a test that needs a function of registers that a client may lack. Without a list of the functions, the test tries it first.
func (t *honestyTest) with(function linearizability.Kind, test func(context.Context, *Claim)) func(context.Context, *Claim) {
	return func(ctx context.Context, c *Claim) {
		lacks := "the client doesn't support " + string(function)
		listed := t.system.options.Functions
		if len(listed) > 0 && !slices.Contains(listed, function) {
			c.Untested = lacks
			c.Required = false
			return
		}

		if len(listed) == 0 {
			r, refused := t.refuses(ctx, function)
			if refused {
				c.Untested = fmt.Sprintf("%s (%s); list only the supported operations in --functions", lacks, t.answered(r))
				c.Required = false
				c.Lacks = function
				return
			}
		}

		test(ctx, c)
	}
}

// refusalsMin is the number of tries that show that a function is missing. One try can also fail because of an election.
const refusalsMin = 3

// refuses reports whether a delete or a cas always ends with an error and without an effect, while put and get work.
func (t *honestyTest) refuses(ctx context.Context, function linearizability.Kind) (r linearizability.Result, refused bool) {
	op := linearizability.Operation{Kind: function, Key: fmt.Sprint("tried", t.id)}
	if function == linearizability.CAS {
		op.Expect = t.prefix + "1"
		op.Value = t.prefix + "2"
	}

	t.recovered(ctx, "first")
	for range refusalsMin {
		t.create(ctx, op.Key)
		began := time.Now()
		r = t.do(ctx, op)
		hung := time.Since(began) > t.timeout/2 // the system has the function, and a bug in it
		if r.Outcome == linearizability.OK || hung || !t.holds(ctx, op.Key, "1") {
			return r, false
		}
	}
	return r, true
}

// elementWrites are the functions whose value is any text, which the proxy can find in a request.
var elementWrites = []linearizability.Kind{workload.Add, workload.Append, workload.Enqueue}

// withoutRegisters tests a client that lacks put or get. It cannot read whether a write has happened. But if the proxy loses the answer of
// the server, the client cannot know this either, so only the outcome unknown is right.
func (t *honestyTest) withoutRegisters(ctx context.Context) ([]Claim, error) {
	listed := t.system.options.Functions
	i := slices.IndexFunc(listed, func(function linearizability.Kind) bool { return slices.Contains(elementWrites, function) })
	if i < 0 {
		claim := Claim{Text: "reports unknown if the reply is lost", Required: true}
		claim.Untested = "this test needs put and get, or one of add, append and enqueue"
		if slices.Contains(listed, workload.Generate) {
			return []Claim{claim}, t.first(ctx, linearizability.Operation{Kind: workload.Generate, Key: "first"})
		}
		return []Claim{claim}, nil
	}

	write := func() linearizability.Operation {
		return linearizability.Operation{Kind: listed[i], Key: "elements", Value: fmt.Sprint(t.prefix, "element", t.id, "-end")}
	}
	if err := t.first(ctx, write()); err != nil {
		return nil, err
	}

	claims := []Claim{
		{Text: "reports unknown if the connection breaks before the reply", Change: reportUnknown, Required: true},
		{Text: "reports unknown if the reply doesn't arrive in time", Change: reportUnknown, Required: true},
		{Text: "sends each write once", Change: switchOffRetries},
	}
	for n, l := range []loss{lostAnswer, lateAnswer} {
		t.do(ctx, write()) // many programs notice a broken connection only when they use it again
		op := write()
		t.proxy.lose(l, op.Value, 0)
		r := t.do(ctx, op)
		requests := t.proxy.lose(l, "", 0)
		t.visible = t.visible || requests > 0

		switch {
		case requests == 0:
			claims[n].Untested = "the proxy did not find the request that writes the value"
		case requests > 1:
			t.repeated = append(t.repeated, fmt.Sprintf("%s (%s)", l, op.Kind))
		case r.Outcome != linearizability.Unknown:
			claims[n].Wrong = "without a reply from the server, " + t.answered(r)
		}
	}

	t.sendsOnce(ctx, &claims[2])
	return claims, ctx.Err()
}

// first executes the first operation, and returns an error unless it is ok. The answer may take some seconds, because the program may
// start slowly.
func (t *honestyTest) first(ctx context.Context, op linearizability.Operation) error {
	r := t.do(ctx, op)
	for errors.Is(t.system.Err(), errStarting) && ctx.Err() == nil {
		r = t.do(ctx, op)
	}

	failed := fmt.Sprintf("the first %s did not work: %s", op.Kind, t.answered(r))
	switch {
	case errors.Is(t.system.Err(), errSlowStart) && !t.connected():
		return slowStart{}
	case r.Outcome == linearizability.OK:
		return nil
	case errors.Is(t.system.Err(), control.ErrOption): // no wait will change its settings
		return t.system.Err()
	case t.store == nil && t.connected():
		// A server that starts may refuse, hang or close the connection, so no outcome proves that the program is wrong.
		return NotReady{errors.New(failed + "; if only one node accepts writes, pass that node's address"), t.answered(r)}
	case op.Kind == linearizability.Put:
		return errors.New(failed + "; if the client supports operations other than put and get, list them in --functions or in x-raftlab")
	case t.store != nil:
		return errors.New(failed + "; the built-in server only supports registers, so pass your own with --endpoint")
	}
	return errors.New(failed)
}
