package watch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// project imitates the containers api, db and worker in virtual time. Each function that is not nil replaces the behaviour of a correct
// application. It gets the time since the heal of the fault, which is negative before.
type project struct {
	containers.Containers
	began  time.Time
	extra  string // the name of a fourth container
	victim string // of the fault, instead of db

	brokenRequest string // the program of the load that fails after the heal

	state  func(name string, since time.Duration, s *containers.State)
	health func(since time.Duration) containers.Output  // of api
	answer func(since time.Duration) application.Answer // of api
	log    func(since time.Duration) string             // of worker, asked every 100 ms
	check  func(since time.Duration) containers.Output  // of each invariant
	port   func(endpoint string, how scheme, since time.Duration) application.Answer
	load   func(ctx context.Context, since time.Duration) containers.Output

	sockets func(name string, since time.Duration) []containers.Connection
	listens func(name string, since time.Duration) []int
	checkIn func(name string, since time.Duration) containers.Output // instead of `check`

	// sends is asked every 100 ms, and shows the listener the messages of the project.
	sends func(l *tap.Listener, since time.Duration)

	// serves shows the listener the messages of one request of the load.
	serves   func(l *tap.Listener, id string, since time.Duration)
	listener *tap.Listener

	exit containers.Exit // of a process, which the lab learns at the heal

	interrupted bool // the run ends without its final checks

	clients int           // instead of four
	calm    float64       // see schedule.Load
	second  time.Duration // if not zero, a second fault begins so long after the first recovery

	mu    sync.Mutex
	paths []string
	ids   []string
	args  [][]string

	started  atomic.Bool // the lab has started a container
	repaired atomic.Bool // the second fault has begun
}

// The fault begins and ends so long after the start.
const faultAt, healAt = 200 * time.Second, 204 * time.Second

func (p *project) since() time.Duration { return time.Since(p.began) - healAt }

func (p *project) Names() []string { return strings.Fields("api db worker " + p.extra) }

func addressOf(name string) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(len(name)), name[0]})
}

func (p *project) State(_ context.Context, name string) (containers.State, error) {
	s := containers.State{Service: strings.TrimSuffix(name, "-2"), Running: true, Started: p.began, Addresses: []netip.Addr{addressOf(name)}}
	if name == "api" {
		s.Ports, s.HealthCheck, s.HealthTimeout = []int{80}, []string{"health"}, time.Second
		s.HealthRetries = 3
	}
	if p.state != nil {
		p.state(name, p.since(), &s)
	}
	return s, nil
}

func (p *project) TakeExits(context.Context) (ended []containers.Exit, _ error) {
	if p.exit.Node != "" && p.since() > 0 {
		ended = append(ended, p.exit)
		ended[0].At = time.Now()
	}
	return ended, nil
}

func (*project) Endpoint(_ context.Context, _ string, port int) (string, error) {
	return fmt.Sprint("api:", port), nil
}

func (*project) Provide(context.Context, string, string, []string) error { return nil }

func (p *project) start(context.Context, string) error {
	p.started.Store(true)
	return nil
}

func (p *project) ask(_ context.Context, endpoint string, how scheme, path string) application.Answer {
	p.mu.Lock()
	p.paths = append(p.paths, path)
	p.mu.Unlock()

	if p.port != nil {
		return p.port(endpoint, how, p.since())
	}
	if p.answer == nil {
		return 200
	}
	return p.answer(p.since())
}

func (p *project) Run(ctx context.Context, name string, args []string) (containers.Output, error) {
	do := p.check
	if args[0] == "health" {
		do = p.health
	} else if p.checkIn != nil {
		return p.checkIn(name, p.since()), nil
	}
	if do == nil {
		return containers.Output{}, nil
	}
	return do(p.since()), ctx.Err()
}

func (p *project) Lines(_ context.Context, name string, after time.Time, each func(containers.Line)) error {
	first := later(p.began, after)
	for at := first; p.log != nil && name == "worker" && !at.After(time.Now()); at = at.Add(100 * time.Millisecond) {
		if text := p.log(at.Sub(p.began) - healAt); text != "" && at.After(after) {
			each(containers.Line{At: at, Text: text})
		}
	}
	return nil
}

func (p *project) Connections(_ context.Context, name string) ([]containers.Connection, error) {
	if p.sockets == nil {
		return nil, nil
	}
	return p.sockets(name, p.since()), nil
}

