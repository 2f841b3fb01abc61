package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/sets"
)

// Result is what a survey has learned. Its settings are empty where those of the section are right, or where it does not know better.
type Result struct {
	Seen   []string // a sentence for each container that has answered
	Unsure []string // what the project did not show, and what the user can do

	Nodes     string // the right value of the field nodes
	Port      string // of the field port
	FailsOver string // why the field no-failover is wrong

	// Checked is false if the survey ended before the containers had answered.
	Checked bool
}

// Corrections describes each setting that is wrong.
func (r Result) Corrections() (lines []string) {
	if r.Nodes != "" {
		lines = append(lines, "nodes: "+r.Nodes)
	}
	if r.Port != "" {
		lines = append(lines, "port: "+r.Port)
	}
	if r.FailsOver != "" {
		lines = append(lines, "without no-failover and SQL_FIXED or REDIS_FIXED, because "+r.FailsOver)
	}
	return lines
}

func (c *container) describe() string {
	switch {
	case c.ended:
		return fmt.Sprintf("exited with code %d", c.exit)
	case c.role == writer:
		return fmt.Sprintf("accepts writes on port %d", c.port)
	case c.role == replica:
		return fmt.Sprintf("is a read-only replica on port %d", c.port)
	case len(c.listens) == 0:
		return "isn't listening on any port"
	case c.why == "":
		return fmt.Sprintf("listens on %v", c.listens)
	}
	return fmt.Sprintf("listens on %v, but rejects writes (%s)", c.listens, c.why)
}

func (s *Survey) conclude() Result {
	r := Result{Checked: true}
	var nodes []*container
	var names []string
	for _, c := range s.containers {
		member, seen, unsure := s.judge(c)
		if s.Named && !c.node {
			continue
		}
		r.Seen = appendText(r.Seen, seen)
		r.Unsure = appendText(r.Unsure, unsure)
		if !member && !s.Named {
			continue
		}

		nodes = append(nodes, c)
		names = sets.With(names, c.service)
		if c.failsOver != "" && r.FailsOver == "" {
			r.FailsOver = fmt.Sprintf("%s says: %s", c.name, c.failsOver)
		}
	}

	if !s.Named && !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(s.Nodes))) {
		r.Nodes = strings.Join(names, ",")
	}
	r.Port = ports(nodes)
	if r.FailsOver == "" && slices.ContainsFunc(nodes, func(c *container) bool { return c.role == replica }) {
		assumed := map[bool]string{true: "none does; if one does, delete no-failover",
			false: "one does; if none does, add no-failover: \"true\""}
		r.Unsure = append(r.Unsure, "only a fault can show whether a replica takes over from the primary; the lab assumes that "+
			assumed[s.NoFailover])
	}
	return r
}

func appendText(lines []string, text string) []string {
	if text == "" {
		return lines
	}
	return append(lines, text)
}

// judge decides whether a container is a node, and returns a sentence for Result.Seen or Result.Unsure. A listed node stays one as long as
// a run could connect to it, even if it doesn't replicate: that may be a bug, which a run must find.
func (s *Survey) judge(c *container) (member bool, seen, unsure string) {
	origin := s.origin()
	is := c.name + " " + c.describe()
	several := slices.ContainsFunc(s.containers, func(c *container) bool { return c.separate })
	switch {
	case c == origin:
		return true, is, ""
	case c.shares:
		return true, is + ", and replicates " + origin.name, ""
	case c.separate && c.node:
		return true, "", is + ", but is missing a key that was written to " + origin.name +
			"; if it is a separate database, delete it from nodes"
	case c.separate:
		return false, is + ", but is a separate database: it is missing a key that was written to " + origin.name, ""
	case c.role == replica && (c.node || !several):
		return true, is, ""
	case c.role == replica:
		return false, "", is + ", but init can't tell of which database; if it replicates " + origin.name + ", add it to nodes"
	case c.node && c.ended:
		return false, is + ", so it is a job", ""
	case c.node && (c.hasPort() || c.role == writer):
		return true, "", is + "; init can't tell whether it replicates " + origin.name + ", and keeps it in nodes"
	case c.node:
		return false, "", fmt.Sprintf("%s even after %v, so a run cannot use it; if it is a node, check its log and its port",
			is, s.Patience)
	case c.asked && len(c.listens) > 0:
		return false, "", is + "; if it is a node, add it to nodes"
	case slices.ContainsFunc(s.containers, func(n *container) bool { return n.node && slices.Contains(c.listens, n.port) }):
		return false, "", is + " like a node, but may be a proxy or hold other data, so init didn't write to it; " +
			"if it is a node, add it to nodes"
	}
	return false, "", ""
}

// ports returns the field port for these nodes, or an empty string if the settings select the right port of each.
func ports(nodes []*container) string {
	var pairs []string
	wrong, equal := false, true
	for _, c := range nodes {
		port := cmp.Or(c.port, c.selected)
		wrong = wrong || port != c.selected
		equal = equal && port == cmp.Or(nodes[0].port, nodes[0].selected)
		if port != 0 && !slices.ContainsFunc(pairs, func(pair string) bool { return strings.HasPrefix(pair, c.service+"=") }) {
			pairs = append(pairs, fmt.Sprintf("%s=%d", c.service, port))
		}
	}
	switch {
	case !wrong:
		return ""
	case equal:
		return strconv.Itoa(cmp.Or(nodes[0].port, nodes[0].selected))
	}
	return strings.Join(pairs, ",")
}
