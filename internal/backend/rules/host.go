//go:build linux

package rules

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
)

// This file implements containers.HostGuard, in the network namespace of the Docker host. The rules outlast the agent, because a copy
// keeps running when the lab is killed. They match only the copy's own bridges, so they affect nothing once those are gone.

const (
	hostTablePrefix = TableName + "-host-" // followed by the first bridge
	blockedSet      = "blocked"
	dnsPort         = 53 // Docker forwards a container's queries to the host's resolver
)

// runHost installs a guard (cut), prints what it has blocked (counters), or removes the guards whose bridges are gone (heal).
func runHost(conn *nftables.Conn, command string, args []string, stdout io.Writer) error {
	if command == "heal" {
		return removeUnusedGuards(conn)
	}

	var guard containers.HostGuard
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &guard) != nil || len(guard.Bridges) == 0 {
		return fmt.Errorf("%s %s needs a guard in JSON: %w", command, containers.HostFlag, ErrUsage)
	}
	if command == "cut" {
		return addGuard(conn, guard)
	}

	blocked, err := readBlocked(conn, guard)
	if err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(blocked)
}

func addGuard(conn *nftables.Conn, guard containers.HostGuard) error {
	hosts, err := hostsOf(guard)
	if err != nil {
		return err
	}

	guard.Hosts = hosts
	for _, family := range families {
		if err := addGuardTable(conn, family, guard); err != nil {
			return err
		}
		err := conn.Flush()
		needsFamily := slices.ContainsFunc(hosts, func(host netip.Addr) bool { return Drop{Peer: host}.family() == family })
		if err != nil && needsFamily { // a kernel may lack IPv6
			return fmt.Errorf("add rules: %w", Explain(err))
		}
	}
	return nil
}

// hostsOf returns the addresses to block. One of guard.Hosts that lies in a subnet of the copy belongs to a container there.
func hostsOf(guard containers.HostGuard) ([]netip.Addr, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, bridge := range guard.Bridges {
		if !hasDevice(devices, bridge) {
			return nil, fmt.Errorf("%w: the Docker host has no bridge %s", ErrUnsupported, bridge)
		}
	}

	var own []netip.Addr
	others := slices.Clone(guard.Hosts)
	for _, device := range devices {
		addresses, err := device.Addrs()
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			prefix, err := netip.ParsePrefix(address.String())
			if err != nil {
				continue
			}
			own = append(own, prefix.Addr())
			if slices.Contains(guard.Bridges, device.Name) {
				others = slices.DeleteFunc(others, prefix.Contains)
			}
		}
	}

	hosts := slices.Concat(own, others)
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts), nil
}

func hasDevice(devices []net.Interface, name string) bool {
	return slices.ContainsFunc(devices, func(d net.Interface) bool { return d.Name == name })
}

