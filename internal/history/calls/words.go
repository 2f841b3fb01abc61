package calls

import (
	"cmp"
	"fmt"
	"strings"
)

// Request returns a call in a few words, such as "watch after 41". For the functions of other workloads, it returns an empty string.
func Request(function, input string) string {
	switch function {
	case Change, ChangeMany:
		if c, err := Parse[Changes](input); err == nil {
			return "change " + c.String()
		}
	case Watch:
		if w, err := Parse[Watching](input); err == nil {
			return fmt.Sprintf("watch after %d", w.After)
		}
	case ReadAt, ChangeAt:
		if v, err := Parse[Version](input); err == nil {
			return v.String()
		}
	case Update, Query, QueryStale:
		if r, err := ParseTreeRequest(input); err == nil && function == QueryStale {
			return "stale " + r.String()
		} else if err == nil {
			return r.String()
		}
	case Grant:
		return "grant " + input + " ms"
	case Refresh:
		return Refresh
	case Await, Renew:
		if h, err := Parse[Hold](input); err == nil && function == Await {
			return fmt.Sprintf("await %d", h.Lease)
		} else if err == nil {
			return fmt.Sprintf("renew %d", h.Token)
		}
	}
	return ""
}

// Reply returns an output in a few words, such as "events 42 to 57, progress 60". It returns other outputs unchanged.
func Reply(function, output string) string {
	switch function {
	case Change, ChangeMany:
		return "position " + output
	case ReadAt, ChangeAt:
		if m, err := Parse[Message](output); err == nil {
			state := Changes{}
			for key, value := range m.State {
				state[key] = &value
			}
			return fmt.Sprintf("position %d; read %s", m.Position, cmp.Or(state.String(), "no key"))
		}
	case Update, Query, QueryStale:
		if r, err := Parse[TreeReply](output); err == nil {
			return r.String()
		}
	case Grant:
		return "ok"
	case Watch:
		if messages, err := Parse[[]Message](output); err == nil {
			return summary(messages)
		}
	}
	return output
}

// summary names the first and the last of each row of events with growing positions.
func summary(messages []Message) string {
	var words []string
	for i := 0; i < len(messages); i++ {
		m, first := messages[i], i
		for len(m.Changes) > 0 && i+1 < len(messages) && len(messages[i+1].Changes) > 0 && messages[i+1].Position > messages[i].Position {
			i++
		}
		switch {
		case m.Gap:
			words = append(words, fmt.Sprintf("gap up to %d", m.Position))
		case len(m.Changes) == 0:
			words = append(words, fmt.Sprintf("progress %d", m.Position))
		case i == first:
			words = append(words, fmt.Sprintf("event %d", m.Position))
		case i == first+1:
			words = append(words, fmt.Sprintf("events %d and %d", m.Position, messages[i].Position))
		default:
			words = append(words, fmt.Sprintf("%d events from %d to %d", i+1-first, m.Position, messages[i].Position))
		}
	}
	if len(words) == 0 {
		return "nothing"
	} else if len(words) > 4 {
		words = append(words[:3], "...")
	}
	return strings.Join(words, ", ")
}
