package httpkv

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file turns observed replies into lines for a description. A proposed item is as narrow as the replies allow, because an item that
// is too narrow leads to a question, while one that is too wide leads to a wrong verdict.

// Line is a field of a description, by its name below http or grpc in a compose file, with one or more values.
type Line struct {
	Field  string
	Values []string
}

var plainYAML = regexp.MustCompile(`^\w[\w. ]*$`)

// String returns the line in the syntax of a compose file.
func (l Line) String() string { return l.Field + ": " + control.YAMLList(l.inYAML()) }

func (l Line) inYAML() (values []string) {
	for _, value := range l.Values {
		if !plainYAML.MatchString(value) {
			value = "'" + strings.NewReplacer("'", "''", "$", "$$").Replace(value) + "'"
		}
		values = append(values, value)
	}
	return values
}

// lineWith returns a field of Replies with more items.
func (s *System) lineWith(m meaning, more ...string) Line {
	return Line{string(m), slices.Concat(s.Replies.items(m), more)}
}

// Incomplete is the error of a description that lacks lines which the replies of the store have settled.
type Incomplete struct {
	Lines []Line   // each takes the place of its field
	Notes []string // what else a user should know about them

	store    *System
	evidence []string
}

func (e *Incomplete) add(field, value, evidence string) {
	e.evidence = sets.Union(e.evidence, []string{evidence})
	i := slices.IndexFunc(e.Lines, func(l Line) bool { return l.Field == field })
	if i < 0 {
		e.Lines = append(e.Lines, e.store.lineWith(meaning(field), value))
	} else {
		e.Lines[i].Values = sets.Union(e.Lines[i].Values, []string{value})
	}
}

func (e *Incomplete) orNil() error {
	if len(e.Lines) == 0 {
		return nil
	}
	return e
}

func (e *Incomplete) Error() string {
	var lines []string
	for _, line := range e.Lines {
		lines = append(lines, line.String())
	}

	lack := "does not say what these replies mean: " + strings.Join(e.evidence, " · ")
	if e.store.lacksRequests() {
		lack = "has no requests"
	}
	return e.store.wrong(e.Lines[0].Field, "the description %s · run %s init, or add this under %s: %s",
		lack, ownname.Command(), e.store.protocol(), strings.Join(lines, " · ")).Error()
}

var (
	// token matches a word, a number, an address or a timestamp.
	token   = regexp.MustCompile(`[\w-]+(?:[.:/+][\w-]+)*=*`)
	digit   = regexp.MustCompile(`\d`)
	integer = regexp.MustCompile(`^\d+$`)
	// afterFailover matches the JSON fields that a failover changes, although they are constant during a trial.
	afterFailover = regexp.MustCompile(`(?i)("\w*(?:term|leader_?(?:id|addr\w*|hint)?)"\s*:\s*)(?:(")[^"]+(")|\d+)`)
	constantField = regexp.MustCompile(`"(\w+)": ?(true|"[A-Za-z_ ]+")`)
	zeroField     = regexp.MustCompile(`"\w+":(""|null|0\b|"0")`)
	// withoutLiteral matches all that a pattern has besides its constant values.
	withoutLiteral = regexp.MustCompile(`^\w+|"[^"]*"\s*:|null|[\s"*=,{}\[\]]`)
)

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

// pattern returns an item, without an operation, that matches two replies to the same situation. It has a wildcard where their data
// differs, and for the names and addresses of nodes. If the replies differ in more than their data, pattern returns an empty string.
func (r reply) pattern(other reply, nodes []string) string {
	text := r.text()
	others := token.FindAllString(other.text(), -1)
	isAlike := r.status == other.status && token.ReplaceAllString(text, "x") == token.ReplaceAllString(other.text(), "x")
	if !isAlike || len(text) > shownMax {
		return ""
	}

	text = token.ReplaceAllStringFunc(text, func(found string) string {
		second := others[0]
		others = others[1:]
		isAlike = isAlike && (found == second || digit.MatchString(found+second))
		if found != second || namesNode(found, nodes) {
			return "*"
		}
		return found
	})
	if !isAlike {
		return ""
	}
	return patternOf(r.status, text)
}

// loosePattern is pattern for a single reply. It takes each token with a digit for data, except for the numbers in a JSON object that has
// no other constant.
func (r reply) loosePattern(nodes []string) string {
	text := r.text()
	text = strings.ToValidUTF8(text[:min(len(text), shownMax)], "")
	widen := func(numbers bool) string {
		return patternOf(r.status, token.ReplaceAllStringFunc(text, func(found string) string {
			isCode := found == "0" || found == "-1" || integer.MatchString(found) && !numbers
			if digit.MatchString(found) && !isCode || namesNode(found, nodes) {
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

func namesNode(found string, nodes []string) bool {
	return slices.Contains(nodes, found) || strings.ContainsAny(found, ".:/") && digit.MatchString(found)
}

func patternOf(status code, text string) string {
	text = afterFailover.ReplaceAllStringFunc(text, func(field string) string {
		if status.isGRPC() && zeroField.MatchString(field) { // the store has left the field out
			return field
		}
		return afterFailover.ReplaceAllString(field, "$1$2*$3")
	})

	text = strings.ReplaceAll(text, " !", " *")
	if !strings.HasPrefix(text, "{") || text == status.emptyBody() { // "stored" is a part of "not stored"
		text = "=" + text
	}
	return fmt.Sprintf("%v %s", status, text)
}

// hasLiteral reports whether a pattern has a constant besides the names of its fields, so that a refusal can differ from it.
func hasLiteral(pattern string) bool { return withoutLiteral.ReplaceAllString(pattern, "") != "" }
