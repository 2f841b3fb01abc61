package applist

import (
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/wire/steps"
)

// This file chooses the error replies of a hunt. A single error shows what a retry does, and a row shows what follows the last retry.

const (
	// errorsInRow outlast ten retries, and a pool of ten connections.
	errorsInRow = 12
	// pollOutage lets a poll meet a row too, although no request can hurry it.
	pollOutage = 30 * time.Second
)

// refusalsAt returns each error of a step, alone and in a row.
func (l *List) refusalsAt(step steps.Listed) (strikes []steps.Strike) {
	if !steps.Refuse.IsFairAt(l.siteOf(step)) {
		return nil
	}

	for code := range strings.FieldsSeq(step.Errors) {
		once := steps.NewStrike(step.Step, steps.Refuse)
		once.Error = code
		row := once
		row.Times = errorsInRow
		if step.InBackground() {
			row.Within = pollOutage
		}
		strikes = append(strikes, once, row)
	}
	return strikes
}

// classOfRefusal gives each write each of its errors: the first in a row, and the others once.
func classOfRefusal(strike steps.Strike, p placed, ofLink class) (_ class, isOwn bool) {
	codes := strings.Fields(p.Errors)
	isRow := strike.Times > 1
	isFirst := strike.Error == codes[0]
	isStatus := codes[0] == "500" // a client of HTTP often has its own retries for each

	ofLink.fault += errorOf(strike)
	ofStep := class{fault: ofLink.fault, role: p.role, Step: p.round()}

	switch {
	case p.role == cache:
		return ofLink, isRow && isFirst
	case p.InBackground() && isRow: // each poll may have its own loop
		return ofStep, isFirst || isStatus
	case p.InBackground():
		return ofLink, !isFirst && !isStatus
	case p.role == write && isRow == isFirst:
		return ofStep, true
	case isRow:
		return ofLink, isFirst || isStatus
	case p.InTransaction && !isFirst: // a write that meets a conflict; its client must repeat the whole transaction
		ofLink.Request = p.Request
		ofLink.Nth = p.stretch
		return ofLink, true
	}
	return ofLink, false
}

// errorOf tells the refusals of one step apart, as in ", 12 × 503". It is empty for other faults.
func errorOf(strike steps.Strike) string {
	switch {
	case strike.Error == "":
		return ""
	case strike.Times > 1:
		return fmt.Sprintf(", %d × %s", strike.Times, strike.Error)
	}
	return ", " + strike.Error
}
