package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"raftlab/node"
	"raftlab/node/internal/clock"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/server"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/node/transport"
	"raftlab/raft"
)

const (
	// A stopping node waits for finishTimeout until its requests have results, and for shutdownTimeout until their replies are sent.
	finishTimeout   = time.Second
	shutdownTimeout = 5 * time.Second
	// lingerMin is the shortest time for which a stopping node still serves when another node leads.
	lingerMin = 200 * time.Millisecond
)

// runNode runs a node until ctx ends or the node fails. runNode opens the port before it creates files. If the port is in use,
// the failed start leaves no files.
func runNode(ctx context.Context, o options, hangups <-chan os.Signal, logger *slog.Logger) (err error) {
	port, err := net.Listen("tcp", o.listen)
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("port in use: cannot listen on %s; stop the other process or choose another --port", o.listen)
		}
		return fmt.Errorf("cannot listen on %s: %w", o.listen, err)
	}
	defer port.Close()
	err = o.checkAccess(port.Addr().(*net.TCPAddr))
	if err != nil {
		return err
	}
	o.labDisk = newLabDisk(o)
	listener := newStartupServer(port.(*net.TCPListener), o)
	links, err := o.links()
	if err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	if links.tls != nil {
		go links.tls.Watch(ctx, hangups, logger)
	}
	go o.tokenSources.watch(ctx, o.tokens, logger)
	join := newJoiner(o, links.dial, logger)
	var pods *statefulSet
	if o.statefulSet != "" {
		pods = newStatefulSet(join)
		defer func() { // runs after log.Close
			if pods.removed || errors.Is(err, errRemoved) {
				err = errors.Join(err, pods.deleteData())
			}
		}()
	}
	if o.pprof != "" {
		profiles, err := serveProfiles(o.pprof)
		if err != nil {
			return err
		}
		defer profiles.Close()
	}
	log, found, err := openLog(o, func() (bool, error) {
		before, err := readFound(o.data)
		if err != nil {
			return false, err
		}
		listener.open(links.tls, o.searchFor(o.bootstrap && (pods == nil || o.listsItself), "", before...))
		return join.findCluster(ctx, listener, pods)
	}, logger)
	stopped := func(err error) error {
		if errors.Is(err, context.Canceled) {
			logger.Info("stopped before any cluster member responded", "join", o.join)
			return nil
		}
		return err
	}
	if err != nil {
		return stopped(err)
	}
	defer log.Close()
	directory, err := storage.Join(log, found, o.disk(), o.data)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", o.data, err)
	}
	if err := join.checkData(ctx, pods, found, directory.Members()); err != nil {
		return err
	}
	if err := directory.Begin(lineage.Start(randomID())); err != nil {
		return fmt.Errorf("data directory %s: %w", o.data, err)
	}
	if o.hasToken() {
		err := directory.Lineage().Guard()
		if err != nil {
			return fmt.Errorf("data directory %s: %w", o.data, err)
		}
	}
	if err := join.awaitOthers(ctx, listener, pods, links.tls, directory); err != nil {
		return stopped(err)
	}
	return serveNode(ctx, join, pods, links, listener, directory)
}

// checkData returns an error if this node must not start with the data in its directory. `known` are the members in this data.
func (j *joiner) checkData(ctx context.Context, pods *statefulSet, found wal.Recovered, known raft.Configuration) error {
	if self, ok := known.Find(found.Identity.ID); ok && self.Address != j.advertise {
		j.logger.Info("this node has a new address", "id", self.ID.String(), "old", self.Address, "new", j.advertise)
	}
	// If a crash interrupted joining, --join may name only this pod, and findCluster has not added the other pods.
	if pods != nil && len(j.joins) == 0 && !known.IsVoter(found.Identity.ID) && !pods.addPods(ctx) {
		return fmt.Errorf("cannot join the cluster: --join %s lists only this pod, and the number of other pods is unknown", j.join)
	}
	if len(j.joins) > 0 && found.Identity.Cluster != 0 {
		if err := j.checkCluster(ctx, found.Identity, known); err != nil {
			return err
		}
	}
	return checkLevel(found.Entries)
}

