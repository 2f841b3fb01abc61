package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/loglimit"
	"raftlab/node/internal/server"
)

type options struct {
	host      string
	port      int
	listen    string // host:port
	advertise string // host:port at which other nodes reach this node
	data      string
	snapshot  string // parent directory of the default data directory
	join      string
	joins     []string // the addresses in `join` without the address of this node
	bootstrap bool
	expect    int // number of nodes that start a new cluster together; 0 if --join tells it
	pprof     string

	listsItself bool // `join` contains the address of this node
	statefulSet string
	api         apiServer // of Kubernetes; raftd asks it for the size of the StatefulSet

	heartbeat, election, tick time.Duration
	joinTimeout               time.Duration

	snapshotEntries int
	snapshotBytes   int
	tailEntries     int
	logGrows        bool // no flag limits the log, so it may grow as large as the data

	memory memorySize // 0 without --memory
	heap   int64      // limit of the Go heap; 0 if there is none

	heldLevel  int  // 0 without --hold-format-level
	holdsLevel bool // the flag is given

	token, tokenFile            string
	appTokenFile, readTokenFile string
	rightsFile                  string
	tokenSources                nodeTokens     // as at the start
	tokens                      *server.Tokens // in use now

	open      bool // the node may serve without a token
	allowHost string
	hosts     []string // the names in `allowHost`

	tlsCert, tlsKey, tlsCA string
	tlsOptional            bool

	lab          bool
	labLimitList string
	labLimits    labLimits // the limits in `labLimitList`
	labDisk      disk      // nil unless they limit the disk

	notLeader string
	peerProxy string
	logFormat string
	logLevel  slog.Level

	warnings []string // about settings that have no effect
}

const (
	snapshotEntriesDefault = 100_000
	snapshotBytesDefault   = 64 << 20
)

const smallLabLimits = "sessions=40,backlog=4096"

// dataParent contains the default data directories.
const dataParent = "raftd-data"

const tokenUsage = "the `token` itself; command lines are visible to other users, so prefer --token-file or RAFTD_TOKEN"

// parse parses flags and prints the usage for --help. If the command line is invalid, parse returns a usageError. The warnings come
// from settle.
func parse(flags *flag.FlagSet, args []string, stdout io.Writer) (warnings []string, err error) {
	flags.SetOutput(io.Discard) // the caller prints the error
	err = flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		printUsage(flags.Name(), stdout)
		var defaults strings.Builder
		flags.SetOutput(&defaults)
		flags.PrintDefaults()
		if defaults.Len() > 0 {
			fmt.Fprintf(stdout, "\nFlags:\n%s", &defaults)
		}
		return nil, err
	case err != nil:
		return nil, usageError{errors.New(plainMessage(flags, err.Error()))}
	case flags.NArg() > 0:
		return nil, usageError{fmt.Errorf("unexpected argument %q", flags.Arg(0))}
	}
	return settle(flags, args)
}

const flagNotKnown = "unknown flag: "

var badValue = regexp.MustCompile(`^invalid (?:boolean )?value ("(?:[^"\\]|\\.)*") for (?:flag )?-([^:]+): `)

// plainMessage rewrites an error message of package flag, so that flags have two dashes and the message says which values are
// valid.
func plainMessage(flags *flag.FlagSet, s string) string {
	if m := badValue.FindStringSubmatch(s); m != nil {
		f := flags.Lookup(m[2])
		_, rule := flag.UnquoteUsage(f)
		if value, ok := f.Value.(flag.Getter); ok {
			switch value.Get().(type) {
			case time.Duration:
				rule = "must be a duration such as 500ms or 2s"
			case int:
				rule = "must be an integer"
			case bool:
				rule = "must be true or false; on its own, the flag means: " + rule
			}
		}
		return fmt.Sprintf("invalid value %s for --%s: %s", m[1], m[2], rule)
	}
	s = strings.Replace(s, "flag provided but not defined: -", flagNotKnown+"--", 1)
	return strings.Replace(s, "flag needs an argument: -", "missing value for --", 1)
}

