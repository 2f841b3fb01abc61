//go:build linux

package rules

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
)

// This file has the rules of a containers.Guard, in the network namespace of one container. They outlast the agent, because a copy keeps
// running when the lab is killed.

const (
	guardTable   = "guard-" + TableName // RemoveAll heals faults, and must not match it
	blockedSet   = "blocked"
	allowedChain = "allowed"

	// DNSPort is the port of name servers (RFC 1035, section 4.2).
	DNSPort = 53
	// AnswerMark marks the guard's own DNS answers. Connection tracking would confuse them with the daemon's, which it translates.
	AnswerMark = 0x7261
)

// local are the destinations that no router forwards by default. Neighbor discovery needs multicast, and so do clusters that find their peers.
var local = []netip.Prefix{
	netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("224.0.0.0/4"), netip.MustParsePrefix("255.255.255.255/32"),
	netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("ff00::/8"),
}

// AddGuard sends each DNS query over UDP to a queue, and blocks and records the first packet of any other connection that leaves the copy.
// If the copy may reach some destinations, the queue gets the answers too. `resolvers` are the daemon's name servers, which also serve TCP.
func AddGuard(conn *nftables.Conn, guard containers.Guard, resolvers []netip.Addr, queue uint16) error {
	for _, family := range families {
		var err error
		for i, toQueue := range Queue(queue, false) {
			t := guardRules{conn: conn, table: conn.AddTable(&nftables.Table{Name: guardTable, Family: family})}
			t.addLookups(toQueue, len(guard.Allowed) > 0)
			if err = t.addFilter(guard, resolvers, Queue(unread, false)[i]); err != nil {
				return err
			}
			if err = conn.Flush(); err == nil {
				break
			}
		}

		if err != nil && usesFamily(guard, family) {
			return fmt.Errorf("add rules, which need nft_reject and nft_ct in the kernel: %w", Explain(err))
		}
	}
	return nil
}

// usesFamily is false for IPv6 unless the copy has it, because a kernel may lack it.
func usesFamily(guard containers.Guard, family nftables.TableFamily) bool {
	hasIPv6 := slices.ContainsFunc(guard.Subnets, func(subnet netip.Prefix) bool { return subnet.Addr().Is6() })
	return family == nftables.TableFamilyIPv4 || hasIPv6
}

// Allow opens destinations in the rules of AddGuard. The port 0 stands for the protocols without ports.
func Allow(conn *nftables.Conn, guard containers.Guard, destinations ...netip.AddrPort) error {
	for _, to := range destinations {
		family := Drop{Peer: to.Addr()}.family()
		if !usesFamily(guard, family) {
			continue
		}

		match := Port(to.Port(), Out)
		if to.Port() == 0 {
			match = []expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
				&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
				&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{unix.IPPROTO_UDP}}}
		}
		t := guardRules{conn: conn, table: &nftables.Table{Name: guardTable, Family: family}}
		t.addTo(&nftables.Chain{Name: allowedChain, Table: t.table}, only(to.Addr()), match, accept)
		if err := conn.Flush(); err != nil { // one at a time, because the replies to a long batch would overflow the socket
			return fmt.Errorf("allow %v: %w", to, Explain(err))
		}
	}
	return nil
}

var accept = &expr.Verdict{Kind: expr.VerdictAccept}

func only(address netip.Addr) netip.Prefix { return netip.PrefixFrom(address, address.BitLen()) }

// guardRules builds the table of one address family.
type guardRules struct {
	conn  *nftables.Conn
	table *nftables.Table
}

func (t guardRules) add(chain *nftables.Chain, match []expr.Any, actions ...expr.Any) {
	t.conn.AddRule(&nftables.Rule{Table: t.table, Chain: chain, Exprs: slices.Concat(match, actions)})
}

// addTo adds a rule for a range of destinations, unless they belong to the other family.
func (t guardRules) addTo(chain *nftables.Chain, to netip.Prefix, match []expr.Any, action expr.Any) {
	if (Drop{Peer: to.Addr()}).family() != t.table.Family {
		return
	}
	mask := net.CIDRMask(to.Bits(), to.Addr().BitLen())
	size := uint32(len(mask))
	t.add(chain, match, t.loadDestination(1),
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Mask: mask, Xor: make([]byte, size)},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: to.Masked().Addr().AsSlice()}, action)
}

// loadDestination has the offsets of Address.
func (t guardRules) loadDestination(register uint32) *expr.Payload {
	if t.table.Family == nftables.TableFamilyIPv4 {
		return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 4}
	}
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: 24, Len: 16}
}

func loadPort(register uint32) expr.Any {
	return &expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2}
}

// addLookups takes the queries before Docker's NAT moves them from the port 53 to that of its resolver.
func (t guardRules) addLookups(toQueue expr.Any, withAnswers bool) {
	chain := t.conn.AddChain(&nftables.Chain{Name: "lookups", Table: t.table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityRaw})
	t.add(chain, MatchMeta(expr.MetaKeyMARK, binary.NativeEndian.AppendUint32(nil, AnswerMark)), &expr.Notrack{})
	t.add(chain, matchQuery(), toQueue)

	if withAnswers {
		answers := t.conn.AddChain(&nftables.Chain{Name: "answers", Table: t.table, Type: nftables.ChainTypeFilter,
			Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityRaw})
		t.add(answers, slices.Concat(matchProtocol(unix.IPPROTO_UDP), Port(DNSPort, In)), toQueue)
	}
}

