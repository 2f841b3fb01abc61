package apphunt

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// app stands in for the copies of an application. Each follows its guide, judges each round, and ends at its first failure.
type app struct {
	application.Record
	// fails returns the checks that fail in a copy: the invariant, or that of a service.
	fails func(c *fakeCopy) []string
	// loses has the faults that lose the requests which they hit. The copy goes on.
	loses []string
	// unused reports whether a fault has no evidence.
	unused func(schedule.Event) bool
	// symptoms has the services that fail in another way than by their health check.
	symptoms map[string]application.Symptom
	// later changes the record of a copy with faults.
	later func(*application.Record)

	mu     sync.Mutex
	copies [][]string // the faults of each copy that has had any
	said   []string

	overtimes []string // the folders of the runs that have got one

	running, mostRunning int // copies
}

const (
	invariant   = "jobs are done"
	workerWorks = "worker works again"
	apiWorks    = "api works again"
)

func newApp() *app {
	a := &app{}
	for _, name := range []string{"db", "api", "worker"} {
		a.Containers = append(a.Containers, application.Container{Name: name, Service: name})
	}
	a.Links = []application.Link{{Client: "api", Server: "db"}}
	a.Invariants = []application.Invariant{{Rule: application.Rule{Name: invariant}}}
	a.Bound = 30 * time.Second
	a.Baseline = &application.Baseline{}
	return a
}

func (a *app) withSteps() *app {
	var request steps.Request
	for _, message := range []string{"INSERT", "UPDATE", "COMMIT"} {
		step := steps.Step{Kind: steps.Kind{Sender: "api", Receiver: "db", Message: message}, Nth: 1}
		request.Steps = append(request.Steps, steps.Listed{Step: step, Durable: true})
	}
	a.Baseline.Steps.Requests = []steps.Request{request}
	return a
}

// failing lets checks fail in each copy for which `when` is true.
func (a *app) failing(when func(*fakeCopy) bool, checks ...string) *app {
	before := a.fails
	a.fails = func(c *fakeCopy) (failed []string) {
		if before != nil {
			failed = before(c)
		}
		if when(c) {
			failed = append(failed, checks...)
		}
		return failed
	}
	return a
}

// The faults of some entries, as a fakeCopy names them.
const (
	killOfAPI    = "crash api 3s"
	killOfWorker = "crash worker 3s"
	killOfDB     = "crash db 3s"
	resetOfLink  = "reset db from=api 5s"
	lostUpdate   = "step-reset UPDATE"
)

func after(faults ...string) func(*fakeCopy) bool {
	return func(c *fakeCopy) bool { return len(sets.Except(faults, c.had)) == 0 }
}

type fakeCopy struct {
	*app
	verdict.Result
	began time.Time
	had   []string
}

func (c *fakeCopy) now() time.Duration { return time.Since(c.began) }

func (a *app) guided(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return verdict.Result{}, err
	}

	c := &fakeCopy{app: a, began: time.Now()}
	c.Dir = filepath.Join(out, "run")
	c.Verdict = verdict.Pass
	c.Application = new(a.Record)
	c.Application.Invariants = slices.Clone(a.Invariants)
	a.countRunning(1)
	err = c.follow(ctx, application.Order{Schedule: string(text)}, guide)
	a.countRunning(-1)

	c.Application.Ended = c.now()
	hasOvertime := len(c.Application.Troubles()) > 0 && guide(application.Report{Overdue: c.Application.FailedChecks()}).Overtime > 0
	c.showDamage()
	if seen := c.Application; c.Verdict == verdict.Fail {
		guide(application.Report{Age: application.Age{Lived: c.now()}, Failed: seen.FailedChecks(), Damaged: seen.OnlyDamaged()})
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if hasOvertime {
		a.overtimes = append(a.overtimes, c.Dir)
	}
	if len(c.had) > 0 {
		a.copies = append(a.copies, c.had)
	}
	if len(c.had) > 0 && a.later != nil {
		a.later(c.Application)
	}
	return c.Result, err
}

