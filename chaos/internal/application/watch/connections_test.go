package watch

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

type sockets = func(name string, since time.Duration) []containers.Connection

// toDB is an open connection to db, which bytes have crossed once in each period.
func toDB(period, since time.Duration) containers.Connection {
	return containers.Connection{Peer: addressOf("db"), Port: 5432, ClientPort: 40000, Open: true, Bytes: uint64((since + healAt) / period)}
}

// polling returns a worker that uses a connection to db at a period. It has none between two times after the heal.
func pollingEvery(period, lost, back time.Duration) sockets {
	return func(name string, since time.Duration) []containers.Connection {
		if name != "worker" || (since >= lost && since < back) {
			return nil
		}
		return []containers.Connection{toDB(period, since)}
	}
}

// onTimer returns a worker that connects at a period until a time after the heal. Only db remembers these connections.
func onTimer(period, until time.Duration) sockets {
	return func(name string, since time.Duration) []containers.Connection {
		ticks := int((min(since, until) + healAt) / period)
		if name != "db" || ticks == 0 {
			return nil
		}
		return []containers.Connection{{Peer: addressOf("worker"), Accepted: true, Port: 5432, ClientPort: 40000 + ticks}}
	}
}

func TestLinksComeFromEitherEndOfAConnection(t *testing.T) {
	r := expect(t, &project{sockets: func(name string, since time.Duration) []containers.Connection {
		return map[string][]containers.Connection{
			"db":     {{Peer: addressOf("api"), Accepted: true}, {Peer: netip.MustParseAddr("10.0.0.1"), Accepted: true}},
			"worker": {toDB(time.Second, since)},
		}[name]
	}})
	if got := r.LinksText(); got != "api → db, worker → db" {
		t.Errorf("the links are %s", got)
	}
}

func TestAConnectionThatAServiceUsedByItselfMustComeAgain(t *testing.T) {
	for about, sockets := range map[string]sockets{
		"polls":      pollingEvery(time.Second, struck, never),
		"heartbeats": pollingEvery(25*time.Second, struck, never),
		"a timer":    onTimer(20*time.Second, struck),
		"it stays open, but nothing crosses it": func(name string, since time.Duration) []containers.Connection {
			return pollingEvery(time.Second, never, never)(name, min(since, struck))
		},
		"only its health check connects": func(name string, since time.Duration) []containers.Connection {
			return append(pollingEvery(time.Second, struck, never)(name, since), onTimer(2*time.Second, never)(name, since)...)
		},
		"only an old answer arrives": pollingEvery(time.Second, time.Second, never),
	} {
		t.Run(about, func(t *testing.T) { expect(t, &project{sockets: sockets}, "worker: connection missing") })
	}
}

func TestAConnectionThatComesAgainIsNoTrouble(t *testing.T) {
	r := expect(t, &project{sockets: pollingEvery(time.Second, struck, 12*time.Second)})
	if took := r.Recoveries[0].Took; (took - 12*time.Second).Abs() > time.Second {
		t.Errorf("the recovery took %v, want 12s", took)
	}

	expect(t, &project{sockets: onTimer(28*time.Second, never)})
}

func TestAConnectionOfTheStartNeedNotComeAgain(t *testing.T) {
	expect(t, &project{sockets: onTimer(time.Second, 8*time.Second-healAt)})
}

func TestAnIdleConnectionThatDoesNotComeAgainIsOnlyASuspicion(t *testing.T) {
	for back, suspected := range map[time.Duration]bool{never: true, 10 * time.Second: false} {
		r := expect(t, &project{sockets: pollingEvery(never, struck, back)})
		named := len(r.Suspicions) == 1 && strings.Contains(r.Suspicions[0].Text, "add a load that makes worker use db")
		if named != suspected {
			t.Errorf("if it is back after %v, the suspicions are %v", back, r.Suspicions)
		}
	}
}

func TestAConnectionForEachRequestIsNotIdle(t *testing.T) {
	p := new(project)
	p.sockets = func(name string, since time.Duration) []containers.Connection {
		p.mu.Lock()
		defer p.mu.Unlock()
		if name != "api" || len(p.ids) == 0 {
			return nil
		}

		// By chance, each look before the fault finds one open, and none after it.
		return []containers.Connection{{Peer: addressOf("db"), Port: 5432, ClientPort: 40000 + len(p.ids), Open: since < 0}}
	}

	if r, err := p.run(t, loaded); err != nil || len(r.Suspicions) > 0 {
		t.Errorf("the suspicions are %v, and the error is %v", r.Suspicions, err)
	}
}

func TestALoadDecidesWhetherAnIdleConnectionIsAlive(t *testing.T) {
	for back, want := range map[time.Duration]int{never: 1, time.Second: 0} {
		p := new(project)
		p.sockets = func(name string, since time.Duration) []containers.Connection {
			all := pollingEvery(never, struck, back)(name, since)
			p.mu.Lock()
			defer p.mu.Unlock()
			for i := range all {
				all[i].Bytes = uint64(len(p.ids))
			}
			return all
		}

		r, err := p.run(t, loaded)
		if err != nil || len(r.Troubles()) != want || len(r.Suspicions) > 0 {
			t.Errorf("if it is back after %v, the troubles are %v, the suspicions %v, and the error is %v", back, r.Troubles(), r.Suspicions, err)
		}
	}
}