// checkLevel returns an error if the log contains a command of a newer release. Package node makes the same check, but only
// after Directory.Begin has changed the data directory.
func checkLevel(entries []raft.Entry) error {
	for _, e := range entries {
		if needs := kv.Level(e.Data); e.Type == raft.EntryCommand && needs > format.Latest {
			return &format.NewerError{What: fmt.Sprintf("log entry %d", e.Index), Needs: needs, Has: format.Latest}
		}
	}
	return nil
}

// openLog opens the log in the data directory, or creates a log for a new node. The function `findCluster` reports whether a new
// node must join an existing cluster.
func openLog(o options, findCluster func() (bool, error), logger *slog.Logger) (*wal.Log, wal.Recovered, error) {
	checkLogFits(o.data, o.heap, logger)
	log, found, err := wal.Open(o.disk(), o.data, o.measuredLimits().log)
	switch {
	case errors.Is(err, wal.ErrNotExist):
		return createLog(o, findCluster, logger)
	case err != nil:
		return nil, found, fmt.Errorf("data directory %s: %w", o.data, err)
	}
	if len(o.joins) == 0 && o.statefulSet == "" && found.Identity.Cluster == 0 {
		// The cluster may already have added this node.
		err = fmt.Errorf("data directory %s belongs to a node that was about to join a cluster; start it with --join, or remove the directory to start a new cluster", o.data)
		return nil, found, errors.Join(err, log.Close())
	}
	if len(found.Foreign) > 0 {
		logger.Warn("the data directory contains files that don't belong to this node; move them elsewhere", "data", o.data, "files", found.Foreign)
	}
	if found.Torn > 0 {
		logger.Warn("removed a torn write from the end of the log", "bytes", found.Torn)
	}
	if found.Identity.Cluster != 0 && found.HardState.Term == 0 { // a crash interrupted the first start of the cluster
		return startCluster(log, found.Identity.Cluster, o.advertise, logger)
	}
	return log, found, nil
}

// createLog creates the data directory of a new node. With --join, createLog first waits until findCluster reports whether the
// node joins a cluster or starts a new one.
func createLog(o options, findCluster func() (bool, error), logger *slog.Logger) (*wal.Log, wal.Recovered, error) {
	joins := false
	if o.join != "" {
		var err error
		if joins, err = findCluster(); err != nil {
			return nil, wal.Recovered{}, err
		}
	}
	id, cluster := driver.NewIdentity(o.advertise, randomID), raft.ClusterID(randomID())
	if !joins {
		id.Cluster = cluster // in the first write, so that a data directory without a cluster always belongs to a node that joins one
	}
	log, err := wal.Create(o.disk(), o.data, id, o.measuredLimits().log)
	if err != nil {
		return nil, wal.Recovered{}, fmt.Errorf("data directory %s: %w", o.data, err)
	}
	os.Remove(filepath.Join(o.data, wal.FoundName)) // a node with a log does not read this file, so an error does no harm
	logger.Info("new node", "id", id.ID.String(), "address", id.Address, "data", o.data)
	if joins {
		return log, wal.Recovered{Identity: log.Identity()}, nil
	}
	return startCluster(log, cluster, id.Address, logger)
}

// startCluster makes the node of an empty log the only member of a new cluster.
func startCluster(log *wal.Log, cluster raft.ClusterID, address string, logger *slog.Logger) (*wal.Log, wal.Recovered, error) {
	found, err := storage.Bootstrap(log, cluster, raft.Member{ID: log.Identity().ID, Address: address})
	if err != nil {
		return nil, found, errors.Join(err, log.Close())
	}
	logger.Info("new cluster", "cluster", cluster.String())
	return log, found, nil
}

// randomID returns a random id of at least 1<<32. Only tests use smaller ids.
func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:]) | 1<<32
}

// hooks has the parts of a node that the flag --lab replaces.
type hooks struct {
	store       *kv.Store
	machine     node.StateMachine
	clock       clock.Clock   // nil: the system clock
	handler     http.Handler  // serves the routes for raftlab; nil without --lab
	retryWindow time.Duration // zero: the usual one

	requestsMax, watchesMax, connectionsMax int // zero: the usual limit
}

