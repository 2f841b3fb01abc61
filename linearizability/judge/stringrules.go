package judge

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"time"

	"raftlab/linearizability"
)

// A text that only one sequence of writes can make shows which writes have taken effect since the last put, and in which order. The rules in
// this file compare that with the times of the writes, and with the texts of earlier reads. They need no search, and name the few operations
// that contradict each other. They skip a text with several splits, so only the search can pass a key.

// shownBy is what the reads so far have shown about a piece.
type shownBy struct {
	firstRead *operation
	next      *pieceWrites // the piece after it
	nextRead  *operation   // the first read that has shown that one

	lastRead *operation
	times    int // in the text of lastRead
}

// textRules applies the rules to the reads of one key, in the order of their returns.
type textRules struct {
	*splitter
	*findings
	byCall []*operation // the writes

	read  *operation
	shown []*split // the pieces of its text
}

// textKey reports the first read of a key that breaks a rule. Later reads would mostly repeat it.
func textKey(ops []operation, begin string, f *findings) {
	var reads, writes []*operation
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind == linearizability.Get && op.Outcome == linearizability.OK:
			reads = append(reads, op)
		case op.Kind != linearizability.Get && pieceOf(op) != piece{}:
			writes = append(writes, op)
		}
	}
	slices.SortStableFunc(writes, func(a, b *operation) int { return cmp.Compare(a.Call, b.Call) })

	r := textRules{splitter: newSplitter(writes, begin), findings: f, byCall: writes}
	for _, read := range r.splitAll(reads) {
		r.read = read.operation
		r.shown = read.pieces(r.shown)
		if r.hasUnwrittenPart() {
			return
		}
		if !read.isAmbiguous && (r.hasUnfoundedPiece() || r.hasWrongOrder() || r.lacksWrite() || r.contradictsEarlierRead()) {
			return
		}
	}
}

// report adds a violation of the present read, and returns true.
func (r *textRules) report(pattern linearizability.Pattern, others []*operation, format string, args ...any) bool {
	r.add(pattern, r.read, others, "%s %s", r.read.Name(), fmt.Sprintf(format, args...))
	return true
}

// around quotes a text on both sides of a position, as in `at byte 10: ..."ab" | "cd"...`.
func around(read *operation, at int) string {
	const sideBytes = 24
	text := textOf(read.Got)
	from := max(0, at-sideBytes)
	to := min(len(text), at+sideBytes)

	before := strconv.Quote(text[from:at])
	if from > 0 {
		before = "..." + before
	}
	after := strconv.Quote(text[at:to])
	if to < len(text) {
		after += "..."
	}

	switch at {
	case len(text):
		return "ends with " + before
	case 0:
		return "begins with " + after
	}
	return fmt.Sprintf("has %s followed by %s at byte %d", before, after, at)
}

func (s *split) start() int { return s.end - len(s.value) }

// hasUnwrittenPart finds a text that no writes can make.
func (r *textRules) hasUnwrittenPart() bool {
	end := 0
	if len(r.shown) > 0 {
		end = r.shown[len(r.shown)-1].end
	}
	isWhole := len(r.shown) > 0 && end == len(textOf(r.read.Got))
	return !isWhole && r.report(linearizability.NeverWritten, nil, "returned a text that no sequence of the writes makes: it %s", around(r.read, end))
}

// hasUnfoundedPiece finds a piece that the text has more often than it was written, or too early. It notes the pieces as shown.
func (r *textRules) hasUnfoundedPiece() bool {
	for _, s := range r.shown {
		if s.lastRead != r.read {
			s.lastRead = r.read
			s.times = 0
		}
		s.times++
		s.firstRead = cmp.Or(s.firstRead, r.read)

		switch {
		case s.isInitial:
		case len(s.possible) == 0:
			return r.report(linearizability.PhantomFailure, []*operation{s.failed}, "shows %s, although it had failed: the text %s",
				s.failed.Name(), around(r.read, s.start()))
		case s.times > len(s.possible) && s.only() != nil:
			return r.report("duplicate-element", s.possible, "shows %s twice: the text %s", s.only().Name(), around(r.read, s.start()))
		case s.times > len(s.possible):
			return r.report("duplicate-element", s.possible[:1], "shows the value of %s too often, since only %s can have added it: the text %s",
				s.possible[0].Name(), count(len(s.possible), "append"), around(r.read, s.start()))
		case r.read.Before(s.possible[s.times-1]):
			write := s.possible[s.times-1]
			return r.report(linearizability.FutureRead, []*operation{write}, "shows %s, which began only %s later: the text %s",
				write.Name(), r.read.Gap(write), around(r.read, s.start()))
		}
	}
	return false
}

