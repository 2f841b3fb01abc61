package sequence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/control"
)

// This file folds the messages of a phase into few rows. A message has its arrow at the time of its arrival, and never before.

// broadcastMax is the longest time between the arrivals in a row with several receivers.
const broadcastMax = 5 * time.Millisecond

// likeness is what the messages of a bundle share.
type likeness struct {
	kind           Kind
	from, to       string // undelivered messages share no receiver
	name, term     string
	flags, answers string // the booleans of the message; the name and the booleans of its reply
}

type bundle struct {
	likeness
	at, until         time.Duration
	messages, replies []traffic.Message
}

type bundler struct {
	record   []traffic.Message
	relevant []int       // the messages that were sent or that arrived in the phase
	replies  map[int]int // of these, by their requests

	bundles []*bundle
	shown   map[likeness]*bundle // since the last fault
	folded  int
}

func newBundler(record []traffic.Message, phase control.Interval) *bundler {
	b := &bundler{record: record, replies: map[int]int{}, shown: map[likeness]*bundle{}}
	for i, m := range record {
		if during(phase, m.Sent) || arrives(m, phase) {
			b.relevant = append(b.relevant, i)
			b.replies[m.Answers-1] = i
		}
	}
	return b
}

func arrives(m traffic.Message, in control.Interval) bool {
	return m.Arrived != 0 && during(in, m.Arrived)
}

func isLate(m traffic.Message) bool { return m.Arrived-m.Sent >= pause }

// showAgain ends the folding of heartbeats, because after a fault they show who still reaches whom.
func (b *bundler) showAgain() { clear(b.shown) }

// add bundles the messages of a time without notes.
func (b *bundler) add(part control.Interval) {
	own := map[likeness]*bundle{}
	joined := map[int]bool{} // replies in the row of their request

	for _, i := range b.relevant {
		m := b.record[i]
		isStuck := during(part, m.Sent) && (m.Arrived == 0 || isLate(m))
		switch {
		case joined[i]:
		case arrives(m, part):
			j, isAnswered := b.replies[i]
			if isAnswered && arrives(b.record[j], part) && !isLate(b.record[j]) {
				joined[j] = true
				b.addDelivered(own, m, b.record[j])
			} else {
				b.addDelivered(own, m)
			}
		case isStuck:
			b.extend(b.shown, likeness{kind: undelivered, from: m.From, name: m.Name, flags: flagsOf(m)}, m.Sent, m)
		}
	}
}

func (b *bundler) addDelivered(own map[likeness]*bundle, m traffic.Message, reply ...traffic.Message) {
	like := likeness{kind: delivered, from: m.From, to: m.To, name: m.Name, term: m.Value("term"), flags: flagsOf(m)}
	for _, r := range reply {
		like.answers = r.Name + flagsOf(r)
		if r.Refuses() {
			like.kind = refused
		}
	}

	if own[like] == nil && b.shown[like] != nil && b.shown[like].isRepeatedBy(m) {
		b.folded += 1 + len(reply)
		return
	}

	if own[like] == nil { // what the sender loses from now on belongs below this row
		maps.DeleteFunc(b.shown, func(l likeness, _ *bundle) bool { return l.kind == undelivered && l.from == m.From })
	}
	b.extend(own, like, m.Arrived, m)
	own[like].replies = append(own[like].replies, reply...)
	b.shown[like] = own[like]
}

// isRepeatedBy reports whether a message says nothing new, as a heartbeat does.
func (u *bundle) isRepeatedBy(m traffic.Message) bool {
	last := u.messages[len(u.messages)-1]
	return len(m.Entries) == 0 && !isLate(m) && m.Bytes == last.Bytes && slices.Equal(m.Fields, last.Fields)
}

func (b *bundler) extend(open map[likeness]*bundle, like likeness, at time.Duration, m traffic.Message) {
	u := open[like]
	if u == nil {
		u = &bundle{likeness: like, at: at}
		open[like] = u
		b.bundles = append(b.bundles, u)
	}

	u.at = min(u.at, at)
	u.until = max(u.until, at)
	u.messages = append(u.messages, m)
}

func flagsOf(m traffic.Message) (flags string) {
	for _, f := range m.Fields {
		if f.IsBoolean() {
			flags += f.Name + f.Value
		} else if f.IsNumbered() { // protobuf omits what is false
			flags += f.Name
		}
	}
	return flags
}

