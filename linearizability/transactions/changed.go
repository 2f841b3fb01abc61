package transactions

// Changed reports whether a write has certainly taken effect: its transaction committed, or a committed transaction read a value. Without
// such a write, a database that ignores every request keeps every level.
func (h *History) Changed() bool {
	for t := range int32(len(h.txns)) {
		if h.txns[t].outcome != Committed {
			continue
		}
		for _, o := range h.transaction(t).Operations {
			if o.Kind != ReadEmpty && (o.Kind != ReadList || len(o.List) > 0) {
				return true
			}
		}
	}
	return false
}
