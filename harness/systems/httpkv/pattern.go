package httpkv

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file derives a pattern, which is an item without its operation, from observed replies.
//
// A pattern that is too narrow leads to a question, while one that is too wide leads to a wrong verdict. A trial sees no timeout and no
// deposed leader, so separating the observed replies is not enough: a pattern also keeps each place in which an unseen refusal could differ.

var (
	// token matches a word, a number, an address, a timestamp or a wildcard.
	token    = regexp.MustCompile(`[\w*-]+(?:[.:/+][\w*-]+)*=*`)
	digit    = regexp.MustCompile(`\d`)
	integer  = regexp.MustCompile(`^\d+$`)
	nodeName = regexp.MustCompile(`(?i)^(n|s|node|server|member|peer)[-_]?\d+$`)
	// withoutLiteral matches all that a pattern has besides its constant values.
	withoutLiteral = regexp.MustCompile(`^\w+|"[^"]*"\s*:|null|[\s"*=,{}\[\]]`)
)

// examples are the replies from which a pattern is derived.
type examples struct {
	same  []reply // of one situation, from several requests and nodes; each is like the first
	other []reply // with another meaning
	nodes []string

	// hasAllFields means that a reply shows each field of its schema, so that no refusal can have a further one.
	hasAllFields bool
	zeroEnums    []string // fields such as "err":"OK", which look set although they have their default
}

// shortestPattern returns the shortest safe pattern for the same replies, among those that match the fewest of the others. It is empty
// if the replies are too long.
func (e examples) shortestPattern(m meaning) (best string) {
	var confused []reply
	for _, pattern := range e.candidates(m) {
		it, err := parseItem(m, pattern)
		if err != nil || len(pattern) > shownMax || len(sets.Filter(e.same, it.matches)) < len(e.same) {
			continue
		}

		if matched := sets.Filter(e.other, it.matches); best == "" || len(matched) < len(confused) {
			best = pattern
			confused = matched
		}
	}

	// A lagging follower misses a key too, and an exception for its reply would hide the stale read.
	if best == "" || m == missing {
		return best
	}
	return excluding(best, confused, e.same)
}

// candidates returns patterns from the shortest to the longest.
func (e examples) candidates(m meaning) (patterns []string) {
	status := e.same[0].status
	whole := e.common(noField)
	withHints := e.common(isUnsetHint)
	addPart := func(text string, needs func(field) bool) {
		patterns = append(patterns, strings.TrimSpace(fmt.Sprint(status, " ", escaped(span(text, needs)))))
	}

	// Once the store has said what it means, an empty text or list adds nothing, except for the one that would have the error.
	states := func(f field) bool { return f.states(m) && !slices.Contains(e.zeroEnums, f.text) }
	isStated := strings.HasPrefix(whole, "{") && slices.ContainsFunc(fieldsIn(whole), states)
	if isStated {
		addPart(whole, func(f field) bool {
			isEmpty := f.isUnset() && !f.isBool() && !f.isNumber()
			return f.mayTell() && (!isEmpty || f.isNamed(codeName))
		})
	}
	if isStated || e.hasAllFields {
		addPart(whole, field.mayTell)
		addPart(withHints, func(f field) bool { return f.mayTell() || f.isUnset() || isUnsetHint(f) })
	}

	// Otherwise a refusal may add a field, which only the braces of the whole reply rule out.
	return append(patterns, patternOf(status, whole), patternOf(status, withHints))
}

// common returns the text of the same replies, with a wildcard for their data.
func (e examples) common(keeps func(field) bool) string {
	text := withoutData(e.same[0].text(), keeps)
	for _, r := range e.same {
		text, _ = merge(text, withoutData(r.text(), keeps))
	}

	return token.ReplaceAllStringFunc(text, func(found string) string {
		if isIdentifier(found, e.nodes) {
			return "*"
		}
		return found
	})
}

// merge puts a wildcard where two texts differ in their data. If they differ in more than that, it returns the first one unchanged.
func merge(text, other string) (_ string, isAlike bool) {
	if token.ReplaceAllString(text, "x") != token.ReplaceAllString(other, "x") {
		return text, false
	}

	isAlike = true
	others := token.FindAllString(other, -1)
	merged := token.ReplaceAllStringFunc(text, func(found string) string {
		second := others[0]
		others = others[1:]
		if found == second {
			return found
		}
		isAlike = isAlike && strings.ContainsAny(found+second, "0123456789*")
		return "*"
	})
	if !isAlike {
		return text, false
	}
	return merged, true
}

// isLike reports whether two replies differ only in their data. A code is no data.
func (r reply) isLike(other reply) bool {
	codes := func(text string) []string {
		isCode := func(f field) bool { return f.isNumber() && f.isNamed(codeName) }
		return sets.Map(sets.Filter(fieldsIn(text), isCode), func(f field) string { return f.text })
	}

	_, isAlike := merge(withoutData(r.text(), noField), withoutData(other.text(), noField))
	return r.status == other.status && isAlike && slices.Equal(codes(r.text()), codes(other.text()))
}

