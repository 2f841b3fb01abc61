package padding

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// register is a client of a store with one value.
type register struct {
	harness.Client
	value string
}

func (r *register) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == linearizability.Put {
		r.value = op.Value
		return linearizability.Result{}
	}
	return linearizability.Result{Got: &r.value}
}

func TestADamagedPaddingIsAValueThatNobodyWrote(t *testing.T) {
	const size = 4096
	for name, damage := range map[string]func(string) string{
		"":                      func(v string) string { return v },
		"a flipped bit":         func(v string) string { return v[:2000] + string(v[2000]^1) + v[2001:] },
		"a cut tail":            func(v string) string { return v[:size-1] },
		"no padding":            func(string) string { return "c1-1" },
		"the tail of another":   func(v string) string { return v[:512] + pad("c1-2", size)[512:] },
		"the start of another":  func(v string) string { return "c1-2" + v[4:] },
		"bytes after the value": func(v string) string { return v + "a" },
	} {
		store := &register{}
		c := paddedClient{store, size}
		if c.Do(t.Context(), linearizability.Operation{Kind: linearizability.Put, Value: "c1-1"}); len(store.value) != size {
			t.Fatalf("the store got %d bytes, want %d", len(store.value), size)
		}
		store.value = damage(store.value)
		got := *c.Do(t.Context(), linearizability.Operation{Kind: linearizability.Get}).Got
		if name == "" && got != "c1-1" || name != "" && (!strings.HasPrefix(got, "damaged") || len(got) > 100) {
			t.Errorf("with the damage %q, the read returned %q", name, got)
		}
	}
}

func TestThePlainValueOfATrialIsNotDamaged(t *testing.T) {
	c := paddedClient{&register{value: "value-000001"}, 4096}

	got := *c.Do(t.Context(), linearizability.Operation{Kind: linearizability.Get, Key: control.TrialKeyPrefix + "1"}).Got
	if got != "value-000001" {
		t.Errorf("the read returned %q", got)
	}
}
