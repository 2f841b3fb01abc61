// Package deployment describes how raftd is deployed in one run: how its nodes start, their flags and limits, and their machines.
//
//	d, err := deployment.Parse("drawn,tls,memory=64MiB", deployment.Draw(random, isPatient))
//	args := d.Args()
//
// Most of raftd's past bugs needed more than a fault: another way to start, a small limit, a large value or a slow machine. So the seed of
// a run draws all these, and the text of a [Deployment] repeats them.
package deployment

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/text/suggest"
	"raftlab/internal/virtual/machine"
)

// Deployment is the same for all nodes of a cluster. In the zero value, the first node bootstraps the cluster, and raftd has no token, its
// own limits, and a fast machine.
type Deployment struct {
	Start Start
	// Staggered starts the nodes in a drawn order, and kills, pauses or isolates some while they form the cluster. Compose and
	// Expect imply it, because their nodes may exit while they wait for each other.
	Staggered bool
	// HoldsLevel starts the cluster in the middle of an upgrade: each node has --hold-format-level until its first restart.
	HoldsLevel bool

	// The flags of raftd. Zero is the adapter's default.
	Memory          Size
	SnapshotEntries int
	Election        time.Duration // the heartbeat is a tenth of it
	JoinTimeout     time.Duration
	Redirect        bool // followers redirect writes to the leader
	Tokens          Tokens
	// TLS encrypts the traffic between nodes. The lab's clients use plaintext, because a seed can't repeat Go's handshake in the lab's process.
	TLS bool

	Limits    Limits
	ValueSize Size // of the largest values in the workload mixed
	Hardware  machine.Hardware
}

// Start is the way in which the nodes form a cluster.
type Start string

const (
	FirstNode Start = ""        // the first node has no --join, and the others join it
	Compose   Start = "compose" // all nodes have the same --join and --bootstrap, as in docker-compose.yml
	Expect    Start = "expect"  // all nodes have the same --join and --bootstrap-expect
)

// Tokens says with which token applications use the cluster. Nodes and operators always have the full-access token.
type Tokens string

const (
	Open        Tokens = ""
	FullToken   Tokens = "full"   // --token-file
	AppToken    Tokens = "app"    // --app-token-file
	RightsToken Tokens = "rights" // --rights-file
)

// Limits are the values of raftd's flag --lab-limits, which a short run can reach. Zero is raftd's real limit.
type Limits struct {
	Sessions, Requests, Watches, Connections int
	Backlog, Disk                            Size
}

// Drawn is the word that stands for a drawn deployment.
const Drawn = "drawn"

// Parse reads the format of [Deployment.String]. If the first word is [Drawn], the other settings replace those of `drawn`.
func Parse(text string, drawn Deployment) (Deployment, error) {
	var d Deployment
	settings := d.settings()
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
	if len(words) > 0 && words[0] == Drawn {
		d = drawn
		words = words[1:]
	}

	for _, word := range words {
		name, value, hasValue := strings.Cut(word, "=")
		if !hasValue {
			value = "true"
		}
		setting := settings.Lookup(name)
		if setting == nil {
			return Deployment{}, fmt.Errorf("unknown setting %q; %s", name, suggest.Hint(name, append(names(settings), Drawn), ""))
		}
		if setting.Value.Set(value) != nil || strings.HasPrefix(value, "-") {
			return Deployment{}, fmt.Errorf("%s: %s must be %s", word, name, setting.Usage)
		}
	}
	return d, nil
}

// String lists the settings that differ from the zero value, such as start=compose,memory=64MiB,tls.
func (d Deployment) String() string {
	var own Deployment
	settings := own.settings()
	own = d

	var words []string
	settings.VisitAll(func(setting *flag.Flag) {
		switch value := setting.Value.String(); value {
		case setting.DefValue:
		case "true":
			words = append(words, setting.Name)
		default:
			words = append(words, setting.Name+"="+value)
		}
	})
	return strings.Join(words, ",")
}

