// Package steps describes the messages of an application, and the faults at them.
//
// The costly bugs of applications sit between two messages: the reply to COMMIT is lost, or a worker dies after it took a job. A fault by
// the clock meets such a moment only by luck. So the lab runs single requests, and lists their messages, which are the steps. It then gives
// each step each fault, with a new request, as Filibuster does for instrumented services (Meiklejohn et al., SoCC 2021).
//
// This package has only data: the Catalog of the steps, the Strike that a schedule plans, and the Trial that a run records. Package protocol
// names the messages, and package tap lists and strikes them in a live project, for both backends.
//
// # The errors of refuse
//
//   - HTTP/1: 500, 503, and 429 with Retry-After: 1.
//   - Redis: MISCONF, READONLY, BUSY.
//   - PostgreSQL: 57014 (cancelled), 40P01 (deadlock), and 40001 in a transaction that is SERIALIZABLE.
//   - MySQL: 1205 (lock wait timeout), 1213 (deadlock).
//
// The connection to a store lives on, so a missing ROLLBACK shows. PostgreSQL logs an error about refused_by_raftlab, with which the lab
// aborts the transaction.
//
// A hunt tries single errors and rows of them. A row ends after 12 errors or 10 s, or after 30 s for a poll. So a queue that gives a job up
// within 10 s can break an invariant. The lab refuses nothing under TLS, in HTTP/2 or in other protocols.
//
// # The fault mute
//
// If the client had logged in on the silent connection, or kept it in a pool, its next new connection is silent too. All others work.
//
// A client that only listens, as with BLPOP jobs 0, gives at most a suspicion. So does one that waits for a result from PostgreSQL, because
// libpq has no timeout for that wait. A login without connect_timeout is not excused.
package steps

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/internal/sets"
)

// Load stands for the load as a sender or a receiver. No service can have this name.
const Load = "(load)"

// Start stands for the start of a service as the name of a request.
const Start = "(start)"

// Kind is what the equal messages between two services have in common.
type Kind struct {
	Sender   string `json:"sender"`
	Receiver string `json:"receiver"`
	Message  string `json:"message"` // see protocol.Message.Name
}

// Step is one message of a request, a durable write of a start, or a message that the project sends again and again by itself.
type Step struct {
	Request string `json:"request,omitempty"` // empty if the load has only one, and in the background
	Kind
	Nth int `json:"nth,omitempty"` // among the messages of this kind in the request, from 1; zero in the background
}

// InBackground reports whether the step needs no request.
func (s Step) InBackground() bool { return s.Nth == 0 }

// AtStart reports whether its sender sends it while it starts.
func (s Step) AtStart() bool { return s.Request == Start }

// String returns a name that is the same in each hunt, such as "api → db: COMMIT (2nd)".
func (s Step) String() string {
	text := fmt.Sprintf("%s → %s: %s", s.Sender, s.Receiver, s.Message)
	switch {
	case s.InBackground():
		text += " (background)"
	case s.Nth > 1:
		text += " (" + ordinal(s.Nth) + ")"
	}

	switch {
	case s.AtStart():
		return text + " " + Start
	case s.Request != "":
		return s.Request + ", " + text
	}
	return text
}

func ordinal(n int) string {
	suffix := "th"
	isTeen := n%100/10 == 1
	if last := n % 10; !isTeen && last >= 1 && last <= 3 {
		suffix = []string{"st", "nd", "rd"}[last-1]
	}
	return fmt.Sprint(n, suffix)
}

// Listed is a step with what the lab knows about it.
type Listed struct {
	Step
	protocol.Meaning
	Reply   bool          `json:"reply,omitempty"`
	Durable bool          `json:"durable,omitempty"`  // see protocol.Message
	Opaque  bool          `json:"opaque,omitempty"`   // its name is only a size
	Every   time.Duration `json:"every_ns,omitempty"` // in the background: its longest period
	After   time.Duration `json:"after_ns,omitempty"` // at a start: the age of the process

	InTransaction bool   `json:"in_transaction,omitempty"`
	Errors        string `json:"errors,omitempty"` // see protocol.Message
}

// Catalog has the steps of a project. It is a part of the baseline.
type Catalog struct {
	Requests   []Request `json:"requests,omitempty"`
	Background []Listed  `json:"background,omitempty"`
	// Starts has the durable writes of the first start of each service.
	Starts []Listed `json:"starts,omitempty"`
	// Idle has all kinds of messages that the project has sent while no request ran, also the rare ones.
	Idle []Listed `json:"idle,omitempty"`
	// Work is the longest time after which a request has sent a further message, as after a slow job.
	Work time.Duration `json:"work_ns,omitempty"`
}

// Request is what one execution of a load does without faults.
type Request struct {
	Name     string        `json:"name,omitempty"`    // as in Step
	Steps    []Listed      `json:"steps"`             // empty if it has not succeeded twice by itself
	Varying  int           `json:"varying,omitempty"` // messages that are no steps, because only one execution has sent them
	Took     time.Duration `json:"took_ns"`           // the longest execution
	Pause    time.Duration `json:"pause_ns"`          // the longest time between two of its messages
	Stored   []Stored      `json:"stored,omitempty"`
	Untraced []Kind        `json:"untraced,omitempty"` // the writes among its steps that never have its id
	Lines    []Line        `json:"lines,omitempty"`    // of one execution
}

// Stored counts a write that a server confirms in each execution of a request.
type Stored struct {
	Kind
	protocol.Command
	Times int `json:"times"` // 0 if it varies
}

// Varies reports whether executions without faults differ in how often they store the write.
func (s Stored) Varies() bool { return s.Times == 0 }

// Request returns the request with a name. An empty name selects the first one.
func (c Catalog) Request(name string) (Request, bool) {
	return sets.Find(c.Requests, func(r Request) bool { return r.Name == name || name == "" })
}

// All returns the steps of all requests, and then those of the background. It lacks those of the starts.
func (c Catalog) All() (all []Listed) {
	for _, r := range c.Requests {
		all = append(all, r.Steps...)
	}
	return append(all, c.Background...)
}

// IsIdle reports whether the project sends such a message by itself.
func (c Catalog) IsIdle(kind Kind) bool {
	return slices.ContainsFunc(c.Idle, func(idle Listed) bool { return idle.Kind == kind })
}

// Beside returns all steps of the request to which a step belongs, those of the starts, or those of the background. For a step
// without a name, it returns All.
func (c Catalog) Beside(step Step) []Listed {
	switch {
	case step.AtStart():
		return c.Starts
	case step.InBackground():
		return c.Background
	case step.Request == "" && step.Message == "":
		return c.All()
	}
	request, _ := c.Request(step.Request)
	return request.Steps
}

// Find returns what the catalog knows about a step.
func (c Catalog) Find(step Step) (Listed, bool) {
	for _, listed := range c.Beside(step) {
		if listed.Kind == step.Kind && listed.Nth == step.Nth {
			return listed, true
		}
	}
	return Listed{Step: step}, false
}

// Locate gives a step that names no request the first request that has it.
func (c Catalog) Locate(step Step) Step {
	if step.Request != "" {
		return step
	}

	for _, listed := range c.All() {
		if listed.Kind == step.Kind && listed.Nth == step.Nth {
			return listed.Step
		}
	}
	return step
}

// Same reports whether two lists have the same steps, in any order.
func Same(a, b []Listed) bool {
	lacks := func(step Listed) bool {
		return !slices.ContainsFunc(b, func(other Listed) bool { return other.Step == step.Step })
	}
	return len(a) == len(b) && !slices.ContainsFunc(a, lacks)
}
