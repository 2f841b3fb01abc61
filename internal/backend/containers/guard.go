package containers

import (
	"net/netip"
	"slices"

	"raftlab/internal/backend/egress"
)

// Guard says what belongs to a private copy. The command `agent guard` keeps each container away from everything else.
type Guard struct {
	egress.Rules
	Subnets   []netip.Prefix `json:"subnets"`
	Gateways  []netip.Addr   `json:"gateways"`  // lie in the subnets, but belong to the Docker host
	Unguarded []string       `json:"unguarded"` // the services whose gates only wait for the tap

	// If the copy keeps its published ports, these stay open at the host's addresses.
	Hosts []netip.Addr `json:"hosts"`
	Ports []uint16     `json:"ports"`
}

// Contains reports whether an address belongs to a container of the copy.
func (g Guard) Contains(address netip.Addr) bool {
	inSubnet := slices.ContainsFunc(g.Subnets, func(subnet netip.Prefix) bool { return subnet.Contains(address) })
	return inSubnet && !slices.Contains(g.Gateways, address)
}

// GuardReport is what a guard has seen since its start.
type GuardReport struct {
	egress.Question
	Arrived []string `json:"arrived"` // the services whose gates have reached the guard
	Failure string   `json:"failure"` // why the guard could not protect a container, which has therefore not started
}

const (
	// GateDir is where each container of a copy mounts the volume with the agent and its sockets.
	GateDir = "/.raftlab-gate"
	// GateAgent is the agent in that volume.
	GateAgent = GateDir + "/agent"
)

// Gate returns the words that precede a command in a copy. They hold it back until the guard and the tap are in force in its network
// namespace.
func Gate(service string) []string { return []string{GateAgent, "gate", service} }

// CutGate separates the words of Gate, if any, from a command.
func CutGate(argv []string) (gate, command []string) {
	size := len(Gate(""))
	if len(argv) < size || argv[0] != GateAgent {
		return nil, argv
	}
	return argv[:size:size], argv[size:]
}
