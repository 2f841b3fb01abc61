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

	"github.com/mdlayher/netlink"
	rawsocket "github.com/mdlayher/socket"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// packetQueue gets packets from the kernel in one network namespace, and delivers those of the agent there.
//
// It speaks nfnetlink_queue itself, because the tap sees every TCP packet of an application, and misses those that it is too slow for. In
// an echo over loopback that accepts each packet, go-nfqueue 2.1.0 took 28 µs of CPU time and 62 allocations per packet of 100 bytes, and
// this type 19 µs and 27. With 16 kB, they took 142 µs and 71 µs (medians of three runs of 20,000 packets).
type packetQueue struct {
	number     uint16
	conn       *netlink.Conn
	ipv4, ipv6 *rawsocket.Conn // see enableInjection; ipv6 is nil on a kernel without it
	closed     atomic.Bool
}

// queued is a packet in the queue of the kernel.
type queued struct {
	id        uint32
	hook      uint8 // such as unix.NF_INET_LOCAL_IN
	mark      uint32
	packet    []byte
	truncated bool // the packet is longer than a netlink attribute can be
}

// The numbers of include/uapi/linux/netfilter.h, and of netfilter/nfnetlink_queue.h.
const (
	nfDrop, nfAccept = 0, 1

	nfqnlMsgPacket, nfqnlMsgVerdict, nfqnlMsgConfig = 0, 1, 2
	nfqnlCfgCmdBind, nfqnlCopyPacket                = 1, 2

	nfqaCfgCmd, nfqaCfgParams, nfqaCfgQueueMaxLen, nfqaCfgMask, nfqaCfgFlags = 1, 2, 3, 4, 5

	nfqaPacketHdr, nfqaVerdictHdr, nfqaMark, nfqaPayload, nfqaCapLen = 1, 2, 3, 10, 13
)

// The flags of a queue.
const (
	failOpen  = 1 << 0 // a full queue lets packets pass unseen, instead of dropping them
	keepLarge = 1 << 2 // NFQA_CFG_F_GSO: the kernel doesn't split the large packets of a virtual device
)

// socketBuffer is the size of the buffer for packets that the agent has not read yet. A queue is full when this is.
const socketBuffer = 16 << 20

// openQueue opens a queue in the namespace of the calling thread. At most `length` packets can wait for their verdicts.
func openQueue(number uint16, length, flags uint32) (*packetQueue, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", rules.Explain(err))
	}

	q := &packetQueue{number: number, conn: conn}
	if err = conn.SetReadBuffer(socketBuffer); err == nil {
		err = q.bind(length, flags)
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("bind a netfilter queue, which needs nfnetlink_queue in the kernel: %w", rules.Explain(err))
	}
	return q, nil
}

// enableInjection opens the raw sockets of `inject` in the namespace of the calling thread. Their packets get a mark.
func (q *packetQueue) enableInjection(mark int) (err error) {
	if q.ipv4, err = openRaw(unix.AF_INET, mark); err != nil {
		return fmt.Errorf("%w: open a raw socket, which needs the capability NET_RAW: %w", errUnsupported, err)
	}
	q.ipv6, _ = openRaw(unix.AF_INET6, mark)
	return nil
}

// openRaw returns a socket that sends whole IP packets, and receives none.
func openRaw(family, mark int) (*rawsocket.Conn, error) {
	raw, err := rawsocket.Socket(family, unix.SOCK_RAW, unix.IPPROTO_RAW, "raw", nil)
	if err != nil {
		return nil, err
	}
	return raw, raw.SetsockoptInt(unix.SOL_SOCKET, unix.SO_MARK, mark)
}

func (q *packetQueue) bind(length, flags uint32) error {
	_, err := q.conn.Execute(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgConfig, netlink.Acknowledge, unix.AF_UNSPEC, q.number,
		netlink.Attribute{Type: nfqaCfgCmd, Data: []byte{nfqnlCfgCmdBind, 0, 0, 0}},
		netlink.Attribute{Type: nfqaCfgParams, Data: append(binary.BigEndian.AppendUint32(nil, 0xffff), nfqnlCopyPacket)},
		netlink.Attribute{Type: nfqaCfgQueueMaxLen, Data: binary.BigEndian.AppendUint32(nil, length)},
		netlink.Attribute{Type: nfqaCfgMask, Data: binary.BigEndian.AppendUint32(nil, flags)},
		netlink.Attribute{Type: nfqaCfgFlags, Data: binary.BigEndian.AppendUint32(nil, flags)}))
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
	for _, raw := range []*rawsocket.Conn{q.ipv4, q.ipv6} {
		if raw != nil {
			raw.Close()
		}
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
		} else if errors.Is(err, unix.ENOBUFS) { // the queue was full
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

// parseQueued copies the packet.
func parseQueued(message []byte) (p queued, err error) {
	const nfgenmsg = 4 // bytes
	attributes, err := netlink.NewAttributeDecoder(message[nfgenmsg:])
	if err != nil {
		return p, err
	}

	for attributes.Next() {
		switch attributes.Type() {
		case nfqaPacketHdr: // the id, the protocol of the link layer, and the hook
			header := attributes.Bytes()
			p.id = binary.BigEndian.Uint32(header)
			p.hook = header[6]
		case nfqaMark:
			p.mark = binary.BigEndian.Uint32(attributes.Bytes())
		case nfqaPayload:
			p.packet = attributes.Bytes()
		case nfqaCapLen:
			p.truncated = true
		}
	}
	return p, attributes.Err()
}

// decide lets a packet pass, or drops it.
func (q *packetQueue) decide(id uint32, pass bool) {
	if pass {
		q.sendVerdict(id, nfAccept)
	} else {
		q.sendVerdict(id, nfDrop)
	}
}

// replace lets another packet pass in place of a queued one.
func (q *packetQueue) replace(id uint32, packet []byte) {
	q.sendVerdict(id, nfAccept, netlink.Attribute{Type: nfqaPayload, Data: packet})
}

// sendVerdict ignores an error, because `receive` reports a broken socket. The kernel handles a verdict within the call that sends it
// (netlink_unicast_kernel), so this never waits for room.
func (q *packetQueue) sendVerdict(id uint32, verdict byte, more ...netlink.Attribute) {
	header := netlink.Attribute{Type: nfqaVerdictHdr, Data: binary.BigEndian.AppendUint32([]byte{0, 0, 0, verdict}, id)}
	q.conn.Send(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgVerdict, 0, unix.AF_UNSPEC, q.number, append(more, header)...))
}

// inject sends an IP packet in the queue's namespace, and reports whether the kernel has taken it.
func (q *packetQueue) inject(packet []byte) bool {
	to := destination(packet)
	if to.Is4() {
		return q.ipv4 != nil && q.ipv4.Sendto(context.Background(), packet, 0, &unix.SockaddrInet4{Addr: to.As4()}) == nil
	}
	return q.ipv6 != nil && q.ipv6.Sendto(context.Background(), packet, 0, &unix.SockaddrInet6{Addr: to.As16()}) == nil
}

// addressFields returns the offset of an IP packet's source, which its destination follows, their size, and the length of the header.
func addressFields(packet []byte) (source, size, header int) {
	if packet[0]>>4 == 4 {
		return 12, 4, int(packet[0]&15) * 4
	}
	return 8, 16, 40
}

func destination(packet []byte) netip.Addr {
	_, to := addresses(packet)
	return to
}