// rows only counts the refused and undelivered messages if it must be terse.
func (b *bundler) rows(terse bool) (rows []Row, inVain int) {
	for _, u := range b.bundles {
		if terse && u.kind != delivered {
			inVain += len(u.messages)
		} else {
			rows = append(rows, u.row())
		}
	}
	return rows, inVain
}

// joinBroadcasts makes one row of neighbours that differ only in their receivers.
func joinBroadcasts(rows []Row) (joined []Row) {
	words := func(r Row) [6]string { return [...]string{string(r.Kind), r.From, r.Text, r.Fate, r.Detail, r.Answer} }
	for i, r := range rows {
		if i > 0 && r.From != "" {
			last := &joined[len(joined)-1]
			if words(*last) == words(r) && slices.Equal(last.Entries, r.Entries) && r.At-last.At < broadcastMax {
				last.To = append(last.To, r.To...)
				continue
			}
		}
		joined = append(joined, r)
	}
	return joined
}

func (u *bundle) row() Row {
	r := Row{Kind: u.kind, At: u.at, until: u.until, From: u.from, Fate: u.fate(), Entries: entriesOf(u.messages)}
	for _, m := range u.messages {
		if !slices.Contains(r.To, m.To) {
			r.To = append(r.To, m.To)
		}
	}
	slices.Sort(r.To)

	r.Text = cmp.Or(u.name, sizesOf(u.messages))
	if len(u.messages) > 1 {
		r.Text += " ×" + humanize.Thousands(len(u.messages))
	}
	r.Detail = fieldsOf(u.messages)
	if r.Detail == "" && u.name != "" {
		r.Detail = sizesOf(u.messages)
	}

	if len(u.replies) > 0 {
		r.Answer = strings.TrimPrefix(strings.TrimSpace(u.replies[0].Status+" "+fieldsOf(u.replies)), "200 ")
	}
	return r
}

func (u *bundle) fate() string {
	lost := 0
	var delay time.Duration
	for _, m := range u.messages {
		if m.Arrived == 0 {
			lost++
		} else {
			delay = max(delay, m.Arrived-m.Sent)
		}
	}

	switch {
	case lost == len(u.messages):
		return "never delivered"
	case lost > 0:
		return "delayed or lost"
	case u.kind == undelivered:
		return "delayed"
	case delay < pause:
		return ""
	case len(u.messages) > 1:
		return fmt.Sprintf("up to %.1f s late", delay.Seconds())
	}
	return fmt.Sprintf("%.1f s late", delay.Seconds())
}

func sizesOf(messages []traffic.Message) string {
	bySize := func(a, b traffic.Message) int { return a.Bytes - b.Bytes }
	least, most := slices.MinFunc(messages, bySize).Bytes, slices.MaxFunc(messages, bySize).Bytes
	if least == most {
		return humanize.Count(most, "byte")
	}
	return humanize.Thousands(least) + "–" + humanize.Count(most, "byte")
}

// fieldsOf has the values of the first message, and those of the last where they differ.
func fieldsOf(messages []traffic.Message) string {
	var words []string
	for _, first := range messages[0].Fields {
		word := first.Name + "=" + first.Value
		for _, last := range messages[len(messages)-1].Fields {
			if last.Name == first.Name && last != first {
				word += "…" + last.Value
			}
		}
		if first.IsBoolean() && messages[0].Answers > 0 { // the outcome must survive a cut of the line
			words = slices.Insert(words, 0, word)
		} else {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}

// entriesOf has each entry once. Entries without an index cannot be told apart, so only their terms remain.
func entriesOf(messages []traffic.Message) (union []traffic.Span) {
	var all []traffic.Span
	for _, m := range messages {
		all = append(all, m.Entries...)
	}
	slices.SortFunc(all, func(a, b traffic.Span) int { return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.First, b.First)) })

	for _, s := range all {
		if len(union) == 0 {
			union = append(union, s)
		}
		last := &union[len(union)-1]
		if last.Term == s.Term && s.First <= last.First+last.Count {
			last.Count = max(last.Count, s.First+s.Count-last.First)
		} else {
			union = append(union, s)
		}
	}
	return union
}
