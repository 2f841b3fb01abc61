package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// recorded notes which files a power cut may damage, and then fails.
type recorded struct {
	harness.Cluster
	control.Disker
	damaged string
}

func (r *recorded) CutPower(_ context.Context, _ []string, cut control.PowerCut) error {
	r.damaged = cut.In
	return errors.New("noted")
}

func (*recorded) DiskCounters(context.Context, string) (control.DiskCounters, error) {
	return control.DiskCounters{}, nil
}

type withLog struct{ harness.System }

func (withLog) LogSuffix() string { return ".log" }

func TestABitFlipDamagesTheLogOfTheSystem(t *testing.T) {
	for system, want := range map[harness.System]string{withLog{}: ".log", nameless{}: ""} {
		c := &recorded{damaged: "no file"}
		i := &Injection{Record: Record{Fault: Fault{Kind: BitFlip}, Nodes: []string{"n1"}}, Cluster: c, System: system, Random: rand.New(rand.NewPCG(1, 1))}
		if err := (&bitFlip{}).Apply(t.Context(), i); err == nil || c.damaged != want {
			t.Errorf("the bit flip of %T may damage files that end in %q (error %v), want %q", system, c.damaged, err, want)
		}
	}
}
