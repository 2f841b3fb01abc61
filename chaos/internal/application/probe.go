package application

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// Probe says for which path the lab asks the published ports of a service.
type Probe struct {
	Service string
	Port    int    // zero for all of its ports
	Path    string // or Unasked
}

// Unasked is the path of a port that the lab leaves alone, such as that of a debugger.
const Unasked = "none"

// ParseProbes reads a list such as `api=/health,api:9229=none`.
func ParseProbes(list string) ([]Probe, error) {
	if list == "" {
		return nil, nil
	}

	var probes []Probe
	for item := range strings.SplitSeq(list, ",") {
		probe, ok := parseProbe(strings.TrimSpace(item))
		if !ok {
			return nil, fmt.Errorf("%q must be SERVICE=PATH or SERVICE:PORT=PATH, such as api=/health; the path %s skips a port",
				item, Unasked)
		}
		probes = append(probes, probe)
	}
	return probes, nil
}

func parseProbe(item string) (Probe, bool) {
	target, path, _ := strings.Cut(item, "=")
	service, port, hasPort := strings.Cut(target, ":")
	probe := Probe{Service: service, Path: path}

	if hasPort {
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil || number == 0 {
			return Probe{}, false
		}
		probe.Port = int(number)
	}

	_, err := url.ParseRequestURI(path)
	isPath := err == nil && strings.HasPrefix(path, "/") && !strings.Contains(path, " ")
	return probe, service != "" && (isPath || path == Unasked)
}

// PathAt returns the path for a port, or an empty string for /. A probe that names the port wins over one for the whole service.
func (s *System) PathAt(service string, port int) (path string) {
	for _, probe := range s.Probes {
		switch {
		case probe.Service != service:
		case probe.Port == port:
			return probe.Path
		case probe.Port == 0:
			path = probe.Path
		}
	}
	return path
}