// addGuardTable filters after connection tracking and before destination NAT, so it also protects the ports that other containers publish.
func addGuardTable(conn *nftables.Conn, family nftables.TableFamily, guard containers.HostGuard) (err error) {
	table := conn.AddTable(&nftables.Table{Name: hostTablePrefix + guard.Bridges[0], Family: family})
	chain := conn.AddChain(&nftables.Chain{Name: "guard", Table: table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityMangle})
	conn.FlushChain(chain) // a further cut replaces the rules in one transaction, and keeps the sets

	// The destination follows the source in both IP headers: see Address.
	addressType, sourceOffset := nftables.TypeIP6Addr, uint32(8)
	if family == nftables.TableFamilyIPv4 {
		addressType, sourceOffset = nftables.TypeIPAddr, 12
	}
	size := addressType.Bytes

	// The three fields go into consecutive registers, where they also form the key of blockedSet.
	const sourceRegister = unix.NFT_REG32_00
	hostRegister := sourceRegister + size/4
	portRegister := hostRegister + size/4
	toHost := []expr.Any{
		&expr.Payload{DestRegister: sourceRegister, Base: expr.PayloadBaseNetworkHeader, Offset: sourceOffset, Len: size},
		&expr.Payload{DestRegister: hostRegister, Base: expr.PayloadBaseNetworkHeader, Offset: sourceOffset + size, Len: size},
		&expr.Payload{DestRegister: portRegister, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
	}

	addSet := func(set *nftables.Set, elements []nftables.SetElement) {
		set.Table = table
		if err == nil {
			err = conn.AddSet(set, elements)
		}
	}
	addLookup := func(name string, keyType nftables.SetDatatype, elements []nftables.SetElement, lookup expr.Lookup) {
		set := &nftables.Set{Name: name, KeyType: keyType}
		addSet(set, elements)
		lookup.SetName = name
		lookup.SetID = set.ID
		toHost = append(toHost, &lookup)
	}
	addLookup("hosts", addressType, addressElements(guard.Hosts, family), expr.Lookup{SourceRegister: hostRegister})
	addLookup("open", nftables.TypeInetService, portElements(guard.Ports), expr.Lookup{SourceRegister: portRegister, Invert: true})
	addLookup("exempt", addressType, addressElements(guard.Exempt, family), expr.Lookup{SourceRegister: sourceRegister, Invert: true})

	blocked := &nftables.Set{Name: blockedSet, KeyType: nftables.MustConcatSetType(addressType, addressType, nftables.TypeInetService), Dynamic: true}
	addSet(blocked, nil)
	record := &expr.Dynset{SrcRegKey: sourceRegister, SetName: blocked.Name, SetID: blocked.ID, Operation: unix.NFT_DYNSET_OP_ADD}

	for _, bridge := range guard.Bridges {
		for _, opens := range firstPackets() {
			match := slices.Concat(matchMeta(expr.MetaKeyIIFNAME, []byte(bridge+"\x00")), opens, toHost)
			for _, action := range []expr.Any{record, &expr.Verdict{Kind: expr.VerdictDrop}} { // two rules, since a full set ends the first
				conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(slices.Clip(match), action)})
			}
		}
	}
	return err
}

func addressElements(addresses []netip.Addr, family nftables.TableFamily) (elements []nftables.SetElement) {
	for _, address := range addresses {
		if (Drop{Peer: address}).family() == family {
			elements = append(elements, nftables.SetElement{Key: address.AsSlice()})
		}
	}
	return elements
}

func portElements(ports []uint16) (elements []nftables.SetElement) {
	for _, port := range slices.Concat(ports, []uint16{dnsPort}) {
		elements = append(elements, nftables.SetElement{Key: binary.BigEndian.AppendUint16(nil, port)})
	}
	return elements
}

func matchMeta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}

// firstPackets returns a match for the packet that opens a connection in TCP, and one for UDP. Replies to the lab's clients match neither.
func firstPackets() [][]expr.Any {
	const flagsOffset, syn, ack = 13, 0x02, 0x10 // RFC 9293, section 3.1
	isNew := binary.NativeEndian.AppendUint32(nil, expr.CtStateBitNEW)

	tcp := append(matchMeta(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP}),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{syn}})
	udp := append(matchMeta(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_UDP}),
		&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: isNew})
	return [][]expr.Any{tcp, udp}
}

func readBlocked(conn *nftables.Conn, guard containers.HostGuard) (all []containers.Blocked, err error) {
	tables, err := findTables(conn, hostTablePrefix+guard.Bridges[0])
	if err != nil {
		return nil, err
	}

	for _, table := range tables {
		elements, err := conn.GetSetElements(&nftables.Set{Table: table, Name: blockedSet})
		if err != nil {
			return nil, fmt.Errorf("list the blocked connections: %w", Explain(err))
		}
		for _, element := range elements {
			size := (len(element.Key) - 4) / 2 // the port fills a register of four bytes
			from, _ := netip.AddrFromSlice(element.Key[:size])
			to, _ := netip.AddrFromSlice(element.Key[size : 2*size])
			all = append(all, containers.Blocked{From: from, To: netip.AddrPortFrom(to, binary.BigEndian.Uint16(element.Key[2*size:]))})
		}
	}
	return all, nil
}

func removeUnusedGuards(conn *nftables.Conn) error {
	tables, err := conn.ListTables()
	if err != nil {
		return fmt.Errorf("list tables: %w", Explain(err))
	}
	devices, err := net.Interfaces() // after the tables, so that it has the bridge of a guard that has just started
	if err != nil {
		return err
	}

	for _, table := range tables {
		bridge, isGuard := strings.CutPrefix(table.Name, hostTablePrefix)
		if !isGuard || hasDevice(devices, bridge) {
			continue
		}
		if err := Remove(conn, table.Name); err != nil {
			return err
		}
	}
	return nil
}
