package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/text/mask"
)

// LastWords returns why a process with this log has ended, and the first line of each panic or stack from there on.
func LastWords(log string) (line string, reports []string) {
	lines := linesOf(mask.Plain(log))
	lines = lines[max(0, len(lines)-reportLinesMax):]
	reason := reasonIn(lines)

	for i, text := range slices.Backward(lines) {
		if !strings.HasPrefix(reason, text) && !strings.Contains(text, reason) { // a reason can have two lines
			continue
		}
		for _, report := range panics.Find(strings.Join(lines[i:], "\n")) {
			reports = append(reports, report.First)
		}
		break
	}
	return quoteReason(reason), reports
}

func reasonIn(lines []string) string {
	return cmp.Or(lastMatch(lines, panics.GivesUp), newException(lines), lastMatch(lines, fatal), lastMessage(lines))
}
