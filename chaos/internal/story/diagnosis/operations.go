package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// This file follows the guilty operations: each attempt, the node that got it, what became of its reply, and where it took effect.

const (
	operationsMax = 3
	valueMax      = 32  // of a register, whose values differ in their first characters
	requestMax    = 140 // a transaction of three steps fits
	replyMax      = 60  // the sentence of the checker names the part that is wrong
	exchangeMax   = 160
	bugTitleMax   = 100

	// leadIn is the time before the first guilty call in which a fault or an election can still bear on it.
	leadIn = time.Second
)

// describeOperations tells a violation by the operations that its checker has returned, and ends with the checker's sentence.
func (c *incident) describeOperations() {
	for i, id := range c.Violation.Operations[:min(len(c.Violation.Operations), operationsMax)] {
		op := c.ByID[id]
		if i == 0 {
			c.quoteExchange("the wrong reply", op)
		}

		isToldBySentence := op.Trail == nil && (c.isServerError() || c.IsWait)
		if !isToldBySentence {
			c.proveOperation(op, atIndex(op))
		}
		if op.Bug && !c.isServerError() {
			c.details = append(c.details, fmt.Sprintf("#%d also shows a bug: %s", op.ID, humanize.Shorten(op.Error, exchangeMax)))
		}
		c.follow(op)
	}
	wrong := c.ByID[c.Violation.Operations[0]]
	c.followStream(wrong)
	if c.IsWait {
		c.proveLag(wrong)
	}
	c.prove(c.At, "", "%s", humanize.Shorten(c.Sentence, fault.QuotedMax))
	c.beginWithRound(c.At, c.window.From-leadIn)

	switch {
	case c.isServerError() && wrong.Error != "":
		c.title = titleOfBug(wrong)
	case c.Pattern == linearizability.Pattern(linearizability.ReplayEqual) && wrong.Swapped:
		c.title = "A compare-and-set succeeded although the key had another value"
	}
}

// isServerError reports whether the violation is a single result that only a bug explains.
func (c *incident) isServerError() bool {
	ids := c.Violation.Operations
	return len(ids) == 1 && c.ByID[ids[0]].Bug && c.Pattern == ""
}

func titleOfBug(op operation) string {
	what := humanize.ShortenWords(op.Error, bugTitleMax)
	if op.Trail != nil && op.Trail.IsToBlame {
		return capital(op.Trail.Library) + " broke its contract: " + humanize.Printable(what)
	}
	if op.Kind == calls.Watch {
		return "A watch shows a bug: " + humanize.Printable(what)
	}
	return "A node's reply shows a bug: " + humanize.Printable(what)
}

// follow makes the story that of an operation. A fault that was over before its call gets no line of its own.
func (c *incident) follow(op operation) {
	if len(c.proofs)+len(c.guilty) == 0 {
		c.window.From = op.Call
	}
	c.beginAt(op.Call)
	c.guilty = append(c.guilty, op)
	c.nodes = append(c.nodes, op.Node, c.Server(op))
}

// describeRefusal tells how a write was rejected, and which reply shows its effect.
func (c *incident) describeRefusal(write operation) {
	wrong := c.ByID[c.Violation.Operations[0]]
	c.title = "A rejected write took effect"
	if succeeded(write) {
		c.title = "A compare-and-set reported a mismatch, but wrote its value"
	}
	if hidesAttempt(write) {
		c.title += ": " + write.Trail.Library + " reported a failure that no node had confirmed"
	}

	if write.Trail != nil {
		c.proveAttempts(write, "")
	} else {
		node := c.Server(write)
		c.prove(write.Call, node, "%s receives %s%s", withRole(node, c.StatusBefore(write)), request(write), c.via(write))
		c.prove(end(write), node, "the reply counts as a rejection, so the write must have no effect%s", errorOf(write))
	}
	c.proveOperation(wrong, atIndex(wrong)+": wrong reply")
	c.follow(write)
	c.follow(wrong)
	c.beginAt(write.Call - leadIn)

	c.quoteExchange("the rejection", write)
	c.quoteExchange("the wrong reply", wrong)
}

// hidesAttempt reports whether a library has reported a write as failed, although a node has answered an attempt otherwise.
func hidesAttempt(write operation) bool {
	mayHaveEffect := func(a linearizability.Attempt) bool {
		return a.Outcome == linearizability.OK || a.Outcome == linearizability.Unknown
	}
	isOfLibrary := write.Trail != nil && write.Trail.Library != ""
	return isOfLibrary && write.Outcome == linearizability.Failed && slices.ContainsFunc(write.Trail.Attempts, mayHaveEffect)
}

