package survey

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
)

// mark is the line with which a section allows init to change it. Without it, all settings are the user's.
const mark = "  # nodes, port and no-failover are guesses; raftlab init corrects them from the running project, and deletes this line"

// Mark returns a new section with the line that calls its settings guesses.
func Mark(section string) string {
	return strings.Replace(section, "\nx-raftlab:\n", "\nx-raftlab:\n"+mark+"\n", 1)
}

// Marked reports whether the compose file has a section with guesses.
func Marked(text []byte) bool { return marked.Match(text) }

// Unmark deletes the mark from a compose file, if it has one.
func Unmark(path string) error {
	text, err := os.ReadFile(path)
	if err != nil || !Marked(text) {
		return err
	}
	return Result{}.Correct(path)
}

var (
	// marked matches the mark, and the rest of the section.
	marked       = regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(mark) + `\r?\n((?:(?:[ #].*|\r?)(?:\n|\z))*)`)
	fixedPrimary = regexp.MustCompile(`^(  no-failover|    (SQL|REDIS)_FIXED):`)
)

// Correct writes the settings of r into the marked section of a compose file, and deletes the mark. It writes no byte before the mark.
func (r Result) Correct(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := marked.FindSubmatchIndex(text)
	if at == nil {
		return errors.New(path + " changed while init was probing the project; run raftlab init again")
	}

	end := "\n"
	if text[at[2]-2] == '\r' {
		end = "\r\n"
	}
	var lines []string
	for line := range strings.Lines(string(text[at[2]:at[3]])) {
		lines = append(lines, strings.TrimRight(line, "\r\n")+end) // the last line may lack its end
	}

	next := 0 // where a missing field belongs
	for _, field := range [][2]string{{"  nodes: ", r.Nodes}, {"  port: ", r.Port}} {
		i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, field[0]) })
		if line := field[0] + field[1] + end; field[1] != "" && i >= 0 {
			lines[i] = line
		} else if field[1] != "" {
			lines = slices.Insert(lines, next, line)
		}
		next = i + 1
	}

	if r.FailsOver != "" {
		lines = slices.DeleteFunc(lines, fixedPrimary.MatchString)
		if i := slices.Index(lines, "  environment:"+end); i >= 0 && i == len(lines)-1 {
			lines = lines[:i]
		}
	}

	return replaceFrom(path, at[0], append([]byte(strings.Join(lines, "")), text[at[1]:]...))
}

// replaceFrom replaces the end of a file. An error cannot damage the bytes before the offset.
func replaceFrom(path string, offset int, rest []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(rest, int64(offset)); err == nil {
		err = file.Truncate(int64(offset + len(rest)))
	}
	return errors.Join(err, file.Close())
}

// firstField matches the head of a section that has one field in each line. It captures the end of a line, and the indentation.
var firstField = regexp.MustCompile(`(?m)^x-raftlab:[ \t]*(?:#[^\r\n]*)?(\r?\n)(?:[ \t]*(?:#.*)?\r?\n)*( +)[a-z]`)

// AddField inserts a line such as "functions: get,put" before the first field of the section, which must not have this field yet.
func AddField(path, line string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := firstField.FindSubmatchIndex(text)
	if at == nil {
		return errors.New(path + " has no x-raftlab section in block style (one field per line)")
	}

	end, indent := text[at[2]:at[3]], text[at[4]:at[5]]
	return replaceFrom(path, at[4], slices.Concat(indent, []byte(line), end, text[at[4]:]))
}
