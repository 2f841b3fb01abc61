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

const linksToldMax = 3

// exchange is the requests on one link, with their replies. In an unknown protocol, each write counts as a request.
type exchange struct {
	control.Link
	requests, undelivered, errors, largest int

	last, lastAnswered, lastReply traffic.Message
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

		if m.Status == "" && m.Answers == 0 {
			on(m.From, m.To).addRequest(m)
			continue
		}
		e := on(m.To, m.From)
		if isErrorReply(m) {
			e.errors++
		}
		if 0 < m.Answers && m.Answers <= len(messages) {
			e.lastAnswered = messages[m.Answers-1]
			e.lastReply = m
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
	for _, e := range c.exchanges() {
		concerns := slices.Contains(victims, e.From) || slices.Contains(victims, e.To)
		if !concerns || !c.isStalled(e.From) || !c.isStalled(e.To) || e.requests == 0 || told == linksToldMax {
			continue
		}
		told++
		texts = append(texts, e.String())

		request := contentOf(e.lastAnswered)
		switch {
		case request != "":
			texts = append(texts, "  the last with a reply: "+request, "  its reply: "+contentOf(e.lastReply))
		case contentOf(e.last) != "":
			texts = append(texts, "  the last: "+contentOf(e.last))
		}
	}

	if told == 0 {
		return []string{"no request between " + humanize.List(victims) + " and the connected nodes during the stall"}
	}
	return texts
}