// settings sets the fields to zero, and gives each its name. The usage of a setting says which values are valid.
func (d *Deployment) settings() *flag.FlagSet {
	const number, size, duration = "a whole number", "a size such as 64MiB", "a duration such as 100ms"
	s := flag.NewFlagSet("", flag.ContinueOnError)

	s.Var(choice[Start]{&d.Start, []Start{Compose, Expect}}, "start", "compose or expect")
	s.BoolVar(&d.Staggered, "staggered", false, "true or false")
	s.BoolVar(&d.HoldsLevel, "hold-level", false, "true or false")
	s.Var(&d.Memory, "memory", size)
	s.IntVar(&d.SnapshotEntries, "snapshot-entries", 0, number)
	s.DurationVar(&d.Election, "election", 0, duration)
	s.DurationVar(&d.JoinTimeout, "join-timeout", 0, duration)
	s.BoolVar(&d.Redirect, "redirect", false, "true or false")
	s.Var(choice[Tokens]{&d.Tokens, []Tokens{FullToken, AppToken, RightsToken}}, "tokens", "full, app or rights")
	s.BoolVar(&d.TLS, "tls", false, "true or false")

	s.IntVar(&d.Limits.Sessions, "sessions", 0, number)
	s.IntVar(&d.Limits.Requests, "requests", 0, number)
	s.IntVar(&d.Limits.Watches, "watches", 0, number)
	s.IntVar(&d.Limits.Connections, "connections", 0, number)
	s.Var(&d.Limits.Backlog, "backlog", size)
	s.Var(&d.Limits.Disk, "disk", size)
	s.Var(&d.ValueSize, "values", size)

	s.DurationVar(&d.Hardware.SyncTime, "fsync", 0, duration)
	s.DurationVar(&d.Hardware.Latency, "latency", 0, duration)
	s.Var((*Size)(&d.Hardware.Bandwidth), "bandwidth", size)
	s.Var((*Size)(&d.Hardware.ClientBandwidth), "client-bandwidth", size)
	return s
}

func names(settings *flag.FlagSet) (all []string) {
	settings.VisitAll(func(setting *flag.Flag) { all = append(all, setting.Name) })
	return all
}

// Args returns the flags of raftd, apart from those for the start, which depend on the node.
func (d Deployment) Args() (args []string) {
	add := func(applies bool, flag string, value any) {
		if applies {
			args = append(args, flag, fmt.Sprint(value))
		}
	}

	add(d.Memory > 0, "--memory", d.Memory)
	add(d.SnapshotEntries > 0, "--snapshot-entries", d.SnapshotEntries)
	add(d.Election > 0, "--election", d.Election)
	add(d.Election > 0, "--heartbeat", d.Election/10)
	add(d.JoinTimeout > 0, "--join-timeout", d.JoinTimeout)
	add(d.Redirect, "--not-leader", "redirect")
	add(d.Limits != Limits{}, "--lab-limits", d.Limits)

	add(d.Tokens != Open, "--token-file", tokenFile)
	add(d.Tokens == AppToken, "--app-token-file", appTokenFile)
	add(d.Tokens == RightsToken, "--rights-file", rightsFile)
	if d.TLS {
		args = append(args, "--tls-cert", certificateFile, "--tls-key", keyFile, "--tls-ca", caFile, "--tls-optional")
	}
	return args
}

// String returns the value of --lab-limits.
func (l Limits) String() string {
	limits := map[string]int{
		"sessions": l.Sessions, "requests": l.Requests, "watches": l.Watches, "connections": l.Connections,
		"backlog": int(l.Backlog), "disk": int(l.Disk),
	}

	var words []string
	for name, limit := range limits {
		if limit > 0 {
			words = append(words, name+"="+strconv.Itoa(limit))
		}
	}
	slices.Sort(words)
	return strings.Join(words, ",")
}
