package run_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/raftkv"
)

// refusesTransfer reports that a transfer of leadership succeeded, but transfers nothing.
type refusesTransfer struct{ *raftkv.System }

func (refusesTransfer) Transfer(context.Context, string) error { return nil }

func TestATransferNeedsAnotherLeader(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*raftkv.System) harness.System
		want   chaos.Verdict
	}{
		"transferred": {func(s *raftkv.System) harness.System { return s }, chaos.Pass},
		"ignored":     {func(s *raftkv.System) harness.System { return refusesTransfer{s} }, chaos.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms transfer leader for 500ms\nend 1s")
			x.System = c.change(x.System.(*raftkv.System))
			result := judged(t, x)
			if result.Verdict != c.want || c.want == chaos.Unknown && !strings.Contains(result.Reason, "n1 is still the leader") {
				t.Errorf("the verdict is %s (%s), want %s", result.Verdict, result.Reason, c.want)
			}
		})
	}
}

// withFailpoint is a store that contains a failpoint of the library gofail. gofail listens on 127.0.0.2, with the same port
// number as the node.
type withFailpoint struct{ *httpkv.System }

func (withFailpoint) FailpointAddress(endpoint string) string {
	_, port, _ := net.SplitHostPort(endpoint)
	return net.JoinHostPort("127.0.0.2", port)
}

func TestAFailpointMustBeReached(t *testing.T) {
	t.Parallel()
	binary := program(t, "failing", assertingModule, "./failing")

	for terms, reached := range map[string]bool{"sleep(5)": true, "0*sleep(50)": false} {
		t.Run(terms, func(t *testing.T) {
			t.Parallel()
			faults := parsed(t, "seed 1\nat 100ms failpoint n2 name=beforeReply terms="+terms+" for 2s\nend 3s")
			store := &httpkv.System{Binary: binary, Args: []string{"--listen={listen}", "--first={first}"}, Env: []string{"GOFAIL_HTTP=127.0.0.2:{port}"}}

			result := inRealTime(t, chaos.Test{System: withFailpoint{store}, Schedule: faults, Nodes: 3})

			if reached {
				effects.Want(t, result.Dir)
				return
			}
			proven := verdictOf(t, result, "every fault proven")
			if proven.Verdict != chaos.Unknown || !strings.Contains(proven.Reason, "n2 did not reach the failpoint") || result.Verdict == chaos.Pass {
				t.Errorf("the verdict is %s, and the check of the evidence %s (%s); want that n2 did not reach the failpoint", result.Verdict, proven.Verdict, proven.Reason)
			}
		})
	}
}
