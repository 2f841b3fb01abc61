package final

import (
	"testing"

	"raftlab/internal/harness/control"
)

func TestADifferenceOfReplicasNamesTheFirstKeyAndItsField(t *testing.T) {
	type fields = map[string]string
	copyOf := func(node string, b fields) replica {
		keys := map[string]fields{"a": {"value": "1"}, "c": {"value": node}}
		if b != nil {
			keys["b"] = b
		}
		return replica{node, control.Copy{Keys: keys}}
	}

	first := copyOf("n1", fields{"value": "2", "ttl_ms": "500"})
	for want, other := range map[string]fields{
		"key b differs in field ttl_ms: n1 has 500, n2 has none": {"value": "2"},
		"n1 has key b, but n2 does not":                          nil,
		"key c differs in field value: n1 has n1, n2 has n2":     first.Keys["b"],
	} {
		if got := first.difference(copyOf("n2", other)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
