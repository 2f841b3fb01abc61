//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// tapTablePrefix and the name of its first bridge name the table of a tap.
const tapTablePrefix = rules.TableName + "-tap-"

func findBridges(names []string) (bridges []net.Interface, err error) {
	for _, name := range names {
		bridge, err := net.InterfaceByName(name)
		if err != nil {
			return nil, fmt.Errorf("the host of the engine has no bridge %s, as Docker would create it for the project", name)
		}
		bridges = append(bridges, *bridge)
	}
	return bridges, nil
}

// addTapTable sends the TCP packets that go from one port of a bridge to another one into a queue. They pass if no program reads it.
//
// The forward hook of IP sees such packets only through br_netfilter, which newer engines do not load. The agent does not switch it on,
// because the firewall would then filter all bridges of the machine. It takes the bridge family instead, which some kernels lack.
func addTapTable(bridges []net.Interface, queue uint16) (remove func() error, err error) {
	sweepTapTables()

	add := func(family nftables.TableFamily, matches [][]expr.Any) (remove func() error, err error) {
		table := &nftables.Table{Name: tapTablePrefix + bridges[0].Name, Family: family}
		for _, end := range rules.Queue(queue, true) {
			if remove, err = addQueueRules(table, matches, end); err == nil {
				break
			}
		}
		return remove, err
	}
	if bridgesCallIP() {
		if remove, err := add(nftables.TableFamilyINet, matchBridges(bridges)); err == nil {
			return remove, nil
		}
	}

	matches, err := matchSubnets(bridges)
	if err != nil {
		return nil, err
	}
	if remove, err = add(nftables.TableFamilyBridge, matches); err != nil {
		refusal, _, _ := strings.Cut(err.Error(), "\n") // it has a line for each rule
		return nil, fmt.Errorf("the kernel of the engine cannot show the packets of a bridge: it needs nft_queue with the family bridge, "+
			"or br_netfilter (modprobe br_netfilter) with the family inet and xt_NFQUEUE (%s)", refusal)
	}
	return remove, nil
}

// bridgesCallIP reports whether br_netfilter gives the packets of all bridges to the hooks of IPv4 and IPv6.
func bridgesCallIP() bool {
	for _, setting := range []string{"bridge-nf-call-iptables", "bridge-nf-call-ip6tables"} {
		value, _ := os.ReadFile("/proc/sys/net/bridge/" + setting) // it is missing without the module
		if strings.TrimSpace(string(value)) != "1" {
			return false
		}
	}
	return true
}

func matchMeta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}

// matchAfterSYN leaves out the first packet of a connection, which the tracker does not need. A bridge floods it if the server has sent
// nothing since its restart, and the queue drops the clones of a packet that conntrack has not confirmed (nf_ct_drop_unconfirmed in
// nfnetlink_queue.c). The server would then be out of reach until the client's ARP entry expires.
func matchAfterSYN() []expr.Any {
	const flagsOffset = 13 // RFC 9293, section 3.1
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{syn}},
	}
}

func matchBridges(bridges []net.Interface) (matches [][]expr.Any) {
	for _, bridge := range bridges {
		index := binary.NativeEndian.AppendUint32(nil, uint32(bridge.Index))
		matches = append(matches, slices.Concat(matchMeta(expr.MetaKeyIIF, index), matchMeta(expr.MetaKeyOIF, index)))
	}
	return matches
}

// matchSubnets is for the bridge family, which knows the bridge of a packet only with nft_meta_bridge, which kernels often lack. If another
// bridge carries the same subnet, bridgeQueue lets its packets pass.
func matchSubnets(bridges []net.Interface) (matches [][]expr.Any, err error) {
	for _, bridge := range bridges {
		all, err := bridge.Addrs()
		if err != nil {
			return nil, fmt.Errorf("read the addresses of the bridge %s: %w", bridge.Name, err)
		}

		before := len(matches)
		for _, address := range all {
			subnet, err := netip.ParsePrefix(address.String())
			if err == nil && !subnet.Addr().IsLinkLocalUnicast() {
				matches = append(matches, matchSubnet(subnet.Masked()))
			}
		}
		if len(matches) == before {
			return nil, fmt.Errorf("the bridge %s has no address, so the lab needs br_netfilter to see its packets", bridge.Name)
		}
	}
	return matches, nil
}

