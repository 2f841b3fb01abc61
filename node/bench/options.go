package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// raftdBinary is a build of raftd, with the name that the tables use for this build.
type raftdBinary struct{ name, path string }

// options contains the parsed command line.
type options struct {
	raftd       []raftdBinary
	systems     []string
	ops         []string
	connections []int
	reps        int
	measure     time.Duration
	warmup      time.Duration
	keys        int
	valueBytes  int
	verify      int
	follower    bool
	cores       int
	dir         string
	disk        string
	json        string
	profile     string
	sizes       []int
	watchers    int
	expiring    int
	lifetime    time.Duration
	command     string // the command line that repeats this run
}

const usage = `raftbench compares the speed of raftd with etcd: each through its Go client, and each over plain HTTP.

  raftbench -raftd bin/raftd          throughput and CPU time, about six minutes
  raftbench -raftd bin/raftd -quick   one short repetition, about a minute
  raftbench -raftd bin/raftd -ops list,bulk -sizes 100000
                                      only these rows
  raftbench prefix -raftd bin/raftd   the deletion of a million keys
  raftbench -raftd new=bin/raftd -raftd old=/somewhere/raftd -systems raftd -conns 64
                                      compares two builds: each repetition measures both

`

var (
	allSystems = []string{speakRaftd, speakEtcdGRPC, speakRaftdHTTP, speakEtcdHTTP, speakBare}
	defaultOps = []string{opPut, opGet, opBulk, opList, opRestart, opWatch, opLock}
	allOps     = append(slices.Clone(defaultOps), opExpiry)
)

func parseOptions(args []string, stderr io.Writer) (options, error) {
	o := options{command: commandLine(args)}
	var systems, ops, connections, sizes string
	var quick bool
	f := flag.NewFlagSet("raftbench", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() { fmt.Fprint(stderr, usage); f.PrintDefaults() }
	f.Func("raftd", "`[name=]path` of raftd; repeat the flag to compare several builds", func(v string) error {
		name, path, named := strings.Cut(v, "=")
		if !named {
			name, path = speakRaftd, v
		}
		o.raftd = append(o.raftd, raftdBinary{name, path})
		return nil
	})
	f.StringVar(&systems, "systems", "raftd,etcd-grpc,raftd-http,etcd-http", "systems to measure, separated by commas; the first two use the Go clients, and bare is an HTTP server that stores nothing")
	f.StringVar(&ops, "ops", strings.Join(defaultOps, ","), "rows to measure, separated by commas; there is also expiry")
	f.StringVar(&connections, "conns", "1,64", "put and get: numbers of connections")
	f.StringVar(&sizes, "sizes", "10000,100000", "bulk, list and restart: numbers of keys")
	f.IntVar(&o.watchers, "watchers", 1000, "watch: number of watchers of the key")
	f.IntVar(&o.reps, "reps", 3, "repetitions")
	f.DurationVar(&o.measure, "time", 2500*time.Millisecond, "duration of each measurement")
	f.DurationVar(&o.warmup, "warmup", 500*time.Millisecond, "duration of the warm-up before each measurement")
	f.BoolVar(&quick, "quick", false, "one repetition of 0.7 s; other flags override these values")
	f.IntVar(&o.expiring, "expiring", 100_000, "expiry: number of keys that expire together")
	f.DurationVar(&o.lifetime, "lifetime", 8*time.Second, "expiry: time from the first write of these keys to their end")
	f.IntVar(&o.keys, "keys", 10_000, "put and get: number of keys")
	f.IntVar(&o.valueBytes, "value", 256, "size of each value in bytes")
	f.IntVar(&o.verify, "verify", 200, "number of keys to read back after each measurement of PUTs")
	f.BoolVar(&o.follower, "follower", false, "send all requests to a follower, which forwards every PUT to the leader")
	f.IntVar(&o.cores, "cores", 2, "number of cores for all processes together; 0 for all cores")
	f.StringVar(&o.dir, "dir", ".", "directory for temporary data, on a real disk")
	f.StringVar(&o.disk, "disk", "", "name of the disk in /proc/diskstats; by default, the disk that holds -dir")
	f.StringVar(&o.json, "json", "", "write all measurements to this `file`, one JSON object per line")
	f.StringVar(&o.profile, "profile", "", "write CPU profiles of raftd's leader, and of the clients of put and get, to this `directory`")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("bench: unexpected argument %q", f.Arg(0))
	}
	if quick {
		values := map[string]string{"reps": "1", "time": "700ms", "warmup": "200ms", "verify": "100"}
		f.Visit(func(given *flag.Flag) { delete(values, given.Name) })
		for name, value := range values {
			if err := f.Set(name, value); err != nil {
				return o, err
			}
		}
	}
	return o, o.complete(systems, ops, connections, sizes)
}