func (p *project) Listening(_ context.Context, name string) ([]int, error) {
	if p.listens == nil {
		return nil, nil
	}
	return p.listens(name, p.since()), nil
}

func (p *project) Twin(context.Context, string, string, []string) (containers.Twin, error) {
	return shell{p}, nil
}

type shell struct{ *project }

func (s shell) Open(context.Context) (containers.Shell, error) { return s, nil }
func (shell) Close()                                           {}

func (s shell) Run(ctx context.Context, r containers.Request) (containers.Output, error) {
	s.mu.Lock()
	s.ids, s.args = append(s.ids, r.Env...), append(s.args, r.Args)
	s.mu.Unlock()
	sleep.For(ctx, 50*time.Millisecond)
	if s.serves != nil {
		s.serves(s.listener, strings.TrimPrefix(r.Env[0], IDVariable+"="), s.since())
	}
	if r.Args[0] == s.brokenRequest && s.since() > 0 {
		return containers.Output{Exit: 1}, nil
	}
	if s.load == nil {
		return containers.Output{}, nil
	}
	return s.load(ctx, s.since()), ctx.Err()
}

// idleTap is enough to list the steps.
type idleTap struct{ containers.Tap }

func (idleTap) Intercept(context.Context, bool) error { return nil }

type oneNode struct{ harness.Cluster }

func (oneNode) Nodes() []harness.Node { return []harness.Node{{Name: "api"}} }

// run takes the project through a run with one fault at db. The times in the record count from the heal.
func (p *project) run(t *testing.T, s application.System) (*application.Record, error) {
	return p.through(t, s, func(ctx context.Context, w *Watch) {
		time.Sleep(faultAt - time.Since(p.began) - time.Millisecond) // a fault has its effect after the lab has announced it
		w.Strike([]string{cmp.Or(p.victim, "db")}, true)
		time.Sleep(healAt - time.Since(p.began))
		w.Healed()
		if outcome := w.Recover(ctx, 1); p.second == 0 || !outcome.Recovered {
			return
		}

		time.Sleep(p.second)
		p.repaired.Store(true)
		w.Strike([]string{"worker"}, true)
		time.Sleep(time.Second)
		w.Healed()
		w.Recover(ctx, 2)
	})
}

// control watches the project without faults, as long as a run that has shown a weak sign, and adds the result to its record.
func (p *project) control(t *testing.T, r *application.Record) {
	t.Helper()
	calm, err := p.through(t, application.System{Baseline: r.Baseline, Load: r.Load}, func(context.Context, *Watch) { time.Sleep(r.ControlAge()) })
	if err != nil {
		t.Fatal(err)
	}
	r.Baseline = calm.Baseline
}

func (p *project) through(t *testing.T, s application.System, faults func(context.Context, *Watch)) (r *application.Record, err error) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		p.began = time.Now()
		listener := tap.NewListener()
		listener.Tapped(idleTap{}, nil)
		p.listener = listener
		go func() {
			for p.sends != nil && sleep.For(ctx, 100*time.Millisecond) {
				p.sends(listener, p.since())
			}
		}()

		w := newWatch(p, listener, &s, p.Names(), 0, p.ask)
		w.FollowExits(p)
		defer func() { r = w.Stop(ctx, p.began.Add(healAt)) }()

		err = w.AwaitStart(ctx)
		if err == nil && s.Baseline == nil {
			err = w.Learn(ctx)
		}
		if err != nil {
			return
		}

		recorder, _ := linearizability.NewRecorder(io.Discard, linearizability.Header{})
		load, failed := w.StartLoad(ctx, oneNode{}, loadgen.LoadConfig{Clients: cmp.Or(p.clients, 4), Rate: 10, Calm: p.calm, Recorder: recorder})
		if failed != nil {
			t.Fatal(failed)
		}
		stop := func() { load.Stop() }
		defer w.KillLoad(stop)
		if err = w.WarmUp(ctx, time.Minute); err != nil {
			return
		}

		faults(ctx, w)
		if !p.interrupted {
			w.Settle(ctx, stop, p.start)
		}
	})
	return r, err
}

// symptoms returns each trouble as "container: symptom".
func symptoms(r *application.Record) (all []string) {
	for _, t := range r.Troubles() {
		all = append(all, t.Container+": "+string(t.Symptom))
	}
	slices.Sort(all)
	return all
}
