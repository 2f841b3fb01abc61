//go:build linux

// Package rules cuts the links of one network namespace with packet filter rules. The commands `agent cut`, `heal`, `counters` and
// `check` of chaos/agent run this package.
package rules

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// ErrUnsupported means that the kernel or the container lacks what a fault needs.
var ErrUnsupported = errors.New("this machine does not support the fault")

// ErrUsage means that the arguments of a command are wrong.
var ErrUsage = errors.New("usage: agent wait | serve | quit | cut --peer IP[/in|/out] ... | shape --peer IP[/in|/out] ... | counters | heal [--peer IP[/in|/out]] ... | keep NAME COMMAND ... | kept | restore | check | hold CONTAINER | clock CONTAINER OFFSET")

// TableName is the name of the nftables table that only raftlab uses.
const TableName = "raftlab"

const (
	In  = "in"
	Out = "out"
)

// Drop selects the packets to drop: packets from a peer (in), or packets to a peer (out).
type Drop struct {
	Peer      netip.Addr `json:"peer"`
	Direction string     `json:"direction"`
}

type Counter struct {
	Drop
	Packets uint64 `json:"packets"`
	Bytes   uint64 `json:"bytes"`
}

// Counters is the output of `agent counters`.
type Counters struct {
	Table bool      `json:"table"`
	Rules []Counter `json:"rules"`
}

// families lists the address families. IPv4 and IPv6 have separate nftables tables, because some kernels lack the combined family
// inet.
var families = []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6}

func (d Drop) family() nftables.TableFamily {
	if d.Peer.Is4() {
		return nftables.TableFamilyIPv4
	}
	return nftables.TableFamilyIPv6
}

// Run runs one of the commands cut, heal, counters and check in the network namespace of conn.
func Run(conn *nftables.Conn, command string, args []string, stdout io.Writer) (err error) {
	var drops []Drop
	if command == "cut" || len(args) > 0 {
		if drops, err = Parse(command, args); err != nil {
			return err
		}
	}
	switch command {
	case "cut":
		return cut(conn, drops)
	case "heal":
		return heal(conn, drops)
	case "check":
		return check(conn)
	}
	counters, err := readCounters(conn, TableName)
	if err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(counters)
}

// Parse reads the arguments of the commands cut and heal.
func Parse(command string, args []string) ([]Drop, error) {
	var drops []Drop
	flags := flag.NewFlagSet(command, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	PeerFlag(flags, &drops)
	if err := flags.Parse(args); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", command, err, ErrUsage)
	}
	if flags.NArg() > 0 || len(drops) == 0 {
		return nil, fmt.Errorf("%s needs --peer and nothing else: %w", command, ErrUsage)
	}
	return drops, nil
}

// PeerFlag defines the flag --peer. Each use of the flag appends to `drops`.
func PeerFlag(flags *flag.FlagSet, drops *[]Drop) *[]Drop {
	flags.Func("peer", "IP, IP/in or IP/out", func(text string) error {
		ip, direction, _ := strings.Cut(text, "/")
		addr, err := netip.ParseAddr(ip)
		if err != nil || addr.Is4In6() || addr.Zone() != "" {
			return fmt.Errorf("%q is not an IP address", ip)
		}
		switch direction {
		case In, Out:
			*drops = append(*drops, Drop{Peer: addr, Direction: direction})
		case "", "both":
			*drops = append(*drops, Drop{Peer: addr, Direction: In}, Drop{Peer: addr, Direction: Out})
		default:
			return fmt.Errorf("direction %q is unknown; use in, out or both", direction)
		}
		return nil
	})
	return drops
}

// cut adds the missing rules in one transaction.
func cut(conn *nftables.Conn, drops []Drop) error {
	before, err := readCounters(conn, TableName)
	if err != nil {
		return err
	}
	return addDrops(conn, TableName, drops, before.Rules)
}

// unread is the number of a netfilter queue that no program reads. The shapers of the agent use smaller numbers.
const unread = 1<<16 - 1

// addDrops sends packets to a queue that no program reads, so the kernel drops them. As in a real partition, the sender gets no error.
// With the verdict drop, sendto would return EPERM. Therefore addDrops uses this verdict only if the kernel supports no queues.
func addDrops(conn *nftables.Conn, name string, drops []Drop, have []Counter) error {
	ends := append(Queue(unread, false), &expr.Verdict{Kind: expr.VerdictDrop})
	if err := Add(conn, name, *nftables.ChainPriorityFilter, drops, have, Address, ends); err != nil {
		return fmt.Errorf("add rules: %w", Explain(err))
	}
	return nil
}

