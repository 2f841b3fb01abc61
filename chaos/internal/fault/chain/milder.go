package chain

import "slices"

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
