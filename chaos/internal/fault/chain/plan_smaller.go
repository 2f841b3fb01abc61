package chain

import "slices"

// This file derives simpler plans, which a hunt tries when it shrinks a failure. No method changes its receiver.

// Smaller returns the plans that lack the last item, one step, or one addition. Back, Rival and Read stay, because they are only conditions,
// and change nothing that the nodes see.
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
			plainer := slices.Clone(p)
			plainer[n] = slices.Delete(slices.Clone(item), w, w+1)
			smaller = append(smaller, plainer)
		}
	}
	return smaller
}

// WithKills returns the plan with a kill in place of each power cut.
func (p Plan) WithKills() (milder Plan) {
	for _, item := range p {
		item = slices.Clone(item)
		for i, word := range item {
			step, _ := Item{word}.Step()
			switch {
			case step.Does == Power || step.Does == "power-cut":
				step.Does = Kill
				step.Params = "" // a kill has none of its parameters
				item[i] = Word(step.String())
			case word == Power || word == Tear:
				item[i] = Restart
			}
		}
		milder = append(milder, item)
	}
	return milder
}
