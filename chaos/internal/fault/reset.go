package fault

import "raftlab/internal/harness/control"

// Reset resets TCP connections, as the reset_peer toxic of toxiproxy does: a connection is accepted as usual, and fails as soon as
// it carries data. Unlike a partition, both ends notice at once.
const Reset Kind = "reset"

func init() {
	registerLink(Type{
		Kind: Reset, Does: "resets TCP connections that carry data, so that both ends get ECONNRESET",
		Params: []Param{{Name: "reset", Unit: Percent, Default: "100%", Min: "0.1%", Max: "100%",
			Means: "percentage of data packets that reset their connection"}},
		Draws: []string{"reset all reset=10%", "reset leader reset=10%"},
	}, control.BreakLinks, func(f Fault) control.Shape { return control.Shape{Reset: f.Value("reset")} })
}