// addFilter blocks what is neither inside the copy nor allowed. It lets replies pass, such as those to the lab's clients. The statement
// `discard` drops a packet without an error for its sender.
func (t guardRules) addFilter(guard containers.Guard, resolvers []netip.Addr, discard expr.Any) error {
	inside, err := t.addInside(guard, resolvers)
	if err != nil {
		return err
	}
	allowed := t.conn.AddChain(&nftables.Chain{Name: allowedChain, Table: t.table})

	addressType := nftables.TypeIP6Addr
	if t.table.Family == nftables.TableFamilyIPv4 {
		addressType = nftables.TypeIPAddr
	}
	blocked := &nftables.Set{Table: t.table, Name: blockedSet, Dynamic: true,
		KeyType: nftables.MustConcatSetType(addressType, nftables.TypeInetService)}
	if err := t.conn.AddSet(blocked, nil); err != nil {
		return err
	}

	// The address and the port go into consecutive registers, where they form the key of the set.
	const addressRegister = unix.NFT_REG32_00
	portRegister := addressRegister + addressType.Bytes/4
	record := &expr.Dynset{SrcRegKey: addressRegister, SetName: blocked.Name, SetID: blocked.ID, Operation: unix.NFT_DYNSET_OP_ADD}
	block := func(chain *nftables.Chain, match []expr.Any, port, verdict expr.Any) {
		t.add(chain, match, &expr.Verdict{Kind: expr.VerdictJump, Chain: inside.Name})
		t.add(chain, match, &expr.Verdict{Kind: expr.VerdictJump, Chain: allowed.Name})
		t.add(chain, match, t.loadDestination(addressRegister), port, record)
		t.add(chain, match, verdict) // a rule of its own, because a full set ends the one before it
	}

	// A reset lets connect(2) fail at once. The kernel can't send one from the hook postrouting.
	refuse := t.conn.AddChain(&nftables.Chain{Name: "refuse", Table: t.table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityFilter})
	block(refuse, MatchSYN(expr.CmpOpEq), loadPort(portRegister), &expr.Reject{Type: unix.NFT_REJECT_TCP_RST})

	// This hook also sees what a service forwards. The sender of a datagram expects no error, because it gets none from an absent server.
	last := t.conn.AddChain(&nftables.Chain{Name: "guard", Table: t.table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityFilter})
	isNew := []expr.Any{&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, expr.CtStateBitNEW)}}
	block(last, MatchSYN(expr.CmpOpEq), loadPort(portRegister), discard)
	t.add(last, matchProtocol(unix.IPPROTO_TCP), accept)
	block(last, slices.Concat(matchProtocol(unix.IPPROTO_UDP), isNew), loadPort(portRegister), discard)
	block(last, isNew, &expr.Immediate{Register: portRegister, Data: make([]byte, 4)}, discard) // such as a ping
	return nil
}

// addInside adds a chain that accepts the packets that stay in the copy.
func (t guardRules) addInside(guard containers.Guard, resolvers []netip.Addr) (*nftables.Chain, error) {
	kept := &nftables.Set{Table: t.table, Name: "kept", KeyType: nftables.TypeInetService}
	var ports []nftables.SetElement
	for _, port := range guard.Ports {
		ports = append(ports, nftables.SetElement{Key: binary.BigEndian.AppendUint16(nil, port)})
	}
	if err := t.conn.AddSet(kept, ports); err != nil {
		return nil, err
	}

	chain := t.conn.AddChain(&nftables.Chain{Name: "inside", Table: t.table})
	t.add(chain, MatchMeta(expr.MetaKeyOIFNAME, []byte("lo\x00")), accept)
	t.add(chain, matchQuery(), accept) // the queue has let it pass
	for _, resolver := range resolvers {
		t.addTo(chain, only(resolver), Port(DNSPort, Out), accept)
	}
	for _, host := range guard.Hosts {
		t.addTo(chain, only(host), []expr.Any{loadPort(1), &expr.Lookup{SourceRegister: 1, SetName: kept.Name, SetID: kept.ID}}, accept)
	}
	for _, gateway := range guard.Gateways {
		t.addTo(chain, only(gateway), nil, &expr.Verdict{Kind: expr.VerdictReturn})
	}
	for _, inside := range slices.Concat(guard.Subnets, local) {
		t.addTo(chain, inside, nil, accept)
	}
	return chain, nil
}

// MatchMeta selects the packets with a property, such as their device.
func MatchMeta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}

func matchProtocol(protocol byte) []expr.Any { return MatchMeta(expr.MetaKeyL4PROTO, []byte{protocol}) }

func matchQuery() []expr.Any {
	return slices.Concat(matchProtocol(unix.IPPROTO_UDP), Port(DNSPort, Out))
}

// MatchSYN selects the TCP packets that open a connection or, with expr.CmpOpNeq, all other TCP packets.
func MatchSYN(op expr.CmpOp) []expr.Any {
	const flagsOffset, syn, ack = 13, 0x02, 0x10 // RFC 9293, section 3.1
	return append(matchProtocol(unix.IPPROTO_TCP),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		&expr.Cmp{Op: op, Register: 1, Data: []byte{syn}})
}

// ReadBlocked returns the destinations that the rules of AddGuard have blocked.
func ReadBlocked(conn *nftables.Conn) (all []netip.AddrPort, err error) {
	tables, err := findTables(conn, guardTable)
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 {
		return nil, errors.New("a service with NET_ADMIN has removed the lab's packet filter")
	}

	for _, table := range tables {
		elements, err := conn.GetSetElements(&nftables.Set{Table: table, Name: blockedSet})
		if err != nil {
			return nil, fmt.Errorf("list the blocked connections: %w", Explain(err))
		}
		for _, element := range elements {
			size := len(element.Key) - 4 // the port fills a register of four bytes
			address, _ := netip.AddrFromSlice(element.Key[:size])
			all = append(all, netip.AddrPortFrom(address, binary.BigEndian.Uint16(element.Key[size:])))
		}
	}
	return all, nil
}
