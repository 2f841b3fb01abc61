package httpkv

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"raftlab/internal/text/mask"
)

// This file matches a reply against an item of Replies, such as `delete 200 "ok":true`.

// reply is the answer of a node.
type reply struct {
	status code
	body   []byte
}

// shownMax is the length at which a request or a body is cut off in an error, and in the history.
const shownMax = 300

func shown(text string) string {
	text = mask.Text(strings.TrimSpace(text))
	if len(text) > shownMax {
		text = text[:shownMax] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

func (r reply) String() string {
	return shown(fmt.Sprintf("status %v %s", r.status, bytes.TrimSpace(r.body)))
}

// isSuccess excludes 202 Accepted, which says that the request is not complete (RFC 9110, section 15.3.3).
func (r reply) isSuccess() bool { return r.status.isPositive() && r.status != http.StatusAccepted }

func (r reply) isEmpty() bool { return string(bytes.TrimSpace(r.body)) == r.status.emptyBody() }

// item is a parsed item of Replies. It matches a reply with its status whose body has `has`, and none of `lacks`.
type item struct {
	meaning   meaning
	written   string // as in the description
	operation string // such as put or add; empty for all
	status    code
	text      string         // of `has`
	has       *regexp.Regexp // nil for a bare status
	lacks     []*regexp.Regexp
	isDefault bool // it stands for an empty success, which needs no item
}

var itemForm = regexp.MustCompile(`(?s)^(?:(get|put|delete|cas|add|remove|member|learner|transfer) )?(\w+)( .+)?$`)

var errNoCode = errors.New("the item has no status code")

func parseItem(m meaning, written string) (item, error) {
	parts := itemForm.FindStringSubmatch(written)
	if parts == nil {
		return item{}, errNoCode
	}
	status, isValid := parseCode(parts[2])
	if !isValid {
		return item{}, errNoCode
	}

	it := item{meaning: m, written: written, operation: parts[1], status: status}
	texts := strings.Split(parts[3], " !")
	it.text = strings.TrimSpace(texts[0])
	if m == missing && it.status.isPositive() && parts[3] == "" { // it would match every value otherwise
		it.text = "=" + it.status.emptyBody()
	}
	if it.text != "" {
		it.has = compileText(it.text)
	}
	for _, text := range texts[1:] {
		it.lacks = append(it.lacks, compileText(text))
	}

	if m == confirmed && !it.status.isPositive() {
		return item{}, fmt.Errorf("%v cannot confirm a write", it.status)
	}
	return it, nil
}

var (
	beginsWithNumber = regexp.MustCompile(`^-?\d`)
	endsWithNumber   = regexp.MustCompile(`\d$`)
	spaces           = regexp.MustCompile(`\s+`)
)

// compileText returns the expression for a text of an item. A number at either end matches only as a whole: "0" is not in "10", and "-1" is
// not in the value "c3-1".
func compileText(text string) *regexp.Regexp {
	text, isWhole := strings.CutPrefix(strings.ToValidUTF8(text, "?"), "=")

	var expression string
	quotes := 0
	for i, literal := range strings.Split(text, "*") {
		if i > 0 && quotes%2 == 1 {
			expression += `(?:[^"\\]|\\.)*` // the rest of a JSON string
		} else if i > 0 {
			expression += `[^\s",{}\[\]]*` // a word or a number
		}
		expression += spaces.ReplaceAllString(regexp.QuoteMeta(literal), `\s+`)
		quotes += strings.Count(literal, `"`) - strings.Count(literal, `\"`)
	}

	if isWhole {
		return regexp.MustCompile(`^\s*` + expression + `\s*$`)
	}
	if beginsWithNumber.MatchString(text) {
		expression = `(?:^|[^\w.-])` + expression
	}
	if endsWithNumber.MatchString(text) {
		expression += `(?:\D|$)`
	}
	return regexp.MustCompile(expression)
}

// appliesTo reports whether the item can give a reply to this operation its meaning.
func (it item) appliesTo(operation string) bool {
	switch {
	case it.operation != "" && it.operation != operation:
		return false
	case it.meaning == mismatch:
		return operation == "cas"
	case it.meaning == missing && it.operation == "" && it.status.isPositive(): // any reply to a write may lack a value
		return operation == "get"
	case it.meaning == missing:
		return operation == "get" || operation == "delete" || operation == "cas"
	}
	return true
}

func (it item) matches(got reply) bool {
	if got.status != it.status || it.has != nil && !it.has.Match(got.body) {
		return false
	}
	for _, text := range it.lacks {
		if text.Match(got.body) {
			return false
		}
	}
	return true
}

func (it item) is(other item) bool { return it.meaning == other.meaning && it.written == other.written }

// String returns the line of the description, with only this item.
func (it item) String() string {
	if it.meaning == undeclared {
		return ""
	}
	return fmt.Sprintf("%s: %s", it.meaning, it.written)
}