func TestAConnectionThatOnlyTheLoadUsesNeedNotBeUsedBeforeTheFirstFault(t *testing.T) {
	first, err := new(project).run(t, loaded)
	if err != nil {
		t.Fatal(err)
	}
	again := loaded
	again.Baseline = first.Baseline
	again.Baseline.Replicas[0].Habits = []application.Habit{{Server: "db", Port: 6379, Every: time.Second, Standing: true, Loaded: true}}

	r, err := new(project).run(t, again)
	if err != nil || len(r.Troubles())+len(r.Suspicions) > 0 {
		t.Errorf("the troubles are %v, the suspicions %v, and the error is %v", r.Troubles(), r.Suspicions, err)
	}
}

func TestAStandbyMayTakeOverAConnectionButAnActiveReplicaMayNot(t *testing.T) {
	for standby, want := range map[bool][]string{true: nil, false: {"worker: connection missing"}} {
		expect(t, &project{extra: "worker-2", sockets: func(name string, since time.Duration) []containers.Connection {
			if name == "worker-2" && (!standby || since > 0) {
				return []containers.Connection{toDB(time.Second, since)}
			}
			return pollingEvery(time.Second, struck, never)(name, since)
		}}, want...)
	}
}

func TestASlowConsumerGetsTheTimeThatItsFirstStartTook(t *testing.T) {
	const start = 28 * time.Second
	r := expect(t, &project{victim: "worker", sockets: func(name string, since time.Duration) []containers.Connection {
		if since+healAt < start {
			return nil
		}
		return pollingEvery(time.Second, struck, start+10*time.Second)(name, since)
	}})
	if usual, _ := r.Baseline.Of("worker"); usual.Habits[0] != (application.Habit{Server: "db", Port: 5432, Held: true, Standing: true, Every: time.Second}) {
		t.Errorf("the baseline of the worker is %+v", usual)
	}
}

func TestAHuntLearnsATimerOfOneMinute(t *testing.T) {
	r, _ := (&project{sockets: onTimer(time.Minute, struck)}).run(t, application.System{IdleMin: application.Long})
	if got := symptoms(r); !slices.Equal(got, []string{"worker: connection missing"}) {
		t.Errorf("the troubles are %q, and the baseline is %+v", got, r.Baseline)
	}
}

func TestACopyThatStartsWithoutItsConsumerIsSuspectedAndKeepsTheBaseline(t *testing.T) {
	first := expect(t, &project{sockets: pollingEvery(time.Second, never, never)})
	r, err := new(project).run(t, application.System{Baseline: first.Baseline})

	usual, _ := r.Baseline.Of("worker")
	if err != nil || len(r.Suspicions) != 1 || usual.Habits[0].Every == 0 {
		t.Errorf("the suspicions are %v, the baseline of the worker is %+v, and the error is %v", r.Suspicions, usual, err)
	}
}

func TestAConnectionThatACacheMakesIdleIsNoTroubleAfterAControl(t *testing.T) {
	// The worker asks db only for its first 70 requests. The baseline has seen the load for 5 s.
	cached := func() *project {
		p := new(project)
		p.sockets = func(name string, since time.Duration) []containers.Connection {
			all := pollingEvery(never, never, never)(name, since)
			p.mu.Lock()
			defer p.mu.Unlock()
			for i := range all {
				all[i].Bytes = uint64(min(len(p.ids), 70))
			}
			return all
		}
		return p
	}
	quickFault := func(ctx context.Context, w *Watch) {
		w.Strike([]string{"db"}, false)
		time.Sleep(time.Second)
		w.Healed()
		time.Sleep(2 * time.Second)
		w.Recover(ctx, 1)
	}

	system := loaded
	system.IdleMin = 2 * application.Long
	r, _ := cached().through(t, system, quickFault)
	if r.ControlAge() == 0 {
		t.Fatalf("the troubles %v need no control", r.Troubles())
	}

	system.Baseline = r.Baseline
	calm, _ := cached().through(t, system, func(context.Context, *Watch) { time.Sleep(r.ControlAge()) })
	system.Baseline = calm.Baseline
	if r, err := cached().through(t, system, quickFault); err != nil || len(r.Troubles()) > 0 {
		t.Errorf("the second run has the troubles %v, and the error %v", r.Troubles(), err)
	}
}

func TestATimerOnALinkThatNoFaultHasHitIsNoTimeOfRecovery(t *testing.T) {
	const period = 25 * time.Second
	r := expect(t, &project{sockets: func(name string, since time.Duration) []containers.Connection {
		if name != "worker" {
			return nil
		}
		toAPI := toDB(period, since)
		toAPI.Peer = addressOf("api")
		return []containers.Connection{toDB(time.Second, since), toAPI}
	}})
	if took := r.Recoveries[0].Took; took > 3*time.Second {
		t.Errorf("the recovery took %v", took)
	}
}
