package jepsen

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/linearizability/internal/mapping"
)

// statedOutcome returns what the status, the errors and a field such as "unknown" say.
func (o *operationReader) statedOutcome(r *record) (outcome, error) {
	status := r.cells[statusRole]
	end := o.says(status, r)
	if end == unsaid && status.word != "" {
		return end, status.wordRule("").Ask(advice.Outcomes, "the field %s is %s, which is not known", status.path, short(status.text))
	}

	isConfirmed := end == succeeded || r.cells[okRole].isTrue()
	for _, cause := range r.errors {
		said := o.says(cause, r)
		if said == notFound && isRead(r.f) { // some recorders call the outcome of each error unknown
			return notFound, nil
		}
		if isConfirmed && said == erred {
			o.doubtMessage(cause, r.f)
		}
		end = max(end, said)
	}
	if r.cells[pendingRole].isTrue() {
		return pending, nil
	}
	return end, nil
}

// doubtedMessagesMax limits the doubts about messages, because each costs a check of the whole history.
const doubtedMessagesMax = 8

// doubtMessage notes that a field which the user has declared as the error may also have texts for a success, such as "saved".
func (m *mapper) doubtMessage(c cell, f string) {
	_, isKnown := c.declaredWord(f)
	if c.isDeclared("") && !isKnown && len(m.Doubts) < doubtedMessagesMax {
		m.doubt(c.wordRule(erred.String()), succeeded, mapping.Stricter, "has a text although the operation has succeeded")
	}
}

// outcome returns how the operation of a record has ended, if it has returned. It removes a result that is an outcome.
func (o *operationReader) outcome(r *record) (outcome, error) {
	end, err := o.statedOutcome(r)
	if err != nil {
		return end, err
	}

	f := r.f
	result := r.cells[resultRole]
	ok := r.success()
	switch {
	case result.word == "" || isRead(f) && o.written[result.word]:
	case result.namesOutcome(f):
		end = max(end, o.says(result, r))
		r.cells[resultRole] = cell{}
	case isWrite(f) && end == unsaid && !ok.given() && !result.isZero() && !o.written[result.word] && !result.isDeclared(f):
		return end, result.wordRule("").Ask(advice.Outcomes, "the field %s of a %s is %s, which may be an error", result.path, f, short(result.text))
	}

	isDenied := ok.isFalse() || ok.word == "" && o.confirmed[f] && end == unsaid // omitempty leaves false out
	switch {
	case end == failed && o.showsOtherValue(r):
		return refused, nil
	case end > succeeded:
		return end, nil
	case isRead(f):
		read := o.outcomeOfRead(r, end, isDenied)
		if read == unsaid && o.appends && !o.lists {
			return o.outcomeOfUnclearText(r), nil
		}
		if read != succeeded {
			return read, nil
		}
		return o.outcomeOfResult(r, end == succeeded || ok.isTrue() || r.cells[foundRole].isTrue())
	case f == "cas", r.isConditional() && (isDenied || r.swapped().word != ""):
		return o.outcomeOfSwap(r, end, isDenied)
	case !isDenied && o.isUnswappedPut(r):
		return refused, nil
	case !isDenied:
		return succeeded, nil
	case o.confirmed[f] || o.confirmsWrites:
		o.doubtDenial(r, foundRole, "of a delete may say whether the key existed")
		return erred, nil
	case end == succeeded || r.cells[pendingRole].given() || r.cells[errorRole].given(): // the field is for another function
		return succeeded, nil
	case ok.isDeclared(f):
		return erred, nil
	}
	return end, ok.ask(f, "the field %s is false in each %s, so either all have failed, or it means something else", ok.path, f)
}

// isUnswappedPut reports whether a put has expected another value. In a file that has a cas, its flag is only Go's zero value.
func (h *habits) isUnswappedPut(r *record) bool {
	return isWrite(r.f) && r.cells[swappedRole].isFalse() && !r.cells[expectedRole].isZero() && h.called["cas"] == 0
}

// showsOtherValue reports whether a cas has returned a value of the history that it did not expect.
func (h *habits) showsOtherValue(r *record) bool {
	shown := cmp.Or(r.cells[previousRole], r.cells[currentRole])
	return r.f == "cas" && !shown.isZero() && h.written[shown.word] && shown.word != r.cells[expectedRole].word
}

// doubtDenial notes that a false "ok" may be the answer of a cas or a delete, unless the file also uses it for errors.
func (o *operationReader) doubtDenial(r *record, other role, place string) {
	ok := r.cells[okRole]
	isAnswer := r.f == "delete" && !r.cells[foundRole].given() || other == swappedRole && !r.swapped().given()
	if isAnswer && ok.given() && !ok.isDeclared(r.f) && (!o.deniesWrites || r.isConditional()) {
		o.doubt(ok.rule(r.f), other, mapping.Stricter, place)
	}
}

// success returns the field that says true if the operation has succeeded.
func (r *record) success() cell {
	result := r.cells[resultRole]
	if result.isBoolean() && !isRead(r.f) && r.f != "cas" && !r.cells[okRole].given() {
		return result
	}
	return r.cells[okRole]
}

