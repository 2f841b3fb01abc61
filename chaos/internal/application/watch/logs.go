package watch

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/backend/containers"
)

// This file finds the errors that a container keeps logging after a heal, and didn't log before the first fault. It changes only a logBook.
//
// A log is compared with itself, phrase by phrase. A phrase is two consecutive words. An error is new if it has a phrase that the container
// didn't log while all worked, and it lasts if this phrase comes again and again. So it doesn't matter where in a line the message stands,
// nor whether the line also has the data of a request.

var (
	// alarming matches the words with which programs report errors. `harmless` matches those words where they say that there is none.
	alarming = regexp.MustCompile(`(?i)error|\berr\b|exception|traceback|fatal|panic|\bcrit|severe|\bwarn|fail|refused|denied|unable|` +
		`cannot|can't|could not|couldn't|timed out|time-?out|deadline exceeded|broken pipe|reset by peer|unreachable|unavailable|` +
		`no route|no such host|not (connected|open|ready|available|known)|disconnected|gone away|\blost\b|\bclosed\b|\bEOF\b|retry|` +
		`(bad|invalid|dead) connection|terminated|unexpected|reconnecting|\bis down\b|` +
		`\bE(CONN|PIPE|TIMEDOUT|NOTFOUND|HOSTUNREACH|AI_AGAIN)`)
	harmless = regexp.MustCompile(`(?i)\b(err|errors?|fail(ed|ures?))"?\s*[=:]\s*(0\b|null|nil|<nil>|none|false|""|\[\])|` +
		`\b(0|no) (errors?|fail(ed|ures?))`)

	// connected matches the words with which a client says that it has a connection again, such as "Connected to redis://…" of Celery.
	connected = regexp.MustCompile(`(?i)\breconnected\b|\bconnected (to|again)\b|\bconnection\b.*\b(re-?established|restored|recovered)\b`)

	// level matches the level of a line. Its groups are for the levels that report no error.
	level = regexp.MustCompile(strings.Join([]string{
		`\b(?:(TRACE|TRC|DEBUG|DBG|INFO?|NOTICE)|WARN(?:ING)?|WRN|ERR(?:OR)?|FATAL|FTL|CRITICAL|SEVERE|PANIC)\b`,
		`(?i:(?:\[|\b(?:level|lvl|severity)"?\s*[=:]\s*"?)(?:(trace|debug|info|notice)|warn|error|fatal|crit))`,
		`^[^a-zA-Y]*(?:[TZ][^a-zA-Y]*)?(?:(trce|dbug|debug|info)|warn|fail|error|crit):`, // winston and .NET, perhaps after a time
		`"level":(?:([123]0)|[456]0)\b`, // pino and bunyan
	}, "|"))
)

// isError reports whether a line reports an error. Its level decides that, whatever totals or states it names. Without one, its words do.
func isError(line string) bool {
	line = harmless.ReplaceAllString(line, "")
	if found := level.FindStringSubmatch(line); found != nil {
		return strings.Join(found[1:], "") == ""
	}
	return alarming.MatchString(line)
}

// These limit the memory for a log in which each line has new words.
const (
	phrasesMax = 8192
	timesMax   = 64
	recentMax  = 1024
)

// logBook is what the lab knows about the log of one container.
type logBook struct {
	read time.Time // of the latest line

	// Before the first fault.
	phrases  map[application.Phrase]*rhythm
	lastNews time.Time                             // of the latest line of a new kind
	latest   string                                // the latest line with words
	errors   map[application.Phrase]*repeatedError // by all their words

	// Since the first fault.
	frozen     time.Time
	usual      application.Phrases
	early      application.Phrases // all before the first fault, also those of the start
	complaints map[application.Phrase]*complaint
	underLoad  string            // a new error that it logged until the load paused
	usualError application.Error // the one that it repeated most often before the first fault

	// For the line that a trouble quotes.
	recent      []containers.Line // new errors
	reconnected []time.Time       // when it has said that a connection is back
	quotedUntil time.Time         // zero before an overtime, whose lines must not displace those of the failure
}

// repeatedError is the errors before the first fault that have the same words.
type repeatedError struct {
	rhythm
	application.Error
}

// complaint is the errors that have one new phrase.
type complaint struct {
	example string      // the latest line
	times   []time.Time // the latest ones, at least burstGap apart
	lines   int
}

// learn adds a line from before the first fault.
func (l *logBook) learn(line containers.Line) {
	if l.phrases == nil {
		l.phrases = map[application.Phrase]*rhythm{}
		l.errors = map[application.Phrase]*repeatedError{}
	}
	if len(l.phrases) > 4*phrasesMax {
		maps.DeleteFunc(l.phrases, func(_ application.Phrase, r *rhythm) bool { return r.count == 1 })
	}

	phrases := application.PhrasesOf(line.Text)
	if len(phrases) > 0 {
		l.latest = line.Text
		l.learnError(line, phrases)
	}

	fresh := 0
	for _, phrase := range phrases {
		if l.phrases[phrase] == nil {
			l.phrases[phrase] = &rhythm{}
			fresh++
		}
		l.phrases[phrase].add(line.At)
	}
	if 2*fresh > len(phrases) {
		l.lastNews = line.At
	}
}