// hasWrongOrder finds an append that stands after a write which began later than it had returned.
func (r *textRules) hasWrongOrder() bool {
	var youngest *operation
	for _, s := range r.shown {
		write := s.only()
		switch {
		case write == nil:
		case youngest != nil && write.Before(youngest):
			return r.report("wrong-order", []*operation{write, youngest}, "shows %s after %s, although it was acknowledged %s before that began: the text %s",
				write.Name(), youngest.Name(), write.Gap(youngest), around(r.read, s.start()))
		case youngest == nil || write.Call > youngest.Call:
			youngest = write
		}
	}
	return false
}

// lacksWrite finds a write that took effect after the text had begun and before the read, but is not in the text.
func (r *textRules) lacksWrite() bool {
	begunBy := never
	for _, s := range r.shown {
		begunBy = min(begunBy, s.doneBy(r.read))
	}

	var unseen *operation // the first such write that no read shows
	later := sort.Search(len(r.byCall), func(i int) bool { return r.byCall[i].Call > begunBy })
	for _, write := range r.byCall[later:] {
		if write.Call >= r.read.Call {
			break
		}
		w := r.writes[pieceOf(write)]
		if w.lastRead == r.read {
			continue
		}

		// A stale text also lacks writes that were overwritten before anybody read them. These would look lost, so they come last.
		switch proof := r.proofBeforeRead(write, w); {
		case proof == nil:
		case w.mayShow:
			return r.reportMissing(write, proof)
		case unseen == nil && r.placeOfLost(write.Return) >= 0:
			return r.reportMissing(write, write)
		case unseen == nil:
			unseen = write
		}
	}
	return unseen != nil && r.reportMissing(unseen, unseen)
}

// proofBeforeRead returns an operation which shows that a write had taken effect before the read began: the write itself, or another read.
func (r *textRules) proofBeforeRead(write *operation, w *pieceWrites) *operation {
	switch {
	case write.Outcome == linearizability.OK && write.Before(r.read):
		return write
	case w.only() == write && w.firstRead != nil && w.firstRead.Before(r.read):
		return w.firstRead
	}
	return nil
}

// placeOfLost returns the position of the first append in the text that began after a time, or -1.
func (r *textRules) placeOfLost(doneBy time.Duration) int {
	for _, s := range r.shown {
		if s.only() != nil && s.only().Call > doneBy {
			return s.start()
		}
	}
	return -1
}

func (r *textRules) reportMissing(write, proof *operation) bool {
	others := []*operation{write}
	because := fmt.Sprintf("it was acknowledged %s before the read began", write.Gap(r.read))
	if proof != write {
		others = append(others, proof)
		because = fmt.Sprintf("%s showed it %s earlier", proof.Name(), proof.Gap(r.read))
	}

	at := r.placeOfLost(proof.Return)
	end := around(r.read, len(textOf(r.read.Got)))
	switch {
	case at >= 0:
		return r.report(linearizability.LostWrite, others, "shows that %s is lost, although %s: the text goes on without it, and %s",
			write.Name(), because, around(r.read, at))
	case !r.writes[pieceOf(write)].mayShow:
		return r.report(linearizability.LostWrite, others, "does not show %s, although %s; it may be lost, since no read shows it: the text %s",
			write.Name(), because, end)
	}
	return r.report(linearizability.StaleRead, others, "is stale: it does not show %s, although %s: the text %s", write.Name(), because, end)
}

// contradictsEarlierRead finds a write after which this text goes on in another way than an earlier one, or ends although that one went on.
func (r *textRules) contradictsEarlierRead() bool {
	for i, s := range r.shown {
		happensOnce := s.only() != nil || s.isInitial && len(s.possible) == 0
		isLast := i == len(r.shown)-1
		switch {
		case !happensOnce:
		case isLast && s.next != nil && s.nextRead.Before(r.read):
			return r.report(linearizability.StaleRead, []*operation{s.nextRead}, "is stale: the text %s, although %s showed %.48q after that %s earlier",
				around(r.read, s.end), s.nextRead.Name(), s.next.value, s.nextRead.Gap(r.read))
		case isLast:
		case s.next == nil:
			s.next = r.shown[i+1].pieceWrites
			s.nextRead = r.read
		case s.next != r.shown[i+1].pieceWrites:
			return r.report(linearizability.Unordered, []*operation{s.nextRead, s.next.possible[0], r.shown[i+1].possible[0]},
				"and %s disagree: the text %s, where the other one has %s", s.nextRead.Name(), around(r.read, s.end), s.next.possible[0].Name())
		}
	}
	return false
}
