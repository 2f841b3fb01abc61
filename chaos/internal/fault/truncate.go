package fault

import "raftlab/internal/harness/control"

// Truncate ends TCP connections in the middle of their data, as the limit_data toxic of toxiproxy does. The receiver gets a part of
// a message and then the end of the stream, as if the sender had crashed while it was writing.
const Truncate Kind = "truncate"

func init() {
	registerLink(Type{
		Kind: Truncate, Does: "closes each TCP connection after a number of bytes in one direction",
		Params: []Param{{Name: "after", Unit: Bytes, Default: "4KiB", Min: "1B", Max: "1GiB",
			Means: "bytes that the receiver gets before the connection closes"},
			spreadParam("`after` is the mean; any byte can be the last, and half of the connections end with a reset")},
	}, control.BreakLinks, func(f Fault) control.Shape {
		return control.Shape{EndAfter: uint64(f.Value("after")), Spread: f.spreads()}
	})
}
