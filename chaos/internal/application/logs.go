package application

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"raftlab/internal/containers"
)

// alarming matches the words with which programs report errors. `harmless` matches those words where they say that there is none.
var (
	alarming = regexp.MustCompile(`(?i)error|\berr\b|exception|traceback|fatal|panic|\bcrit|fail|refused|unable|` +
		`cannot|can't|could not|couldn't|timed out|broken pipe|reset by peer|unreachable|` +
		`\bE(CONN|PIPE|TIMEDOUT|NOTFOUND|HOSTUNREACH)`)
	harmless = regexp.MustCompile(`(?i)\b(err|errors?|fail(ed|ures?))"?\s*[=:]\s*(0\b|null|nil|<nil>|none|false|""|\[\])|` +
		`\b(0|no) (errors?|fail(ed|ures?))`)
)

// kindWords is the number of words that tell kinds of lines apart. Later words are often the data of a request.
const kindWords = 12

// wordsOf returns what a line has in common with its repetitions. Words with digits are times, addresses and ids.
func wordsOf(line string) string {
	var words []string
	for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if len(words) < kindWords && !strings.ContainsAny(word, "0123456789") && strings.Trim(word, "abcdef") != "" {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}

// complaint is a kind of error in a log.
type complaint struct {
	example string      // the latest line
	times   []time.Time // at least burstGap apart
	lines   int         // since the first fault
}

// burstGap joins the lines of one event, such as those of several threads.
const burstGap = 200 * time.Millisecond

// errorLog has the errors of one container.
type errorLog struct {
	read  time.Time // of the latest line
	kinds map[string]*complaint
}

func (l *errorLog) of(kind string) *complaint {
	if l.kinds[kind] == nil {
		l.kinds[kind] = &complaint{}
	}
	return l.kinds[kind]
}

func (l *errorLog) add(line containers.Line, firstFault time.Time) {
	l.read = later(l.read, line.At)
	if !alarming.MatchString(line.Text) || !alarming.MatchString(harmless.ReplaceAllString(line.Text, "")) {
		return
	}
	c := l.of(wordsOf(line.Text))
	c.example = line.Text
	if !firstFault.IsZero() && line.At.After(firstFault) {
		c.lines++
	}
	if len(c.times) == 0 || line.At.Sub(c.times[len(c.times)-1]) >= burstGap {
		c.times = append(c.times, line.At)
	}
}

// phases are the times that decide whether an error is new.
type phases struct {
	born       time.Time // the container has run since then
	stops      []outage  // except for these times
	ready      time.Time // all services had started
	firstFault time.Time
	since      time.Time // all should work from now on
	last       bool      // the lab also waits for a series whose next line is not due yet
}

// repetition describes a new error that has come again and again.
type repetition struct {
	example     string
	first, last time.Time // of the series
	count       int       // since phases.since
	gap         time.Duration
}

// repeats returns the series of an error that the faults have brought. An error is not new if it came while all worked, or if it comes so
// seldom that the time before the faults was too short to show it.
func (c *complaint) repeats(p phases) (r repetition, ok bool) {
	index := func(t time.Time) int {
		i, _ := slices.BinarySearchFunc(c.times, t, time.Time.Compare)
		return i
	}
	first, n := index(p.firstFault), len(c.times)
	r = repetition{example: c.example, count: n - index(p.since)}
	if p.firstFault.IsZero() || p.usual(c.times[:first]) || n-first < 2 || r.count == 0 && !p.last {
		return r, false
	}
	from := min(n-r.count+1, n-1)
	for i := from; i < n; i++ {
		r.gap = max(r.gap, c.times[i].Sub(c.times[i-1]))
	}
	for from > first && c.times[from].Sub(c.times[from-1]) <= max(2*r.gap, steady) {
		from--
	}
	r.first, r.last = c.times[from], c.times[n-1]
	before := p.born
	if first > 0 {
		before = c.times[first-1]
	}
	return r, p.longestRun(before, c.times[first]) > r.gap*3/2
}

// usual reports whether an error with these times before the first fault has come while all worked. Without health checks, services seem
// ready while they still wait for each other, so a series that began with the start and has clearly ended does not count.
func (p phases) usual(times []time.Time) bool {
	if len(times) == 0 || times[len(times)-1].Before(p.ready) {
		return false
	}
	quiet := steady
	for i := 1; i < len(times); i++ {
		quiet = max(quiet, 3*times[i].Sub(times[i-1]))
	}
	return times[0].Sub(p.ready) > steady || p.firstFault.Sub(times[len(times)-1]) < quiet
}

// longestRun returns for how long the container ran in one piece between two times. A stop puts off an error that a timer brings.
func (p phases) longestRun(from, to time.Time) (longest time.Duration) {
	for _, stop := range p.stops {
		if stop.from.Before(to) {
			longest, from = max(longest, stop.from.Sub(from)), later(from, cmp.Or(stop.to, to))
		}
	}
	return max(longest, to.Sub(from))
}

// worst returns the new error that has come most often of those that the container may still log at a time.
func (l *errorLog) worst(p phases, now time.Time, patience time.Duration) (worst repetition, found bool) {
	for _, kind := range slices.Sorted(maps.Keys(l.kinds)) {
		r, ok := l.kinds[kind].repeats(p)
		if ok && now.Sub(r.last) < min(max(steady, 2*r.gap), patience) && (!found || r.count > worst.count) {
			worst, found = r, true
		}
	}
	return worst, found
}

// lastNew returns when the container last logged a new error that it had repeated.
func (l *errorLog) lastNew(p phases) (last time.Time) {
	for _, c := range l.kinds {
		if r, ok := c.repeats(p); ok {
			last = later(last, r.last)
		}
	}
	return last
}

// underLoad returns a new error that a container has repeated from the last heal to the end of the load. It may be a correct one, such as
// "sold out", or come from a worker that fails each job.
func (w *Watch) underLoad(c *container) string {
	if len(w.loads) == 0 || w.loadedUntil.IsZero() {
		return ""
	}
	r, found := c.log.worst(w.phases(c, w.healed), w.loadedUntil, steady)
	if !found || r.count < 3 || w.loadedUntil.Sub(r.last) > 2*r.gap {
		return ""
	}
	return shorten(r.example)
}

func (l *errorLog) frequent() (all []Error) {
	const most = 5
	for _, c := range l.kinds {
		if c.lines > 0 {
			all = append(all, Error{shorten(c.example), c.lines})
		}
	}
	slices.SortFunc(all, func(a, b Error) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Example, b.Example)) })
	return all[:min(len(all), most)]
}

