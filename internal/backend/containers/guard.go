package containers

import "net/netip"

// HostGuard describes the packet filter that keeps a private copy from opening connections to the user's machine.
type HostGuard struct {
	Bridges []string     `json:"bridges"` // the copy's networks
	Hosts   []netip.Addr `json:"hosts"`   // blocked in addition to the Docker host's own addresses
	Exempt  []netip.Addr `json:"exempt"`  // the only containers that may pass; a further cut adds to them
	Ports   []uint16     `json:"ports"`   // stay open
}

// Blocked is a connection that a HostGuard has blocked.
type Blocked struct {
	From netip.Addr     `json:"from"`
	To   netip.AddrPort `json:"to"`
}

// HostFlag makes the agent's commands cut, counters and heal apply to a HostGuard, which follows as JSON.
const HostFlag = "--host"
