package network

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/harness/control"
)

func TestOverlappingFaultsDeliverABeginningOfTheStreamAndThenItsEnd(t *testing.T) {
	var whole, torn, reset int
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			n := New(seed, time.Millisecond, Window, &limit.Set{})
			client, server := pair(t, n)
			sent := sendThroughFaults(t, n, client)

			server.SetReadDeadline(time.Now().Add(time.Hour))
			got, err := io.ReadAll(server)
			switch {
			case !bytes.HasPrefix(sent, got), err != nil && !errors.Is(err, syscall.ECONNRESET):
				t.Errorf("seed %d: read %q and %v of %q", seed, got, err, sent)
			case len(got) == len(sent):
				whole++
			case len(got)%len("held") == 0:
			case err == nil:
				torn++
			default:
				reset++
			}
		})
	}

	if whole == 0 || torn == 0 || reset == 0 {
		t.Errorf("%d streams were whole; in mid-message, %d ended and %d were reset", whole, torn, reset)
	}
}

// sendThroughFaults writes messages of four bytes while faults begin and end, and the tap holds some. Then the sender dies.
func sendThroughFaults(t *testing.T, n *Network, client net.Conn) (sent []byte) {
	ctx := t.Context()
	random := n.Random("test", "faults", 0)
	tap := n.Tap(&holder{})
	shapes := []control.Shape{
		{Delay: 20 * time.Millisecond, Jitter: 20 * time.Millisecond}, {Delay: 5 * time.Millisecond, Spread: true},
		{Loss: 0.3}, {Hold: true}, {Reset: 0.01}, {EndAfter: 200, Spread: true},
	}

	for number := range 40 {
		shaping, _ := n.Shape(ctx, Both("a", "b"), shapes[random.IntN(len(shapes))])
		time.AfterFunc(time.Duration(random.Int64N(int64(60*time.Millisecond))), func() { shaping.Heal(ctx) })
		tap.Intercept(ctx, random.IntN(2) == 0)

		for _, message := range []string{fmt.Sprintf("%04d", number), "held"} {
			io.WriteString(client, message)
			sent = append(sent, message...)
		}
		time.Sleep(10 * time.Millisecond)
	}

	n.hosts["a"].Kill()
	tap.Intercept(ctx, false)
	return sent
}
