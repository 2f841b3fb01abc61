package httpkv

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/refusal"
)

// This file tells the fields of a reply that may say what it means from those that only carry data, such as an ID or a revision.

// field is a member of a JSON object, at any depth, whose value has no members of its own. The value may have wildcards.
type field struct {
	name, value string
	text        string // the name and the value, as in "ok":true
	start       int    // of the text in the reply
}

var (
	fieldForm = regexp.MustCompile(`"([\w.-]+)"\s*:\s*("(?:[^"\\]|\\.)*"|\[[^\[\]{}]*\]|\{\s*\}|[^\s,"{}\[\]]+)`)
	number    = regexp.MustCompile(`^-?\d[\d.]*$`)
	wordBreak = regexp.MustCompile(`([a-z\d])([A-Z])|[.-]`)
)

func fieldsIn(text string) (fields []field) {
	for _, at := range fieldForm.FindAllStringSubmatchIndex(text, -1) {
		fields = append(fields, field{name: text[at[2]:at[3]], value: text[at[4]:at[5]], text: text[at[0]:at[1]], start: at[0]})
	}
	return fields
}

// These match names in the form of snakeCase.
var (
	codeName = regexp.MustCompile(`(^|_)(ok|success|state|code|rc|errors|reason|found|exists|outcome|fail(ed|ure)?|` +
		`(status|result|ret|return|err|error)(code|no|num|val)?)(_|$)`)
	leaderName   = regexp.MustCompile(`(^|_)leader`)
	identityName = regexp.MustCompile(`(^|_)(id|uuid|node|member|server|host|addr|address|by|shard|term|epoch)$`)
	positionName = regexp.MustCompile(`(^|_)(index|idx|commit|revision|rev|version|seq|offset|time|timestamp|ts|at)$`)
	// extraName matches what a store returns only on request, or for a range of keys.
	extraName = regexp.MustCompile(`^(prev|previous|old)(_|$)|^(has_)?more$`)
)

func snakeCase(name string) string {
	return strings.ToLower(wordBreak.ReplaceAllString(name, "${1}_$2"))
}

func (f field) isNamed(name *regexp.Regexp) bool { return name.MatchString(snakeCase(f.name)) }

func (f field) unquoted() string { return strings.Trim(f.value, `"`) }

// isNumber includes numbers in quotes, as protobuf's JSON writes those of 64 bits.
func (f field) isNumber() bool { return number.MatchString(f.unquoted()) }

func (f field) isBool() bool { return f.value == "true" || f.value == "false" }

func (f field) isUnset() bool {
	return slices.Contains([]string{"", "0", "false", "null", "[]"}, f.unquoted())
}

// isData reports whether a field has an ID, a term or a position. Such a value changes with the node, or after a failover, although it may be
// constant during a trial.
func (f field) isData() bool {
	isScalar := !f.isBool() && f.value != "null" && !strings.ContainsAny(f.value[:1], "[{")
	isFlag := f.isNamed(codeName) || strings.HasPrefix(snakeCase(f.name), "is_") || refusal.ByFollower(f.name)
	if !isScalar || isFlag || f.unquoted() == "" {
		return false
	}

	// A node may have the ID 0, but the position 0 says that there is none.
	hasPosition := f.isNamed(positionName) && digit.MatchString(f.value) && !f.isUnset() && f.unquoted() != "-1"
	return f.isNamed(identityName) || f.isNamed(leaderName) || hasPosition
}

// mayTell reports whether another value in this field of a pattern could give a reply another meaning. That holds for each value that has
// stayed constant, since a pattern has a wildcard for one that has varied, and for an ID, a term or a position.
func (f field) mayTell() bool { return f.unquoted() != "*" && !f.isNamed(extraName) }

// isCodeOrCount reports whether only more replies can show if a field is data.
func (f field) isCodeOrCount() bool { return f.isNumber() && !f.isData() }

var (
	successField = regexp.MustCompile(`(?i)^"(is_?)?(ok|success(ful)?|succeeded)"\s*:\s*true|:\s*"(\w+_)?(ok|success)"$`)
	noKey        = regexp.MustCompile(`(?i)not.?(found|exist)|no.?(such.?)?key`)
)

// states reports whether a field puts a meaning into words, as "ok":true and "error":"no such key" do.
func (f field) states(m meaning) bool {
	switch {
	case f.isUnset():
		return false
	case m == confirmed:
		return successField.MatchString(f.text)
	}
	return m == missing && noKey.MatchString(f.text)
}

// dataInText matches a word and what follows it, as in term=3 or "leader is n2".
var dataInText = regexp.MustCompile(`(\w+)[ =:#]+(?:is )?([\w-]*\d[\w.:-]*)`)

// withoutData puts a wildcard in place of each ID, term and position that a name marks as such.
func withoutData(text string, keeps func(field) bool) string {
	for _, form := range []*regexp.Regexp{fieldForm, dataInText} {
		text = form.ReplaceAllStringFunc(text, func(found string) string {
			parts := form.FindStringSubmatch(found)
			f := field{name: parts[1], value: parts[2]}
			switch {
			case !f.isData() || keeps(f):
				return found
			case strings.HasPrefix(f.value, `"`):
				return strings.TrimSuffix(found, f.value) + `"*"`
			}
			return strings.TrimSuffix(found, f.value) + "*"
		})
	}
	return text
}

func noField(field) bool { return false }

// isUnsetHint matches the number of the leader in a store that sets it only in a refusal.
func isUnsetHint(f field) bool { return f.isNamed(leaderName) && (f.isUnset() || f.unquoted() == "-1") }

// withoutUnset returns the text without its unset fields, whose names say nothing.
func withoutUnset(text string) string {
	for _, f := range fieldsIn(text) {
		if f.isUnset() {
			text = strings.Replace(text, f.text, "", 1)
		}
	}
	return text
}
