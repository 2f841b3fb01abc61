package projectcopy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/backend/egress"
)

func readAccess(t *testing.T, text string) (HostAccess, error) {
	return ReadHostAccess(load(t, map[string]string{"compose.yaml": text}))
}

func TestHostAccessMustNameServices(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"api,worker":           "<nil>",
		"api, tool":            "<nil>",
		"[api, worker]":        "<nil>",
		`""`:                   "<nil>",
		"":                     "<nil>",
		"wroker":               `"wroker", which is not in the project`,
		"api;worker":           `"api;worker", which is not in the project`,
		"api,db.example:5432":  "<nil>",
		"db.example":           "a destination needs a port",
		"db.example:http":      "is not a destination",
		"http://db.example:80": "leave out the scheme",
		"http://db.example":    "leave out the scheme",
		"'10.0.0.*:5432'":      "list each address",
		"10.0.0.7:5432":        "<nil>",
		"'*.db1.example:80'":   "<nil>",
		"'*:443'":              "<nil>",
		"true":                 "must name services",
		"{api: false}":         "must name services",
		"[[api, queue]]":       "must name services",
	} {
		_, err := readAccess(t, "services: {api: {image: a}, worker: {image: a}, tool: {image: a, profiles: [debug]}}\nx-raftlab:\n  host-access: "+value)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", value, err, want)
		}
	}
}

func TestAServiceInTheNetworkOfAnAllowedOneIsRefusedWithTheLineThatAllowsIt(t *testing.T) {
	t.Parallel()
	const others = `
  vpn: {image: vpn, container_name: tunnel}
  relay: {image: relay, network_mode: "service:vpn"}
x-raftlab:
  `
	for _, mode := range []string{"service:vpn", "container:tunnel", "service:relay"} {
		text := "services:\n  api: {image: api, network_mode: '" + mode + "'}" + others

		_, refusal := readAccess(t, text+"host-access: vpn,relay")
		why, line, _ := strings.Cut(fmt.Sprint(refusal), "add this to x-raftlab: ")
		if !strings.HasPrefix(why, "api uses the network of vpn") || line != "host-access: vpn,relay,api" {
			t.Errorf("%s: got %s", mode, refusal)
		}
		if _, err := readAccess(t, text+line); err != nil {
			t.Errorf("%s, with the printed line: %v", mode, err)
		}
	}
}

func TestAServiceThatNeverStartsMayUseTheNetworkOfAnAllowedOne(t *testing.T) {
	t.Parallel()
	_, err := readAccess(t, "services: {vpn: {image: a}, api: {image: a, scale: 0, network_mode: 'service:vpn'}}\nx-raftlab: {host-access: vpn}")
	if err != nil {
		t.Error(err)
	}
}

const variedNetworks = `
services:
  api: {image: a, environment: {ALLOWED_HOSTS: host.docker.internal}, extra_hosts: ["db:host-gateway"]}
  sidecar: {image: a, network_mode: "service:api"}
  old: {image: a, network_mode: bridge}
  job: {image: a, network_mode: none}
  vpn: {image: a}
  s1: {image: a, profiles: [raftlab-spare]}
  tool: {image: a, profiles: [debug]}
x-raftlab: {host-access: vpn}`

func TestEachServiceWithANetworkButNoAccessIsGuarded(t *testing.T) {
	t.Parallel()
	access, err := readAccess(t, variedNetworks)
	if err != nil {
		t.Fatal(err)
	}

	for service, want := range map[string]bool{"api": true, "sidecar": true, "old": true, "job": false, "vpn": false} {
		if got := access.IsGuarded(service); got != want {
			t.Errorf("%s: got %v, want %v", service, got, want)
		}
	}
}

func TestTheLineForAFailedGuardNeedsNoSecondOne(t *testing.T) {
	t.Parallel()
	access, _ := readAccess(t, variedNetworks)
	if got, want := access.RefuseUnguarded("no nftables"), "host-access: vpn,api,job,old,s1,sidecar"; !strings.HasSuffix(got.Error(), want) {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestEachPrintedLineSettlesItsDestinationsAndKeepsTheServiceGuarded(t *testing.T) {
	t.Parallel()
	var q egress.Question
	for _, to := range []string{"[2001:db8::]:443", "[2001:db8::]:0", "192.0.2.1:0", "192.0.2.1:53"} {
		address := netip.MustParseAddrPort(to)
		q.Attempts = []egress.Attempt{{Service: "api", Host: address.Addr().String(), Port: address.Port()}}

		for i, answer := range q.Answers() {
			access, err := readAccess(t, "services: {api: {image: a}}\nx-raftlab:\n  "+answer.Line)
			isOptional := access.declared.IsOptional(q.Attempts[0].Destination)
			isOpen := slices.Contains(access.declared.OpenPorts(q.Attempts[0].Host), address.Port())
			if err != nil || isOptional != (i == 0) || isOpen != (i == 1) || !access.IsGuarded("api") {
				t.Errorf("%s gives %+v, and the error %v", answer.Line, access.declared, err)
			}
		}
	}
}

func TestOnlyTheNamesOfServicesInANamedNetworkBelongToTheCopy(t *testing.T) {
	t.Parallel()
	access, err := readAccess(t, `
name: shop
services:
  db: {image: a, hostname: primary, networks: {default: {aliases: [pg]}}}
  api: {image: a, container_name: front, links: ["db:store"], external_links: ["shop_db_1:legacy", "foreign:far"]}
networks: {default: {name: example.com}}`)
	if err != nil {
		t.Fatal(err)
	}

	monitor := egress.NewMonitor(access.Rules())
	for name := range strings.FieldsSeq("db primary pg store legacy shop-db-1 shop_db_2 front far staging") {
		for _, host := range []string{name, name + ".example.com"} {
			if got, want := monitor.IsOwn([]string{host}), name != "far" && name != "staging"; got != want {
				t.Errorf("%s: got %v, want %v", host, got, want)
			}
		}
	}
}

func TestOnlyThePortsOfTheCopyStayOpen(t *testing.T) {
	t.Parallel()
	const text = "services: {n1: {image: a, ports: ['9092:9092']}, db: {image: a, ports: ['5432:5432'], profiles: [debug]}}"
	access, _ := readAccess(t, text)
	guard := access.Guard(true)
	if !slices.Equal(guard.Ports, []uint16{9092}) {
		t.Errorf("the open ports are %v", guard.Ports)
	}
}