// matchSubnet selects the packets with both addresses in a subnet.
func matchSubnet(subnet netip.Prefix) []expr.Any {
	protocol := uint16(unix.ETH_P_IPV6)
	source := uint32(8) // the destination follows the source
	if subnet.Addr().Is4() {
		protocol, source = unix.ETH_P_IP, 12
	}
	mask := net.CIDRMask(subnet.Bits(), subnet.Addr().BitLen())
	size := uint32(len(mask))

	match := matchMeta(expr.MetaKeyPROTOCOL, binary.BigEndian.AppendUint16(nil, protocol))
	for _, offset := range []uint32{source, source + size} {
		match = append(match, &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size},
			&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Mask: mask, Xor: make([]byte, size)},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: subnet.Addr().AsSlice()})
	}
	return match
}

// addQueueRules creates the table with one rule for each match. The rules end with the statement `end`.
func addQueueRules(table *nftables.Table, matches [][]expr.Any, end expr.Any) (remove func() error, err error) {
	conn, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(socket *netlink.Conn) error {
		return createOwned(socket, table)
	}))
	owned := err == nil
	if !owned { // a kernel before 5.13
		if conn, err = nftables.New(nftables.AsLasting()); err != nil {
			return nil, err
		}
		conn.AddTable(table) // a refused Flush takes it back
	}

	afterFirewall := *nftables.ChainPriorityFilter + 1
	chain := conn.AddChain(&nftables.Chain{Name: "tap", Table: table, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookForward,
		Priority: &afterFirewall})
	tcp := matchMeta(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP})
	for _, match := range matches {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: slices.Concat(match, tcp, matchAfterSYN(), []expr.Any{end})})
	}
	if err := conn.Flush(); err != nil {
		return nil, errors.Join(err, conn.CloseLasting())
	}

	return func() error {
		if err := conn.CloseLasting(); err != nil || owned {
			return err
		}
		conn.DelTable(table)
		return conn.Flush()
	}, nil
}

// createOwned creates a table that the kernel removes when the socket is closed, and so also when the agent is killed. The package nftables
// 0.3.0 cannot set this flag.
func createOwned(socket *netlink.Conn, table *nftables.Table) error {
	const owner = 2 // NFT_TABLE_F_OWNER
	_, err := socket.SendMessages([]netlink.Message{
		netfilterMessage(unix.NFNL_MSG_BATCH_BEGIN, 0, unix.AF_UNSPEC, unix.NFNL_SUBSYS_NFTABLES),
		netfilterMessage(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWTABLE, netlink.Acknowledge|netlink.Create, byte(table.Family), 0,
			netlink.Attribute{Type: unix.NFTA_TABLE_NAME, Data: []byte(table.Name + "\x00")},
			netlink.Attribute{Type: unix.NFTA_TABLE_FLAGS, Data: binary.BigEndian.AppendUint32(nil, owner)}),
		netfilterMessage(unix.NFNL_MSG_BATCH_END, 0, unix.AF_UNSPEC, unix.NFNL_SUBSYS_NFTABLES),
	})
	if err == nil {
		_, err = socket.Receive()
	}
	if err != nil {
		socket.Close()
	}
	return err
}

// sweepTapTables removes the tables whose bridges are gone. Killed agents leave them on a kernel without owned tables. They do no harm, so
// an error does not matter.
func sweepTapTables() {
	conn := &nftables.Conn{}
	tables, _ := conn.ListTables()
	devices, err := net.Interfaces() // after the tables, so that it has the bridge of a tap that has just started
	if err != nil {
		return
	}

	for _, table := range tables {
		bridge, ofTap := strings.CutPrefix(table.Name, tapTablePrefix)
		if ofTap && !slices.ContainsFunc(devices, func(d net.Interface) bool { return d.Name == bridge }) {
			conn.DelTable(table)
			conn.Flush()
		}
	}
}