func newHooks(o options, store *kv.Store, logger *slog.Logger) hooks {
	h := hooks{store: store, machine: store}
	if o.lab {
		h.useLab(o.labLimits, logger)
	}
	return h
}

// orNone converts a limit from the command line to a limit for node.Config. "No limit" is 0 on the command line and -1 in
// node.Config.
func orNone(limit int) int {
	if limit == 0 {
		return -1
	}
	return limit
}

// nodeConfig returns the configuration of the node. The caller adds transport, logger and metrics.
func (o *options) nodeConfig(directory *storage.Directory, hooks hooks) node.Config {
	limits := o.measuredLimits()
	return node.Config{
		ID: directory.Identity().ID, Address: o.advertise, Storage: directory, StateMachine: hooks.machine, Clock: hooks.clock,
		TickEvery: o.tick, Raft: raft.Config{
			HeartbeatTicks: int(o.heartbeat / o.tick), ElectionTicks: int(o.election / o.tick),
			TailEntries: o.tailEntries, TailBytes: limits.tail, MaxUncommittedBytes: limits.uncommitted, MaxInflightBytes: limits.inflight,
		},
		SnapshotEntries: orNone(limits.entries), SnapshotBytes: orNone(limits.snapshot),
		SnapshotEntriesMin: limits.entriesMin, SnapshotBytesMin: orNone(limits.snapshotMin),
		DiskReserve: o.diskReserve(limits), Memory: limits.memory,
	}
}

// reportHold logs what --hold-format-level does. A hold that comes too late does not stop the node, because the cluster may need it.
func reportHold(held, used format.Level, logger *slog.Logger) {
	switch {
	case held == 0:
	case used > held:
		logger.Error("--hold-format-level has no effect, because the cluster already uses a higher level; to downgrade, restore a backup", "held", held, "format_level", used)
	case held < format.Latest:
		logger.Warn("holding the format level, so writes keep the rules of the previous release; restart without --hold-format-level once the upgrade is proven", "held", held)
	}
}

// serveNode starts the node, serves HTTP, and joins the cluster of the nodes in --join. `pods` is nil without --statefulset.
func serveNode(ctx context.Context, join *joiner, pods *statefulSet, links links, listener net.Listener, directory *storage.Directory) error {
	o, logger := join.options, join.logger.With("node", join.advertise)
	join.logger = logger
	timings, metrics := newTimings(), newPeerMetrics()
	var handler *server.Server // set before the HTTP server accepts connections
	held := format.Level(o.heldLevel)
	peers := transport.New(transport.Config{
		Self: directory.Identity().ID, Address: o.advertise, Dial: links.dial, Tokens: o.tokens.Own, Logger: logger, RoundTrip: metrics.observe,
		HeldLevel: held,
		Refuse: func(w http.ResponseWriter, r *http.Request, status int, reason string) {
			handler.RefuseStream(w, r, status, reason)
		},
	})
	hooks := newHooks(o, newStore(o.heap, logger), logger)
	store := hooks.store
	config := o.nodeConfig(directory, hooks)
	config.Transport, config.Logger, config.Timings = peers, logger, timings.node()
	config.Raft.Trace = oncePerMinute(func(sentence string) { logger.Info(sentence) })
	startAudit := hooks.auditBudgets(o, &config)
	node, err := node.Start(config)
	if err != nil {
		return errors.Join(err, peers.Close())
	}
	reportHold(held, node.Status().FormatLevel, logger)
	metrics.stats = peers.Stats
	connections := cmp.Or(hooks.connectionsMax, connectionsMax(o.heap))
	handler, err = server.New(server.Config{
		Node: node, Store: store, Dial: links.direct, Stream: peers, NotLeader: o.notLeader, LargeValuesMax: o.measuredLimits().bodies, ConnectionsMax: connections,
		Snapshot: http.HandlerFunc(peers.ServeSnapshot), SnapshotStat: node.SnapshotStat,
		WatchesPerConnection: watchesPerConnection(connections, openFilesMax()),
		Tokens:               o.tokens, TLS: links.tls, Collectors: append(append(timings.collectors(), metrics, o.tokenSources.invalidFiles), certificateMetrics(links.tls)...), Clock: hooks.clock, Lab: hooks.handler,
		RetryWindow: hooks.retryWindow, InFlightMax: hooks.requestsMax, WatchesMax: hooks.watchesMax,
		Open: o.open, Hosts: o.hosts, Logger: logger, Version: version(), PeerStats: peers.Stats, HeldLevel: held,
	})
	if err != nil {
		node.Stop()
		return errors.Join(err, peers.Close())
	}
	server := handler.HTTPServer()
	served, joined := make(chan error, 1), make(chan error, 1)
	go func() { served <- server.Serve(handler.Listener(listener)) }()
	logger.Info("listening", "address", listener.Addr().String(), "heap_limit", o.heap)
	joining, stopJoining := context.WithCancel(ctx)
	go func() {
		err := join.joinCluster(joining, node)
		if err == nil && pods != nil {
			err = pods.followReplicas(joining, node)
		}
		joined <- err
	}()
	startAudit(joining, node, handler)
	go join.findMembers(joining, node, peers)
	err = waitForEnd(ctx, node, served, joined)
	stopJoining()
	if err == nil && pods != nil {
		pods.prepareStop(node)
	}
	stopServing(node, handler, server, err == nil, logger)
	if err == nil {
		logger.Info("stopped")
	}
	return errors.Join(err, peers.Close())
}