func (c *fakeCopy) showDamage() {
	rule := &c.Application.Invariants[0]
	if len(c.Application.Damage) > 0 && rule.Output == "" {
		rule.Output = c.Application.Damage[0].Output
		rule.Scope = application.HitRequests
		c.Verdict = verdict.Fail
		c.Checks = append(c.Checks, verdict.Check{Name: rule.Name, Verdict: verdict.Fail, Class: verdict.Safety, Reason: rule.Output})
	}
}

func (a *app) countRunning(change int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running += change
	a.mostRunning = max(a.mostRunning, a.running)
}

func (c *fakeCopy) follow(ctx context.Context, order application.Order, guide application.Guide) (err error) {
	sleep.For(ctx, 15*time.Second)
	var run schedule.Schedule

	for order.Schedule != "" || order.Reach.Lived > 0 {
		var report application.Report
		if order.Schedule == "" {
			c.judge(ctx, order.Reach.Lived-c.now(), 0)
			report.Baseline = c.Baseline
		} else {
			run, err = schedule.ParseSchedule(strings.NewReader(order.Schedule))
			before := len(c.Application.Damage)
			c.strike(ctx, run.Events)
			if len(c.Application.Damage) > before {
				report.Damaged = []string{invariant}
			}
		}
		if err != nil || c.Verdict != verdict.Pass {
			return err
		}

		report.Age.Lived = c.now()
		order = guide(report)
	}

	c.judge(ctx, max(c.Bound, run.Quiet()), 0)
	return nil
}

// strike injects the events that the copy has not had yet.
func (c *fakeCopy) strike(ctx context.Context, events []schedule.Event) {
	var end time.Duration
	for i := len(c.had); i < len(events) && c.Verdict == verdict.Pass; i++ {
		c.inject(ctx, events[i])
		end = max(end, events[i].When.Time+events[i].For)
		if i == len(events)-1 || events[i+1].When.Time >= end+application.Together {
			c.judge(ctx, 5*time.Second, i+1)
		}
	}
}

func (c *fakeCopy) inject(ctx context.Context, e schedule.Event) {
	f := fault.Record{Number: len(c.had) + 1, Fault: e.Fault, Nodes: e.Fault.Target.Names(), From: c.now()}
	sleep.For(ctx, e.For)
	f.To = c.now()
	f.HealedAt = f.To
	f.Evidence.Outcome = fault.Verified
	if c.unused != nil && c.unused(e) {
		f.Evidence.Outcome = fault.Indeterminate
	}
	c.Faults = append(c.Faults, f)

	name := fmt.Sprint(e.Fault, " ", e.For)
	if strike, atStep := application.StrikeOf(e.Fault); atStep {
		name = strike.Label() + " " + strike.Message
		c.Application.Trials = append(c.Application.Trials, steps.Trial{Number: f.Number, Strike: strike, Struck: 1})
	}
	c.had = append(c.had, name)

	if slices.Contains(c.loses, name) {
		lost := application.Damage{Check: invariant, Output: "lost by " + name, Trial: f.Number}
		c.Application.Damage = append(c.Application.Damage, lost)
	}
}