// Queue returns two statements that send packets to a netfilter queue: the queue statement of nf_tables (CONFIG_NFT_QUEUE), and the
// iptables target NFQUEUE. A kernel may support only one of them. If no program reads the queue, the kernel lets the packets pass if
// bypass is true, and otherwise drops them.
func Queue(number uint16, bypass bool) []expr.Any {
	queue := &expr.Queue{Num: number, Total: 1}
	info := make(xt.Unknown, 8) // struct xt_NFQ_info_v3: the number of the queue, the count of queues, and flags
	binary.NativeEndian.PutUint16(info, number)
	binary.NativeEndian.PutUint16(info[2:], 1)
	if bypass {
		queue.Flag = expr.QueueFlagBypass
		binary.NativeEndian.PutUint16(info[4:], 1)
	}
	return []expr.Any{queue, &expr.Target{Name: "NFQUEUE", Rev: 3, Info: &info}}
}

// Add adds an nftables rule for each element of `drops` that `have` does not contain. Each rule counts the packets that the function
// `match` selects. The rule ends with the first of the statements `ends` that the kernel supports.
func Add(conn *nftables.Conn, name string, priority nftables.ChainPriority, drops []Drop, have []Counter, match func(Drop) []expr.Any, ends []expr.Any) error {
	var refused []error
	for _, end := range ends {
		add(conn, name, priority, drops, have, func(d Drop) []expr.Any { return append(match(d), &expr.Counter{}, end) })
		err := conn.Flush()
		if err == nil {
			return nil
		}
		refused = append(refused, err)
	}
	return errors.Join(refused...)
}

func add(conn *nftables.Conn, name string, priority nftables.ChainPriority, drops []Drop, have []Counter, rule func(Drop) []expr.Any) {
	for _, family := range families {
		var table *nftables.Table
		var chains map[string]*nftables.Chain
		for i, drop := range drops {
			if drop.family() != family {
				continue
			}
			if table == nil {
				table = conn.AddTable(&nftables.Table{Name: name, Family: family})
				chains = addChains(conn, table, priority)
			}
			known := slices.ContainsFunc(have, func(c Counter) bool { return c.Drop == drop })
			if !known && !slices.Contains(drops[:i], drop) {
				conn.AddRule(&nftables.Rule{Table: table, Chain: chains[drop.Direction], Exprs: rule(drop), UserData: []byte(drop.Peer.String())})
			}
		}
	}
}

func addChains(conn *nftables.Conn, table *nftables.Table, priority nftables.ChainPriority) map[string]*nftables.Chain {
	chains := map[string]*nftables.Chain{}
	for direction, hook := range map[string]*nftables.ChainHook{In: nftables.ChainHookInput, Out: nftables.ChainHookOutput} {
		chains[direction] = conn.AddChain(&nftables.Chain{
			Name: direction, Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: &priority,
		})
	}
	return chains
}

// Address matches the source or destination address of a packet. The unspecified address matches all packets that do not stay inside of the
// network namespace. The two addresses are at bytes 12 and 16 of the IPv4 header (RFC
// 791), and at bytes 8 and 24 of the IPv6 header (RFC 8200).
func Address(drop Drop) []expr.Any {
	if drop.Peer.IsUnspecified() {
		key := map[string]expr.MetaKey{In: expr.MetaKeyIIFNAME, Out: expr.MetaKeyOIFNAME}[drop.Direction]
		return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte("lo\x00")}}
	}
	offset := map[bool]map[string]uint32{true: {In: 12, Out: 16}, false: {In: 8, Out: 24}}[drop.Peer.Is4()][drop.Direction]
	data := drop.Peer.AsSlice()
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(data))},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data},
	}
}

// Port matches the source port (in) or the destination port (out) of a TCP or UDP packet. These ports are the first four bytes of both
// headers (RFC 9293, RFC 768).
func Port(port uint16, direction string) []expr.Any {
	matches := []expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}}
	for _, other := range []byte{unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6} { // they have no ports
		matches = append(matches, &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{other}})
	}
	offset := map[string]uint32{In: 0, Out: 2}[direction]
	return append(matches, &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)})
}

// RemoveAll removes all tables of raftlab.
func RemoveAll(conn *nftables.Conn) error {
	tables, err := conn.ListTables()
	if err != nil {
		return fmt.Errorf("list tables: %w", Explain(err))
	}
	var errs []error
	for _, t := range tables {
		if t.Name == TableName || strings.HasPrefix(t.Name, TableName+"-") {
			errs = append(errs, Remove(conn, t.Name)) // does nothing if the table of the other address family was removed before
		}
	}
	return errors.Join(errs...)
}

