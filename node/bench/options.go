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
	watch       bool
	expiring    int
	lifetime    time.Duration
	command     string // the command line that repeats this run
}

const usage = `raftbench compares the speed of raftd with etcd, over HTTP and gRPC, and with an HTTP server that stores nothing.

  raftbench -raftd bin/raftd          everything, about ten minutes
  raftbench -raftd bin/raftd -quick   1 and 64 connections, about a minute
  raftbench -raftd bin/raftd -watch   watches and expiry, under two minutes
  raftbench prefix -raftd bin/raftd   the deletion of a million keys
  raftbench -raftd new=bin/raftd -raftd old=/somewhere/raftd -systems raftd -conns 64
                                      compares two builds: each repetition measures both

`

var (
	allSystems = []string{speakRaftd, speakEtcdHTTP, speakEtcdGRPC, speakBare}
	allOps     = []string{opPut, opGet, opTxn}
)

func parseOptions(args []string, stderr io.Writer) (options, error) {
	o := options{command: commandLine(args)}
	var systems, ops, connections string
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
	f.StringVar(&systems, "systems", strings.Join(allSystems, ","), "systems to measure, separated by commas")
	f.StringVar(&ops, "ops", opPut+","+opGet, "operations to measure, separated by commas: put, get, and txn, which writes 100 keys in one transaction")
	f.StringVar(&connections, "conns", "1,16,64,256", "numbers of connections")
	f.IntVar(&o.reps, "reps", 5, "repetitions")
	f.DurationVar(&o.measure, "time", 3*time.Second, "duration of each measurement")
	f.DurationVar(&o.warmup, "warmup", 500*time.Millisecond, "duration of the warm-up before each measurement")
	f.BoolVar(&quick, "quick", false, "1 and 64 connections, 3 repetitions of 0.7 s; other flags override these values")
	f.BoolVar(&o.watch, "watch", false, "measure watches and expiry in raftd and etcd-grpc instead; -conns is the number of watchers, by default 1000,10000, with 3 repetitions of 1 s")
	f.IntVar(&o.expiring, "expiring", 100_000, "with -watch: number of keys that expire together")
	f.DurationVar(&o.lifetime, "lifetime", 8*time.Second, "with -watch: time from the first write of these keys to their end")
	f.IntVar(&o.keys, "keys", 10_000, "number of keys")
	f.IntVar(&o.valueBytes, "value", 256, "size of each value in bytes")
	f.IntVar(&o.verify, "verify", 200, "number of keys to read back after each measurement of PUTs")
	f.BoolVar(&o.follower, "follower", false, "send all requests to a follower, which forwards every PUT to the leader")
	f.IntVar(&o.cores, "cores", 2, "number of cores for all processes together; 0 for all cores")
	f.StringVar(&o.dir, "dir", ".", "directory for temporary data, on a real disk")
	f.StringVar(&o.disk, "disk", "", "name of the disk in /proc/diskstats; by default, the disk that holds -dir")
	f.StringVar(&o.json, "json", "", "write all measurements to this `file`, one JSON object per line")
	f.StringVar(&o.profile, "profile", "", "write CPU profiles of raftd's leader to this `directory`; needs a raftd that has the flag --pprof")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("bench: unexpected argument %q", f.Arg(0))
	}
	if quick || o.watch {
		values := map[string]string{"conns": "1,64", "reps": "3", "time": "700ms", "warmup": "200ms", "verify": "100"}
		if o.watch {
			values = map[string]string{"conns": "1000,10000", "reps": "3", "time": "1s", "systems": speakRaftd + "," + speakEtcdGRPC}
		}
		f.Visit(func(given *flag.Flag) { delete(values, given.Name) })
		for name, value := range values {
			if err := f.Set(name, value); err != nil {
				return o, err
			}
		}
	}
	return o, o.complete(systems, ops, connections)
}

// complete parses the values of -systems, -ops and -conns, and returns an error for the first invalid option.
func (o *options) complete(systems, ops, connections string) (err error) {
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
	switch {
	case slices.Contains(o.systems, speakRaftd) && len(o.raftd) == 0:
		return errors.New("bench: the path of raftd is missing; use -raftd PATH, or remove raftd from -systems")
	case o.watch && (slices.Contains(o.systems, speakEtcdHTTP) || slices.Contains(o.systems, speakBare)):
		return errors.New("bench: -watch measures only the systems raftd and etcd-grpc")
	case o.expiring < txnWrites || o.expiring%txnWrites != 0:
		return fmt.Errorf("bench: -expiring %d must be a positive multiple of %d", o.expiring, txnWrites)
	case o.reps < 1 || o.measure < 100*time.Millisecond || o.warmup < 0:
		return errors.New("bench: -reps must be at least 1, -time at least 100ms, -warmup not negative")
	case o.keys < slices.Max(o.connections):
		return fmt.Errorf("bench: -keys %d must be at least the number of connections, %d, because each connection writes different keys", o.keys, slices.Max(o.connections))
	case slices.Contains(o.ops, opTxn) && o.keys < txnWrites*slices.Max(o.connections):
		return fmt.Errorf("bench: -keys %d must be at least %d, because each connection writes %d different keys in one transaction", o.keys, txnWrites*slices.Max(o.connections), txnWrites)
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
