package launch

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// port is the flag --port: one port for all nodes, or a port for each name or pattern, such as db*=5432,etcd*=2379.
type port struct{ s *Settings }

func (p port) String() string {
	if p.s == nil { // pflag calls String on a zero value
		return "0"
	}
	return cmp.Or(p.s.Ports, strconv.Itoa(p.s.Port))
}

func (port) Type() string { return "port" }

func (p port) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err == nil {
		text = ""
	} else if _, err := portsOf(text); err != nil {
		return err
	}
	p.s.Port, p.s.Ports = n, text
	return nil
}

// portsOf parses the ports of some nodes, such as db*=5432,etcd*=2379.
func portsOf(text string) (map[string]int, error) {
	ports := map[string]int{}
	for pair := range strings.SplitSeq(text, ",") {
		pair = strings.TrimSpace(pair)
		name, value, _ := strings.Cut(pair, "=")
		n, err := strconv.ParseUint(value, 10, 16)
		if _, invalid := path.Match(name, ""); err != nil || n == 0 || name == "" || invalid != nil {
			return nil, fmt.Errorf("%q is neither a port nor a per-node port, such as db*=5432", pair)
		}
		if ports[name] != 0 {
			return nil, fmt.Errorf("%s has two ports", name)
		}
		ports[name] = int(n)
	}
	return ports, nil
}

func portByPattern(ports map[string]int, service string) int {
	for _, pattern := range slices.Sorted(maps.Keys(ports)) {
		if match, _ := path.Match(pattern, service); match {
			return ports[pattern]
		}
	}
	return 0
}
