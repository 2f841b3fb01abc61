package chain

import (
	"slices"
	"strings"
)

// WithKills returns the plan with a kill in place of each power cut.
func (p Plan) WithKills() (milder Plan) {
	for _, item := range p {
		item = slices.Clone(item)
		for i, word := range item {
			does, target, isStep := strings.Cut(string(word), ":")
			switch {
			case isStep && (Word(does) == Power || does == "power-cut"):
				target, _, _ = strings.Cut(target, "+") // a kill has none of its parameters
				item[i] = Kill + ":" + Word(target)
			case word == Power || word == Tear:
				item[i] = Restart
			}
		}
		milder = append(milder, item)
	}
	return milder
}
