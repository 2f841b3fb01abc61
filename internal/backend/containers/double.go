package containers

import (
	"errors"
	"net/netip"
	"slices"
)

// Double is a further container of a service, as `docker compose up --scale` adds one. It shares the names in the network and the named
// volumes with the first one, but has no restart policy and no published port. It is no node, but its cluster starts, kills and probes it
// by its name, and keeps its log.
type Double struct {
	Name      string
	Addresses []netip.Addr
}

// DoubleName returns a name for the Double of a container that no other one has.
func DoubleName(container string, taken []string) string {
	name := container + "-copy"
	if slices.Contains(taken, name) {
		return DoubleName(name, taken)
	}
	return name
}

// WhyDouble says why no other fault can hit a Double.
const WhyDouble = "it runs only during the fault second-copy"

// ErrSingle follows the name of a container that can have no Double.
var ErrSingle = errors.New("cannot run twice, because it has a fixed address or a simulated disk")

// Scaling is what the compose files say about a second container of a service.
type Scaling int

const (
	// Single means that compose cannot start one, or that the two would share the data of the service.
	Single Scaling = iota
	// Unsaid includes `replicas: 1`, which is also how a team marks a scheduler that must run alone.
	Unsaid
	// Scales means that the service has several replicas, or a variable for their number.
	Scales
)
