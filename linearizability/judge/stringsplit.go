package judge

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"raftlab/linearizability"
)

// pieceWrites are the writes of one piece to a key.
type pieceWrites struct {
	piece
	possible  []*operation    // those that may have taken effect, in the order of their calls
	returned  []time.Duration // for each, the last return up to it; one of unknown outcome never returns
	failed    *operation
	isInitial bool // the key begins with this text

	mayShow bool // some split of a text has it
	shownBy
}

// only returns the write that has added the piece, if there can be just one.
func (w *pieceWrites) only() *operation {
	if len(w.possible) != 1 || w.isInitial {
		return nil
	}
	return w.possible[0]
}

// doneBy returns a time by which the write that a read shows has taken effect, whichever of them it is.
func (w *pieceWrites) doneBy(read *operation) time.Duration {
	called := sort.Search(len(w.possible), func(i int) bool { return w.possible[i].Call > read.Return })
	switch {
	case called == 0:
		return -never
	case w.only() != nil && w.firstRead != nil:
		return min(w.returned[0], w.firstRead.Return)
	}
	return w.returned[called-1]
}

// split is a way to make the beginning of a text: its last piece, and the split before it. The first piece is a put or the initial text.
type split struct {
	*pieceWrites
	before      *split
	end         int  // the length of that beginning
	isAmbiguous bool // other pieces make it too
}

// pieces returns the split from its first piece on, in the given memory.
func (s *split) pieces(memory []*split) []*split {
	all := memory[:0]
	for ; s != nil; s = s.before {
		all = append(all, s)
	}
	slices.Reverse(all)
	return all
}

// splitter finds the writes of which the texts of one key consist.
type splitter struct {
	writes  map[piece]*pieceWrites
	lengths []int // of the pieces, sorted
}

// newSplitter takes the writes in the order of their calls.
func newSplitter(writes []*operation, begin string) *splitter {
	initial := piece{begin, true}
	s := &splitter{writes: map[piece]*pieceWrites{initial: {piece: initial, isInitial: true}}}
	hasLength := map[int]bool{len(begin): true}
	for _, op := range writes {
		written := pieceOf(op)
		w := s.writes[written]
		if w == nil {
			w = &pieceWrites{piece: written}
			s.writes[written] = w
			hasLength[len(op.Value)] = true
		}
		if op.Outcome == linearizability.Failed {
			w.failed = op
			continue
		}

		returned := never
		if op.Outcome == linearizability.OK {
			returned = op.Return
		}
		if len(w.returned) > 0 {
			returned = max(returned, w.returned[len(w.returned)-1])
		}
		w.possible = append(w.possible, op)
		w.returned = append(w.returned, returned)
	}
	s.lengths = slices.Sorted(maps.Keys(hasLength))
	return s
}

// splitRead is a successful read with the split of the longest beginning of its text that has one. That is nil if none has.
type splitRead struct {
	*operation
	*split
}

// splitAll splits the texts of the reads, and returns these in the order of their returns. It splits no text that begins another one.
func (s *splitter) splitAll(reads []*operation) (all []splitRead) {
	slices.SortFunc(reads, func(a, b *operation) int { return strings.Compare(textOf(b.Got), textOf(a.Got)) })
	var longer string
	var splits []*split
	for _, read := range reads {
		text := textOf(read.Got)
		if splits == nil || !strings.HasPrefix(longer, text) {
			longer = text
			splits = s.byLength(text)
		}

		end := len(text)
		for end > 0 && splits[end] == nil {
			end--
		}
		all = append(all, splitRead{read, splits[end]})
	}

	slices.SortFunc(all, func(a, b splitRead) int { return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.ID, b.ID)) })
	return all
}

// byLength returns a split for each beginning of a text that has one. A piece may repeat in it.
func (s *splitter) byLength(text string) []*split {
	splits := make([]*split, len(text)+1)
	extend := func(before *split, from int) {
		for _, length := range s.lengths {
			end := from + length
			if end > len(text) {
				return
			}
			w := s.writes[piece{text[from:end], before == nil}]
			if w == nil {
				continue
			}

			w.mayShow = true
			isAmbiguous := splits[end] != nil || before != nil && before.isAmbiguous
			splits[end] = &split{pieceWrites: w, before: before, end: end, isAmbiguous: isAmbiguous}
		}
	}

	extend(nil, 0)
	for from, before := range splits {
		if before != nil {
			extend(before, from)
		}
	}
	return splits
}