// outcomeOfRead returns unsaid for a read that has either failed or found nothing.
func (h *habits) outcomeOfRead(r *record, stated outcome, isDenied bool) outcome {
	found := r.cells[foundRole]
	result := r.result()
	lacksOutput := result.given() && result.isNull() && result.inner != nil // other records have a map there
	switch {
	case isDenied && (h.confirmed[r.f] || h.confirmsWrites):
		if found.given() || !result.isZero() {
			return erred
		}
		if stated == succeeded {
			return notFound
		}
		return unsaid
	case found.isFalse():
		return notFound
	case stated == unsaid && !r.cells[okRole].isTrue() && (lacksOutput || isDenied && result.isNull()):
		return unsaid
	}
	return succeeded
}

// outcomeOfUnclearText decides a read of a text that has either failed or found nothing. For other objects, package judge tries both.
func (o *operationReader) outcomeOfUnclearText(r *record) outcome {
	flag := slices.IndexFunc(o.fields, func(f *field) bool { return f.role == okRole })
	if flag >= 0 && !o.fields[flag].isDeclared(r.f) {
		o.doubt(o.fields[flag].rule(r.f), foundRole, mapping.Stricter, "of a read may say whether the key existed")
	}
	return erred
}

// These patterns match a result that no write has written.
var (
	// errorLike: several words, a name such as ECONNREFUSED or ErrWrongLeader, and the usual words of errors.
	errorLike = regexp.MustCompile(`\pL:? \pL|^E[A-Z]{4,}$|(?i:^err|error|exception|fail|refused|denied|unavailable|unreachable|leader|quorum|cancel|closed)`)
	// nothing: a word for an absent key or an empty queue.
	nothing = regexp.MustCompile(`(?i)^[\W_]*(empty|none|null|nil|nothing|undefined|absent|missing|not.?found)[\W_]*$`)
	// placeholder: it may stand for the same.
	placeholder = regexp.MustCompile(`^(0|-\d+|[^\pL\d]+|[<(_].*[>)_]|[A-Z_/]{3,}|(?i:.*empty.*))$`)
)

// outcomeOfResult examines a result of a read that no write has written, because it may tell how the read has ended.
func (o *operationReader) outcomeOfResult(r *record, isConfirmed bool) (outcome, error) {
	result := r.result()
	if result.word == "" {
		return succeeded, nil
	}
	_, isDeclared := result.declaredWord(r.f)
	if isDeclared {
		return max(succeeded, o.says(result, r)), nil
	}
	if strings.ContainsAny(result.text[:1], "[({#") || o.hasWritten(result.word) {
		return succeeded, nil
	}

	value := r.cells[valueRole]
	isBesideValue := !value.isZero() && value.in == topLevel && o.hasWritten(value.word)
	isFlag := result.isBoolean() && !o.written["true"] && !o.written["false"]
	mayBeError := outcomeIn(result) != unsaid || unanswered.MatchString(result.word) || errorLike.MatchString(result.word)
	canBeAbsent := o.writes || r.f == "dequeue"
	switch {
	case (isBesideValue || isFlag) && !result.isDeclared(""):
		return unsaid, result.ask("", "the field %s of a read is %s, which no write has written, and may be its outcome", result.path, short(result.text))
	case canBeAbsent && nothing.MatchString(result.word):
		o.noteWord(result.wordRule(notFound.String()))
		return notFound, nil
	case mayBeError && !isConfirmed:
		return unsaid, result.wordRule("").Ask(advice.Outcomes,
			"the field %s of a read is %s, which no write has written, and may be an error", result.path, short(result.text))
	case canBeAbsent && placeholder.MatchString(result.word) && !o.doubtsPlaceholder():
		usual := result.wordRule(unsaid.String())
		usual.Function = r.f // in the reply of a write, it may be Go's zero value
		o.doubt(usual, notFound, mapping.Excuse, "has a result that no write has written, and that may stand for nothing")
	}
	return succeeded, nil
}

// doubtsPlaceholder reports whether a result is already in doubt. A program has only one word for nothing.
func (m *mapper) doubtsPlaceholder() bool {
	return slices.ContainsFunc(m.Doubts, func(d mapping.Doubt) bool { return d.Usual[0].Word != "" && d.Effect == mapping.Excuse })
}

func (o *operationReader) outcomeOfSwap(r *record, stated outcome, isDenied bool) (outcome, error) {
	ok := r.cells[okRole]
	swapped := r.swapped()
	previous := r.cells[previousRole]
	switch {
	case isDenied && stated == unsaid && (o.confirmsWrites || swapped.given()): // the field also tells of errors
		o.doubtDenial(r, swappedRole, "may say whether the key was as a write expected")
		return erred, nil
	case isDenied || swapped.isFalse() || o.confirmsSwaps && !swapped.isTrue():
		return refused, nil
	case stated == succeeded || ok.isTrue() || swapped.isTrue():
		return succeeded, nil
	case !previous.given():
		return unsaid, mapping.Lacks(swappedRole, "the cas does not say whether it has swapped")
	case previous.word != r.cells[expectedRole].word:
		return refused, nil
	}
	return succeeded, nil
}

func (r *record) swapped() cell {
	if r.cells[resultRole].isBoolean() {
		return r.cells[resultRole]
	}
	return r.cells[swappedRole]
}
