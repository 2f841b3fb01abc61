package folder

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
	"mvdan.cc/sh/v3/syntax"

	"raftlab/internal/compose/composefile"
)

// This file explains what YAML does to a command that is typed as in a shell (YAML 1.2, section 7.3.3, "Plain Style").

const blockAdvice = "write SERVICE: | and the command on an indented line below it"

var (
	fieldLine   = regexp.MustCompile(`^\s*\w[^:#]*: +([^\s*&].*)`) // an alias is not valid on a line alone
	httpRequest = regexp.MustCompile(`^([A-Z]+ +/|[\w.]+/\w+ *\{)`)
	blockHeader = regexp.MustCompile(`[:-] +[|>][-+\d]*\s*(#.*)?$`)
)

// withTypingHint adds the likely cause to an error of YAML.
func withTypingHint(err error, files []string) error {
	if errors.Is(err, composefile.ErrTooLarge) {
		return err
	}
	for _, file := range files {
		text, _ := os.ReadFile(file) // then `err` says why
		if yaml.Unmarshal(text, new(yaml.Node)) == nil {
			continue
		}
		before, rest, _ := strings.Cut(string(text), section+":")

		blockIndent := -1 // of the line that has begun a block, in which all is allowed
		for i, line := range strings.Split(rest, "\n") {
			indent := len(line) - len(strings.TrimLeft(line, " "))
			if strings.TrimSpace(line) == "" || (blockIndent >= 0 && indent > blockIndent) {
				continue
			}
			if hint := hintFor(line); hint != "" {
				return fmt.Errorf("%w; in line %d, %s", err, strings.Count(before, "\n")+i+1, hint)
			}

			blockIndent = -1
			if blockHeader.MatchString(line) {
				blockIndent = indent
			}
		}
	}
	return err
}

// hintFor says why YAML cannot read a line, or returns an empty string.
func hintFor(line string) string {
	if strings.HasPrefix(strings.TrimLeft(line, " "), "\t") {
		return "the line is indented with a tab, but YAML only allows spaces"
	}

	field := fieldLine.FindStringSubmatch(line)
	switch {
	case yaml.Unmarshal([]byte(line), new(yaml.Node)) == nil:
	case field != nil && httpRequest.MatchString(field[1]):
		return `YAML begins a new field at ": "; put the request in single quotes, or write its JSON without spaces`
	case inBraces.MatchString(line) && !strings.Contains(line, " *"):
		return bracesAdvice
	case field == nil:
	case goesOnAfterValue.MatchString(field[1]):
		return "YAML treats the command's leading quote or bracket as its own syntax; " + blockAdvice
	case !strings.ContainsAny(field[1][:1], `"'[{`) && strings.Contains(field[1]+" ", ": "):
		return `YAML begins a new field at ": ", even within the quotes of the shell; ` + blockAdvice
	}
	return ""
}

// goesOnAfterValue matches commands such as `[ -f x ] || echo missing` and `"$CLIENT" buy`.
var goesOnAfterValue = regexp.MustCompile(`^("[^"]*"|'[^']*'|\[.*\]) *[^\s#,]`)

// mistyped says why a string cannot be the command that the user has meant, or returns an empty string.
func mistyped(f composefile.Field) string {
	if f.Value.Kind != yaml.ScalarNode {
		return ""
	}
	if strings.HasPrefix(asTyped(f), "! ") {
		return "begins with !, which YAML drops as a tag; " + blockAdvice
	}

	// The shell of the image may know more syntax than this parser, but none accepts an open quote.
	script, err := syntax.NewParser().Parse(strings.NewReader(strings.ReplaceAll(f.Value.Value, "$$", "$")), "")
	switch {
	case err == nil && hasOpenHereDocument(script):
		return "has an unterminated here-document, which would swallow the remaining commands; " +
			"put its delimiter on a line of its own, indented no further than the command"
	case err == nil || !strings.Contains(err.Error(), "without closing quote"):
		return ""
	case f.Value.Style == 0:
		return `has an unterminated quote; YAML cuts a command at " #" and at ": ", even within the quotes of the shell; ` + blockAdvice
	}
	return "has an unterminated quote"
}

func hasOpenHereDocument(script *syntax.File) bool {
	for node := range syntax.Preorder(script) {
		redirect, isRedirect := node.(*syntax.Redirect)
		if isRedirect && (redirect.Op == syntax.Hdoc || redirect.Op == syntax.DashHdoc) && !redirect.ClosePos.IsValid() {
			return true
		}
	}
	return false
}

// asTyped returns the first line of a value as its file has it.
func asTyped(f composefile.Field) string {
	text, _ := os.ReadFile(f.File) // it has just been read
	lines := strings.Split(string(text), "\n")
	if f.Value.Line < 1 || f.Value.Line > len(lines) {
		return ""
	}

	line := []rune(lines[f.Value.Line-1])
	return string(line[min(max(f.Value.Column-1, 0), len(line)):])
}
