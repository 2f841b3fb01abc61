package jepsen

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// outcome is what a record says about the end of its operation. If its fields differ, the larger one counts.
type outcome int

const (
	unsaid outcome = iota
	succeeded
	erred    // an error does not prove that a write had no effect
	failed   // the operation had no effect
	notFound // the key was absent
	refused  // a cas has found another value
	pending  // the client has stopped waiting
)

var outcomes = func() map[string]outcome {
	all := map[string]outcome{}
	for o, words := range [...]string{
		succeeded: "ok success succeeded done completed committed value found 200 201 204",
		erred:     "err error unavailable 500 502 503",
		failed:    "fail failed failure rejected aborted",
		notFound:  "notfound keynotfound nokey errnokey errnotfound absent missing nil 404",
		refused:   "mismatch casfailed 412",
		pending:   "info unknown timeout timedout errtimeout contextdeadlineexceeded indeterminate ambiguous pending maybe errmaybe 504",
	} {
		for word := range strings.FieldsSeq(words) {
			all[word] = outcome(o)
		}
	}
	return all
}()

func outcomeOf(word string) outcome { return outcomes[plainName(word)] }

// outcomeIn returns the outcome that a field for results has in the place of a value, such as "ok" or "error: no leader".
func outcomeIn(result cell) outcome {
	if whole(result.word) {
		return unsaid
	}
	first, _, _ := strings.Cut(result.word, " ")
	if outcomeOf(strings.TrimSuffix(first, ":")) == erred {
		return erred
	}
	return outcomeOf(result.word)
}

// unanswered matches the errors after which a request may still have arrived.
var unanswered = regexp.MustCompile(`(?i)timeout|timed out|deadline|\bEOF\b|conn(ection)? ?reset|context canceled`)

// statedOutcome returns what the status, the error and a field such as "unknown" say.
func (r *record) statedOutcome() (outcome, error) {
	status := r.cells[statusRole]
	o := outcomeOf(status.word)
	switch {
	case status.text == "true":
		o = succeeded
	case status.text == "false":
		o = erred
	case o == unsaid && status.word != "":
		return o, fmt.Errorf("the field %s is %s, but must be ok, fail (no effect) or unknown", status.name, short(status.text))
	}

	cause := r.cells[errorRole]
	switch said := outcomeOf(cause.word); {
	case cause.isZero() || cause.word == "<nil>" || cause.word == "nil":
	case said == unsaid && unanswered.MatchString(cause.word): // some recorders call each error a failure
		o = pending
	case said == unsaid || said == failed:
		o = max(o, erred)
	default:
		o = max(o, said)
	}

	if r.cells[pendingRole].isTrue() {
		return pending, nil
	}
	return o, nil
}

// outcome returns how the operation of a record has ended, if it has returned. It removes a result that is an outcome.
func (h *habits) outcome(r *record, f string) (outcome, error) {
	o, err := r.statedOutcome()
	if err != nil {
		return o, err
	}

	result := r.cells[resultRole]
	said := outcomeIn(result)
	ok := r.success(f)
	switch {
	case h.written[result.word] && (isRead(f) || said == unsaid): // a write may return its own value, or the previous one
	case said != unsaid:
		o = max(o, said)
		r.cells[resultRole] = cell{}
	case isWrite(f) && o == unsaid && !ok.given() && !result.isZero():
		return o, fmt.Errorf("the field %s of a %s is %s, which may be an error; add a status", result.name, f, short(result.text))
	}

	isDenied := ok.isFalse() || ok.word == "" && h.confirmed[f] && o == unsaid // omitempty leaves false out
	switch {
	case o > succeeded:
		return o, nil
	case isRead(f):
		end := h.outcomeOfRead(r, f, o, isDenied)
		if end != succeeded {
			return end, nil
		}
		return end, h.checkResult(r, o == succeeded || ok.isTrue() || r.cells[foundRole].isTrue())
	case f == "cas":
		return h.outcomeOfSwap(r, o, isDenied)
	case !isDenied:
		return succeeded, nil
	case h.confirmed[f] || h.confirmsWrites:
		return erred, nil
	case o == succeeded || r.cells[pendingRole].given() || r.cells[errorRole].given(): // the field is for another function
		return succeeded, nil
	}
	return o, fmt.Errorf("the field %s is false in each %s, so either all have failed, or it means something else; add a status", ok.name, f)
}

