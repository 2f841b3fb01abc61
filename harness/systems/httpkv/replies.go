package httpkv

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/harness/attempt"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Replies says what the replies of a store mean. The adapter infers no meaning from a body: after a reply that matches no item, the outcome
// of a write is unknown, and a reply that matches items with different outcomes is an error in the description.
//
// An item is a status code, optionally after the one operation to which it applies, and before a text that the body must contain:
//
//	503 no leader
//	delete 200 "ok":true
//	200 =OK              the whole body
//	200 {"index":*}      * is any word or number, or the rest of a JSON string
//	404 !no leader       the body must not contain this text
type Replies struct {
	// Confirmed means that the write is committed, or that the read has succeeded. A 2xx other than 202 with an empty body needs no item.
	Confirmed []string
	// Missing means that the key does not exist. A 2xx applies only to a get, unless it names its operation; without a text, it means an
	// empty body.
	Missing []string
	// Mismatch means that a cas has found another value. The default for IfMatch is 412.
	Mismatch []string
	// NotExecuted means that the request has had no effect, and never will. A write follows only a redirect that is listed here.
	NotExecuted []string
	// Unknown means that a write may or may not take effect. It is needed only for a 2xx.
	Unknown []string
	// Follower is the refusal of a node that is not the leader. It declares that only the leader serves, so that no run waits for the others.
	// The outcome of a write is unknown unless NotExecuted matches too, because a deposed leader may refuse a write that is in its log.
	Follower []string

	Base64 bool // the reply to a get has its value in standard Base64
}

// meaning is a field of Replies, with the name that it has in errors.
type meaning string

const (
	undeclared  meaning = ""
	confirmed   meaning = "confirmed"
	missing     meaning = "missing"
	mismatch    meaning = "mismatch"
	notExecuted meaning = "not-executed"
	unknown     meaning = "unknown"
	follower    meaning = "follower"
)

var meanings = []meaning{confirmed, missing, mismatch, notExecuted, unknown, follower}

// in returns what a meaning amounts to for an operation. Meanings that amount to the same do not contradict each other.
func (m meaning) in(operation string) meaning {
	switch {
	case m == missing && operation == "cas":
		return mismatch
	case m == missing:
		return confirmed
	case (m == unknown || m == follower) && operation == "get":
		return notExecuted
	case m == follower:
		return unknown
	}
	return m
}

// contradicts reports whether one reply cannot have both meanings. A follower's refusal may be either unknown or not executed.
func (m meaning) contradicts(other meaning, operation string) bool {
	isCompatible := m == follower && other == notExecuted || m == notExecuted && other == follower
	return m.in(operation) != other.in(operation) && !isCompatible
}

// isRefusal reports whether the node has not served the request.
func (m meaning) isRefusal() bool { return m == notExecuted || m == unknown || m == follower }

func (r *Replies) items(m meaning) []string {
	return map[meaning][]string{
		confirmed: r.Confirmed, missing: r.Missing, mismatch: r.Mismatch, notExecuted: r.NotExecuted, unknown: r.Unknown, follower: r.Follower,
	}[m]
}

// interpreter gives replies their meaning. Each trial has one of its own, to which it adds what it learns.
type interpreter struct {
	store     *System
	items     []item
	valuePath string
	isBase64  bool
	doubts    doubts
}

// newInterpreter leaves out the first malformed item and all after it, and returns its error.
func (s *System) newInterpreter() (*interpreter, error) {
	replies := *cmp.Or(s.Replies, &Replies{})
	if len(replies.Mismatch) == 0 && s.usesETags() {
		replies.Mismatch = []string{"412"}
	}

	in := &interpreter{store: s, valuePath: s.Paths.Value, isBase64: replies.Base64}
	for _, m := range meanings {
		for _, written := range replies.items(m) {
			it, err := parseItem(m, written)
			if errors.Is(err, errNoCode) || err == nil && it.status.isGRPC() != (s.GRPC != nil) {
				err = fmt.Errorf("%q must be a status code, with an optional operation before it and body text after it, such as %s", written,
					s.example(`404 or "put 503 no leader"`, `NOT_FOUND or "put OK WRONG_LEADER"`))
			}
			if err != nil {
				return in, s.wrong(string(m), "%v", err)
			}
			in.items = append(in.items, it)
		}
	}
	return in, nil
}

// interpreter returns the interpreter of the clients.
func (s *System) interpreter() *interpreter {
	s.parsing.Do(func() { s.parsed, s.malformed = s.newInterpreter() })
	return s.parsed
}

// match returns the item that gives a reply its meaning, or the zero item. It returns an error if the reply has two meanings.
func (in *interpreter) match(operation string, got reply) (item, error) {
	var found item
	for _, it := range in.items {
		switch {
		case !it.appliesTo(operation) || !it.matches(got):
		case found.meaning != undeclared && found.meaning.contradicts(it.meaning, operation):
			return item{}, in.twoMeanings(found, it, fmt.Sprintf("this reply to a %s matches both: %s", operation, got))
		case found.meaning == undeclared || it.meaning == missing: // a read of a missing key is a successful read too
			found = it
		}
	}

	if found.meaning == undeclared && got.isSuccess() && got.isEmpty() {
		written := in.store.example("any 2xx with an empty body", "OK with an empty message") + " (the default)"
		return item{meaning: confirmed, written: written, isDefault: true}, nil
	}
	return found, nil
}

