package joining

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
)

// forming is a cluster and its system. Its node n2 has ended until it was started often enough.
type forming struct {
	harness.Cluster
	harness.System
	exit          int
	log           string
	needs, starts atomic.Int64
}

func (*forming) Backend() string                                         { return "fake" }
func (*forming) Nodes() []harness.Node                                   { return []harness.Node{{Name: "n1"}, {Name: "n2"}} }
func (*forming) Endpoint(_ context.Context, node string) (string, error) { return node, nil }

func (f *forming) Start(context.Context, string) error {
	f.starts.Add(1)
	return nil
}

func (f *forming) Ready(_ context.Context, node string) error {
	if node == "n2" && f.starts.Load() < f.needs.Load() {
		return errors.New("connection refused")
	}
	return nil
}

func (f *forming) Probe(ctx context.Context, node string) (harness.Probe, error) {
	if f.Ready(ctx, node) != nil {
		return harness.Probe{State: harness.Exited, Exit: f.exit}, nil
	}
	return harness.Probe{State: harness.Running}, nil
}

func (f *forming) Log(_ context.Context, _ string, to io.Writer) error {
	_, err := io.WriteString(to, f.log)
	return err
}

func TestANodeThatFailsAtTheFirstStartIsStartedAgainForSomeTime(t *testing.T) {
	for _, c := range []struct {
		exit      int
		needs     int64
		log, want string
	}{
		{1, 5, "status 503", "<nil>"},
		{0, 1, "failed to join", "<nil>"},
		{0, 1, "all have joined", "n2 ended with code 0"},
		{2, 1000, "unknown flag", "n2 ended with code 2: unknown flag; the lab has started it again"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			f := &forming{exit: c.exit, log: c.log}
			f.needs.Store(c.needs)
			if err := AwaitReady(ctx, f, f); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: got %v, want %s", c.log, err, c.want)
			}
		})
	}
}

func TestUnderLoadOnlyAFailedJoinExcusesTheEndOfANode(t *testing.T) {
	const stack = "\n\ngoroutine 1 [running]:\nmain.join()\n\tmain.go:9 +0x1d\n"
	for log, want := range map[string]bool{
		"failed to join node at n1:8000\n":                  true,
		"panic: join: not the leader" + stack:               true,
		"failed to join\npanic: index out of range" + stack: false,
		"panic: bad joint configuration" + stack:            false,
		"joining n1\n":                                      false,
		"panic: cannot join" + stack + strings.Repeat("started\n", 3) + "fatal: corrupt log\n": false,
	} {
		f := &forming{exit: 1, log: log}
		f.needs.Store(1)
		if Refused(t.Context(), f) != want {
			t.Errorf("%q: want %v", log, want)
		}
	}
}
