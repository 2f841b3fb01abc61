package watch

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/protocol"
)

// This file recognizes an ask under a new name or shape. A consumer may subscribe to replies:kqzvwm in place of replies:xbkdpq, and no rule
// can tell such a token from a word. A poller adds a condition once it has a cursor. So a similar request that the baseline lacks replaces
// one that has ceased. Nothing here changes an observation.

// isReplaced reports whether new requests have come since a time in place of an ask. One new subscription does not replace two lost ones.
func (f fleet) isReplaced(c *container, ask application.Ask, since time.Time) bool {
	return f.any(func(replica *container) bool {
		return replica.service == c.service && replica.spare(ask, since, replica == c) > 0
	})
}

// spare returns how many new requests of a container could replace an ask, after subtracting those that replace its other lost asks.
func (c *container) spare(ask application.Ask, since time.Time, isOwn bool) (count int) {
	for e, m := range c.messages {
		isCurrent := !m.asked.last.Before(since) && !(ask.ForWork && ask.Shape == 0 && m.idleAt.IsZero())
		switch {
		case !isCurrent || !resembles(ask, e, m.command):
		case !c.isUsual(e) || m.tolerated:
			count += max(1, m.standing)
		case strings.Contains(e.message, "*"): // the decoder has recognised the new token, so two channels now have one name
			count += max(0, m.standing-max(1, m.standingBefore))
		}
	}
	if !ask.Waits {
		return count
	}

	for _, other := range c.usual.Asks {
		request := c.request(other)
		isLost := other.Waits && !request.tolerated && c.polled.Sub(request.asked.last) > silenceMax(other.Every)
		isRival := !(isOwn && other == ask) && resembles(ask, exchange{other.Server, other.Message, other.Shape, true}, other.Command)
		if isLost && isRival {
			count--
		}
	}
	return count
}

// askedAnyhow returns the rhythm of an ask, or that of its latest replacement.
func (c *container) askedAnyhow(ask application.Ask) rhythm {
	return c.latestLike(ask, func(*exchanged) bool { return true })
}

// askedInThisCopy returns the rhythm of an ask. A subscription may have another token in each copy of the project.
func (c *container) askedInThisCopy(ask application.Ask) rhythm {
	return c.latestLike(ask, func(m *exchanged) bool { return ask.Waits && m.waits && m.asked.count >= repeatsMin })
}

// latestLike returns the most recent rhythm among an ask and those of its replacements for which `counts` is true.
func (c *container) latestLike(ask application.Ask, counts func(*exchanged) bool) rhythm {
	latest := c.request(ask).asked
	for e, m := range c.messages {
		isLater := m.asked.last.After(latest.last) || (m.asked.last.Equal(latest.last) && m.asked.gap > latest.gap)
		if isLater && counts(m) && resembles(ask, e, m.command) && !c.isUsual(e) {
			latest = m.asked
		}
	}
	return latest
}

// resembles reports whether a request may be an ask with another token or another shape.
func resembles(ask application.Ask, e exchange, is protocol.Command) bool {
	switch {
	case e.server != ask.Server || (e.shape == 0) != (ask.Shape == 0):
		return false
	case e.message == ask.Message:
		return true
	}

	// Only a verb with a key, a channel or a route has tokens. SELECT FROM orders has none.
	was := ask.Command
	if was.Verb != is.Verb || was.Subject == "" || is.Subject == "" || was.OnTable {
		return false
	}

	// Other separators than these two are also in the alphabets of base64.
	mayBeOnlyTokens := !strings.ContainsAny(was.Subject+is.Subject, ":.")
	isShared := func(word string) bool { return slices.Contains(wordsOfKey(is.Subject), word) }
	return mayBeOnlyTokens || slices.ContainsFunc(wordsOfKey(was.Subject), isShared)
}

func wordsOfKey(key string) []string {
	return strings.FieldsFunc(key, func(r rune) bool { return !unicode.IsLetter(r) })
}
