package watch

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
	"raftlab/internal/testenv"
)

// shipping returns a project whose worker takes the job of each request with a command. `work` decides when it ships.
func shipping(take string, work func(ship func(), since time.Duration)) *project {
	return &project{calm: 1, serves: func(l *tap.Listener, id string, since time.Duration) {
		conn, _ := strconv.ParseUint(id, 10, 64)
		worker := redis{l, "worker", 2 * conn}

		redis{l, "api", 2*conn + 1}.call("LPUSH jobs "+id, ":1\r\n")
		worker.call(take, "$9\r\n"+id+"\r\n")
		work(func() { worker.call("INCR shipped:"+id, ":1\r\n") }, since)
	}}
}

func dropsJobs(ship func(), since time.Duration) {
	if !duringFault(since) {
		ship()
	}
}

func repeatsJobs(ship func(), since time.Duration) {
	ship()
	if duringFault(since) {
		ship()
	}
}

func shipped(t *testing.T, p *project, rules ...application.Rule) *application.Record {
	t.Helper()
	r, err := p.run(t, application.System{ListsSteps: true, Load: []application.Command{{Service: "api", Args: []string{"buy"}}}, Rules: rules})
	if err != nil || r.Compared == 0 {
		t.Fatalf("%d requests were compared, with the error %v", r.Compared, err)
	}
	return r
}

func TestLostAndDoubledWorkFailsOnceTheControlLacksIt(t *testing.T) {
	for check, work := range map[string]func(func(), time.Duration){application.WorkIsDone: dropsJobs, application.WorkIsDoneOnce: repeatsJobs} {
		r := shipped(t, shipping("RPOP jobs", work))
		if r.ControlAge() == 0 {
			t.Fatalf("%s needs no control: %+v", check, r.Troubles())
		}

		shipping("RPOP jobs", func(ship func(), _ time.Duration) { ship() }).control(t, r)
		if !slices.Equal(r.FailedChecks(), []string{check}) || !strings.Contains(r.Troubles()[0].Detail, "INCR shipped:ID at db") {
			t.Errorf("%q have failed, with %+v", r.FailedChecks(), r.Troubles())
		}
	}
}

func TestAFailedServiceHidesOnlyTheWorkThatNeedsIt(t *testing.T) {
	testenv.Long(t)
	for check, work := range map[string]func(func(), time.Duration){application.WorkIsDone: dropsJobs, application.WorkIsDoneOnce: repeatsJobs} {
		for failed, wantsCheck := range map[string]bool{"mailer": true, "worker": false, "db": false} {
			p := shipping("RPOP jobs", work)
			p.extra = "mailer"
			p.state = func(name string, since time.Duration, s *containers.State) {
				if name == failed && since >= 0 {
					s.Running = false
				}
			}

			got := shipped(t, p).FailedChecks()
			if !slices.Contains(got, failed+" works again") || slices.Contains(got, check) != wantsCheck {
				t.Errorf("without %s, %q have failed; want %q among them: %t", failed, got, check, wantsCheck)
			}
		}
	}
}

func TestAWriteThatTheControlSkipsTooIsNotLost(t *testing.T) {
	p := shipping("RPOP jobs", dropsJobs) // at the same age, with or without a fault
	r := shipped(t, p)
	p.control(t, r)
	if len(r.Troubles()) != 1 || len(r.FailedChecks()) > 0 {
		t.Errorf("%q have failed, with %+v", r.FailedChecks(), r.Troubles())
	}
}

func TestWorkThatComesAMinuteLateIsNotLost(t *testing.T) {
	r := shipped(t, shipping("RPOP jobs", func(ship func(), since time.Duration) {
		if duringFault(since) {
			time.AfterFunc(time.Minute, ship)
		} else {
			ship()
		}
	}))
	if len(r.Troubles())+len(r.Suspicions) > 0 {
		t.Errorf("the troubles are %+v, and the suspicions %v", r.Troubles(), r.Suspicions)
	}
}

func TestJobsUnderALeaseAreOneSuspicionUnlessAnInvariantDecides(t *testing.T) {
	r := shipped(t, shipping("RPOPLPUSH jobs doing", dropsJobs))
	if len(r.Troubles()) > 0 || len(r.Suspicions) != 1 || r.Suspicions[0].Fault != 1 {
		t.Errorf("the troubles are %+v, and the suspicions %v", r.Troubles(), r.Suspicions)
	}

	rule := application.Rule{Name: "shipped", Eventually: true, Command: application.Command{Service: "db", Args: []string{"check"}}}
	if r := shipped(t, shipping("RPOPLPUSH jobs doing", dropsJobs), rule); len(r.Suspicions) > 0 {
		t.Errorf("with an invariant, the suspicions are %v", r.Suspicions)
	}
}

func TestAStoreThatHasRestartedMayNeedAWriteTwice(t *testing.T) {
	p := shipping("RPOP jobs", repeatsJobs)
	p.state = func(name string, since time.Duration, s *containers.State) {
		if name == "db" && since >= 0 {
			s.Started = p.began.Add(healAt)
		}
	}
	if r := shipped(t, p); len(r.Troubles()) > 0 || len(r.Suspicions) != 1 {
		t.Errorf("the troubles are %+v, and the suspicions %v", r.Troubles(), r.Suspicions)
	}
}

func TestARequestThatCameTwiceHidesNoOtherSuspicion(t *testing.T) {
	p := shipping("RPOP jobs", repeatsJobs)
	serve := p.serves
	p.serves = func(l *tap.Listener, id string, since time.Duration) {
		if number, _ := strconv.ParseInt(id, 10, 64); duringFault(since) && since < -2*time.Second {
			l.BeginRequest("", number)
		} else if duringFault(since) {
			redis{l, "api", uint64(number)}.call("INCR refunded:"+id, ":1\r\n")
		}
		serve(l, id, since)
	}

	// A hunt keeps only one suspicion for each check.
	if all := shipped(t, p).Suspicions; len(all) != 2 || all[0].Check != "" || all[1].Check != application.WorkIsDoneOnce {
		t.Errorf("the suspicions are %v", all)
	}
}
