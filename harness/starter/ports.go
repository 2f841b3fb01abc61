package starter

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/sets"
)

// usualPorts has the default ports for clients of systems that open several ports, and for which there is no client.
var usualPorts = map[string]int{"cassandra": 9042, "scylla": 9042, "consul": 8500, "zookeeper": 2181, "kafka": 9092, "elasticsearch": 9200,
	"opensearch": 9200, "mongo": 27017, "mongodb": 27017, "clickhouse": 8123, "minio": 9000, "nats": 4222, "rabbitmq": 5672}

// choosePorts sets the port for clients. It does not choose among several ports of which it knows nothing.
func (p *Proposal) choosePorts(k kind, nodes []Service) {
	var ports []int
	var pairs, unclear []string
	for _, node := range nodes {
		port, among := node.clientPort(k)
		if ports = append(ports, port); port != 0 {
			pairs = append(pairs, fmt.Sprintf("%s=%d", node.Name, port))
		}
		if len(among) > 0 {
			unclear = append(unclear, fmt.Sprintf("%s has %v", node.Name, among))
		}
	}
	if slices.Min(ports) == slices.Max(ports) {
		p.Port = ports[0]
	} else {
		p.Ports = strings.Join(pairs, ",")
	}
	if len(unclear) > 0 {
		p.Doubts = append(p.Doubts, "can't tell which port clients use ("+strings.Join(unclear, ", ")+"); set port in x-raftlab")
	}
}

// clientPort returns the port for clients, or 0 if the lab can find it itself. If the port is not clear, `among` has the candidates.
func (s Service) clientPort(k kind) (port int, among []int) {
	if k.port == 0 {
		for name, port := range usualPorts {
			if (Service{Image: s.Image}).is([]string{name}) && (len(s.Ports) == 0 || slices.Contains(s.Ports, port)) {
				return port, nil
			}
		}
		if len(s.Ports) > 1 {
			return 0, s.Ports
		}
		return 0, nil
	}
	set := s.portSettings(k)
	if listed := sets.Intersect(set, s.Ports); len(listed) > 0 {
		set = listed // a mounted directory may also have the settings of other services
	}
	switch {
	case len(set) == 1:
		return set[0], nil
	case len(set) > 1 && !slices.Contains(set, k.port):
		return 0, set
	case len(s.Ports) > 0 && !slices.Contains(s.Ports, k.port):
		return k.port, append([]int{k.port}, s.Ports...)
	}
	return k.port, nil
}

var (
	// portOption matches the options of the servers of all kinds, and portSetting a line in redis.conf, postgresql.conf or my.cnf.
	portOption  = regexp.MustCompile(`(?:^|\s)(?:--port[= ]|-p |-P |-c port=|--(?:listen|listen-client-urls|listen-addr|sql-addr)[= ]\S*:)(\d+)`)
	portSetting = regexp.MustCompile(`(?m)^\s*port[ \t=]+(\d+)`)
	// connects matches the programs whose options name the port of another node.
	connects = regexp.MustCompile(`\b(pg_basebackup|pg_isready|mysqladmin|mariadb-admin|wait-for\S*|nc)\s`)
)

// portSettings returns the ports that the command of a service sets, or else its variables, or else its files.
func (s Service) portSettings(k kind) (ports []int) {
	add := func(text string) {
		if port, err := strconv.Atoi(text); err == nil && port > 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	for command := range strings.FieldsFuncSeq(s.Entrypoint+" "+s.Command, func(r rune) bool { return strings.ContainsRune(";&|\n", r) }) {
		if connects.MatchString(command) || clientTools.MatchString(command) && !serverTools.MatchString(command) && !strings.HasPrefix(strings.TrimSpace(command), "-") {
			continue
		}
		for _, match := range portOption.FindAllStringSubmatch(command, -1) {
			add(match[1])
		}
	}
	for _, variable := range k.portFrom {
		if len(ports) == 0 {
			add(s.Environment[variable])
		}
	}
	if len(ports) == 0 {
		for _, match := range portSetting.FindAllStringSubmatch(s.settings(), -1) {
			add(match[1])
		}
	}
	return ports
}
