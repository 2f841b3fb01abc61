package fault

import (
	"fmt"
	"time"

	"raftlab/harness"
	"raftlab/internal/disk/spread"
	"raftlab/internal/harness/control"
)

// spreadParam makes another parameter of a fault the mean of random values.
func spreadParam(means string) Param {
	return Param{Name: "spread", Unit: Word, Default: "none", Words: []string{"none", "random"}, Means: "random (only in virtual time): " + means}
}

var delaySpread = spreadParam(fmt.Sprintf("`delay` is the mean; most delays are shorter, and a few up to %d times as long", spread.FactorMax))

func (f Fault) spreads() bool { return f.Params["spread"] == "random" }

// withSpread adds what the parameter needs to the other needs of a type.
func withSpread(others Uses) Uses {
	return func(f Fault, s harness.System) ([]control.Ability, error) {
		abilities, err := others(f, s)
		if f.spreads() {
			abilities = append([]control.Ability{control.SpreadFaults}, abilities...)
		}
		return abilities, err
	}
}

func longestDelay(mean time.Duration, spreads bool) time.Duration {
	if spreads {
		return mean * spread.FactorMax
	}
	return mean
}
