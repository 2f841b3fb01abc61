package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/control"
)

// This file tells what the victims of a stall have sent and received during it.

const linksToldMax = 2

// exchange is the requests on one link, with their replies. In an unknown protocol, each write counts as a request.
type exchange struct {
	control.Link
	requests, undelivered, errors, largest int

	last, lastReply traffic.Message
	// answered is the last request with a reply, or the last refused one if there is any. answer is that reply.
	answered, answer traffic.Message
}

// exchanges returns those of the stall, the busiest first.
func (c *incident) exchanges() (all []*exchange) {
	byLink := map[control.Link]*exchange{}
	on := func(from, to string) *exchange {
		link := control.Link{From: from, To: to}
		if byLink[link] == nil {
			byLink[link] = &exchange{Link: link}
			all = append(all, byLink[link])
		}
		return byLink[link]
	}

	messages := c.Traffic.Messages
	for _, m := range messages {
		if m.Sent < c.Stall.From || m.Sent > c.stalledUntil() {
			continue
		}

		if isRequest(m) {
			on(m.From, m.To).addRequest(m)
			continue
		}
		e := on(m.To, m.From)
		if isErrorReply(m) {
			e.errors++
		}
		e.lastReply = m
		isPaired := 0 < m.Answers && m.Answers <= len(messages)
		if isPaired && (isRefusal(m) || !isRefusal(e.answer)) {
			e.answered = messages[m.Answers-1]
			e.answer = m
		}
	}

	slices.SortStableFunc(all, func(a, b *exchange) int { return b.requests - a.requests })
	return all
}

func (e *exchange) addRequest(m traffic.Message) {
	e.requests++
	e.largest = max(e.largest, m.Bytes)
	e.last = m
	if m.Arrived == 0 {
		e.undelivered++
	}
}

func isRefusal(reply traffic.Message) bool { return reply.Refuses() || isErrorReply(reply) }

// isErrorReply reads the words of protocol.Answer.Head.
func isErrorReply(m traffic.Message) bool {
	return m.Status == "error reply" || strings.HasPrefix(m.Status, "4") || strings.HasPrefix(m.Status, "5")
}

func (e *exchange) String() string {
	text := fmt.Sprintf("%s → %s: %s, the largest with %s", e.From, e.To, humanize.Count(e.requests, "request"), humanize.Count(e.largest, "byte"))
	if e.undelivered > 0 {
		text += fmt.Sprintf("; %s never arrived", humanize.Thousands(e.undelivered))
	}
	if e.errors > 0 {
		text += fmt.Sprintf("; %s got an error", humanize.Thousands(e.errors))
	}
	return text
}

// contentOf returns what the record has of a message, which may be nothing.
func contentOf(m traffic.Message) string {
	words := []string{cmp.Or(m.Status, m.Name)}
	for _, f := range m.Fields {
		words = append(words, f.Name+"="+f.Value)
	}

	var entries uint64
	for _, span := range m.Entries {
		entries += span.Count
	}
	if entries > 0 {
		words = append(words, fmt.Sprintf("entries=%d", entries))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// linkLines returns nothing if the run has no record of the messages during the stall.
func (c *incident) linkLines(victims []string) (texts []string) {
	isRecorded := len(c.Traffic.Messages) > 0 && (c.Traffic.Full == 0 || c.Traffic.Full > c.Stall.From)
	if !isRecorded {
		return nil
	}

	told := 0
	var fields []traffic.Field
	for _, e := range c.exchanges() {
		concerns := slices.Contains(victims, e.From) || slices.Contains(victims, e.To)
		if !concerns || !c.isStalled(e.From) || !c.isStalled(e.To) || e.requests == 0 || told == linksToldMax {
			continue
		}
		told++
		texts = append(texts, e.lines()...)
		fields = append(fields, e.last.Fields...)
	}

	switch {
	case told == 0:
		return []string{"no requests between " + humanize.List(victims) + " and the connected nodes during the stall"}
	case len(fields) == 0:
		return append(texts, "the lab cannot decode these messages, so it cannot tell whether any was rejected")
	case fields[0].IsNumbered():
		return append(texts, "the lab has no schema for this protobuf: fields are shown by number, and 0 or false is omitted")
	}
	return texts
}

// lines returns the counts of a link, and its most telling request with the reply.
func (e *exchange) lines() []string {
	switch {
	case isRefusal(e.answer):
		return []string{e.String(), "  last rejected: " + contentOf(e.answered), "  its reply: " + contentOf(e.answer)}
	case contentOf(e.answered) != "":
		return []string{e.String(), "  last answered: " + contentOf(e.answered), "  its reply: " + contentOf(e.answer)}
	case contentOf(e.lastReply) != "":
		return []string{e.String(), "  last request: " + contentOf(e.last), "  last reply: " + contentOf(e.lastReply)}
	case contentOf(e.last) != "":
		return []string{e.String(), "  last request: " + contentOf(e.last)}
	}
	return []string{e.String()}
}
