package serve

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/launch"
)

// The command of a run omits a flag if the user selects the first value in the form.
func TestTheFirstValueOfEachFieldInTheFormIsTheDefaultOfItsFlag(t *testing.T) {
	starter, err := newStarter("runs")
	if err != nil {
		t.Fatal(err)
	}
	flags := launch.NewFlags().Set
	for _, o := range starter.Options {
		if o.Flag == "" {
			continue
		}
		if f := flags.Lookup(strings.TrimPrefix(o.Flag, "--")); f == nil || f.DefValue != o.Values[0] {
			t.Errorf("the field %s has the first value %q, want the default of the flag: %+v", o.Name, o.Values[0], f)
		}
	}
}
