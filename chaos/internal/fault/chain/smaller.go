package chain

import "slices"

// Smaller returns the plans that lack the last item, one step, or one addition. Back, Rival and Read stay, because they change nothing that
// the nodes see.
func (p Plan) Smaller() (smaller []Plan) {
	for n, item := range slices.Backward(p) {
		rest := slices.Delete(slices.Clone(p), n, n+1)
		_, isStep := item.Step()
		isLastOfMany := n == len(p)-1 && n > 1
		if _, err := Parse(rest.String()); err == nil && (isStep || isLastOfMany) {
			smaller = append(smaller, rest)
		}
	}

	for n, item := range p {
		for w := 1; w < len(item); w++ {
			if item[w:w+1].Has(Back, Rival, Read) {
				continue
			}
			without := slices.Clone(p)
			without[n] = slices.Delete(slices.Clone(item), w, w+1)
			smaller = append(smaller, without)
		}
	}
	return smaller
}
