package transport

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

func TestNodesExchangeTheirFormatLevels(t *testing.T) {
	one, two := newNode(t, 1, nil), newNode(t, 2, nil)
	one.SetMembers([]raft.Member{two.member()})
	one.connected(t, 2)
	if got := one.PeerLevel(2); got != format.Latest {
		t.Errorf("the peer reports format level %d, want %d", got, format.Latest)
	}
}

func TestPeerWithATooLowFormatLevelIsDisconnected(t *testing.T) {
	one, two := newNode(t, 1, nil), newNode(t, 2, nil)
	one.SetMembers([]raft.Member{two.member()})
	two.SetMembers([]raft.Member{one.member()})
	one.connected(t, 2)
	two.connected(t, 1)
	one.RequireLevel(format.Latest + 1)
	one.Send([]raft.Message{one.message(2, 1)})
	eventually(t, "both streams end", func() bool { return !one.peer(2).Connected && !two.peer(1).Connected })
	if len(two.got) > 0 {
		t.Error("the transport sent a message to a node with a format level that is too low, want no message")
	}
	eventually(t, "n1 logs the reason", func() bool { return one.log.count("upgrade raftd there") > 0 })
	eventually(t, "n2 logs the reason", func() bool { return two.log.count("upgrade raftd there") > 0 })
}

func TestAPeerGetsASnapshotAfterAnUpgrade(t *testing.T) {
	two, _ := newReceiver(t, 2, nil)
	one := newSending(t, 1, two.member())
	one.connected(t, 2)
	one.RequireLevel(format.Latest + 1)
	var tooOld *tooOldError
	if err := one.sendSnapshotTo(t, 2, nil); !errors.As(err, &tooOld) {
		t.Fatalf("SendSnapshot to a peer with an old release returned %v, want an error that asks for a newer release", err)
	}
	one.RequireLevel(format.Latest) // now the release of the peer is new enough, as after an upgrade
	if err := one.sendSnapshotTo(t, 2, nil); err != nil {
		t.Fatal("after the upgrade of the peer:", err)
	}
}

func TestAPeerOlderThanThePreviousReleaseGetsNoMessages(t *testing.T) {
	header := fmt.Sprintf("%s: %d\r\n", format.Header, format.Previous-1)
	older := fakeNode(t, Protocol, header, func(net.Conn, *bufio.Reader) {})
	one := newNode(t, 1, nil)
	one.SetMembers([]raft.Member{{ID: 2, Address: older}})

	eventually(t, "n1 logs the reason", func() bool { return one.log.count("upgrade one release at a time") > 0 })
	if got := one.peer(2); got.Connects != 0 {
		t.Errorf("n1 has opened a stream to the older node: %+v", got)
	}
}

func TestAPeerOlderThanThePreviousReleaseLearnsWhyItIsRefused(t *testing.T) {
	one, two := newNode(t, 1, nil), newNode(t, 2, nil)
	header := one.handshakeHeader(2, ours, "")
	header.Set(format.Header, fmt.Sprint(format.Previous-1))
	conn, err := one.dial(t.Context(), two.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	_, err = one.handshake(conn, two.address, header, Protocol)
	if err == nil || !strings.Contains(err.Error(), "upgrade one release at a time") {
		t.Errorf("the handshake returned %v, want a refusal that says what to do", err)
	}
}