// stopServing transfers leadership to another node, answers all waiting requests, and stops the HTTP server.
func stopServing(node *node.Node, handler *server.Server, http *http.Server, graceful bool, logger *slog.Logger) {
	repliesWithin := shutdownTimeout
	if graceful {
		finishRequests(node, handler, http, logger)
	} else {
		handler.Drain()
		handOver(node, logger)
		repliesWithin = finishTimeout // a node that has failed needs its restart, and one silent client must not delay that
	}
	node.Stop()

	ctx, cancel := context.WithTimeout(context.Background(), repliesWithin)
	defer cancel()
	if err := http.Shutdown(ctx); err != nil {
		logger.Warn("closed connections with unfinished requests", "error", err)
		http.Close()
	}
	handler.Close()
}

// finishRequests hands the leadership over, and lets the requests end that are under way. Node.Stop would leave their outcome unknown.
//
// Until a follower hears of the new leader, it forwards writes and redirects clients to this node, which therefore serves a little longer.
// That news needs less time than the handover, which has several round trips.
func finishRequests(node *node.Node, handler *server.Server, http *http.Server, logger *slog.Logger) {
	handler.AnnounceStop()
	began := time.Now()
	handOver(node, logger)

	status := node.Status()
	hasOtherLeader := status.Leader != 0 && status.Leader != status.ID
	if hasOtherLeader || status.Removed {
		time.Sleep(min(lingerMin+time.Since(began), finishTimeout))
	}

	handler.Drain()
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	_ = http.Shutdown(ctx) // Node.Stop answers the remaining requests
}

// handOver transfers leadership to another node, so that clients do not wait for an election when this node stops.
func handOver(node *node.Node, logger *slog.Logger) {
	if s := node.Status(); s.Role != raft.Leader || s.Configuration.Voters() < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout/2)
	defer cancel()
	if _, err := node.Transfer(ctx, 0); err != nil {
		logger.Warn("could not transfer leadership; the other nodes will elect a leader", "error", err)
	}
}

// waitForEnd returns nil when ctx ends. Before that, it returns an error if the node, the HTTP server or joining the cluster
// fails.
func waitForEnd(ctx context.Context, node *node.Node, served, joined <-chan error) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-node.Failed():
			return err
		case err := <-served:
			if !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("serve: %w", err)
			}
		case err := <-joined:
			if err != nil && ctx.Err() == nil {
				return err
			}
			joined = nil
		}
	}
}
