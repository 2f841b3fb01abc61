package commandlines

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
)

var (
	loopback = regexp.MustCompile(`localhost|127\.0\.0\.1`)
	// address matches a port on this machine or at a node, with the character before it and its host.
	address = regexp.MustCompile(`(^|[=,@/ ;])(localhost|127\.0\.0\.1|0\.0\.0\.0|n\d|):(\d{2,5})\b`)
	number  = regexp.MustCompile(`^\d{2,5}$`)
	// oneAddress matches a value that is nothing but an address or its URL.
	oneAddress = regexp.MustCompile(`^(\w+://)?[\w.]*:\d+$`)

	// These match the names of options.
	ofOthers   = regexp.MustCompile(`(?i)peers?$|join|cluster$|member|seed|leader|nodes|servers`)
	advertises = regexp.MustCompile(`(?i)advertis`)
	listens    = regexp.MustCompile(`(?i)listen|bind`)
	forClients = regexp.MustCompile(`(?i)client|api|kv|http|service`)
	forOthers  = regexp.MustCompile(`(?i)raft|peer|metric|debug|pprof|admin|dash`)
)

// port is a port that the line of a node names.
type port struct {
	number, host string
	option       string
	alone        bool // it is the whole value of an option that does not name other nodes
}

// isOption reports whether a word begins with the name of a flag or of an environment variable.
func (n *node) isOption(word string) bool {
	return strings.HasPrefix(word, "-") || slices.Contains(n.variables, word)
}

func (n *node) namedPorts() (ports []port) {
	option := ""
	for _, word := range slices.Concat(n.variables, n.args) {
		value := word
		if n.isOption(word) {
			option, value, _ = strings.Cut(word, "=")
		}

		matches := address.FindAllStringSubmatch(value, -1)
		for _, m := range matches {
			ports = append(ports, port{number: m[3], host: m[2], option: option, alone: len(matches) == 1 && !ofOthers.MatchString(option)})
		}
		if number.MatchString(value) && strings.HasSuffix(strings.ToLower(option), "port") {
			ports = append(ports, port{number: value, option: option, alone: true})
		}
	}
	return ports
}

// findPorts sets the ports on which the i-th node listens: the first single port of each option, and its place in a list of all nodes.
func (c *Cluster) findPorts(i int) {
	n := c.nodes[i]
	named := n.namedPorts()
	for _, p := range named {
		hasOption := func(other port) bool { return other.option == p.option }
		list := sets.Filter(named, hasOption)
		ofFirstNode := sets.Filter(c.nodes[0].namedPorts(), hasOption)
		ofLastNode := sets.Filter(c.nodes[len(c.nodes)-1].namedPorts(), hasOption)

		own := p.alone && p == list[0] && !c.belongsToEarlier(i, p)
		if len(list) == len(c.nodes) && slices.Equal(ofFirstNode, ofLastNode) {
			own = p == list[i]
		}
		if own && !n.listensOn(p.number) {
			n.ports = append(n.ports, p)
		}
	}
}

// belongsToEarlier reports whether a node before the i-th listens on a port under another option, as with --raft :7001 and --bootstrap :7001.
func (c *Cluster) belongsToEarlier(i int, p port) bool {
	return slices.ContainsFunc(c.nodes[:i], func(n *node) bool {
		return slices.ContainsFunc(n.ports, func(own port) bool { return own.number == p.number && own.option != p.option })
	})
}

func (n *node) listensOn(number string) bool {
	return slices.ContainsFunc(n.ports, func(p port) bool { return p.number == number })
}

// separateHosts gives each address on this machine the name of its node.
func (c *Cluster) separateHosts() {
	for i, n := range c.nodes {
		c.findPorts(i)
		if len(n.ports) == 0 {
			c.doubt("found no client port in the command lines; set port in x-raftlab, such as n1=8001,n2=8002,n3=8003")
		}
	}

	for _, n := range c.nodes {
		c.replaceHosts(n)
	}
}

// replaceHosts rewrites the line of a node.
func (c *Cluster) replaceHosts(n *node) {
	advertised := sets.Filter(n.namedPorts(), func(p port) bool { return advertises.MatchString(p.option) })
	option := ""
	for _, words := range [][]string{n.variables, n.args} {
		for i, word := range words {
			value := word
			if n.isOption(word) {
				option, value, _ = strings.Cut(word, "=")
			}

			isForListening := isOnlyForListening(option, value, advertised)
			words[i] = address.ReplaceAllStringFunc(word, func(text string) string { return c.withHost(n, text, isForListening) })
			if loopback.MatchString(words[i]) {
				c.doubt("%s is a loopback address, which can't reach other nodes; use n1, n2 and so on as host names", words[i])
			}
		}
	}
}

// isOnlyForListening reports whether no peer learns the address in an option, because the node advertises another one. A store may need
// an IP address there, as etcd does.
func isOnlyForListening(option, value string, advertised []port) bool {
	if len(advertised) == 0 || advertises.MatchString(option) || ofOthers.MatchString(option) || !oneAddress.MatchString(value) {
		return false
	}
	return listens.MatchString(option) || slices.ContainsFunc(advertised, func(p port) bool { return strings.HasSuffix(value, ":"+p.number) })
}

func (c *Cluster) withHost(n *node, text string, isForListening bool) string {
	parts := address.FindStringSubmatch(text)
	if strings.HasPrefix(parts[2], "n") {
		return text
	}
	if isForListening && n.listensOn(parts[3]) {
		return parts[1] + "0.0.0.0:" + parts[3]
	}

	for _, owner := range slices.Concat([]*node{n}, c.nodes) {
		if owner.listensOn(parts[3]) {
			return parts[1] + owner.name + ":" + parts[3]
		}
	}
	return text
}

// clientPorts returns several ports if the names of the options do not tell which is for clients.
func (n *node) clientPorts() []string {
	var all, possible, likely []string
	for _, p := range n.ports {
		all = append(all, p.number)
		if forOthers.MatchString(p.option) {
			continue
		}
		possible = append(possible, p.number)
		if forClients.MatchString(p.option) {
			likely = append(likely, p.number)
		}
	}

	switch {
	case likely != nil:
		return likely
	case possible != nil:
		return possible
	}
	return all
}