func (l *logBook) learnError(line containers.Line, phrases []application.Phrase) {
	var kind application.Phrase
	for _, phrase := range phrases {
		kind += phrase
	}

	if l.errors[kind] == nil {
		if len(l.errors) >= recentMax || !isError(line.Text) {
			return
		}
		l.errors[kind] = &repeatedError{}
	}
	e := l.errors[kind]
	e.add(line.At)
	e.Example = line.Text
	e.Count++
}

// lastingError returns the most frequent error that goes on. Those of the start have ended.
func (l *logBook) lastingError(now time.Time) application.Error {
	var lasting []application.Error
	for _, e := range l.errors {
		if e.count >= repeatsMin && e.goesOn(now) {
			lasting = append(lasting, e.Error)
		}
	}
	if len(lasting) == 0 {
		return application.Error{}
	}
	return application.Frequent(lasting)[0]
}

// period returns the longest period of the lines that the container logs again and again. The work behind them can fail only so often.
func (l *logBook) period(now time.Time) (longest time.Duration) {
	for _, r := range l.phrases {
		if r.regular(now) {
			longest = max(longest, r.gap)
		}
	}
	return longest
}

// mayHaveTimer reports whether only its next line can tell if the container logs something on a slow timer.
func (l *logBook) mayHaveTimer(now time.Time) bool {
	for _, r := range l.phrases {
		if r.gap > steady && r.undecided(now) {
			return true
		}
	}
	return false
}

// usualPhrases returns the phrases for the baseline: the known ones and those logged since a time, without any that has stopped repeating.
// If there are too many, it prefers those that were repeated.
func (l *logBook) usualPhrases(since, now time.Time, known application.Phrases) application.Phrases {
	var repeated, single application.Phrases
	for _, phrase := range slices.Sorted(maps.Keys(l.phrases)) {
		switch r := l.phrases[phrase]; {
		case r.last.Before(since) || r.hasEnded(now) || known.Has(phrase):
		case r.count > 1:
			repeated = append(repeated, phrase)
		default:
			single = append(single, phrase)
		}
	}

	known = slices.DeleteFunc(slices.Clone(known), func(p application.Phrase) bool { return l.phrases[p] != nil && l.phrases[p].hasEnded(now) })
	added := slices.Concat(repeated, single)
	all := slices.Concat(known, added[:min(len(added), phrasesMax)])
	slices.Sort(all)
	return all
}

// freeze ends the learning. From now on, lines are compared with the usual phrases.
func (l *logBook) freeze(at time.Time, usual application.Phrases) {
	l.frozen = at
	l.usual = usual
	l.early = slices.Sorted(maps.Keys(l.phrases))
	l.usualError = l.lastingError(at)
	l.phrases = nil
	l.errors = nil
	l.complaints = map[application.Phrase]*complaint{}
}

// compare notes a line if it is a new error.
func (l *logBook) compare(line containers.Line) {
	fresh := slices.DeleteFunc(application.PhrasesOf(line.Text), l.usual.Has)
	if line.At.Before(l.frozen) || len(fresh) == 0 {
		return
	}

	mayBeQuoted := l.quotedUntil.IsZero() || line.At.Before(l.quotedUntil)
	if !isError(line.Text) {
		if mayBeQuoted && connected.MatchString(line.Text) {
			l.reconnected = append(l.reconnected[max(0, len(l.reconnected)-recentMax):], line.At)
		}
		return
	}

	if mayBeQuoted {
		l.recent = append(l.recent[max(0, len(l.recent)-recentMax):], line)
	}
	if len(l.complaints) > phrasesMax {
		maps.DeleteFunc(l.complaints, func(_ application.Phrase, c *complaint) bool { return len(c.times) == 1 })
	}

	slices.Sort(fresh)
	for _, phrase := range slices.Compact(fresh) {
		if l.complaints[phrase] == nil {
			l.complaints[phrase] = &complaint{}
		}
		l.complaints[phrase].add(line)
	}
}

func (c *complaint) add(line containers.Line) {
	c.example = line.Text
	c.lines++

	n := len(c.times)
	if n > 0 && line.At.Sub(c.times[n-1]) < burstGap {
		return
	}
	if n == timesMax { // keep the first time, which tells the fault after which the errors began
		c.times = slices.Delete(c.times, 1, 2)
	}
	c.times = append(c.times, line.At)
}

// series is a new error that has come once or more often.
type series struct {
	phrase      application.Phrase
	example     string
	first, last time.Time
	gap         time.Duration // the longest one of late
	quietGap    time.Duration // the same, but only since the time from which errors count
	count       int           // since that time
	lines       int
}