// span returns the shortest part of a JSON text that has all needed fields.
func span(text string, needs func(field) bool) string {
	needed := sets.Filter(fieldsIn(text), needs)
	if len(needed) == 0 {
		return ""
	}

	last := needed[len(needed)-1]
	return text[needed[0].start : last.start+len(last.text)]
}

// excluding adds exceptions to a pattern: the fields that are unset in the unwanted replies, but not in the wanted ones.
func excluding(pattern string, unwanted, wanted []reply) string {
	for _, r := range unwanted {
		for _, f := range fieldsIn(r.text()) {
			isWanted := slices.ContainsFunc(wanted, func(w reply) bool { return strings.Contains(w.text(), f.text) })
			isEmpty := f.isUnset() && !f.isNamed(identityName) || isUnsetHint(f) || f.unquoted() == "-1"
			if isEmpty && !isWanted && !strings.Contains(pattern, " !"+f.text) {
				pattern += " !" + f.text
			}
		}
	}
	return pattern
}

// withoutFailedIndex adds exceptions to a pattern that has no constant. A store that replies with nothing but a growing number may put
// 0 or -1 there if the write has failed.
func (e examples) withoutFailedIndex(pattern string) string {
	first := parseDocument(e.same[0].body)
	last := parseDocument(e.same[len(e.same)-1].body)
	for _, f := range fieldsIn(e.same[0].text()) {
		before, _ := first.number(f.name)
		after, _ := last.number(f.name)
		if 0 < before && before < after && !f.isNamed(identityName) {
			label := strings.TrimSuffix(f.text, f.value)
			zero := strings.Replace(f.value, f.unquoted(), "0", 1)
			negative := strings.Replace(f.value, f.unquoted(), "-1", 1)
			return strings.Replace(pattern, " !"+label+zero, "", 1) + " !" + label + zero + " !" + label + negative
		}
	}
	return pattern
}

// text returns the body in one line. The stars that hide a secret match it as a wildcard.
func (r reply) text() string { return strings.Join(strings.Fields(mask.Text(string(r.body))), " ") }

// shape returns the reply without its data, which is the value and each token with a digit other than 0 and -1.
func (r reply) shape(value string) string {
	body := bytes.Replace(r.body, []byte(value), nil, 1)
	shape := token.ReplaceAllStringFunc(string(bytes.TrimSpace(body)), func(found string) string {
		if !digit.MatchString(found) || found == "0" || found == "-1" {
			return found
		}
		return "0x" // no other token of a shape has a digit and a letter
	})
	return fmt.Sprint(r.status, " ", shape)
}

// loosePattern is the pattern of a single whole reply. It takes each token with a digit for data, except for the numbers in a JSON object
// that has no other constant.
func (r reply) loosePattern(nodes []string) string {
	isLeftOut := func(f field) bool { return r.status.isGRPC() && isUnsetHint(f) }
	text := withoutData(r.text(), isLeftOut)
	text = strings.ToValidUTF8(text[:min(len(text), shownMax)], "")
	widen := func(numbers bool) string {
		return patternOf(r.status, token.ReplaceAllStringFunc(text, func(found string) string {
			isCode := found == "0" || found == "-1" || integer.MatchString(found) && !numbers
			if digit.MatchString(found) && !isCode || isIdentifier(found, nodes) {
				return "*"
			}
			return found
		}))
	}

	if wide := widen(true); hasLiteral(wide) {
		return wide
	}
	return widen(false)
}

var constantField = regexp.MustCompile(`"(\w+)": ?(true|"[A-Za-z_ ]+")`)

// taskPattern is loosePattern for the reply to a task, which often lists the members. It keeps only a top-level field that is true, or a word.
func (r reply) taskPattern(nodes []string) string {
	d := parseDocument(r.body)
	for _, field := range constantField.FindAllStringSubmatch(r.text(), -1) {
		if value, _ := d.text(field[1]); value == strings.Trim(field[2], `"`) {
			return fmt.Sprintf("%v %s", r.status, field[0])
		}
	}
	return r.loosePattern(nodes)
}

// codeDigitsMax is more than the digits of an error code, and less than those of a generated ID or a timestamp.
const codeDigitsMax = 7

// isIdentifier reports whether a token is the name or the address of a node, or a generated ID.
func isIdentifier(found string, nodes []string) bool {
	digits := len(digit.FindAllString(found, -1))
	isAddress := digits > 0 && strings.ContainsAny(found, ".:/")
	return slices.Contains(nodes, found) || nodeName.MatchString(found) || isAddress || digits > codeDigitsMax
}

// patternOf returns the pattern for a whole body.
func patternOf(status code, text string) string {
	if !strings.HasPrefix(text, "{") || text == status.emptyBody() { // "stored" is a part of "not stored"
		text = "=" + text
	}
	return fmt.Sprintf("%v %s", status, escaped(text))
}

// escaped keeps an exclamation mark from beginning an exception.
func escaped(text string) string { return strings.ReplaceAll(text, " !", " *") }

// hasLiteral reports whether a pattern has a constant besides the names of its fields, so that a refusal can differ from it.
func hasLiteral(pattern string) bool { return withoutLiteral.ReplaceAllString(pattern, "") != "" }
