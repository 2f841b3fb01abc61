package application

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// Record is what the lab has seen of an application. Its times have the same zero point as those of the history.
type Record struct {
	Containers []Container   `json:"containers"`
	Jobs       []string      `json:"jobs,omitempty"` // containers that had done their work before the first fault
	Links      []Link        `json:"links,omitempty"`
	Unlinked   string        `json:"unlinked,omitempty"` // why links may be missing
	Bound      time.Duration `json:"bound_ns"`           // for each recovery
	Recoveries []Recovery    `json:"recoveries,omitempty"`
	Load       []Command     `json:"load,omitempty"`
	Invariants []Invariant   `json:"invariants,omitempty"`
	Damage     []Damage      `json:"damage,omitempty"`

	Age   Age           `json:"age,omitzero"` // at its end
	Ended time.Duration `json:"ended_ns,omitempty"`

	Trials   []steps.Trial `json:"trials,omitempty"`
	Untapped string        `json:"untapped,omitempty"` // why the lab has not seen the messages between the services
	// Blind has the connections whose messages the lab could not read, such as "api → db (TLS)".
	Blind []string `json:"blind,omitempty"`
	// StepsChanged means that this version has other steps than the replayed run, so that a fault at one of them went to all.
	StepsChanged bool `json:"steps_changed,omitempty"`

	// Compared is the number of requests whose writes the lab has compared with those of the baseline.
	Compared int `json:"compared_requests,omitempty"`
	// CaughtUp has the numbers of the bursts after which the application has caught up under the load.
	CaughtUp []int `json:"caught_up,omitempty"`
	// LockedOut means that the application has refused the load from a burst until the end of the run.
	LockedOut bool `json:"locked_out,omitempty"`

	SecondCopies []steps.SecondCopy `json:"second_copies,omitempty"`

	Regression Regression `json:"regression,omitzero"`
	// Overtime is how long after the heal the lab was ready to watch a failure, to tell a slow recovery from none.
	Overtime time.Duration `json:"overtime_ns,omitempty"`

	Suspicions []Suspicion `json:"suspicions,omitempty"`
	// Baseline has all that this run, its control and the runs before it have seen without faults. It may be nil.
	Baseline *Baseline `json:"baseline,omitempty"`
}

// Container is a container that ran before the first fault.
type Container struct {
	Name        string  `json:"name"`
	Service     string  `json:"service"`
	Movable     bool    `json:"movable,omitempty"` // it can get another address
	HealthCheck bool    `json:"health_check,omitempty"`
	Ports       []Port  `json:"ports,omitempty"`
	Restarts    int     `json:"restarts,omitempty"` // by its restart policy
	Outages     []Span  `json:"outages,omitempty"`
	Errors      []Error `json:"errors,omitempty"` // the most frequent new ones since the first fault

	NeverHealthy string `json:"never_healthy,omitempty"`    // how its health check has failed from the start, so that it does not count
	UnderLoad    string `json:"error_under_load,omitempty"` // a new error that it logged until the load ended
	UsualError   Error  `json:"usual_error,omitzero"`       // the one that it has repeated most often before the first fault

	Uses        []string      `json:"uses,omitempty"`         // the ports of other services that it uses again and again
	Asks        []string      `json:"asks,omitempty"`         // the requests by which it asks for work
	Life        time.Duration `json:"life_ns,omitempty"`      // see Usual
	Unopened    []int         `json:"unopened,omitempty"`     // see Usual
	NotObserved bool          `json:"not_observed,omitempty"` // it has shown no sign of work
	Outside     bool          `json:"outside,omitempty"`      // see System
}

// Suspicion is something that may be a failure, but that a correct service may do too. It does not change the verdict.
type Suspicion struct {
	Fault     int    `json:"fault"` // after whose heal the lab has seen it; 0 for none
	Container string `json:"container"`
	Text      string `json:"text"`
	Check     string `json:"check,omitempty"`   // that it would fail; a hunt reports only the first suspicion about one check
	Excuses   bool   `json:"excuses,omitempty"` // it only stands for Record.ExcusedChecks
}

func (s Suspicion) String() string {
	if s.Fault == 0 {
		return s.Container + " " + s.Text
	}
	return fmt.Sprintf("after fault #%d, %s %s", s.Fault, s.Container, s.Text)
}

