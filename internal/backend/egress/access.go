// Package egress has the rule for connections that leave the private copy of a compose project. Containers and virtual time both follow it.
//
// Such a connection fails at once, and the run goes on. Only the user knows whether the project needs it, so it is a [Question] until
// x-raftlab has one of two lines:
//
//	host-access: db.example:5432                   # the copy may connect
//	optional-destinations: collector.example:4317  # the project works without it, and it stays blocked
//
// [Access] has these declarations. A backend shows DNS queries and blocked connections to a [Monitor], which finds the name of each
// destination, and collects the attempts that are not optional.
package egress

import (
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The fields of x-raftlab that declare destinations.
const (
	AllowedField  = "host-access"
	OptionalField = "optional-destinations"
)

// Destination is a server outside the copy.
type Destination struct {
	Host string `json:"host"` // a name or an address; in a declaration, * stands for any part of a name
	Port uint16 `json:"port"` // 0 for an attempt without one, such as a ping or a query for SRV records
}

var hostPattern = regexp.MustCompile(`^[a-z0-9_.*-]+$`)

// ParseDestination reads HOST:PORT, or a host alone.
func ParseDestination(text string) (Destination, error) {
	if strings.Contains(text, "://") {
		return Destination{}, fmt.Errorf("%q is a URL; leave out the scheme, and write only a host and a port, such as db.example:5432", text)
	}

	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = text, "0"
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))

	address, notAddress := netip.ParseAddr(host)
	if notAddress == nil {
		host = address.String()
	}
	number, notPort := strconv.ParseUint(port, 10, 16)
	if notPort != nil || notAddress != nil && !hostPattern.MatchString(host) {
		return Destination{}, fmt.Errorf("%q is not a destination such as db.example:5432", text)
	}
	return Destination{host, uint16(number)}, nil
}

func (d Destination) String() string {
	if d.Port == 0 {
		return d.Host
	}
	return d.withPort()
}

func (d Destination) withPort() string { return net.JoinHostPort(d.Host, strconv.Itoa(int(d.Port))) }

func (d Destination) matchesHost(host string) bool {
	matches, _ := path.Match(d.Host, host) // ParseDestination accepts no invalid pattern
	return matches
}

// Access is what a project has declared about its connections to the outside.
type Access struct {
	Services []string      `json:"services,omitempty"` // may reach anything
	Allowed  []Destination `json:"allowed,omitempty"`  // any service may reach them
	Optional []Destination `json:"optional,omitempty"` // one without a port stands for all ports
}

// IsOptional reports whether the project works without a destination.
func (a Access) IsOptional(to Destination) bool {
	return slices.ContainsFunc(a.Optional, func(d Destination) bool { return d.matchesHost(to.Host) && (d.Port == 0 || d.Port == to.Port) })
}

// OpenPorts returns the ports of a host that the copy may reach. A destination that is both allowed and optional stays blocked, because
// that is the safe one of the two.
func (a Access) OpenPorts(host string) (ports []uint16) {
	for _, d := range a.Allowed {
		if d.matchesHost(host) && !a.IsOptional(Destination{host, d.Port}) {
			ports = append(ports, d.Port)
		}
	}
	return ports
}

// AllowedLine returns the field of x-raftlab with the services and the allowed destinations. Its port tells a destination from a service.
func (a Access) AllowedLine() string {
	items := slices.Clone(a.Services)
	for _, d := range a.Allowed {
		items = append(items, d.withPort())
	}
	return line(AllowedField, items)
}

// OptionalLine returns the field of x-raftlab with the optional destinations.
func (a Access) OptionalLine() string {
	var items []string
	for _, d := range a.Optional {
		items = append(items, d.String())
	}
	return line(OptionalField, items)
}

func line(field string, items []string) string {
	var once []string
	for _, item := range items {
		if !slices.Contains(once, item) {
			once = append(once, item)
		}
	}

	value := strings.Join(once, ",")
	if strings.ContainsAny(value, "[*") || strings.HasSuffix(value, ":") { // YAML would see a list, an alias or a mapping
		value = "'" + value + "'"
	}
	return field + ": " + value
}
