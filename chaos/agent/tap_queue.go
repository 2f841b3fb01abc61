//go:build linux

package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/florianl/go-nfqueue/v2"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// bridgeQueue gets the packets of the tap from the kernel, and sends those of the agent. It speaks nfnetlink_queue itself, because
// go-nfqueue 2.1.0 cannot read packets of the bridge family (checkHeader).
type bridgeQueue struct {
	bridges []net.Interface
	number  uint16
	conn    *netlink.Conn
	link    int // a packet socket
}

// The numbers of include/uapi/linux/netfilter/nfnetlink_queue.h.
const (
	nfqnlMsgPacket, nfqnlMsgVerdict, nfqnlMsgConfig = 0, 1, 2
	nfqnlCfgCmdBind                                 = 1

	nfqaCfgCmd, nfqaCfgParams, nfqaCfgQueueMaxLen, nfqaCfgMask, nfqaCfgFlags = 1, 2, 3, 4, 5

	nfqaPacketHdr, nfqaVerdictHdr, nfqaIfindexIndev, nfqaIfindexPhysindev = 1, 2, 5, 7
	nfqaHwaddr, nfqaPayload, nfqaCapLen                                   = 9, 10, 13
)

const (
	// The taps of a machine take the first free one of these queues. Other programs usually count from 0.
	tapQueueFirst, tapQueues = 0x9000, 1024
	tapQueueLength           = 1 << 16 // packets; further ones pass unseen
)

func openBridgeQueue(bridges []net.Interface) (*bridgeQueue, error) {
	link, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0) // with the protocol 0, it receives nothing
	if err != nil {
		return nil, fmt.Errorf("open a packet socket, which needs the capability NET_RAW: %w", err)
	}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		unix.Close(link)
		return nil, fmt.Errorf("open netlink: %w", rules.Explain(err))
	}

	q := &bridgeQueue{bridges: bridges, conn: conn, link: link}
	if err = conn.SetReadBuffer(socketBuffer); err == nil {
		err = q.bind()
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("bind a netfilter queue, which needs the capability NET_ADMIN and nfnetlink_queue in the kernel: %w", err)
	}
	return q, nil
}

// bind takes a queue that lets packets pass when it is full, and that does not split the large packets of a virtual device.
func (q *bridgeQueue) bind() (err error) {
	flags := binary.BigEndian.AppendUint32(nil, nfqueue.NfQaCfgFlagFailOpen|nfqueue.NfQaCfgFlagGSO)
	for q.number = tapQueueFirst; q.number < tapQueueFirst+tapQueues; q.number++ {
		_, err = q.conn.Execute(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgConfig, netlink.Acknowledge, unix.AF_UNSPEC, q.number,
			netlink.Attribute{Type: nfqaCfgCmd, Data: []byte{nfqnlCfgCmdBind, 0, 0, 0}},
			netlink.Attribute{Type: nfqaCfgParams, Data: append(binary.BigEndian.AppendUint32(nil, 0xffff), nfqueue.NfQnlCopyPacket)},
			netlink.Attribute{Type: nfqaCfgQueueMaxLen, Data: binary.BigEndian.AppendUint32(nil, tapQueueLength)},
			netlink.Attribute{Type: nfqaCfgMask, Data: flags},
			netlink.Attribute{Type: nfqaCfgFlags, Data: flags}))
		taken := errors.Is(err, unix.EPERM) || errors.Is(err, unix.EBUSY) // nfqnl_recv_config
		if !taken {
			break
		}
	}
	return err
}

// netfilterMessage returns a request that begins with a struct nfgenmsg.
func netfilterMessage(kind netlink.HeaderType, flags netlink.HeaderFlags, family byte, resource uint16,
	a ...netlink.Attribute) netlink.Message {
	header := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	attributes, _ := netlink.MarshalAttributes(a) // it fails only above 64 KiB
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: append(header, attributes...)}
}

func (q *bridgeQueue) close() {
	q.conn.Close()
	unix.Close(q.link)
}

// receive calls `take` for each packet, and returns only after an error. It has one buffer for all packets, because Conn.Receive would ask
// for the size of each, and allocate it.
func (q *bridgeQueue) receive(take func(queued)) error {
	socket, err := q.conn.SyscallConn()
	buffer := make([]byte, 1<<17)
	for err == nil {
		var size int
		var failed error
		err = socket.Read(func(fd uintptr) bool {
			size, failed = unix.Read(int(fd), buffer)
			return !errors.Is(failed, unix.EAGAIN)
		})
		if err = cmp.Or(err, failed); err == nil {
			err = q.dispatch(buffer[:size], take)
		} else if errors.Is(err, unix.ENOBUFS) { // packets have passed unseen
			err = nil
		}
	}
	return fmt.Errorf("read the netfilter queue: %w", err)
}

// dispatch takes a message of the kernel. One that has no packet refuses a verdict, because the kernel has dropped its packet meanwhile.
func (q *bridgeQueue) dispatch(message []byte, take func(queued)) error {
	if kind := binary.NativeEndian.Uint16(message[4:]); kind != unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgPacket {
		return nil
	}
	p, err := parseQueued(message[unix.NLMSG_HDRLEN:])
	if err != nil {
		return err
	}
	if slices.ContainsFunc(q.bridges, func(b net.Interface) bool { return b.Index == p.sender.bridge }) {
		take(p)
		return nil
	}

	q.decide(p.id, true)
	if !p.bridged { // the kernel has named the port in place of its bridge (nfqnl_build_packet_message)
		return errors.New("the kernel does not tell the bridge of a packet, because it lacks CONFIG_BRIDGE_NETFILTER")
	}
	return nil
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
		case nfqaIfindexIndev:
			p.sender.bridge = int(binary.BigEndian.Uint32(value))
		case nfqaIfindexPhysindev:
			p.bridged = true
		case nfqaHwaddr:
			copy(p.sender.mac[:], value[4:]) // after its length and a padding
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
func (q *bridgeQueue) decide(id uint32, pass bool) {
	verdict := []byte{0, 0, 0, nfqueue.NfDrop}
	if pass {
		verdict[3] = nfqueue.NfAccept
	}
	q.conn.Send(netfilterMessage(unix.NFNL_SUBSYS_QUEUE<<8|nfqnlMsgVerdict, 0, unix.AF_UNSPEC, q.number,
		netlink.Attribute{Type: nfqaVerdictHdr, Data: binary.BigEndian.AppendUint32(verdict, id)}))
}

// inject puts an IP packet on a bridge. So it needs no route, passes no firewall of the host, and cannot reach another network. After an
// error, the packet is lost, as any packet can be.
func (q *bridgeQueue) inject(to station, packet []byte) {
	protocol := uint16(unix.ETH_P_IPV6)
	if packet[0]>>4 == 4 {
		protocol = unix.ETH_P_IP
	}
	address := &unix.SockaddrLinklayer{Ifindex: to.bridge, Halen: uint8(len(to.mac)),
		Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, protocol))}
	copy(address.Addr[:], to.mac[:])
	unix.Sendto(q.link, packet, 0, address)
}
