package fault

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"raftlab/chaos/internal/wire/burst"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Burst overloads an application for a moment, and then keeps a load on it until it has caught up.
const Burst Kind = "burst"

func init() {
	Register(Type{
		Kind: Burst, Does: "overloads an application, then continues the normal load while the backlog must drain", Target: All,
		Params: []Param{
			{Name: "requests", Unit: Number, Default: strconv.Itoa(burst.Usual.Requests), Min: "4", Max: "3000",
				Means: "maximum number of requests in the burst; a slow application gets fewer"},
			{Name: "clients", Unit: Number, Default: strconv.Itoa(burst.Usual.Clients), Min: "2", Max: "500", Means: "maximum number of concurrent requests"},
		},
		Check: func(f Fault) error {
			if f.Target != All {
				return errors.New("the load decides which services get the requests, so omit the target")
			}
			return nil
		},
		Uses:     usesLoad,
		Excludes: []Kind{Burst, AtStep},
		New:      func() Action { return &overload{} },
	})
}

// hasLoad is an application.
type hasLoad interface{ HasLoad() bool }

// burster is an application in a run.
type burster interface {
	Burst(ctx context.Context, number int, limits burst.Limits) (burst.Result, error)
}

func usesLoad(_ Fault, s harness.System) ([]control.Ability, error) {
	if app, is := harness.Capability[hasLoad](s); s != nil && !(is && app.HasLoad()) {
		return nil, fmt.Errorf("a burst needs an application with a load: %w", harness.ErrUnsupported)
	}
	// A backend can change addresses exactly where it runs the copy of an application.
	return []control.Ability{control.ChangeAddresses}, nil
}

type overload struct{ result burst.Result }

func (*overload) Apply(_ context.Context, i *Injection) error {
	if _, ok := harness.Capability[burster](i.System); !ok {
		return fmt.Errorf("only a run can send an application's requests: %w", harness.ErrUnsupported)
	}
	return nil
}

func (o *overload) Act(ctx context.Context, i *Injection) (err error) {
	app, _ := harness.Capability[burster](i.System)
	limits := burst.Limits{Requests: int(i.Fault.Value("requests")), Clients: int(i.Fault.Value("clients"))}
	o.result, err = app.Burst(ctx, i.Number, limits)
	return err
}

func (*overload) Heal(context.Context, *Injection) error { return nil }

func (o *overload) Verify(i *Injection, f *Findings) {
	overlapped := o.result.AtOnce > 1
	f.quiet = true
	f.ofCluster(i.Nodes, overlapped)
	f.Met(overlapped, "no requests ran concurrently")
	f.Met(o.result.Outcome != burst.LockedOut, "a rate limiter blocked the load, so recovery cannot be observed")
	f.Say("%s", o.result)
}
