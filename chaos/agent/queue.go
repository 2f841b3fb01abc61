//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/florianl/go-nfqueue/v2"
	"github.com/mdlayher/netlink"
	rawsocket "github.com/mdlayher/socket"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// packetQueue gets packets from the kernel in one network namespace, and delivers those of the agent there. It speaks nfnetlink_queue
// itself, because go-nfqueue allocates a buffer for each packet.
type packetQueue struct {
	number     uint16
	conn       *netlink.Conn
	ipv4, ipv6 *rawsocket.Conn // raw sockets; ipv6 is nil on a kernel without it
	closed     atomic.Bool
}

// queued is a packet in the queue of the kernel.
type queued struct {
	id     uint32
	packet []byte
}

// The numbers of include/uapi/linux/netfilter/nfnetlink_queue.h.
const (
	nfqnlMsgPacket, nfqnlMsgVerdict, nfqnlMsgConfig = 0, 1, 2
	nfqnlCfgCmdBind                                 = 1

	nfqaCfgCmd, nfqaCfgParams, nfqaCfgQueueMaxLen, nfqaCfgMask, nfqaCfgFlags = 1, 2, 3, 4, 5

	nfqaPacketHdr, nfqaVerdictHdr, nfqaPayload, nfqaCapLen = 1, 2, 10, 13
)

const queueLength = 1 << 16 // packets; further ones pass unseen

// openQueue opens a queue in the namespace of the calling thread. The packets that it injects get a mark.
func openQueue(number uint16, mark int) (*packetQueue, error) {
	ipv4, err := openRaw(unix.AF_INET, mark)
	if err != nil {
		return nil, fmt.Errorf("open a raw socket, which needs the capability NET_RAW: %w", err)
	}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		ipv4.Close()
		return nil, fmt.Errorf("open netlink: %w", rules.Explain(err))
	}

	q := &packetQueue{number: number, conn: conn, ipv4: ipv4}
	q.ipv6, _ = openRaw(unix.AF_INET6, mark)
	if err = conn.SetReadBuffer(socketBuffer); err == nil {
		err = q.bind()
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("bind a netfilter queue, which needs the capability NET_ADMIN and nfnetlink_queue in the kernel: %w", err)
	}
	return q, nil
}

// openRaw returns a socket that sends whole IP packets, and receives none.
func openRaw(family, mark int) (*rawsocket.Conn, error) {
	raw, err := rawsocket.Socket(family, unix.SOCK_RAW, unix.IPPROTO_RAW, "raw", nil)
	if err != nil {
		return nil, err
	}
	return raw, raw.SetsockoptInt(unix.SOL_SOCKET, unix.SO_MARK, mark)
}

// bind takes a queue that lets packets pass when it is full, and that does not split the large packets of a virtual device.
func (q *packetQueue) bind() error {
	flags := binary.BigEndian.AppendUint32(nil, nfqueue.NfQaCfgFlagFailOpen|nfqueue.NfQaCfgFlagGSO)
	_, err := q.conn.Execute(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgConfig, netlink.Acknowledge, unix.AF_UNSPEC, q.number,
		netlink.Attribute{Type: nfqaCfgCmd, Data: []byte{nfqnlCfgCmdBind, 0, 0, 0}},
		netlink.Attribute{Type: nfqaCfgParams, Data: append(binary.BigEndian.AppendUint32(nil, 0xffff), nfqueue.NfQnlCopyPacket)},
		netlink.Attribute{Type: nfqaCfgQueueMaxLen, Data: binary.BigEndian.AppendUint32(nil, queueLength)},
		netlink.Attribute{Type: nfqaCfgMask, Data: flags},
		netlink.Attribute{Type: nfqaCfgFlags, Data: flags}))
	return err
}

// netfilterMessage returns a request that begins with a struct nfgenmsg.
func netfilterMessage(kind netlink.HeaderType, flags netlink.HeaderFlags, family byte, resource uint16,
	a ...netlink.Attribute) netlink.Message {
	header := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	attributes, _ := netlink.MarshalAttributes(a) // it fails only above 64 KiB
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: append(header, attributes...)}
}

