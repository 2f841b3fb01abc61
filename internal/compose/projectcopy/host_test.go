package projectcopy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAServiceThatNamesTheHostIsRefusedWithTheLineThatAllowsIt(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`environment: {DB: "postgres://shop:secret@host.docker.internal:5432/shop"}`: "host.docker.internal in the environment variable DB",
		`env_file: api.env`:                            "host.containers.internal in the environment variable QUEUE",
		`command: [serve, --db=Host.Docker.Internal.]`: "host.docker.internal in its command",
		`entrypoint: "run --cache 172.17.0.1:6379"`:    "172.17.0.1 in its command",
		`environment: {DB: "redis://172.17.0.1/0"}`:    "172.17.0.1 in the environment variable DB",
		`extra_hosts: ["database:host-gateway"]`:       "host-gateway in extra_hosts",
		`extra_hosts: ["database:172.17.0.1"]`:         "172.17.0.1 in extra_hosts",
		`configs: [proxy]`:                             "gateway.docker.internal in the config proxy",
	} {
		text := "configs: {proxy: {content: 'upstream gateway.docker.internal;'}}\nservices: {api: {image: api, " + fields + "}}\n"
		files := map[string]string{"compose.yaml": text, "api.env": "QUEUE=host.containers.internal"}

		refusal := fmt.Sprint(RefuseHostAccess(load(t, files), false))
		_, line, _ := strings.Cut(refusal, "add this to x-raftlab: ")
		if !strings.Contains(refusal, want) || line != "host-access: api" || strings.Contains(refusal, "secret") {
			t.Errorf("%s: got %s", fields, refusal)
		}

		files["compose.yaml"] += "x-raftlab:\n  " + line
		if err := RefuseHostAccess(load(t, files), false); err != nil {
			t.Errorf("%s, with the printed line: %v", fields, err)
		}
	}
}

func TestAServiceThatThePacketFilterCannotBlockIsRefusedWithTheLineThatAllowsIt(t *testing.T) {
	t.Parallel()
	const others = `
  vpn: {image: vpn, container_name: tunnel}
  relay: {image: relay, network_mode: "service:vpn"}
x-raftlab:
  `
	for mode, want := range map[string]string{
		"bridge":           "api uses Docker's shared bridge",
		"service:vpn":      "api uses the network of vpn",
		"container:tunnel": "api uses the network of vpn",
		"service:relay":    "api uses the network of relay",
	} {
		text := "services:\n  api: {image: api, network_mode: '" + mode + "'}" + others

		refusal := fmt.Sprint(RefuseHostAccess(load(t, map[string]string{"compose.yaml": text + "host-access: vpn,relay"}), false))
		_, line, _ := strings.Cut(refusal, "add this to x-raftlab: ")
		if !strings.HasPrefix(refusal, want) || line != "host-access: vpn,relay,api" {
			t.Errorf("%s: got %s", mode, refusal)
		}

		if err := RefuseHostAccess(load(t, map[string]string{"compose.yaml": text + line}), false); err != nil {
			t.Errorf("%s, with the printed line: %v", mode, err)
		}
	}
}

func TestSidecarsOfServicesWithoutHostAccessAreAccepted(t *testing.T) {
	t.Parallel()
	text := "x-raftlab: {host-access: vpn}\nservices:\n  vpn: {image: vpn}\n"
	for i := range 100 {
		text += fmt.Sprintf("  api%d: {image: api}\n  sidecar%[1]d: {image: proxy, network_mode: 'service:api%[1]d'}\n", i)
	}

	if err := RefuseHostAccess(load(t, map[string]string{"compose.yaml": text}), false); err != nil {
		t.Error(err)
	}
}

func TestOnlyAServiceWithItsOwnNetworkNeedsTheGuard(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]bool{"restart: always": true, "network_mode: none": false, "network_mode: 'service:job'": false} {
		text := "x-raftlab: {host-access: vpn}\nservices: {vpn: {image: a}, job: {image: a, network_mode: none}, api: {image: a, " + fields + "}}"
		project := load(t, map[string]string{"compose.yaml": text})

		if got := NeedsGuard(project, project.ServiceNames()); got != want {
			t.Errorf("with %s, NeedsGuard is %v, want %v", fields, got, want)
		}
	}
}

func TestTheLineForACopyWithoutAGuardAlsoAllowsTheSpareNodes(t *testing.T) {
	t.Parallel()
	text := "services: {n1: {image: a}, s1: {image: a, profiles: [raftlab-spare]}, tool: {image: a, profiles: [debug]}}"

	refusal := RefuseUnguarded(load(t, map[string]string{"compose.yaml": text}), []string{"n1"})
	if !strings.HasSuffix(refusal.Error(), "host-access: n1,s1") {
		t.Error(refusal)
	}
}

func TestAServiceThatNeverStartsMayUseTheSharedBridge(t *testing.T) {
	t.Parallel()
	text := "services: {api: {image: api}, tool: {image: tool, scale: 0, network_mode: bridge}}"

	if err := RefuseHostAccess(load(t, map[string]string{"compose.yaml": text}), false); err != nil {
		t.Error(err)
	}
}

func TestSettingsThatDoNotLeadToTheHostAreAccepted(t *testing.T) {
	t.Parallel()
	text := "services:\n  mock: {image: mock, networks: {default: {aliases: [host.lima.internal]}}}\n"
	for i := range 100 {
		text += fmt.Sprintf(`  api%d:
    image: api
    extra_hosts: ["host.docker.internal:127.0.0.1"]
    environment:
      NO_PROXY: gateway.docker.internal
      TRUSTED: 172.17.0.1/16
      PEERS: 172.17.0.100,localhost,myhost.docker.internal.example,host.docker.internal,host.lima.internal
`, i)
	}

	if err := RefuseHostAccess(load(t, map[string]string{"compose.yaml": text}), false); err != nil {
		t.Error(err)
	}
}

func TestACopyThatKeepsItsPortsIsRefusedOnlyForAnotherPortOfTheHost(t *testing.T) {
	t.Parallel()
	for peers, isRefused := range map[string]bool{
		"host.docker.internal:9092,172.17.0.1:9093":           false,
		"host.docker.internal,localhost:5432":                 false,
		"host.docker.internal:9092,host.docker.internal:5432": true,
	} {
		text := `services:
  n1: {image: db, ports: ["9092:9092"], extra_hosts: ["host.docker.internal:host-gateway"], environment: {PEERS: "` + peers + `"}}
  spare: {image: db, ports: ["9093:9092"], profiles: [spares]}
`
		err := RefuseHostAccess(load(t, map[string]string{"compose.yaml": text}), true)
		if (err != nil) != isRefused {
			t.Errorf("%s: got %v", peers, err)
		}
	}
}

func TestOnlyAnAllowedServiceResolvesTheNamesOfTheHost(t *testing.T) {
	t.Parallel()
	project := load(t, map[string]string{"compose.yaml": "services: {api: {image: a}, worker: {image: a}}\nx-raftlab: {host-access: [api]}"})

	for name, want := range map[string]bool{"api": false, "worker": true} {
		hidden := HiddenHosts(project, project.Services[name])
		if slices.Contains(hidden, "host.docker.internal") != want {
			t.Errorf("%s: the hidden names are %q", name, hidden)
		}
	}
}
