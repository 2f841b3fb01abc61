package schedule

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
)

// Need is something that the failed run of a saved schedule had achieved. A run without it says nothing about that bug.
//
//	needs kill                         a fault of this type is proven
//	needs chain 1                      fault 1 reaches its situation
//	needs chain 1 ++- kill partition   or else a round executes three items, meets the first two, and these faults are proven
type Need struct {
	Chain  int          // the number of its event, from 1; zero for another fault
	Met    []bool       // for each item that a round must execute, whether its condition must come true
	Faults []fault.Kind // must have evidence; exactly one unless Chain is set
}

func (n Need) String() string {
	text := "needs"
	if n.Chain > 0 {
		text += fmt.Sprintf(" %s %d ", fault.Chain, n.Chain)
	}
	for _, met := range n.Met {
		if met {
			text += "+"
		} else {
			text += "-"
		}
	}

	text = strings.TrimSpace(text)
	for _, kind := range n.Faults {
		text += " " + humanize.Fault(string(kind))
	}
	return text
}

var needLine = regexp.MustCompile(`^(?:chain ([1-9]\d{0,5})(?: ([+-]+))?((?: \S+)*)|(\S+))$`)

func parseNeed(words []string) (n Need, _ error) {
	parts := needLine.FindStringSubmatch(strings.Join(words, " "))
	if parts == nil {
		return n, errors.New("needs takes one fault type, as in `needs kill`, or a plan's progress, as in `needs chain 1 ++- kill`")
	}

	n.Chain, _ = strconv.Atoi(parts[1]) // zero for another fault
	for _, sign := range parts[2] {
		n.Met = append(n.Met, sign == '+')
	}
	for name := range strings.FieldsSeq(parts[3] + parts[4]) {
		kind, known := fault.KindOf(name)
		if !known {
			return n, fmt.Errorf("needs: unknown fault type %q", name)
		}
		n.Faults = append(n.Faults, kind)
	}
	return n, nil
}