// complete parses the values of -systems, -ops, -conns and -sizes, and returns an error for the first invalid option.
func (o *options) complete(systems, ops, connections, sizes string) (err error) {
	if o.systems, err = choose("systems", systems, allSystems); err != nil {
		return err
	}
	if o.ops, err = choose("ops", ops, allOps); err != nil {
		return err
	}
	for _, word := range strings.Split(connections, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 || n > 10_000 {
			return fmt.Errorf("bench: -conns %q must be numbers from 1 to 10000, separated by commas", connections)
		}
		o.connections = append(o.connections, n)
	}
	o.sizes, err = parseSizes("sizes", sizes)
	if err != nil {
		return err
	}

	switch {
	case slices.ContainsFunc(o.systems, isRaftd) && len(o.raftd) == 0:
		return errors.New("bench: the path of raftd is missing; use -raftd PATH, or remove raftd from -systems")
	case o.watchers < 1:
		return fmt.Errorf("bench: -watchers %d must be at least 1", o.watchers)
	case o.expiring < txnWrites || o.expiring%txnWrites != 0:
		return fmt.Errorf("bench: -expiring %d must be a positive multiple of %d", o.expiring, txnWrites)
	case o.reps < 1 || o.measure < 100*time.Millisecond || o.warmup < 0:
		return errors.New("bench: -reps must be at least 1, -time at least 100ms, -warmup not negative")
	case o.keys < slices.Max(o.connections):
		return fmt.Errorf("bench: -keys %d must be at least the number of connections, %d, because each connection writes different keys", o.keys, slices.Max(o.connections))
	case o.valueBytes < valueBytesMin || o.valueBytes > replyBytesMax/4:
		return fmt.Errorf("bench: -value %d must be from %d to %d", o.valueBytes, valueBytesMin, replyBytesMax/4)
	}

	for i, r := range o.raftd {
		for _, other := range o.raftd[:i] {
			if other.name == r.name {
				return fmt.Errorf("bench: two builds have the name %q; use -raftd NAME=PATH", r.name)
			}
		}
		if r.name == "" || strings.ContainsAny(r.name, "/|") || slices.Contains(allSystems[1:], r.name) {
			return fmt.Errorf("bench: -raftd: the name %q is empty, contains / or |, or belongs to another system; use -raftd NAME=PATH with another name", r.name)
		}

		// The nodes run in another directory, so the path of the binary must be absolute.
		if o.raftd[i].path, err = filepath.Abs(r.path); err != nil {
			return err
		}
		if _, err := os.Stat(o.raftd[i].path); err != nil {
			return fmt.Errorf("bench: -raftd: %w", err)
		}
	}
	return nil
}

// parseSizes returns numbers of keys that whole transactions can write, in ascending order.
func parseSizes(flag, list string) (sizes []int, err error) {
	for word := range strings.SplitSeq(list, ",") {
		keys, err := strconv.Atoi(word)
		if err != nil || keys < txnWrites || keys%txnWrites != 0 {
			return nil, fmt.Errorf("bench: -%s %q must be positive multiples of %d, separated by commas", flag, list, txnWrites)
		}
		sizes = append(sizes, keys)
	}
	slices.Sort(sizes)
	return sizes, nil
}

// chosenSystems returns the systems of -systems without clusters, and raftd once for each build.
func (o *options) chosenSystems() (systems []system) {
	for _, name := range o.systems {
		if !isRaftd(name) {
			systems = append(systems, system{name: name, protocol: name})
			continue
		}
		for _, r := range o.raftd {
			systems = append(systems, system{name: r.name + strings.TrimPrefix(name, speakRaftd), protocol: name, binary: r.path})
		}
	}
	return systems
}

func choose(name, list string, from []string) ([]string, error) {
	words := strings.Split(list, ",")
	for i, word := range words {
		if !slices.Contains(from, word) || slices.Contains(words[:i], word) {
			return nil, fmt.Errorf("bench: -%s %q must be a list of these words, each at most once: %s", name, list, strings.Join(from, ","))
		}
	}
	return words, nil
}

// commandLine returns the command line of this run, quoted for a shell.
func commandLine(args []string) string {
	words := []string{os.Args[0]}
	for _, a := range args {
		if strings.ContainsAny(a, " \t\n'\"$&;|<>()*?`\\") || a == "" {
			a = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
		words = append(words, a)
	}
	return strings.Join(words, " ")
}
