package dead

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// threeNodes is a cluster in which some nodes have panicked.
type threeNodes struct {
	harness.Cluster
	panicked []string
}

func (threeNodes) Nodes() []harness.Node {
	return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
}

func (c threeNodes) Probe(_ context.Context, node string) (harness.Probe, error) {
	if slices.Contains(c.panicked, node) {
		return harness.Probe{State: harness.Exited, Exit: 2}, nil
	}
	return harness.Probe{State: harness.Running}, nil
}

func (threeNodes) Log(_ context.Context, _ string, w io.Writer) error {
	_, err := io.WriteString(w, "listening\npanic: cannot join\n\ngoroutine 1 [running]:\nmain.main()\n\t/main.go:1 +0x1\n")
	return err
}

func TestAnErrorBeginsWithTheDeadNodesAndBlamesNoOption(t *testing.T) {
	t.Parallel()
	err := Before(t.Context(), threeNodes{panicked: []string{"n1", "n3"}}, fmt.Errorf("%w: no members", control.ErrOption))
	if !strings.HasPrefix(err.Error(), "n1, n3 exited with code 2: panic: cannot join") || errors.Is(err, control.ErrOption) {
		t.Errorf("got %v", err)
	}
}

func TestAnErrorStaysAsItIsWhileAllNodesRun(t *testing.T) {
	t.Parallel()
	if err := Before(t.Context(), threeNodes{}, control.ErrOption); err != control.ErrOption {
		t.Errorf("got %v", err)
	}
}

func TestOnlyADeadMajorityEndsAWait(t *testing.T) {
	t.Parallel()
	one := CheckMajority(t.Context(), threeNodes{panicked: []string{"n1"}})
	two := CheckMajority(t.Context(), threeNodes{panicked: []string{"n1", "n2"}})
	if one != nil || !errors.Is(two, ErrMajority) {
		t.Errorf("got %v with one dead node, and %v with two", one, two)
	}
}