// judge looks at the copy after a wait. `number` is that of the fault before, or zero at the end.
func (c *fakeCopy) judge(ctx context.Context, wait time.Duration, number int) {
	recovery := application.Recovery{Fault: number, From: c.now(), Took: time.Second}
	if !sleep.For(ctx, wait) {
		c.Verdict = verdict.Unknown
		c.Interrupted = true
		return
	}

	var failed []string
	if c.fails != nil {
		failed = sets.Union(nil, c.fails(c))
	}
	rule := &c.Application.Invariants[0]
	for _, name := range failed {
		check := verdict.Check{Name: name, Verdict: verdict.Fail, Class: verdict.Safety, Reason: "17"}
		if service, ofService := strings.CutSuffix(name, " works again"); ofService {
			check.Class = verdict.Recovery
			trouble := application.Trouble{Service: service, Container: service, Symptom: application.Unhealthy, Since: c.now()}
			trouble.Symptom = cmp.Or(c.symptoms[service], trouble.Symptom)
			recovery.Troubles = append(recovery.Troubles, trouble)
			recovery.Took = c.Bound
		} else {
			rule.Output = "17"
			rule.At = c.now()
		}
		c.Verdict = verdict.Fail
		c.Checks = append(c.Checks, check)
	}

	if rule.Output == "" {
		rule.HeldAt = c.now()
	}
	c.Application.Recoveries = append(c.Application.Recoveries, recovery)
}

// hunt goes through the list with one copy at a time.
func (a *app) hunt(t *testing.T, changes ...option) (s summary.Summary, dir string) {
	t.Helper()
	a.copies = nil
	dir = t.TempDir()

	synctest.Test(t, func(t *testing.T) {
		subject := swarm.Subject{Application: &a.Record, Possible: func(fault.Fault) error { return nil }}
		h := hunt.Hunt{Dir: dir, Seed: 1, Parallel: 1, Until: huntlist.UntilList, Deadline: time.Now().Add(3 * time.Hour)}
		h.Guided = a.guided
		h.Say = func(line string) { a.said = append(a.said, line) }
		h.Overloaded = func() bool { return false }
		h.Command = func(file string) string { return "raftlab run --schedule " + file }
		h.SpaceAfter = func(verdict.Result) (*swarm.Space, string, error) {
			space, err := swarm.New(subject)
			return space, "", err
		}
		for _, change := range changes {
			change(&h, &subject)
		}

		space, err := swarm.New(subject)
		if err == nil {
			h.Unseen = space.List
			s, err = Run(t.Context(), h)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	return s, dir
}

func lasting(d time.Duration) option {
	return func(h *hunt.Hunt, _ *swarm.Subject) { h.Deadline = time.Now().Add(d) }
}

func untilFirstPass(h *hunt.Hunt, _ *swarm.Subject) { h.Until = huntlist.UntilFirstPass }

func (a *app) hasSaid(text string) bool { return strings.Contains(strings.Join(a.said, "\n"), text) }

func statusesOf(s summary.Summary) map[string]ledger.Status {
	statuses := map[string]ledger.Status{}
	for _, c := range s.Table.Listed() {
		statuses[c.Name()] = c.Status
	}
	return statuses
}

// wantResult compares the verdict, and the titles of the confirmed findings.
func wantResult(t *testing.T, s summary.Summary, want verdict.Verdict, titles ...string) {
	t.Helper()
	var got []string
	for _, f := range sets.Filter(s.Findings, (*summary.Finding).Confirmed) {
		got = append(got, f.Subject())
	}
	if s.Verdict != want || !slices.Equal(got, titles) {
		t.Fatalf("%s %s, with %q; want %s with %q", s.Verdict, s.Reason, got, want, titles)
	}
}

// testsOf returns pass, failure, error or skipped for each test of junit.xml, by its class and name.
func testsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	var suite struct {
		Cases []struct {
			Class   string                       `xml:"classname,attr"`
			Name    string                       `xml:"name,attr"`
			Results []struct{ XMLName xml.Name } `xml:",any"`
		} `xml:"testcase"`
	}
	if err := xml.Unmarshal([]byte(read(t, dir, "junit.xml")), &suite); err != nil {
		t.Fatal(err)
	}

	tests := map[string]string{}
	for _, c := range suite.Cases {
		result := "pass"
		if len(c.Results) > 0 && c.Results[0].XMLName.Local != "system-out" {
			result = c.Results[0].XMLName.Local
		}
		tests[c.Class+": "+c.Name] = result
	}
	return tests
}

type option func(*hunt.Hunt, *swarm.Subject)

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