// seriesSince returns the errors since `from`. Their gaps are measured since `measured`.
func (c *complaint) seriesSince(from, measured time.Time) series {
	index := func(t time.Time) int {
		i, _ := slices.BinarySearchFunc(c.times, t, time.Time.Compare)
		return i
	}
	n := len(c.times)
	s := series{example: c.example, last: c.times[n-1], count: n - index(from), lines: c.lines}

	const gapsMax = 4 // a client that backs off makes them longer and longer
	for i := max(index(measured)+1, n-gapsMax); i < n; i++ {
		gap := c.times[i].Sub(c.times[i-1])
		s.gap = max(s.gap, gap)
		if i > index(from) {
			s.quietGap = max(s.quietGap, gap)
		}
	}

	first := n - 1
	for first > 0 && (c.times[first].Sub(c.times[first-1]) <= max(2*s.gap, steady) || (n == timesMax && first == 1)) {
		first--
	}
	s.first = c.times[first]
	return s
}

// allSeries returns the new errors that have come since `measured`, the most frequent one first.
func (l *logBook) allSeries(from, measured time.Time) (all []series) {
	for phrase, c := range l.complaints {
		if c.times[len(c.times)-1].After(measured) {
			s := c.seriesSince(from, measured)
			s.phrase = phrase
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b series) int { return cmp.Or(b.count-a.count, cmp.Compare(a.phrase, b.phrase)) })
	return all
}

// lastErrorBetween returns the last new error in a period that isn't noise. It finds none if the container has since logged a reconnect.
func (l *logBook) lastErrorBetween(from, to time.Time, isNoise func(containers.Line) bool) (containers.Line, bool) {
	for _, line := range slices.Backward(l.recent) {
		if line.At.After(to) || isNoise(line) {
			continue
		}

		isOver := slices.ContainsFunc(l.reconnected, func(at time.Time) bool { return at.After(line.At) && !at.After(to) })
		return line, !line.At.Before(from) && !isOver
	}
	return containers.Line{}, false
}

// isFamiliar reports whether the container has logged such a line before the first fault, if only at its start.
func (l *logBook) isFamiliar(line containers.Line) bool {
	return len(slices.DeleteFunc(application.PhrasesOf(line.Text), l.early.Has)) == 0
}

// frequent returns the most frequent new errors.
func (l *logBook) frequent() []application.Error {
	counts := map[string]int{}
	for _, c := range l.complaints {
		counts[c.example] = max(counts[c.example], c.lines)
	}

	var all []application.Error
	for example, count := range counts {
		isVariant := count == 1 && len(counts) > 5 // of another line, with the data of one request
		if !isVariant {
			all = append(all, application.Error{Example: example, Count: count})
		}
	}
	return application.Frequent(all)
}

// repeatsMin is the number of lines from which an error counts as lasting.
const repeatsMin = 3

// check says whether all new errors have stopped, and returns a trouble if one has outlasted the deadline. `polled` is when the latest poll
// began, quietTime is how long the log must be free of errors, and `serves` says whether the container serves requests.
func (l *logBook) check(m moment, polled time.Time, quietTime time.Duration, serves bool) (found condition) {
	if !m.isQuiet() {
		return found
	}

	// Many services log one line for each fault, so the gaps between groups, or between the trials of a batch, say nothing. The last wait
	// has the time for them.
	measured := cmp.Or(m.lastTrial, m.groupBegan)
	if m.fault == 0 {
		measured = m.firstFault
	}

	for _, s := range l.allSeries(m.quiet, measured) {
		if s.count > 0 {
			found.since = later(found.since, s.last)
		}
		if m.fault != 0 && m.onDemand() && serves { // its gaps are those between the lab's own requests
			s.gap = min(s.gap, steady)
		}
		due := max(quietTime, min(2*s.gap, m.timeLimit), 2*s.quietGap)
		if found.missing != "" || polled.Sub(s.last) >= due {
			continue
		}

		found.missing = "logged: " + application.Shorten(s.example)
		if s.count >= repeatsMin && s.last.After(m.weakDeadline()) {
			detail := fmt.Sprintf("keeps logging a new error, %s in %v: %s", humanize.Count(s.lines, "time"),
				s.last.Sub(s.first).Round(time.Second), application.Shorten(s.example))
			found.trouble = m.weakTrouble(application.Complains, detail, s.first, application.Sign{Phrase: s.phrase})
		}
	}
	return found
}

// noteUnderLoad remembers a new error that the container has repeated from the heal to the end of the load. It may be a correct one, such
// as "sold out", or come from a worker that fails each job.
func (l *logBook) noteUnderLoad(a wait) {
	for _, s := range l.allSeries(a.since, a.since) {
		if s.count >= repeatsMin && a.quiet.Sub(s.last) <= 2*s.gap {
			l.underLoad = application.Shorten(s.example)
			return
		}
	}
}
