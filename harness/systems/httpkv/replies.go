package httpkv

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"raftlab/harness/attempt"
	"raftlab/internal/text/mask"
	"raftlab/linearizability"
)

// Replies says what the replies of a store mean. After any other reply to a write, the outcome is unknown.
//
// Each item is a status code, and perhaps a text that the body must contain, such as "404" or "503 no leader". If several items match a
// reply, the one with the longest text counts.
type Replies struct {
	// Confirmed means that the write is committed. The default is 200, 201 and 204, unless the body is JSON that reports an error. If two
	// replies to one function match only by their status, and differ in their words, Validate demands items with a text.
	Confirmed []string
	// Missing means that the key does not exist. It is required. "200" alone means such a reply to a get that has nothing but
	// empty fields, the key and "ok". A reply with a value at Paths.Value is not missing, unless this value contains the text.
	Missing []string
	// Mismatch means that a cas has found another value. The default for IfMatch is 412.
	Mismatch []string
	// NotExecuted means that the request has had no effect, and never will. A write follows only a redirect that is listed here.
	NotExecuted []string
}

// meaning is a field of Replies, with the name that it has in errors.
type meaning string

const (
	undeclared  meaning = ""
	confirmed   meaning = "confirmed"
	missing     meaning = "missing"
	mismatch    meaning = "mismatch"
	notExecuted meaning = "not-executed"
)

func (r *Replies) items(m meaning) []string {
	switch {
	case m == confirmed && len(r.Confirmed) == 0:
		return []string{"200", "201", "204"}
	case m == confirmed:
		return r.Confirmed
	case m == missing:
		return r.Missing
	case m == mismatch && len(r.Mismatch) == 0:
		return []string{"412"}
	case m == mismatch:
		return r.Mismatch
	}
	return r.NotExecuted
}

var replyItem = regexp.MustCompile(`^[2-5]\d\d( .+)?$`)

// reply is the answer of a node.
type reply struct {
	status int
	body   []byte
}

// shownMax is the length of a reply in an error.
const shownMax = 300

func (r reply) String() string {
	return strings.TrimSpace(fmt.Sprintf("status %d %.*s", r.status, shownMax, mask.Text(string(bytes.TrimSpace(r.body)))))
}

func (r reply) isSuccess() bool { return r.status < 300 && r.status != http.StatusAccepted }

func (r reply) isRedirect() bool { return r.status >= 300 && r.status < 400 }

// contains takes a number at either end of the text as a whole: "0" is not in "10", nor is "-1" in the value "c3-1".
func (r reply) contains(text string) bool {
	isDigit := func(b byte) bool { return '0' <= b && b <= '9' }
	unsigned := strings.TrimPrefix(text, "-")
	beginsWithNumber := unsigned != "" && isDigit(unsigned[0])
	endsWithNumber := text != "" && isDigit(text[len(text)-1])

	for from := 0; ; {
		i := bytes.Index(r.body[from:], []byte(text))
		if i < 0 {
			return false
		}

		start, end := from+i, from+i+len(text)
		beginsEarlier := beginsWithNumber && start > 0 && isPartOfValue(r.body[start-1])
		goesOn := endsWithNumber && end < len(r.body) && isDigit(r.body[end])
		if !beginsEarlier && !goesOn {
			return true
		}
		from = start + 1
	}
}

func isPartOfValue(b byte) bool {
	return b == '-' || unicode.IsDigit(rune(b)) || unicode.IsLetter(rune(b))
}

// match returns that of the candidates which has the most exact item for the reply, and the text of this item. Among equals, the first wins.
func (r *Replies) match(got reply, candidates ...meaning) (best meaning, bestText string) {
	status := strconv.Itoa(got.status)
	for _, m := range candidates {
		for _, item := range r.items(m) {
			code, text, _ := strings.Cut(item, " ")
			isBetter := best == undeclared || len(text) > len(bestText)
			if code == status && isBetter && got.contains(text) {
				best = m
				bestText = text
			}
		}
	}

	if best != notExecuted && bestText == "" && got.isSuccess() && got.reportsError() {
		return undeclared, ""
	}
	return best, bestText
}