// Span is a time in which a container had one symptom.
type Span struct {
	From    time.Duration `json:"from_ns"`
	To      time.Duration `json:"to_ns"`
	Symptom Symptom       `json:"symptom"`
}

// Error is a kind of log line.
type Error struct {
	Example string `json:"example"`
	Count   int    `json:"count"`
}

// Link says that one service connects to another.
type Link struct {
	Client string `json:"client"`
	Server string `json:"server"`
}

// Recovery is the wait until all worked again.
type Recovery struct {
	Fault    int           `json:"fault"` // whose heal began the wait; 0 for a look at the end of the run
	From     time.Duration `json:"from_ns"`
	Took     time.Duration `json:"took_ns"`
	Troubles []Trouble     `json:"troubles,omitempty"` // what still did not work in the end
	// Stranded has the checks that a trouble has left without a result: they still failed before their own time was over, or the failing
	// load did not use their connections.
	Stranded []string `json:"stranded,omitempty"`
}

// Symptom says how something does not work.
type Symptom string

const (
	Down      Symptom = "down"
	Crashes   Symptom = "crashes" // it has died of a signal such as SIGSEGV, or logged a runtime error, whether or not it runs again
	Paused    Symptom = "paused"
	Restarts  Symptom = "restarts"
	Unhealthy Symptom = "unhealthy"
	Refuses   Symptom = "wrong answer"
	Complains Symptom = "logs errors"
	LoadFails Symptom = "load fails"
	Unseen    Symptom = "not seen" // the lab could not look, so the service may work
	Starting  Symptom = "starting"

	Disconnected Symptom = "connection missing"
	Stalls       Symptom = "asks for no work"
	Behind       Symptom = "stays behind" // of the whole application, under the load after a burst

	LosesWork   Symptom = "loses work"
	DoublesWork Symptom = "doubles work"
)

// Trouble is a symptom of a service.
type Trouble struct {
	Service   string        `json:"service"`
	Container string        `json:"container"`
	Request   string        `json:"request,omitempty"` // see LoadCheck
	Symptom   Symptom       `json:"symptom"`
	Detail    string        `json:"detail"`
	Since     time.Duration `json:"since_ns"`
	Logged    *LogLine      `json:"logged,omitempty"`    // the error that probably names the cause
	Sign      *Sign         `json:"weak_sign,omitempty"` // nil for a strong sign
	Scope     Scope         `json:"scope,omitempty"`     // of lost or doubled work

	// Crash tells a crash from the others of its service, by the kind of its message and its function. The runs of 0.3.0 have none, so there a
	// crash fails the check that its service works again.
	Crash string `json:"crash,omitempty"`
	// LostClients are the services that call it again and again without faults, and have stopped. Its own traffic may only be their echo.
	LostClients []string `json:"lost_clients,omitempty"`

	Lateness
}

// Lateness tells a slow recovery from none. After an overtime, one of its fields has the time since the heal.
type Lateness struct {
	BackAfter   time.Duration `json:"back_after_ns,omitempty"`
	BrokenAfter time.Duration `json:"still_broken_after_ns,omitempty"`
}

func (t Trouble) String() string {
	if t.Symptom == LoadFails {
		return fmt.Sprintf("the load of %s %s", t.Service, t.Detail)
	}
	return t.Container + " " + t.Detail
}

// HasExited reports whether the trouble is about the end of a process.
func (t Trouble) HasExited() bool {
	return t.Symptom == Down || t.Symptom == Restarts || t.Symptom == Crashes
}

// Check returns the name of the check that the trouble fails.
func (t Trouble) Check() string {
	if t.Crash != "" {
		return t.Service + withoutCrash + t.Crash
	}

	switch t.Symptom {
	case Behind:
		return "the application catches up"
	case LosesWork:
		return WorkIsDone
	case DoublesWork:
		return WorkIsDoneOnce
	case LoadFails:
		return "the load of " + t.Service + " succeeds" + t.ofRequest()
	}
	return t.Service + " works again"
}