func parseOptions(args []string, stdout io.Writer) (options, error) {
	o := options{api: apiServerOfPod()}
	flags := flag.NewFlagSet("raftd", flag.ContinueOnError)
	flags.StringVar(&o.host, "host", "127.0.0.1", "`address` to listen on and advertise to peers")
	flags.IntVar(&o.port, "port", 8000, "`port` to listen on and advertise to peers")
	flags.StringVar(&o.listen, "listen", "", "`host:port` to listen on; overrides --host and --port")
	flags.StringVar(&o.advertise, "advertise", "", "`host:port` that peers use to reach this node; {hostname} expands to the machine's or container's host name (default --listen)")
	flags.StringVar(&o.data, "data", "", "`directory` for this node's log and snapshots (default raftd-data/HOST-PORT)")
	flags.StringVar(&o.snapshot, "snapshot", "", "parent `directory` of the default data directory; for PyRaft compatibility only")
	flags.StringVar(&o.join, "join", "", "`host:port,...` of the cluster's nodes, which may include this one; repeatable; with no --join and no data, the node bootstraps a new cluster")
	flags.BoolVar(&o.bootstrap, "bootstrap", false, "bootstrap a new cluster if every --join node responds and none belongs to a cluster yet; one node bootstraps, and the rest join it")
	flags.IntVar(&o.expect, "bootstrap-expect", 0, "like --bootstrap, but wait until this `number` of nodes have found each other; required if --join is a single name for all nodes")
	flags.StringVar(&o.statefulSet, "statefulset", "", "`name` of the Kubernetes StatefulSet that runs the nodes; see node/deploy/kubernetes")
	flags.StringVar(&o.pprof, "pprof", "", "loopback `host:port` on which to serve pprof profiles")
	flags.DurationVar(&o.joinTimeout, "join-timeout", 30*time.Second, "how long to keep trying to join a cluster; no limit once a leader has contacted the node")
	flags.DurationVar(&o.heartbeat, "heartbeat", 50*time.Millisecond, "leader heartbeat interval")
	flags.DurationVar(&o.election, "election", 500*time.Millisecond, "minimum election timeout")
	flags.IntVar(&o.snapshotEntries, "snapshot-entries", snapshotEntriesDefault, "take a snapshot after this many `entries`; 0 means only when memory requires it; if neither this nor --snapshot-bytes is set, the log may grow as large as the data")
	flags.IntVar(&o.snapshotBytes, "snapshot-bytes", snapshotBytesDefault, "take a snapshot after this many `bytes` of commands, or a quarter of that if the data is small; 0 means only when memory requires it")
	flags.IntVar(&o.tailEntries, "tail-entries", 0, "log `entries` to keep after a snapshot for slow followers (default a tenth of --snapshot-entries, at least 10)")
	flags.Var(&o.memory, "memory", "maximum memory `size`, such as 512MiB or 2GiB, at least 64MiB (default the container's limit, or the machine's memory)")
	flags.IntVar(&o.heldLevel, "hold-format-level", 0, fmt.Sprintf("keep the cluster from using a format `level` above this one, so that you can still downgrade; the previous release has %d", format.Previous))
	flags.StringVar(&o.tokenFile, "token-file", "", "`file` with the bearer token that clients and peers must send; token files hold one token per line and are reloaded automatically")
	flags.StringVar(&o.token, "token", "", tokenUsage)
	flags.StringVar(&o.appTokenFile, "app-token-file", "", "`file` with an additional token for applications, limited to key operations")
	flags.StringVar(&o.readTokenFile, "read-token-file", "", "`file` with an additional token that can only read and watch keys and fetch /metrics")
	flags.StringVar(&o.rightsFile, "rights-file", "", "JSON `file` with additional tokens limited to key prefixes, such as "+rightsExample+"; reloaded automatically")
	flags.BoolVar(&o.open, "open", false, "serve without a token, even on a non-loopback address or with data that had one: anyone who can reach the port can read and write all data")
	flags.StringVar(&o.allowHost, "allow-host", "", "additional host `name,...` that clients may use when the node has no token; other names are rejected to prevent DNS rebinding")
	flags.StringVar(&o.tlsCert, "tls-cert", "", "PEM `file` with this node's certificate; enables TLS; TLS files are reloaded when they change")
	flags.StringVar(&o.tlsKey, "tls-key", "", "PEM `file` with the private key for --tls-cert")
	flags.StringVar(&o.tlsCA, "tls-ca", "", "PEM `file` with the cluster's CA; enables mutual TLS between nodes")
	flags.BoolVar(&o.tlsOptional, "tls-optional", false, "also accept plaintext connections, and use plaintext with peers that don't have TLS yet; only for enabling or disabling TLS in a running cluster")
	flags.StringVar(&o.notLeader, "not-leader", "forward", "how a follower handles a write: `forward` it to the leader, or redirect the client")
	flags.BoolVar(&o.lab, "lab", false, "let raftlab change the clock and read all writes under /__pyraft/lab/, and keep log files small; requires a build with -tags lab")
	flags.StringVar(&o.labLimitList, "lab-limits", "", "with --lab: `name=value,...` to replace the limits sessions (remembered idempotency keys; the same on all nodes), backlog (bytes), requests, watches, connections and disk (bytes)")
	hasSmallLimits := flags.Bool("lab-small-limits", false, "short for --lab-limits "+smallLabLimits)
	flags.StringVar(&o.peerProxy, "peer-proxy", "", "`host:port` of an HTTP CONNECT proxy for peer connections")
	flags.StringVar(&o.logFormat, "log", "text", "log `format`: text or json")
	flags.TextVar(&o.logLevel, "log-level", slog.LevelInfo, "minimum log `level`: debug, info, warn or error")
	for _, name := range nodeVariableFlags {
		flags.Lookup(name).Usage += "; env " + variableOf(name)
	}

	added, err := flagsFromVariables(flags, args)
	if err != nil {
		return o, err
	}
	if o.warnings, err = parse(flags, append(added, args...), stdout); err != nil {
		return o, err
	}
	if name := emptyFlag(flags); name != "" {
		return o, misused("--%s is empty: give it a value, or remove the flag", name)
	}
	o.useImageDefaults(flags)
	if *hasSmallLimits && o.labLimitList == "" {
		o.labLimitList = smallLabLimits
	}

	o.logGrows = true
	flags.Visit(func(f *flag.Flag) {
		if f.Name == "snapshot-entries" || f.Name == "snapshot-bytes" {
			o.logGrows = false
		}
		if f.Name == "hold-format-level" {
			o.holdsLevel = true
		}
	})
	return o, o.validate()
}