// read returns the result of a get.
func (s *System) read(key string, sent moment, got reply) linearizability.Result {
	m, text := s.Replies.match(got, notExecuted, missing)
	if got.isSuccess() && m != notExecuted {
		value := s.text(got.body)
		saysMissing := text != "" && strings.Contains(value, text)
		if strings.TrimSpace(value) != "" && !saysMissing && !got.reportsError() {
			s.seen.noteWorking(linearizability.Get)
			s.wordings.noteValue(value, got)
			s.numbers.noteRead(key, value, sent)
			return linearizability.Result{Outcome: linearizability.OK, Got: &value}
		}
		if text == "" && !got.isBlank() { // a refusal has no value either
			m = undeclared
		}
	}

	// With a wrong route or a wrong path, each key would seem to be lost.
	if m == missing && !s.seen.isUnreadYet(key) {
		s.seen.noteMissing()
		s.numbers.noteRead(key, "", sent)
		return linearizability.Result{Outcome: linearizability.OK}
	}

	mayLackKey := got.isSuccess() && !got.reportsError() || got.status == http.StatusNotFound
	if m == missing || m == undeclared && mayLackKey {
		s.seen.noteUnreadable(key, got)
	}
	return attempt.Failed("%s", got)
}

// written returns the result of a put, a delete or a cas.
func (s *System) written(op linearizability.Operation, sent moment, got reply) linearizability.Result {
	candidates := []meaning{notExecuted, confirmed}
	switch op.Kind {
	case linearizability.Delete:
		candidates = append(candidates, missing)
	case linearizability.CAS:
		candidates = append(candidates, mismatch, missing)
	}

	m, text := s.Replies.match(got, candidates...)
	if m == missing && text == "" && got.isSuccess() { // no reply to a write has a value
		m = undeclared
	}

	switch {
	case m == confirmed:
		s.seen.noteWrite(op)
		if text == "" {
			s.wordings.noteConfirmation(op, got)
			s.numbers.noteWrite(op, sent, got)
		} else if op.Kind == linearizability.CAS && op.Once == "" {
			s.numbers.noteRead(op.Key, op.Expect, sent)
		}
		return linearizability.Result{Outcome: linearizability.OK, Swapped: op.Kind == linearizability.CAS}
	case m == mismatch:
		return linearizability.Result{Outcome: linearizability.OK}
	case m == missing && s.seen.hasWorked(op.Kind): // until then, a 404 may mean that the route does not exist
		return linearizability.Result{Outcome: linearizability.OK}
	case m == notExecuted:
		return attempt.Failed("%s", got)
	}
	return attempt.Unknown("%s", got)
}

// checkReplies returns an error if an item has a wrong form, or has two meanings that contradict each other.
func (s *System) checkReplies() error {
	r := s.Replies
	if r == nil && (len(s.Requests) > 0 || s.Paths.Value != "") {
		return fmt.Errorf("%s: Requests and Paths.Value need Replies, with at least the field Missing", s.Name())
	}
	if r == nil {
		return nil
	}
	if s.Outcome != nil {
		return fmt.Errorf("%s: set only one of Replies and Outcome", s.Name())
	}

	for _, m := range []meaning{confirmed, missing, mismatch, notExecuted} {
		for _, item := range r.items(m) {
			code, _, _ := strings.Cut(item, " ")
			switch {
			case !replyItem.MatchString(item):
				return s.wrong(string(m), "%q must be a status code, and perhaps a text in the body, such as 404 or \"503 no leader\"", item)
			case m == confirmed && code >= "300":
				return s.wrong(string(m), "%s cannot confirm a write", item)
			case m != confirmed && m != missing && slices.Contains(r.items(confirmed), item):
				return s.wrong(string(m), "%s also confirms a write; add a text of the body that tells the replies apart", item)
			case m == notExecuted && (slices.Contains(r.Missing, item) || slices.Contains(r.Mismatch, item)):
				return s.wrong(string(m), "%s is also in missing or mismatch; add a text of the body that tells the replies apart", item)
			}
		}
	}

	cas := s.Requests[linearizability.CAS]
	if cas != "" && cas != IfMatch && len(r.Mismatch) == 0 {
		return s.wrong("cas", "it needs the field mismatch, with the reply if the key has another value, such as 409")
	}
	if len(r.Missing) == 0 {
		return s.wrong("get", "it needs the field missing, with the reply if the key does not exist, such as 404")
	}
	return nil
}
