//go:build linux

package main

import (
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
)

func query(t *testing.T, server, name string, kind dnsmessage.Type) []byte {
	question := dnsmessage.Question{Name: dnsmessage.MustNewName(name + "."), Type: kind, Class: dnsmessage.ClassINET}
	body, err := (&dnsmessage.Message{Questions: []dnsmessage.Question{question}}).Pack()
	if err != nil {
		t.Fatal(err)
	}
	ip := []byte{4<<4 | 5, 0, 0, 0, 0, 0, 0, 0, 64, unix.IPPROTO_UDP, 0, 0, 10, 1, 0, 2}
	udp := []byte{0x80, 0, 0, 53, 0, 0, 0, 0}
	return sealDatagram(slices.Concat(ip, netip.MustParseAddr(server).AsSlice(), udp, body), 20)
}

// outcome describes a resolution in a word, or with the outside name that the guard would report.
func outcome(t *testing.T, r resolution, monitor *egress.Monitor) string {
	if r.passes {
		return "passes"
	}
	var m dnsmessage.Message
	if err := m.Unpack(datagramData(r.answer)); err != nil {
		t.Fatal(err)
	}

	switch {
	case monitor.Question().IsOpen():
		return "seeks " + monitor.Question().Attempts[0].Host
	case m.RCode == dnsmessage.RCodeNameError:
		return "nxdomain"
	case len(m.Answers) == 0:
		return "empty"
	}
	monitor.Blocked("api", netip.AddrPortFrom(address(m.Answers[0]), 80))
	return "decoy for " + monitor.Question().Attempts[0].Host
}

func TestOnlyANameOutsideTheCopyGetsADecoy(t *testing.T) {
	const docker, podman, peer, upstream = "127.0.0.11", "10.1.0.1", "10.1.0.9", "192.0.2.53"
	config := containers.Guard{Subnets: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/24")}, Gateways: []netip.Addr{netip.MustParseAddr(podman)},
		OwnNames: []string{"db", "app", `api\.shop\.test`, `shop-db-\d+`, `.*\.copy_default`, `.*\.copy_backend`},
		Allowed:  []egress.Destination{{Host: "pay", Port: 443}}}
	container := arrival{Hostname: "app.own.example", ResolvConf: "nameserver 127.0.0.11\nnameserver 10.1.0.1\nsearch dns.podman Corp.Example.\n"}

	const a, aaaa, srv, txt, ptr = dnsmessage.TypeA, dnsmessage.TypeAAAA, dnsmessage.TypeSRV, dnsmessage.TypeTXT, dnsmessage.TypePTR
	for _, c := range []struct {
		server, name string
		kind         dnsmessage.Type
		want         string
	}{
		{docker, "db", a, "passes"},
		{docker, "API.shop.test", a, "passes"},
		{docker, "copy-db-1.copy_default", a, "passes"},
		{docker, "copy-db-1.copy_backEnd", a, "passes"},
		{podman, "db.dns.podman", a, "passes"},
		{docker, "9.0.1.10.in-addr.arpa", ptr, "passes"},
		{docker, "_grpclb._tcp.db", srv, "passes"},
		{peer, "web.service.consul", a, "passes"},
		{"127.0.0.1", "web.service.consul", a, "passes"},
		{upstream, "pay.corp.example", a, "passes"},
		{upstream, "db", a, "nxdomain"},
		{upstream, "db.own.example", a, "nxdomain"},
		{upstream, "db.corp.example", a, "nxdomain"},
		{upstream, "api.shop.test.corp.example", a, "nxdomain"},
		{upstream, "1.2.0.192.in-addr.arpa", ptr, "nxdomain"},
		{upstream, "shop-db-2", a, "nxdomain"},
		{docker, "shop-db-2.corp.example", a, "passes"},
		{docker, "localhost", a, "passes"},
		{docker, "staging", a, "decoy for staging"},
		{docker, "shop-db-staging", a, "decoy for shop-db-staging"},
		{upstream, "staging.corp.example", a, "decoy for staging.corp.example"},
		{docker, "db.staging.corp.example", a, "decoy for db.staging.corp.example"},
		{docker, "shop.example.app", a, "decoy for shop.example.app"},
		{podman, "host.docker.internal", a, "decoy for host.docker.internal"},
		{upstream, "db.example", a, "decoy for db.example"},
		{docker, "db.example", aaaa, "empty"},
		{docker, "_grpc_config.db.example", txt, "empty"},
		{docker, "_mongodb._tcp.db.example", srv, "seeks db.example"},
	} {
		names := newLookups(config, egress.NewMonitor(config.Rules), container)
		if got := outcome(t, names.resolve(query(t, c.server, c.name, c.kind)), names.monitor); got != c.want {
			t.Errorf("%v %s at %s: got %q, want %q", c.kind, c.name, c.server, got, c.want)
		}
	}
}

func TestAnOptionalDestinationStaysBlockedWithOrWithoutASearchDomain(t *testing.T) {
	for optional, allowed := range map[string]string{"traces.corp.example": "*", "traces": "*.corp.example"} {
		config := containers.Guard{Allowed: []egress.Destination{{Host: allowed, Port: 443}}, Optional: []egress.Destination{{Host: optional}}}
		names := newLookups(config, egress.NewMonitor(config.Rules), arrival{ResolvConf: "nameserver 127.0.0.11\nsearch corp.example\n"})

		r := names.resolve(query(t, "127.0.0.11", "traces.corp.example", dnsmessage.TypeA))
		var m dnsmessage.Message
		if r.passes || m.Unpack(datagramData(r.answer)) != nil {
			t.Fatalf("the query gets no decoy, although %s is optional", optional)
		}

		names.monitor.Blocked("api", netip.AddrPortFrom(address(m.Answers[0]), 443))
		if q := names.monitor.Question(); q.IsOpen() {
			t.Errorf("although %s is optional, %s", optional, q.Why())
		}
	}
}