// describeDuplicate tells a write to a register that has taken effect at several log indexes.
func (c *incident) describeDuplicate(write operation, indexes []uint64) {
	c.title = "A write was applied twice"
	c.duplicate = &write

	c.proveOperation(write, atIndex(write))
	c.follow(write)
	for i, id := range c.Violation.Operations[:min(len(c.Violation.Operations), operationsMax)] {
		op := c.ByID[id]
		remark := atIndex(op)
		if isRead(op) && op.Version > 0 {
			remark = fmt.Sprintf(", as written at index %d", op.Version)
		}
		if i == 0 {
			remark += ": wrong reply"
		}
		if op.ID != write.ID {
			c.proveOperation(op, remark)
			c.follow(op)
		}
	}

	var texts []string
	for _, index := range indexes {
		texts = append(texts, fmt.Sprint(index))
	}
	c.details = append(c.details, fmt.Sprintf("%s took effect at the log indexes %s", request(write), humanize.List(texts)))
}

// proveOperation gives the call a line of its own if it has no reply, or if the term of its server changed before the reply.
func (c *incident) proveOperation(op operation, remark string) {
	node := c.Server(op)
	before := c.StatusBefore(op)
	after := c.StatusAfter(op)
	_, sampled := c.LastReport(node, end(op))

	switch {
	case hasAttemptsToTell(op):
		c.proveAttempts(op, remark)
	case op.Outcome == linearizability.Failed:
		c.prove(op.Call, node, "%s receives %s%s, which fails%s", withRole(node, before), request(op), c.via(op), errorOf(op))
	case !succeeded(op):
		c.prove(op.Call, node, "%s receives %s%s, whose outcome is unknown", withRole(node, before), request(op), c.via(op))
	case c.mayHavePassedOn(op):
		c.prove(op.Return, node, "%s, sent to %s%s, %s%s", request(op), withRole(node, before), c.via(op), outcome(op), remark)
	case before.Term == after.Term && before.Role == after.Role || c.CalledLeader(op) && isRead(op):
		c.prove(op.Return, node, "%s %s%s%s", withRole(node, before), answer(op), c.via(op), remark)
	case sampled > op.Call+sampleLag || c.CalledLeader(op):
		c.prove(op.Call, node, "%s receives %s", withRole(node, before), request(op))
		fallthrough
	default: // the samples do not show the role at the reply
		c.prove(op.Return, node, "%s %s%s%s", node, answer(op), c.via(op), remark)
	}
	c.beginAt(op.Call)
}

// mayHavePassedOn reports whether an operation went to a node that was not the leader, and the record doesn't show who served it.
func (c *incident) mayHavePassedOn(op operation) bool {
	role := c.StatusBefore(op).Role
	wasNoLeader := role != "" && role != leaderRole && c.StatusAfter(op).Role != leaderRole
	return wasNoLeader && !(isRead(op) && c.followerServed)
}

// hasAttemptsToTell reports whether an operation has a trail with more than one plain success.
func hasAttemptsToTell(op operation) bool {
	return op.Trail != nil && (op.Trail.Len() > 1 || op.Trail.IsDisturbed() || !succeeded(op) || op.Kind == calls.Watch && op.Trail.Len() > 0)
}

// followStream tells the requests of the stream that a watch continues, back to the latest one that the lab has disturbed.
func (c *incident) followStream(op operation) {
	for op.Kind == calls.Watch && !op.Trail.IsDisturbed() {
		watching, _ := calls.Parse[calls.Watching](op.Value) // an invalid input continues nothing
		op = c.ByID[watching.Continues]
		if op.Call < c.At-lookBack {
			return
		}
		c.tellAttempts(op)
	}
}

// tellAttempts adds a line for each attempt of an operation, if it has a trail.
func (c *incident) tellAttempts(op operation) {
	if op.Trail == nil {
		return
	}
	c.isDisturbed = c.isDisturbed || op.Trail.IsDisturbed()

	for _, a := range op.Trail.Attempts {
		at := min(op.Call+a.After+1, end(op))
		status, _ := c.LastReport(a.Node, at)
		text := fmt.Sprintf("#%d, attempt %d: %s", op.ID, a.Number, attemptText(a, status))
		c.attempts = append(c.attempts, weighedLine{Line: Line{at, text}, weight: attempting})
		c.nodes = append(c.nodes, a.Node)
		c.beginAt(at)
	}
}

// proveAttempts tells an operation with a trail: its call, each attempt, and what its client has reported.
func (c *incident) proveAttempts(op operation, remark string) {
	caller := cmp.Or(op.Trail.Library, "a client")
	c.prove(op.Call, "", "%s calls #%d: %s", caller, op.ID, request(op))
	c.tellAttempts(op)

	switch {
	case succeeded(op) && op.Got != nil:
		c.prove(end(op), c.Server(op), "%s gets %s for #%d%s", caller, reply(op), op.ID, remark)
	case succeeded(op):
		c.prove(end(op), c.Server(op), "%s reports that #%d has succeeded%s", caller, op.ID, remark)
	case op.Outcome == linearizability.Failed:
		c.prove(end(op), c.Server(op), "%s reports that #%d has failed%s", caller, op.ID, errorOf(op))
	default:
		c.prove(end(op), c.Server(op), "%s reports an unknown outcome for #%d%s", caller, op.ID, errorOf(op))
	}
}

