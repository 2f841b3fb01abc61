package containers

import (
	"net/netip"
	"slices"
)

// Guard says what belongs to a private copy. The command `agent guard` keeps each container away from everything else.
type Guard struct {
	Subnets  []netip.Prefix `json:"subnets"`
	Gateways []netip.Addr   `json:"gateways"` // lie in the subnets, but belong to the Docker host
	Networks []string       `json:"networks"` // the daemon resolves NAME.NETWORK too
	Names    []string       `json:"names"`    // the host names that the project gives to its services
	// Generated are regular expressions for the names that Compose, the daemon and the lab give to containers, whether or not these run.
	Generated []string `json:"generated"`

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
	Blocked []Blocked `json:"blocked"`
	Failure string    `json:"failure"` // why the guard could not protect a container, which has therefore not started
}

// Blocked is a service's attempt to leave its copy.
type Blocked struct {
	Service string `json:"service"`
	Host    string `json:"host"` // a name or an address
	Port    uint16 `json:"port"` // 0 if the attempt had none
}

const (
	// GateDir is where each container of a copy mounts the volume with the agent and its sockets.
	GateDir = "/.raftlab-gate"
	// GateAgent is the agent in that volume.
	GateAgent = GateDir + "/agent"
)

// Gate returns the words that precede a command in a copy. They hold it back until the guard and the tap are in force in its network
// namespace. The guard reports attempts under the name `service`; with GateOpen, it leaves the namespace alone.
func Gate(service string) []string { return []string{GateAgent, "gate", service} }

// GateOpen is no valid name of a service.
const GateOpen = "+"

// CutGate separates the words of Gate, if any, from a command.
func CutGate(argv []string) (gate, command []string) {
	size := len(Gate(GateOpen))
	if len(argv) < size || argv[0] != GateAgent {
		return nil, argv
	}
	return argv[:size:size], argv[size:]
}
