package application

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// limitsOfOutput match the usual ways to print only the first results. The group is their number.
var limitsOfOutput = []*regexp.Regexp{
	regexp.MustCompile(`(?i)\b(?:limit|fetch\s+first)\s+(\d+)\s*(?:$|[^\s\d)])`), // SQL, unless it ends a subquery
	regexp.MustCompile(`(?i)\bselect\s+top\s*\(?(\d+)`),                          // T-SQL
	regexp.MustCompile(`\.(?:limit\(|take\(|first\(|slice\(0, ?)(\d+)\)`),        // MongoDB, ORMs and JavaScript
	regexp.MustCompile(`\[0?:(\d+)\]`),                                           // Python and jq
	regexp.MustCompile(`\|\s*(?:head|tail)(?:\s+-(?:n\s*)?(\d+)|\s*(?:$|[\n|;)"']))`),
}

// linesOfHead is what head and tail print by default (POSIX).
const linesOfHead = "10"

// Limits returns the numbers at which the command, or a script that it names, may cut off its output.
func (c Command) Limits(dir string) (limits []int) {
	const scriptMax = 1 << 20

	texts := []string{strings.Join(c.Args, " ")}
	for _, name := range c.Files(dir) {
		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() || info.Size() > scriptMax {
			continue
		}

		script, _ := os.ReadFile(path) // the run reports a file that it cannot give to the container
		texts = append(texts, string(script))
	}

	for _, pattern := range limitsOfOutput {
		for _, match := range pattern.FindAllStringSubmatch(strings.Join(texts, "\n;\n"), -1) {
			if limit, err := strconv.Atoi(cmp.Or(match[1], linesOfHead)); err == nil {
				limits = append(limits, limit)
			}
		}
	}
	return limits
}
