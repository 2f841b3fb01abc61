package linearizability

import (
	"slices"
	"time"
)

// Trail is the way of an operation that a client library has sent, or that the lab has repeated. It explains a violation, and never decides
// a verdict.
type Trail struct {
	// Library names the client library that sent the requests, such as "the Go client". It is empty if the lab sent them itself.
	Library string `json:"library,omitempty"`
	// IsToBlame means that Result.Bug is about the library, and not about a node.
	IsToBlame bool      `json:"is_to_blame,omitempty"`
	Attempts  []Attempt `json:"attempts,omitempty"` // of a long trail, only the first and the last ones
}

// Attempt is one request of an operation.
type Attempt struct {
	Number  int           `json:"number"`   // 1 for the first one
	After   time.Duration `json:"after_ns"` // the time since the call; negative if a stream reconnected before it
	Node    string        `json:"node"`
	Request string        `json:"request,omitempty"` // such as "PUT /v1/kv/a"
	Once    string        `json:"once,omitempty"`    // its idempotency key

	// These fields have what the node replied, even if the client never learned of it. They are empty if no node replied.
	Outcome  Outcome `json:"outcome,omitempty"`
	Reply    string  `json:"reply,omitempty"` // such as "503 no_leader"
	Index    uint64  `json:"index,omitempty"`
	Replayed bool    `json:"replayed,omitempty"` // the node has recognized the idempotency key, and executed nothing

	Fault string `json:"fault,omitempty"` // what the lab did to it, such as "drops the reply"
}

// A client may retry a hundred times during an outage. The first attempts and the last ones tell most.
const (
	firstAttemptsMax = 5
	lastAttemptsMax  = 3
)

// Add appends an attempt, and gives it its number.
func (t *Trail) Add(a Attempt) {
	a.Number = t.Len() + 1
	if len(t.Attempts) == firstAttemptsMax+lastAttemptsMax {
		t.Attempts = slices.Delete(t.Attempts, firstAttemptsMax, firstAttemptsMax+1)
	}
	t.Attempts = append(t.Attempts, a)
}

// Len returns the number of attempts, including those that a long trail has left out. The trail may be nil.
func (t *Trail) Len() int {
	if t == nil || len(t.Attempts) == 0 {
		return 0
	}
	return t.Attempts[len(t.Attempts)-1].Number
}

// Executed returns the attempts that a node has executed, one for each log index. The trail may be nil.
func (t *Trail) Executed() (executed []Attempt) {
	if t == nil {
		return nil
	}

	for _, a := range t.Attempts {
		isKnown := slices.ContainsFunc(executed, func(earlier Attempt) bool { return earlier.Index == a.Index })
		if a.Outcome == OK && a.Index > 0 && !a.Replayed && !isKnown {
			executed = append(executed, a)
		}
	}
	return executed
}

// IsDisturbed reports whether the lab has done something to an attempt. The trail may be nil.
func (t *Trail) IsDisturbed() bool {
	return t != nil && slices.ContainsFunc(t.Attempts, func(a Attempt) bool { return a.Fault != "" })
}
