package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"time"

	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// backup executes raftd backup, which saves all data of a running cluster to a file.
func backup(s *session) error {
	out := s.flags.String("out", "", "`file` or pipe to write the backup to; - for stdout")
	overwrite := s.flags.Bool("overwrite", false, "replace the file if it exists")
	s.spellsNodes("from")
	s.timeout = time.Hour

	// A backup of whichever node has the default port would look like one of the cluster.
	s.flags.Lookup("nodes").DefValue, s.flags.Lookup("from").DefValue = "", ""
	s.prepare = func() error {
		if !s.isGiven("nodes") && !s.isGiven("from") {
			return misused("raftd backup requires --nodes")
		}
		return required(s.flags, "out")
	}
	return s.request("--nodes HOST:PORT --out FILE", 0, 0, func(ctx context.Context) error { return s.saveBackup(ctx, *out, *overwrite) })
}

func (s *session) saveBackup(ctx context.Context, out string, overwrite bool) error {
	to, err := destinationOf(out, s.stdout)
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	report, remains := s.stdout, "nothing was saved"
	if to.isStream() {
		report, remains = s.stderr, "discard the partial output"
	}
	if to.receives(report) {
		report = io.Discard
	}

	host, err := s.bestNode(ctx)
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	reply, err := s.ask(ctx, http.MethodGet, host, "/__pyraft/snapshot/data")
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	defer reply.Body.Close()
	saved, size, err := to.save(ctx, overwrite, reply.Body)
	switch {
	case errors.Is(err, errTerminal):
		return fmt.Errorf("backup: %w", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("backup: %w; %s; in a container, use docker compose exec -T with --out - >FILE", err, remains)
	case errors.Is(err, storage.ErrExists):
		return fmt.Errorf("backup: %w; choose another --out, or pass --overwrite", err)
	case errors.Is(err, snapshot.ErrDamaged):
		return fmt.Errorf("backup: the response from %s is not a complete backup: %w; %s, try again", host, err, remains)
	case err != nil:
		return fmt.Errorf("backup: %w; %s", err, remains)
	}
	fmt.Fprintf(report, "saved     %s, %d bytes\n", out, size)
	fmt.Fprintf(report, "contains  all writes up to entry %d of term %d\n", saved.Index, saved.Term)
	return nil
}

func required(flags *flag.FlagSet, names ...string) error {
	for _, name := range names {
		if flags.Lookup(name).Value.String() == "" {
			return misused("%s requires --%s", flags.Name(), name)
		}
	}
	return nil
}

// founder contains the flags that raftd restore and raftd recover share. Both commands create the first node of a new cluster.
type founder struct{ data, advertise string }

func (f *founder) flags(flags *flag.FlagSet) {
	flags.StringVar(&f.data, "data", "", "the node's data `directory`")
	flags.StringVar(&f.advertise, "advertise", "", "`host:port` that peers use to reach the node")
}

func (f *founder) check(flags *flag.FlagSet) error {
	if err := required(flags, "data", "advertise"); err != nil {
		return err
	}
	o := options{host: "127.0.0.1", port: 8000, advertise: f.advertise}
	err := o.addresses()
	f.advertise = o.advertise
	return err
}

func (f *founder) next(stdout io.Writer) {
	fmt.Fprintf(stdout, "next      start this node:        raftd --data %s --advertise %s --join %[2]s, plus its usual flags; --bootstrap is ignored for this data\n", f.data, f.advertise)
	fmt.Fprintf(stdout, "          then add other nodes:   each with an empty --data directory and --join %s\n", f.advertise)
}

// restore executes raftd restore, which creates a cluster of one node from a backup.
func restore(args []string, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("raftd restore", flag.ContinueOnError)
	in := flags.String("in", "", "backup `file` from raftd backup, optionally gzipped; - for stdin")
	verify := flags.Bool("verify", false, "check that the backup is restorable without writing anything; --data and --advertise aren't needed")
	var to founder
	to.flags(flags)
	if err := parseCommand(flags, args, stdout, stderr); err != nil {
		return err
	}
	err := required(flags, "in")
	if err == nil && !*verify {
		err = to.check(flags)
	}
	if err != nil {
		return err
	}

	file, err := openBackup(*in)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("restore: --in: %w; in a container, use docker compose run -T with --in - <FILE", err)
	case err != nil:
		return fmt.Errorf("restore: --in: %w", err)
	}
	defer file.Close()
	if *verify {
		return verifyBackup(*in, file, stdout, stderr)
	}

	store := newCommandStore(stderr)
	id := wal.Identity{ID: raft.ID(randomID()), Cluster: raft.ClusterID(randomID()), Address: to.advertise}
	s, cluster, err := storage.RestoreBackup(vfs.OS{}, to.data, id, file, store)
	switch {
	case errors.Is(err, snapshot.ErrDamaged):
		return fmt.Errorf("restore: %s is not a complete backup: %w; use another backup", *in, err)
	case err != nil:
		return fmt.Errorf("restore: %s: %w", to.data, err)
	}
	fmt.Fprintf(stdout, "restored  %d keys, all writes up to entry %d of term %d\n", store.Len(), s.Index, s.Term)
	fmt.Fprintf(stdout, "cluster   %v, a new cluster\n", cluster)
	to.next(stdout)
	return nil
}