// attemptText returns a text such as "n1 (leader, term 2) executes PUT /k at index 7; the lab drops the reply".
func attemptText(a linearizability.Attempt, status harness.Status) string {
	node := withRole(a.Node, status)
	asked := cmp.Or(humanize.Shorten(a.Request, replyMax), "it")

	var text string
	switch {
	case a.Outcome == "" && a.Fault != "":
		return fmt.Sprintf("to %s; the lab %s", node, a.Fault)
	case a.Outcome == "":
		return fmt.Sprintf("%s has not replied to %s", node, asked)
	case a.Replayed:
		text = fmt.Sprintf("%s recognizes %s as a retry of index %d", node, asked, a.Index)
	case a.Outcome == linearizability.OK && a.Index > 0:
		text = fmt.Sprintf("%s answers %s with index %d", node, asked, a.Index)
	case a.Outcome == linearizability.OK:
		text = fmt.Sprintf("%s accepts %s", node, asked)
	case a.Outcome == linearizability.Failed:
		text = fmt.Sprintf("%s rejects %s (%s)", node, asked, humanize.Shorten(a.Reply, replyMax))
	default:
		text = fmt.Sprintf("%s leaves the outcome of %s unknown (%s)", node, asked, humanize.Shorten(a.Reply, replyMax))
	}

	if a.Fault != "" {
		text += "; the lab " + a.Fault
	}
	return text
}

// via names the library that has sent an operation, or else the node that has passed it on, if any.
func (t *trace) via(op operation) string {
	switch {
	case op.Trail != nil && op.Trail.Library != "":
		return " via " + op.Trail.Library
	case t.Server(op) != op.Node:
		return " via " + op.Node
	}
	return ""
}

// quoteExchange adds the raw request and reply of an operation, if the record has them, and the line that gave the reply its meaning.
func (c *incident) quoteExchange(what string, op operation) {
	e := op.Exchange
	if e == nil {
		return
	}

	c.details = append(c.details, fmt.Sprintf("%s: %s → %s", what, humanize.Shorten(e.Request, exchangeMax), humanize.Shorten(e.Reply, exchangeMax)))
	if e.Line != "" {
		c.details = append(c.details, "  classified by the line  "+humanize.Shorten(e.Line, exchangeMax))
	}
}

func withRole(node string, status harness.Status) string {
	switch {
	case status.Role == "":
		return node
	case status.Term == 0:
		return fmt.Sprintf("%s (%s)", node, status.Role)
	}
	return fmt.Sprintf("%s (%s, term %d)", node, status.Role, status.Term)
}

func request(op operation) string {
	if words := calls.Request(string(op.Kind), op.Value); words != "" {
		return fmt.Sprintf("[%s] on %s", humanize.Shorten(words, requestMax), op.Key)
	}

	value := humanize.Shorten(op.Value, valueMax)
	switch op.Kind {
	case linearizability.Put:
		return fmt.Sprintf("put %s = %s", op.Key, value)
	case linearizability.CAS:
		return fmt.Sprintf("cas %s from %s to %s", op.Key, humanize.Shorten(op.Expect, valueMax), value)
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", op.Kind, op.Key, humanize.Shorten(op.Value, requestMax)))
}

// reply returns the output of an operation that has one.
func reply(op operation) string {
	if isRead(op) {
		return humanize.Shorten(*op.Got, valueMax)
	}
	return humanize.Shorten(calls.Reply(string(op.Kind), *op.Got), replyMax)
}

func answer(op operation) string {
	switch {
	case isRead(op) && op.Got == nil:
		return "returns no value for " + request(op)
	case op.Got != nil:
		return "returns " + reply(op) + " for " + request(op)
	case op.Kind == linearizability.CAS && !op.Swapped:
		return "rejects " + request(op)
	}
	return "acknowledges " + request(op)
}

// outcome is like answer, for a sentence whose subject is the request.
func outcome(op operation) string {
	switch {
	case isRead(op) && op.Got == nil:
		return "returns no value"
	case op.Got != nil:
		return "returns " + reply(op)
	case op.Kind == linearizability.CAS && !op.Swapped:
		return "is rejected"
	}
	return "is acknowledged"
}

// atIndex returns the end of a sentence about a reply, or nothing.
func atIndex(op operation) string {
	if op.Index == 0 || !succeeded(op) {
		return ""
	}
	return fmt.Sprintf(", at index %d", op.Index)
}

// errorOf returns the end of a sentence about a failure. It is empty if the story quotes the whole reply, or the error is the violation.
func errorOf(op operation) string {
	if op.Error == "" || op.Exchange != nil || op.Bug {
		return ""
	}
	return ": " + humanize.Shorten(op.Error, exchangeMax)
}

func capital(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
