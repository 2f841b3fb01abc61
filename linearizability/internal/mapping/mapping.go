// Package mapping describes how the file of another tool is read: what its fields and words mean, and where that is not certain.
// Package jepsen builds a mapping, the option --map corrects it, and package judge tries its other readings.
package mapping

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"raftlab/internal/history/advice"
)

// Rule gives a meaning to a field, as in Input.Bucket=key, or to a word in it, as in status:stored=ok. With a function, as in
// put/output=previous, it holds only for the operations of this function.
type Rule struct {
	Function, Field, Word string
	Meaning               string
}

// Functions are the functions that have a model.
var Functions = advice.Functions.Words()

// Subject returns the rule without its meaning.
func (r Rule) Subject() string {
	text := quoted(r.Field)
	if r.Function != "" {
		text = r.Function + "/" + text
	}
	if r.Word != "" {
		text += ":" + quoted(r.Word)
	}
	return text
}

func (r Rule) String() string { return r.Subject() + "=" + r.Meaning }

// As returns the rule with another meaning.
func (r Rule) As(meaning string) Rule {
	r.Meaning = meaning
	return r
}

func quoted(name string) string {
	inQuotes := strconv.Quote(name)
	if name == "" || strings.ContainsAny(name, ",=:/ ") || len(inQuotes) > len(name)+2 {
		return inQuotes
	}
	return name
}

const inQuotes = `"(?:[^"\\]|\\.)*"`

var firstRule = regexp.MustCompile(`^\s*(?:([\w-]+)/)?(` + inQuotes + `|[^":=,/]+)(?::(` + inQuotes + `|[^"=,]+))?=([\w-]+)\s*(?:,|$)`)

// Parse reads rules that are separated by commas.
func Parse(text string) (rules []Rule, err error) {
	for rest := strings.TrimLeft(text, ", "); rest != ""; {
		parts := firstRule.FindStringSubmatch(rest)
		if parts == nil {
			return nil, fmt.Errorf("--map %q must have the form FIELD=MEANING or FIELD:WORD=MEANING, such as bucket=key,status:stored=ok", rest)
		}
		rules = append(rules, Rule{strings.ToLower(parts[1]), unquoted(parts[2]), unquoted(parts[3]), strings.ToLower(parts[4])})
		rest = strings.TrimLeft(rest[len(parts[0]):], ", ")
	}
	return rules, nil
}

func unquoted(name string) string {
	text, err := strconv.Unquote(name)
	if err != nil || name[0] != '"' {
		return name
	}
	return text
}

// Join is the reverse of Parse.
func Join(rules ...Rule) string {
	texts := make([]string, len(rules))
	for i, r := range rules {
		texts[i] = r.String()
	}
	return strings.Join(texts, ",")
}

var safeInShell = regexp.MustCompile(`^[\w./:=,+@%-]+$`)

// Option returns the rules as an option that can be pasted into a shell.
func Option(rules ...Rule) string {
	text := Join(rules...)
	if !safeInShell.MatchString(text) {
		text = "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return "--map " + text
}

// Ask is fmt.Errorf for a refusal that the user can settle with one of the meanings for the subject of the rule.
func (r Rule) Ask(meanings advice.Meanings, format string, args ...any) error {
	err := fmt.Errorf("%w; say what it means with %s", fmt.Errorf(format, args...), Option(r.As("MEANING")))
	return advice.With(err, func(refusal *advice.Refusal) { refusal.Meanings = meanings })
}

// Lacks is fmt.Errorf for a refusal of a record in which no field has a meaning.
func Lacks(meaning fmt.Stringer, format string, args ...any) error {
	err := fmt.Errorf("%w; if another field has it, name this field with --map FIELD=%s", fmt.Errorf(format, args...), meaning)
	return advice.With(err, func(refusal *advice.Refusal) { refusal.Meanings = advice.Fields })
}