// emptyFlag returns the first flag that the command line sets to an empty value. If a script passes --token "$TOKEN" and the
// variable is not set, the node must refuse to start, instead of running without a token.
func emptyFlag(flags *flag.FlagSet) (name string) {
	flags.Visit(func(f *flag.Flag) {
		if f.Value.String() == "" && name == "" {
			name = f.Name
		}
	})
	return name
}

// validate returns an error for the first invalid option. validate also sets defaults that depend on other options.
func (o *options) validate() error {
	if err := o.addresses(); err != nil {
		return err
	}
	if o.labLimitList != "" && !o.lab {
		return misused("--lab-limits is only for tests, and requires --lab")
	}
	if o.lab && !labBuild {
		return misused("--lab: this release build does not support the flag; run raftd-lab from `make build`, or build raftd with go build -tags lab")
	}
	var err error
	o.labLimits, err = parseLabLimits(o.labLimitList)
	if err != nil {
		return misused("--lab-limits: %v", err)
	}
	if o.snapshotEntries < 0 || o.snapshotBytes < 0 || o.tailEntries < 0 {
		return misused("--snapshot-entries %d, --snapshot-bytes %d and --tail-entries %d must not be negative", o.snapshotEntries, o.snapshotBytes, o.tailEntries)
	}
	if o.tailEntries == 0 {
		o.tailEntries = max(o.snapshotEntries/10, 10)
	}
	if _, ok := o.ordinalOf(o.advertise); o.statefulSet != "" && (!ok || o.data == "") {
		return misused("--statefulset %s requires --data, and --advertise with the pod's name, such as %s-0.SERVICE:8000", o.statefulSet, o.statefulSet)
	}
	if o.holdsLevel && (o.heldLevel < int(format.Previous) || o.heldLevel > int(format.Latest)) {
		return misused("--hold-format-level %d must be between %d (the previous release) and %d (this one)", o.heldLevel, format.Previous, format.Latest)
	}
	if o.notLeader != "forward" && o.notLeader != "redirect" {
		return misused("--not-leader %q must be forward or redirect", o.notLeader)
	}
	if o.logFormat != "text" && o.logFormat != "json" {
		return misused("--log %q must be text or json", o.logFormat)
	}
	// Raft measures its timeouts in ticks. Five ticks per heartbeat are precise enough, and more would cost CPU time on an idle
	// node.
	o.tick = o.heartbeat / 5
	if o.tick < time.Millisecond {
		return misused("--heartbeat %v must be at least 5ms", o.heartbeat)
	}
	if o.joinTimeout <= 0 {
		return misused("--join-timeout %v must be positive", o.joinTimeout)
	}
	if o.election < 3*o.heartbeat {
		return misused("--election %v must be at least three times --heartbeat %v, or one lost heartbeat causes an election", o.election, o.heartbeat)
	}
	if o.data != "" && o.snapshot != "" {
		return misused("--data and --snapshot are mutually exclusive: both set the data directory")
	}
	if o.data == "" {
		o.data = filepath.Join(o.snapshot, dataParent, strings.NewReplacer(":", "-", "[", "", "]", "").Replace(o.advertise))
	}
	return o.secrets()
}

