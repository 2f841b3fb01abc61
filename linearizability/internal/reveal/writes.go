package reveal

import (
	"cmp"
	"slices"

	"raftlab/linearizability/internal/leaves"
)

// writes finds a write by its value. Of several with the same value, it keeps the first.
type writes struct {
	byNumber map[uint64]*operation
	byText   map[string]*operation
	lengths  []int // of the texts, sorted
}

func (w *writes) add(l leaves.Leaf, op *operation) {
	op.isWrite = true
	if !l.IsText {
		w.byNumber[l.Number] = cmp.Or(w.byNumber[l.Number], op)
		return
	}

	w.byText[l.Text] = cmp.Or(w.byText[l.Text], op)
	at, exists := slices.BinarySearch(w.lengths, len(l.Text))
	if !exists {
		w.lengths = slices.Insert(w.lengths, at, len(l.Text))
	}
}

// separatorMax is the number of bytes that may stand between two values in a text.
const separatorMax = 4

// findBackward passes the writes in a leaf to `found`, from the end of the leaf, and returns false as soon as that does.
func (w *writes) findBackward(l leaves.Leaf, found func(*operation) bool) bool {
	if !l.IsText {
		write := w.byNumber[l.Number]
		return write != nil && found(write)
	}

	for text, skipped := l.Text, 0; text != ""; {
		write, length := w.longestEnd(text)
		switch {
		case write == nil && skipped < separatorMax:
			text = text[:len(text)-1]
			skipped++
		case write == nil || !found(write):
			return false
		default:
			text = text[:len(text)-length]
			skipped = 0
		}
	}
	return true
}

// longestEnd returns the write with the longest value in which a text ends, and the length of this value.
func (w *writes) longestEnd(text string) (*operation, int) {
	fitting, _ := slices.BinarySearch(w.lengths, len(text)+1)
	for _, length := range slices.Backward(w.lengths[:fitting]) {
		write := w.byText[text[len(text)-length:]]
		if write != nil {
			return write, length
		}
	}
	return nil, 0
}
