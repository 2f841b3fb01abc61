package folder

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"mvdan.cc/sh/v3/syntax"

	"raftlab/internal/text/mask"
)

// This file puts the values of variables into commands, so that no shell reads a value as code. With A=x$y, the script `login '$A'` becomes
//
//	export RAFTLAB_VALUE_1='x$y'; login ''"${RAFTLAB_VALUE_1}"''
//
// The script gets names of the lab, because HOME or PATH of the user's shell must not replace those of the container.

var (
	// inert matches a value that means the same to a shell in any quotes, and in none.
	inert     = regexp.MustCompile(`^[\w./:@%+,-]*$`)
	reference = regexp.MustCompile(`\$\{RAFTLAB_VALUE_\d+\}`)

	shellProgram = regexp.MustCompile(`^(\S*/)?(a|ba|da|k|z)?sh$`)
	optionC      = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	optionO      = regexp.MustCompile(`^[-+][a-zA-Z]*[oO]$`) // the next word is its argument, as in -o pipefail
)

// scriptIndex returns the position of the word that a shell executes, as in [timeout, 5, bash, -ec, SCRIPT], or -1.
func scriptIndex(words []string) int {
	shell := slices.IndexFunc(words, shellProgram.MatchString)
	if shell < 0 {
		return -1
	}

	executesWord := false
	for i := shell + 1; i < len(words); i++ {
		isOption := strings.HasPrefix(words[i], "-") || strings.HasPrefix(words[i], "+") || optionO.MatchString(words[i-1])
		if !isOption && executesWord {
			return i
		}
		if !isOption {
			break
		}
		executesWord = executesWord || optionC.MatchString(words[i])
	}
	return -1
}

// filled returns the command with the values of its variables. `replace` replaces the variables in one word.
func (c Command) filled(lookup template.Mapping, replace func(word string, lookup template.Mapping) string) (Command, error) {
	script := scriptIndex(c)
	filled := slices.Clone(c)

	for i, word := range c {
		if i != script {
			filled[i] = replace(word, lookup)
			continue
		}

		values := scriptValues{lookup: lookup}
		var err error
		filled[i], err = values.complete(replace(word, values.refer))
		if err != nil {
			return nil, err
		}
	}

	mask.AddPasswordsIn(strings.Join(filled, " "))
	return filled, nil
}

// scriptValues has the values that reach one script as variables.
type scriptValues struct {
	lookup      template.Mapping
	assignments []string
}

// refer is a template.Mapping that returns a reference in place of a value that is not inert.
func (v *scriptValues) refer(name string) (string, bool) {
	value, set := v.lookup(name)
	leftToShell := value == "${"+name+"}"
	if inert.MatchString(value) || leftToShell {
		return value, set
	}

	own := fmt.Sprintf("RAFTLAB_VALUE_%d", len(v.assignments)+1)
	v.assignments = append(v.assignments, own+"='"+strings.ReplaceAll(value, "'", `'\''`)+"'")
	return "${" + own + "}", set
}

// complete returns a script that sets the variables, and expands each reference to them.
func (v *scriptValues) complete(script string) (string, error) {
	if len(v.assignments) == 0 {
		return script, nil
	}

	script, err := withOpenQuotes(script)
	return "export " + strings.Join(v.assignments, " ") + "; " + script, err
}

// edit replaces a part of a script.
type edit struct {
	from, to uint
	text     string
}

// withOpenQuotes moves the references out of single quotes and quoted here-documents. Compose replaces a variable there, but a shell does
// not (POSIX, Shell Command Language, sections 2.2.2 and 2.7.4).
func withOpenQuotes(script string) (string, error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return "", fmt.Errorf("it is not a valid shell script: %w", err)
	}

	var edits []edit
	inner := map[*syntax.SglQuoted]bool{} // the scripts of further shells, which expand the references themselves
	syntax.Walk(file, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.CallExpr:
			inner[innerScript(node)] = true
		case *syntax.SglQuoted:
			if !inner[node] {
				edits = append(edits, openSingleQuotes(node, script))
			}
		case *syntax.Redirect:
			edits = append(edits, openHereDocument(node, script)...)
		}
		return true
	})

	edits = slices.DeleteFunc(edits, func(e edit) bool { return e.text == script[e.from:e.to] })
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Compare(b.from, a.from) })
	for _, e := range edits {
		script = script[:e.from] + e.text + script[e.to:]
	}
	return script, nil
}

// innerScript returns SCRIPT of a call such as bash -c 'SCRIPT', or nil.
func innerScript(call *syntax.CallExpr) *syntax.SglQuoted {
	i := scriptIndex(literalWords(call))
	if i < 0 || len(call.Args[i].Parts) != 1 {
		return nil
	}
	quoted, _ := call.Args[i].Parts[0].(*syntax.SglQuoted)
	return quoted
}

// literalWords returns the words of a call. A word with quotes or variables is empty.
func literalWords(call *syntax.CallExpr) (words []string) {
	for _, word := range call.Args {
		words = append(words, word.Lit())
	}
	return words
}

func openSingleQuotes(quoted *syntax.SglQuoted, script string) edit {
	opened := `'"$0"'`
	if quoted.Dollar { // $'...' of bash
		opened = `'"$0"$$'`
	}

	from := quoted.Pos().Offset()
	to := quoted.End().Offset()
	return edit{from, to, reference.ReplaceAllString(script[from:to], opened)}
}

var (
	withoutQuotes  = strings.NewReplacer(`'`, "", `"`, "", `\`, "")
	inHereDocument = strings.NewReplacer("${RAFTLAB_VALUE_", "${RAFTLAB_VALUE_", `\`, `\\`, "$", `\$`, "`", "\\`")
)

// openHereDocument turns <<'END' into <<END, and escapes all but the references in its text.
func openHereDocument(r *syntax.Redirect, script string) []edit {
	if r.Hdoc == nil {
		return nil
	}

	from := r.Word.Pos().Offset()
	to := r.Word.End().Offset()
	delimiter := withoutQuotes.Replace(script[from:to])
	text := r.Hdoc.Lit()
	if delimiter == script[from:to] || !reference.MatchString(text) {
		return nil
	}

	start := r.Hdoc.Pos().Offset()
	return []edit{{from, to, delimiter}, {start, start + uint(len(text)), inHereDocument.Replace(text)}}
}