// Invariant is what became of a Rule.
type Invariant struct {
	Rule
	Runs    int           `json:"runs"`              // those with a result
	Final   bool          `json:"final,omitempty"`   // it had a result at the end of the run
	Problem string        `json:"problem,omitempty"` // why its last try had no result
	HeldAt  time.Duration `json:"held_ns,omitempty"` // when it last held
	// IgnoredFrom is the number of the fault `twice` since which its output has not counted.
	IgnoredFrom int `json:"ignored_from,omitempty"`

	Output string        `json:"output,omitempty"` // the violation
	Scope  Scope         `json:"scope,omitempty"`
	In     string        `json:"in,omitempty"` // the replica that has printed it, if the service has several
	At     time.Duration `json:"at_ns,omitempty"`
	// Faultless means that it had this output before any fault. Changing means that lines still left the output when the lab gave up, and
	// Growing that the output only grew.
	Faultless bool      `json:"faultless,omitempty"`
	Changing  bool      `json:"changing,omitempty"`
	Growing   bool      `json:"growing,omitempty"`
	Lines     []LogLine `json:"lines,omitempty"` // that contain a part of the output

	Lateness // only in `eventually`
}

// LogLine is a line that a container has logged.
type LogLine struct {
	At        time.Duration `json:"at_ns"`
	Container string        `json:"container"`
	Text      string        `json:"text"`
}

// Services returns the names of the services that have containers.
func (r *Record) Services() (names []string) {
	for _, c := range r.Containers {
		names = sets.With(names, c.Service)
	}
	return names
}

// Of returns the containers of a service.
func (r *Record) Of(service string) []Container {
	return sets.Filter(r.Containers, func(c Container) bool { return c.Service == service })
}

// Troubles returns what has not worked again.
func (r *Record) Troubles() (all []Trouble) {
	for _, recovery := range r.Recoveries {
		all = append(all, recovery.Troubles...)
	}
	return all
}

// Title says that a check has failed. The name of a check says what should hold, so "jobs are done: 17" would read as the opposite of the
// truth. The title is empty for the checks that clusters have too, and for a nil record.
func (r *Record) Title(check string) string {
	if r == nil {
		return ""
	}
	for _, invariant := range r.Invariants {
		if invariant.Name == check {
			return `the invariant "` + humanize.Printable(check) + `" is violated`
		}
	}

	if c, failed := r.FailedStop(check); failed {
		return "stopping one replica of " + c.Service + " fails requests"
	}

	for _, trouble := range r.Troubles() {
		switch {
		case trouble.Check() != check:
		case trouble.Crash != "":
			return trouble.Service + " crashes with " + humanize.Printable(trouble.Crash)
		case trouble.Symptom == Crashes:
			return trouble.Service + " crashes"
		case trouble.Symptom == Behind:
			return "the application does not catch up"
		case trouble.Symptom == LosesWork:
			return "accepted work is lost"
		case trouble.Symptom == DoublesWork:
			return "work is done twice"
		case trouble.BackAfter > 0 && trouble.Symptom == LoadFails:
			return "the load of " + trouble.Service + " recovers too slowly" + trouble.ofRequest()
		case trouble.BackAfter > 0:
			return trouble.Service + " recovers too slowly"
		case trouble.Symptom == LoadFails:
			return "the load of " + trouble.Service + " does not recover" + trouble.ofRequest()
		default:
			return trouble.Service + " does not recover"
		}
	}
	return ""
}

// Finished reports whether the lab has looked at the services at the end of the run.
func (r *Record) Finished() bool {
	return slices.ContainsFunc(r.Recoveries, func(r Recovery) bool { return r.Fault == 0 })
}

// LastRecovered returns the end of the last wait that has had no trouble, or zero.
func (r *Record) LastRecovered() (at time.Duration) {
	for _, recovery := range r.Recoveries {
		if len(recovery.Troubles) == 0 {
			at = max(at, recovery.From+recovery.Took)
		}
	}
	return at
}

// Brief returns the beginning of the output in one line.
func (i Invariant) Brief() string {
	const shown = 3
	lines := strings.Split(i.Output, "\n")
	text := Shorten(strings.Join(lines[:min(len(lines), shown)], ", "))
	if strings.HasSuffix(i.Output, containers.CutNote) {
		text += " (and more, which the lab did not count)"
	} else if len(lines) > shown {
		text += fmt.Sprintf(" (and %s)", humanize.Count(len(lines)-shown, "more line"))
	}
	return text
}

// Advice says where a user learns how to check data.
var Advice = "No data was checked. `" + ownname.Command() + " help applications` shows how to add a load and invariants."