// errorBehind returns the last new error that the container of a trouble has logged during it, or otherwise that of another container.
// The last line of a traceback has the cause.
func (w *Watch) errorBehind(t trouble, r recovery, zero time.Time) (found *LogLine) {
	if t.Symptom == Complains { // its detail has the line
		return nil
	}
	from, to := r.since, r.since.Add(r.took)
	if t.Symptom == Down {
		from = t.since.Add(-steady)
	}
	for _, c := range w.containers {
		for _, kind := range slices.Sorted(maps.Keys(c.log.kinds)) {
			times := c.log.kinds[kind].times
			usual := slices.ContainsFunc(times, func(at time.Time) bool { return at.After(w.ready) && at.Before(w.firstFault) })
			n, _ := slices.BinarySearchFunc(times, to, time.Time.Compare)
			if usual || n == 0 || times[n-1].Before(from) || t.Symptom == Down && c.name != t.Container {
				continue
			}
			line := &LogLine{times[n-1].Sub(zero), c.name, shorten(c.log.kinds[kind].example)}
			if found == nil || line.At > found.At && (c.name == t.Container || found.Container != t.Container) ||
				c.name == t.Container && found.Container != t.Container {
				found = line
			}
		}
	}
	return found
}

// cluesOf returns a pattern for the log lines that concern the first lines of an output. It has these lines, and those of their fields that
// look like ids. It is nil if the output has nothing that a search could use, such as a small number.
func cluesOf(output string) *regexp.Regexp {
	const lines, shortest = 3, 4
	var clues []string
	all := strings.Split(output, "\n")
	for _, line := range all[:min(len(all), lines)] {
		fields := strings.FieldsFunc(line, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`|,;="'[]{}()`, r) })
		fields = slices.DeleteFunc(fields, func(field string) bool { return !strings.ContainsAny(field, "0123456789") })
		for _, clue := range append(fields, strings.TrimSpace(line)) {
			if len(clue) >= shortest {
				clues = append(clues, regexp.QuoteMeta(strings.ToValidUTF8(clue, "")))
			}
		}
	}
	if len(clues) == 0 {
		return nil
	}
	pattern, _ := regexp.Compile(`(^|[^\pL\pN])(` + strings.Join(clues, "|") + `)($|[^\pL\pN])`) // nil if it is too large
	return pattern
}

// linesAbout returns the lines of all logs that concern an output, in the order of their times.
func (w *Watch) linesAbout(ctx context.Context, output string, zero time.Time) (all []LogLine) {
	const most = 60
	clues := cluesOf(output)
	if clues == nil {
		return nil
	}
	for _, c := range w.containers {
		_ = w.inside.Lines(ctx, c.name, time.Time{}, func(line containers.Line) { // the run reports a log that cannot be read
			if clues.MatchString(line.Text) {
				all = append(all, LogLine{line.At.Sub(zero), c.name, shorten(line.Text)})
			}
		})
	}
	slices.SortStableFunc(all, func(a, b LogLine) int { return cmp.Compare(a.At, b.At) })
	return all[:min(len(all), most)]
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