// verifyBackup loads a backup into memory, as a restore does.
func verifyBackup(name string, file io.Reader, stdout, stderr io.Writer) error {
	store := newCommandStore(stderr)
	s, err := storage.LoadBackup(file, store)
	if err != nil {
		return fmt.Errorf("restore: %s cannot be restored: %w", name, err)
	}

	fmt.Fprintf(stdout, "verified  %d keys, all writes up to entry %d of term %d; nothing was restored\n", store.Len(), s.Index, s.Term)
	return nil
}

// recoverCluster executes raftd recover. After a cluster has lost its majority, this command creates a cluster of one node from the
// data directory of a remaining node.
func recoverCluster(args []string, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("raftd recover", flag.ContinueOnError)
	var of founder
	of.flags(flags)
	older := flags.Bool("accept-older-copy", false, "recover from a directory that the cluster excluded as an older copy, losing any acknowledged writes it lacks")
	if err := parseCommand(flags, args, stdout, stderr); err != nil {
		return err
	}
	if err := of.check(flags); err != nil {
		return err
	}
	store := newCommandStore(stderr)
	r, err := storage.Recover(vfs.OS{}, of.data, of.advertise, raft.ClusterID(randomID()), store, *older)
	switch {
	case errors.Is(err, wal.ErrCorrupt):
		return fmt.Errorf("recover: %s is damaged; recover from another node's directory, or restore a backup with raftd restore: %w", of.data, err)
	case errors.Is(err, storage.ErrExcluded):
		return fmt.Errorf("recover: %s: %w; use another member's directory; if none is left, restore a backup with raftd restore, or pass --accept-older-copy and lose writes", of.data, err)
	case err != nil:
		return fmt.Errorf("recover: %s: %w", of.data, err)
	}
	fmt.Fprintf(stdout, "kept      %d keys, all entries up to entry %d of term %d\n", store.Len(), r.Last.Index, r.Last.Term)
	fmt.Fprintln(stdout, "missing   any acknowledged writes that only the lost nodes had")
	fmt.Fprintln(stdout, "unknown   some unacknowledged writes may have taken effect")
	if r.Committed > 0 {
		fmt.Fprintf(stdout, "complete  no write up to entry %d is missing\n", r.Committed)
	}
	fmt.Fprintf(stdout, "cluster   %v, a new cluster that replaces %v\n", r.Cluster, r.OldCluster)
	for _, m := range r.Old.Members {
		if m.ID != r.ID {
			fmt.Fprintf(stdout, "member    %s of the old cluster: never restart it with its old data\n", m.Address)
		}
	}
	of.next(stdout)
	return nil
}