// twoMeanings returns the error for two items that match one reply. If possible, it shows how to narrow the wider one.
func (in *interpreter) twoMeanings(wide, narrow item, evidence string) error {
	if narrow.text == "" || wide.text != narrow.text && strings.Contains(wide.text, narrow.text) {
		wide, narrow = narrow, wide
	}

	advice := "add body text or an operation to tell the replies apart"
	if narrow.text != wide.text {
		line := in.store.lineWith(wide.meaning)
		line.Values = append(sets.Except(line.Values, []string{wide.written}), wide.written+" !"+narrow.text)
		advice += ", as in " + line.String()
	}
	other := cmp.Or(in.store.Places[string(narrow.meaning)], in.store.Name())
	if !in.store.declares(narrow) {
		other = "which the store's replies show"
	}

	err := in.store.wrong(string(wide.meaning), "%s contradicts %s (%s), because %s · %s", wide.written, narrow, other, evidence, advice)
	if wide.meaning.isLearnable() && in.store.declares(wide) {
		return outdated{err, wide}
	}
	return outdated{err, narrow}
}

// checkReplies returns an error if an item is malformed, or if every reply that it matches has a second meaning.
func (s *System) checkReplies() error {
	switch {
	case s.Replies == nil && (len(s.Requests) > 0 || s.Paths.Value != ""):
		return fmt.Errorf("%s: Requests and Paths.Value need Replies, with at least the field Missing", s.Name())
	case s.Replies != nil && s.Outcome != nil:
		return fmt.Errorf("%s: set only one of Replies and Outcome", s.Name())
	}

	if err := s.interpreter().checkItems(); err != nil {
		return err
	}
	return s.malformed
}

// checkItems returns an error if every reply that an item matches has a second meaning.
func (in *interpreter) checkItems() error {
	for _, narrow := range in.items {
		example := reply{narrow.status, []byte(strings.TrimPrefix(narrow.text, "="))}
		for _, wide := range in.items {
			contradicts := func(kind linearizability.Kind) bool {
				operation := string(kind)
				return wide.appliesTo(operation) && narrow.appliesTo(operation) && wide.meaning.contradicts(narrow.meaning, operation)
			}
			covers := wide.matches(example) && len(wide.lacks) == 0 && !strings.HasPrefix(wide.text, "=")
			if covers && slices.ContainsFunc(in.store.Kinds(), contradicts) {
				return in.twoMeanings(wide, narrow, "a reply can match both")
			}
		}
	}
	return nil
}

// valueIn returns the value in the reply to a get. It is empty if the reply has none.
func (in *interpreter) valueIn(got reply) (raw, decoded string) {
	raw = strings.TrimRight(string(got.body), "\r\n") // a value may end with a space, which a cas must expect
	if in.valuePath != "" {
		raw, _ = parseDocument(got.body).text(in.valuePath)
	}
	if !in.isBase64 {
		return raw, raw
	}

	bytes, err := base64.StdEncoding.DecodeString(raw)
	if err != nil {
		return raw, "not Base64: " + raw
	}
	return raw, string(bytes)
}

// result returns the result of an operation, and the line of the description that has decided it.
func (in *interpreter) result(op linearizability.Operation, got reply) (_ linearizability.Result, line string) {
	operation := string(op.Kind)
	it, err := in.match(operation, got)
	if err != nil {
		in.doubts.raise(err)
		return attempt.Lost(op.Kind)("%s", got), ""
	}

	isRead := op.Kind == linearizability.Get
	if isRead && (it.meaning == confirmed || it.meaning == undeclared && got.isSuccess()) {
		return in.read(it, got)
	}
	in.noteOutcome(op.Kind, it, got)

	switch it.meaning.in(operation) {
	case confirmed:
		return linearizability.Result{Outcome: linearizability.OK, Swapped: op.Kind == linearizability.CAS}, it.String()
	case mismatch:
		return linearizability.Result{Outcome: linearizability.OK}, it.String()
	case notExecuted:
		return attempt.Failed("%s", got), it.String()
	}
	return attempt.Lost(op.Kind)("%s", got), it.String()
}

// read is result for a get with a 2xx that is neither missing nor a declared refusal.
func (in *interpreter) read(it item, got reply) (_ linearizability.Result, line string) {
	_, value := in.valueIn(got)
	if !in.isRead(it, got, value) {
		return attempt.Failed("%s", got), ""
	}

	line = "get: " + in.store.Requests[linearizability.Get]
	if in.valuePath != "" {
		line = "value: " + in.valuePath
	}
	return linearizability.Result{Outcome: linearizability.OK, Got: &value}, cmp.Or(it.String(), line)
}