func findTables(conn *nftables.Conn, name string) ([]*nftables.Table, error) {
	var found []*nftables.Table
	for _, family := range families {
		tables, err := conn.ListTablesOfFamily(family)
		if err != nil {
			return nil, fmt.Errorf("list tables: %w", Explain(err))
		}
		found = append(found, slices.DeleteFunc(tables, func(t *nftables.Table) bool { return t.Name != name })...)
	}
	return found, nil
}

func readCounters(conn *nftables.Conn, name string) (Counters, error) {
	counters := Counters{Rules: []Counter{}}
	tables, err := findTables(conn, name)
	counters.Table = len(tables) > 0
	if err != nil {
		return counters, err
	}
	return counters, eachRule(conn, tables, func(rule *nftables.Rule, drop Drop) {
		counter := Counter{Drop: drop}
		for _, e := range rule.Exprs {
			if c, ok := e.(*expr.Counter); ok {
				counter.Packets, counter.Bytes = c.Packets, c.Bytes
			}
		}
		counters.Rules = append(counters.Rules, counter)
	})
}

func eachRule(conn *nftables.Conn, tables []*nftables.Table, do func(*nftables.Rule, Drop)) error {
	for _, table := range tables {
		for _, direction := range []string{In, Out} {
			rules, err := conn.GetRules(table, &nftables.Chain{Name: direction, Table: table})
			if err != nil {
				return fmt.Errorf("list rules: %w", Explain(err))
			}
			for _, rule := range rules {
				peer, err := netip.ParseAddr(string(rule.UserData))
				if err != nil {
					return fmt.Errorf("table %s contains a rule that raftlab did not create: %q", table.Name, rule.UserData)
				}
				do(rule, Drop{Peer: peer, Direction: direction})
			}
		}
	}
	return nil
}

// heal removes the rules for these drops, and checks that they are gone. If drops is empty, heal removes all rules.
func heal(conn *nftables.Conn, drops []Drop) error {
	if len(drops) == 0 {
		return Remove(conn, TableName)
	}
	tables, err := findTables(conn, TableName)
	if err != nil {
		return err
	}
	if err := eachRule(conn, tables, func(rule *nftables.Rule, drop Drop) {
		if slices.Contains(drops, drop) {
			conn.DelRule(rule)
		}
	}); err != nil {
		return err
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("remove rules: %w", Explain(err))
	}
	left, err := readCounters(conn, TableName)
	if err != nil {
		return err
	}
	for _, rule := range left.Rules {
		if slices.Contains(drops, rule.Drop) {
			return fmt.Errorf("remove rules: the rule for %s/%s still exists", rule.Peer, rule.Direction)
		}
	}
	if len(left.Rules) == 0 {
		return Remove(conn, TableName)
	}
	return nil
}

func Remove(conn *nftables.Conn, name string) error {
	tables, err := findTables(conn, name)
	if err != nil || len(tables) == 0 {
		return err
	}
	for _, table := range tables {
		conn.DelTable(table)
	}
	if err := conn.Flush(); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove table: %w", Explain(err))
	}
	if tables, err = findTables(conn, name); err == nil && len(tables) > 0 {
		err = fmt.Errorf("remove table: %s still exists", name)
	}
	return err
}

// check adds, reads and removes a rule in a separate nftables table. The rule is for an address that no computer has (RFC 5737
// reserves it for documentation), so it drops no packets.
func check(conn *nftables.Conn) error {
	const name = TableName + "-check"
	want := Drop{Peer: netip.MustParseAddr("203.0.113.1"), Direction: Out}
	if err := addDrops(conn, name, []Drop{want}, nil); err != nil {
		return err
	}
	read, err := readCounters(conn, name)
	if err == nil && (len(read.Rules) != 1 || read.Rules[0].Drop != want) {
		err = fmt.Errorf("raftlab added one rule to a new table, but then the table contained %+v", read.Rules)
	}
	return errors.Join(err, Remove(conn, name))
}

// Explain adds to an error of the kernel which capability or kernel option is missing.
func Explain(err error) error {
	switch {
	case errors.Is(err, syscall.EPERM):
		return fmt.Errorf("%w: %w: the sidecar container needs the capability NET_ADMIN and user 0", ErrUnsupported, err)
	case errors.Is(err, syscall.EOPNOTSUPP), errors.Is(err, syscall.EPROTONOSUPPORT), errors.Is(err, syscall.ENOENT):
		return fmt.Errorf("%w: %w: this kernel lacks nf_tables (CONFIG_NF_TABLES, CONFIG_NF_TABLES_IPV4, CONFIG_NF_TABLES_IPV6, nft_counter)", ErrUnsupported, err)
	}
	return err
}