func (q *packetQueue) close() {
	q.closed.Store(true)
	q.conn.Close()
	q.ipv4.Close()
	if q.ipv6 != nil {
		q.ipv6.Close()
	}
}

// receive calls `take` for each packet, until an error or the end of the queue. It has one buffer for all packets, because Conn.Receive
// would ask for the size of each, and allocate it.
func (q *packetQueue) receive(take func(queued)) error {
	raw, err := q.conn.SyscallConn()
	buffer := make([]byte, 1<<17)
	for err == nil {
		var size int
		var failed error
		err = raw.Read(func(fd uintptr) bool {
			size, failed = unix.Read(int(fd), buffer)
			return !errors.Is(failed, unix.EAGAIN)
		})
		if err = cmp.Or(err, failed); err == nil {
			err = q.dispatch(buffer[:size], take)
		} else if errors.Is(err, unix.ENOBUFS) { // packets have passed unseen
			err = nil
		}
	}
	if q.closed.Load() {
		return nil
	}
	return fmt.Errorf("read the netfilter queue: %w", err)
}

// dispatch takes a message of the kernel. One that has no packet refuses a verdict, because the kernel has dropped its packet meanwhile.
func (q *packetQueue) dispatch(message []byte, take func(queued)) error {
	if kind := binary.NativeEndian.Uint16(message[4:]); kind != unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgPacket {
		return nil
	}
	p, err := parseQueued(message[unix.NLMSG_HDRLEN:])
	if err == nil {
		take(p)
	}
	return err
}

// parseQueued copies the packet. It leaves out one that the kernel has cut short, so that it passes unseen.
func parseQueued(message []byte) (p queued, err error) {
	const nfgenmsg = 4 // bytes
	attributes, err := netlink.NewAttributeDecoder(message[nfgenmsg:])
	if err != nil {
		return p, err
	}

	cut := false
	for attributes.Next() {
		switch value := attributes.Bytes(); attributes.Type() {
		case nfqaPacketHdr:
			p.id = binary.BigEndian.Uint32(value)
		case nfqaPayload:
			p.packet = value
		case nfqaCapLen:
			cut = true
		}
	}
	if cut {
		p.packet = nil
	}
	return p, attributes.Err()
}

// decide ignores an error, because `receive` reports a broken socket.
func (q *packetQueue) decide(id uint32, pass bool) {
	verdict := []byte{0, 0, 0, nfqueue.NfDrop}
	if pass {
		verdict[3] = nfqueue.NfAccept
	}
	q.conn.Send(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgVerdict, 0, unix.AF_UNSPEC, q.number,
		netlink.Attribute{Type: nfqaVerdictHdr, Data: binary.BigEndian.AppendUint32(verdict, id)}))
}

// inject delivers an IP packet to an address of the queue's namespace. After an error, the packet is lost, as any packet can be.
func (q *packetQueue) inject(packet []byte) {
	to := destination(packet)
	if to.Is4() {
		q.ipv4.Sendto(context.Background(), packet, 0, &unix.SockaddrInet4{Addr: to.As4()})
	} else if q.ipv6 != nil {
		q.ipv6.Sendto(context.Background(), packet, 0, &unix.SockaddrInet6{Addr: to.As16()})
	}
}

// addressFields returns the offset of an IP packet's source, which its destination follows, their size, and the length of the header.
func addressFields(packet []byte) (source, size, header int) {
	if packet[0]>>4 == 4 {
		return 12, 4, int(packet[0]&15) * 4
	}
	return 8, 16, 40
}

// destination returns the zero value for a packet that parseQueued has left out.
func destination(packet []byte) netip.Addr {
	if len(packet) == 0 {
		return netip.Addr{}
	}
	source, size, _ := addressFields(packet)
	to, _ := netip.AddrFromSlice(packet[source+size : source+2*size])
	return to
}
