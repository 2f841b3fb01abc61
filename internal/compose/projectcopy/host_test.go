package projectcopy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/backend/containers"
)

func readAccess(t *testing.T, text string) (HostAccess, error) {
	return ReadHostAccess(load(t, map[string]string{"compose.yaml": text}))
}

func TestHostAccessMustNameServices(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"api,worker":     "<nil>",
		"api, tool":      "<nil>",
		"[api, worker]":  "<nil>",
		`""`:             "<nil>",
		"":               "<nil>",
		"wroker":         `"wroker", which is not in the project`,
		"api;worker":     `"api;worker", which is not in the project`,
		"true":           "must name services",
		"{api: false}":   "must name services",
		"[[api, queue]]": "must name services",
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

	for service, want := range map[string]string{"api": "api true", "sidecar": "api true", "old": "old true", "job": "job false", "vpn": "vpn false"} {
		if name, isGuarded := access.GuardedAs(service); fmt.Sprint(name, " ", isGuarded) != want {
			t.Errorf("%s: got %s %v, want %s", service, name, isGuarded, want)
		}
	}
}

func TestThePrintedLinesNeedNoSecondOne(t *testing.T) {
	t.Parallel()
	access, _ := readAccess(t, variedNetworks)

	for want, refusal := range map[string]error{
		"host-access: vpn,api,sidecar":            access.RefuseBlocked([]containers.Blocked{{Service: "api", Host: "db.example", Port: 5432}}),
		"host-access: vpn,api,job,old,s1,sidecar": access.RefuseUnguarded("no nftables"),
	} {
		if !strings.HasSuffix(fmt.Sprint(refusal), want) {
			t.Errorf("got %v, want %s", refusal, want)
		}
	}
}

func TestOnlyThePortsOfTheCopyStayOpen(t *testing.T) {
	t.Parallel()
	const text = "services: {n1: {image: a, ports: ['9092:9092']}, db: {image: a, ports: ['5432:5432'], profiles: [debug]}}"
	guard := Guard(load(t, map[string]string{"compose.yaml": text}), true)
	if !slices.Equal(guard.Ports, []uint16{9092}) {
		t.Errorf("the open ports are %v", guard.Ports)
	}
}