// success returns the field that says true if the operation has succeeded.
func (r *record) success(f string) cell {
	if result := r.cells[resultRole]; result.isBoolean() && !isRead(f) && f != "cas" && !r.cells[okRole].given() {
		return result
	}
	return r.cells[okRole]
}

// outcomeOfRead returns unsaid for a read that has either failed or found nothing.
func (h *habits) outcomeOfRead(r *record, f string, stated outcome, isDenied bool) outcome {
	found := r.cells[foundRole]
	result := r.result()
	switch {
	case isDenied && (h.confirmed[f] || h.confirmsWrites):
		if found.given() || !result.isZero() {
			return erred
		}
		if stated == succeeded {
			return notFound
		}
		return unsaid
	case found.isFalse():
		return notFound
	case stated == unsaid && !r.cells[okRole].isTrue() && result.isNull() && (!result.given() || result.in == topLevel):
		return unsaid
	}
	return succeeded
}

// errorLike matches several words, a name such as ECONNREFUSED or ErrWrongLeader, and the usual words of errors.
var errorLike = regexp.MustCompile(`\pL:? \pL|^E[A-Z]{4,}$|(?i:^err|error|exception|fail|refused|denied|unavailable|unreachable|leader|quorum|cancel|closed)`)

// checkResult refuses a result of a read that nobody has written, and that may tell how the read has ended.
func (h *habits) checkResult(r *record, isConfirmed bool) error {
	result := r.result()
	if result.word == "" || strings.ContainsAny(result.text[:1], "[({#") || h.hasWritten(result.word) {
		return nil
	}

	value := r.cells[valueRole]
	isBesideValue := !value.isZero() && value.in == topLevel && h.hasWritten(value.word)
	isFlag := result.isBoolean() && !h.written["true"] && !h.written["false"]
	mayBeError := outcomeIn(result) != unsaid || unanswered.MatchString(result.word) || errorLike.MatchString(result.word)
	switch {
	case isBesideValue || isFlag:
		return fmt.Errorf("the field %s of a read is %s, which no write has written, and may be its outcome; if it is, call it status, "+
			"and keep only one field for the value", result.name, short(result.text))
	case mayBeError && !isConfirmed:
		return fmt.Errorf("the field %s of a read is %s, which no write has written, and may be an error; add a status", result.name, short(result.text))
	}
	return nil
}

// hasWritten reports whether a value is that of a write or, with appends, begins with one.
func (h *habits) hasWritten(value string) bool {
	for end := 1; h.appends && end < len(value); end++ {
		if h.written[value[:end]] {
			return true
		}
	}
	return h.written[value]
}

func (h *habits) outcomeOfSwap(r *record, stated outcome, isDenied bool) (outcome, error) {
	ok := r.cells[okRole]
	swapped := r.swapped()
	switch {
	case isDenied && stated == unsaid && (h.confirmsWrites || swapped.given()): // the field also tells of errors
		return erred, nil
	case isDenied || swapped.isFalse() || h.confirmsSwaps && !swapped.isTrue():
		return refused, nil
	case stated == succeeded || ok.isTrue() || swapped.isTrue():
		return succeeded, nil
	}
	return unsaid, errors.New("the cas does not say whether it has swapped; add the field swapped")
}

func (r *record) swapped() cell {
	if r.cells[resultRole].isBoolean() {
		return r.cells[resultRole]
	}
	return r.cells[swappedRole]
}
