package egress

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// Rules say which names belong to a copy, and what it has declared about the others.
type Rules struct {
	Access
	// OwnNames are regular expressions for the host names of the services, in lower case, whether or not these run.
	OwnNames []string `json:"own_names"`
}

// Monitor collects the attempts to leave one copy. It is safe for concurrent use.
//
// Correct programs look up many names that they never use, so a lookup alone is no attempt. An outside name gets a decoy address instead,
// and a connection to that address tells the name.
type Monitor struct {
	access Access
	own    *regexp.Regexp

	mu       sync.Mutex
	names    map[netip.Addr][]string // that have led to each address
	attempts []Attempt
}

// These limit the memory for a program that keeps inventing names. A further name is reported by its address.
const (
	namesMax    = 1 << 16
	attemptsMax = 1000
)

// NewMonitor returns a Monitor without attempts.
func NewMonitor(rules Rules) *Monitor {
	// The root, reverse lookups and the names of loopback (RFC 6761, section 6.3) lead to no server either.
	patterns := append([]string{"", "localhost", `.*\.(?:localhost|in-addr\.arpa|ip6\.arpa)`}, rules.OwnNames...)
	own := regexp.MustCompile("^(?:" + strings.Join(patterns, "|") + ")$")
	return &Monitor{access: rules.Access, own: own, names: map[netip.Addr][]string{}}
}

// Spellings returns the host that a DNS question is about, and what is left of it without each search domain that a resolver may have
// appended. Unless resolv.conf says otherwise, the domain of the machine's own name is one (resolv.conf(5)).
func Spellings(q dnsmessage.Question, hostname string, search []string) []string {
	host := strings.ToLower(strings.TrimSuffix(q.Name.String(), "."))
	for strings.HasPrefix(host, "_") && q.Type != dnsmessage.TypeA { // such as _etcd-server._tcp.
		_, host, _ = strings.Cut(host, ".")
	}

	spellings := []string{host}
	_, ownDomain, _ := strings.Cut(hostname, ".")
	for _, domain := range append([]string{ownDomain}, search...) {
		if short, isExpanded := strings.CutSuffix(host, "."+strings.ToLower(strings.TrimSuffix(domain, "."))); isExpanded {
			spellings = append(spellings, short)
		}
	}
	return spellings
}

// IsOwn reports whether one of the Spellings of a host leads to a service of the copy, or nowhere.
func (m *Monitor) IsOwn(spellings []string) bool {
	return slices.ContainsFunc(spellings, m.own.MatchString)
}

// Answer returns the records with which the lab answers a service's question about an outside host.
func (m *Monitor) Answer(service, host string, q dnsmessage.Question) []dnsmessage.Resource {
	switch {
	case q.Type == dnsmessage.TypeSRV && isDeclarable(host): // a program asks for these only to connect
		m.note(Attempt{service, Destination{Host: host}})
	case q.Type == dnsmessage.TypeA:
		decoy := decoyOf(host)
		m.Name(decoy, host)
		return []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: decoy.As4()}}}
	}
	return nil
}

// decoyOf returns an address in 240.0.0.0/5, which is reserved (RFC 1112, section 4).
func decoyOf(host string) netip.Addr {
	const first, hostBits = 240 << 24, 27
	address, _ := netip.AddrFromSlice(binary.BigEndian.AppendUint32(nil, first|crc32.ChecksumIEEE([]byte(host))>>(32-hostBits)))
	return address
}

// Name notes that a service has got an address for some hosts. DNS permits any byte in a name, but a declaration doesn't, so an attempt at
// an odd name is reported by its address.
func (m *Monitor) Name(address netip.Addr, hosts ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, host := range hosts {
		if len(m.names) < namesMax && isDeclarable(host) && !slices.Contains(m.names[address], host) {
			m.names[address] = append(m.names[address], host)
		}
	}
}

// HostsIn yields each address in the text of /etc/hosts, with its names.
func HostsIn(text string) iter.Seq2[netip.Addr, []string] {
	return func(yield func(netip.Addr, []string) bool) {
		for line := range strings.Lines(strings.ToLower(text)) {
			line, _, _ = strings.Cut(line, "#")
			words := strings.Fields(line)
			if len(words) < 2 {
				continue
			}
			if address, err := netip.ParseAddr(words[0]); err == nil && !yield(address, words[1:]) {
				return
			}
		}
	}
}

func isDeclarable(host string) bool {
	return hostPattern.MatchString(host) && !strings.Contains(host, "*")
}

// Blocked notes a connection that the backend has blocked, under the first name of its address. A declaration may use any of them.
func (m *Monitor) Blocked(service string, to netip.AddrPort) {
	m.mu.Lock()
	hosts := append(slices.Clone(m.names[to.Addr()]), to.Addr().String())
	m.mu.Unlock()

	if !slices.ContainsFunc(hosts, func(host string) bool { return m.access.IsOptional(Destination{host, to.Port()}) }) {
		m.note(Attempt{service, Destination{hosts[0], to.Port()}})
	}
}

func (m *Monitor) note(a Attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.attempts) < attemptsMax && !m.access.IsOptional(a.Destination) && !slices.Contains(m.attempts, a) {
		m.attempts = append(m.attempts, a)
	}
}

// Question returns the attempts so far.
func (m *Monitor) Question() Question {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Question{Attempts: slices.Clone(m.attempts), Declared: m.access}
}