func misused(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// hostnameWord lets the replicas of a container share one command line. The image has no shell that could insert the name.
const hostnameWord = "{hostname}"

// addresses validates the options that contain addresses, and sets their defaults.
func (o *options) addresses() error {
	if o.port < 1 || o.port > 65535 {
		return misused("--port %d must be between 1 and 65535", o.port)
	}
	if o.listen == "" {
		host := strings.TrimSuffix(strings.TrimPrefix(o.host, "["), "]") // an IPv6 address may be in brackets, such as [::1]
		o.listen = net.JoinHostPort(host, strconv.Itoa(o.port))
		if _, err := netip.ParseAddr(host); err != nil {
			if _, err := server.Address(o.listen); err != nil {
				return misused("--host %q must be a host name or an IP address, without a port: %v", o.host, err)
			}
		}
	}
	if _, _, err := net.SplitHostPort(o.listen); err != nil {
		return misused("--listen %q must be host:port", o.listen)
	}
	if o.advertise == "" {
		o.advertise = o.listen
	}
	if strings.Contains(o.advertise, hostnameWord) {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("--advertise %s: %w", o.advertise, err)
		}
		o.advertise = strings.ReplaceAll(o.advertise, hostnameWord, strings.ToLower(name))
	}
	if strings.ContainsAny(o.advertise, "{}") {
		return misused("--advertise %q has an unknown placeholder; only %s is supported", o.advertise, hostnameWord)
	}
	host, port, err := net.SplitHostPort(o.advertise)
	if err != nil || port == "" {
		return misused("--advertise %q must be host:port", o.advertise)
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		return misused("other nodes cannot connect to %s; set --advertise to a host:port they can reach", o.advertise)
	}
	if _, err := server.Address(o.advertise); err != nil {
		return misused("other nodes cannot connect to --advertise %q: %v", o.advertise, err)
	}
	if err := o.joinList(); err != nil {
		return err
	}
	if o.expect < 0 {
		return misused("--bootstrap-expect %d must be the number of nodes in the initial cluster", o.expect)
	}
	o.bootstrap = o.bootstrap || o.expect > 0
	if o.bootstrap && o.join == "" {
		return misused("--bootstrap and --bootstrap-expect require --join with the addresses of all initial nodes; for a single-node cluster, omit these flags")
	}
	if o.pprof != "" && !onLoopback(o.pprof) {
		return misused("--pprof %q must be a loopback host:port", o.pprof)
	}
	if _, err := server.Address(o.peerProxy); o.peerProxy != "" && err != nil {
		return misused("--peer-proxy %q must be host:port: %v", o.peerProxy, err)
	}

	o.hosts = strings.FieldsFunc(o.allowHost, func(c rune) bool { return c == ',' })
	for _, name := range o.hosts {
		_, err := server.Address(name + ":80")
		if err != nil {
			return misused("--allow-host %q must be a host name, without a port or a pattern", name)
		}
	}
	return nil
}

func onLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, notIP := netip.ParseAddr(host)
	return err == nil && (host == "localhost" || notIP == nil && ip.IsLoopback())
}

// joinList parses --join. The list may contain this node, so that all nodes can use the same --join.
func (o *options) joinList() error {
	if o.join == "" {
		return nil
	}
	own, err := server.Address(o.advertise)
	if err != nil {
		return misused("--advertise %q: %v", o.advertise, err)
	}
	for join := range strings.SplitSeq(o.join, ",") {
		address, err := server.Address(join)
		switch {
		case err != nil:
			return misused("--join %q must be host:port: %v", join, err)
		case address == own:
			o.listsItself = true
		case !slices.Contains(o.joins, address):
			o.joins = append(o.joins, address)
		}
	}
	return nil
}

// secrets checks that the TLS flags are complete, and reads the tokens.
func (o *options) secrets() error {
	if (o.tlsCert == "") != (o.tlsKey == "") || o.tlsCA != "" && o.tlsCert == "" {
		return misused("TLS requires both --tls-cert and --tls-key, and so does --tls-ca. A node also reads RAFTD_TLS_CERT, RAFTD_TLS_KEY and RAFTD_TLS_CA: unset them if they are meant for client commands")
	}
	if o.tlsOptional && o.tlsCert == "" {
		return misused("--tls-optional requires --tls-cert and --tls-key")
	}
	return o.readTokens()
}

// logger returns the logger of the node. The caller must close the returned logWriter when the node has stopped.
func (o *options) logger(w io.Writer) (logger *slog.Logger, lines *logWriter) {
	format := func(w io.Writer) *slog.Logger {
		h := &slog.HandlerOptions{Level: o.logLevel}
		if o.logFormat == "json" {
			return slog.New(slog.NewJSONHandler(w, h))
		}
		return slog.New(slog.NewTextHandler(w, h))
	}
	lines = newLogWriter(w, format(w))
	return loglimit.New(format(lines)), lines
}
