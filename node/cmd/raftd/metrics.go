package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"raftlab/node"
	"raftlab/node/internal/server"
	"raftlab/node/transport"
	"raftlab/raft"
)

// peerMetrics collects metrics of the streams to other nodes. peerMetrics deletes the metrics of removed peers.
type peerMetrics struct {
	roundTrip *prometheus.HistogramVec
	stats     func() transport.Stats // set before the first scrape

	mu    sync.Mutex
	timed map[string]bool // ids of the peers that have a round-trip histogram
}

func newPeerMetrics() *peerMetrics {
	return &peerMetrics{timed: map[string]bool{}, roundTrip: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "raft_peer_rtt_seconds", Help: "Round-trip time on the stream to the peer, measured twice a second.",
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16), // from 50 µs to 1.6 s
	}, []string{"peer"})}
}

func hexID(id raft.ID) string { return fmt.Sprintf("%016x", uint64(id)) }

func (m *peerMetrics) observe(id raft.ID, took time.Duration) {
	m.mu.Lock()
	m.timed[hexID(id)] = true
	m.mu.Unlock()
	m.roundTrip.WithLabelValues(hexID(id)).Observe(took.Seconds())
}

// Describe sends nothing, because the set of peers can change. Prometheus then checks the metrics at each scrape instead of once
// at the start.
func (m *peerMetrics) Describe(chan<- *prometheus.Desc) {}

func (m *peerMetrics) Collect(to chan<- prometheus.Metric) {
	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	send := func(kind prometheus.ValueType, name, help string, value float64, labels prometheus.Labels) {
		to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value)
	}
	stats := m.stats()
	present := map[string]bool{}
	is := map[bool]float64{true: 1}
	for _, p := range stats.Peers {
		present[hexID(p.ID)] = true
		peer := prometheus.Labels{"peer": hexID(p.ID), "address": p.Address}
		send(gauge, "raft_peer_connected", "1 if this node has a message stream to the peer, otherwise 0.", is[p.Connected], peer)
		send(gauge, "raft_peer_receiving", "1 if the peer has a message stream to this node, otherwise 0.", is[p.Receiving], peer)
		send(counter, "raft_peer_sent_total", "Messages written to the peer.", float64(p.Sent), peer)
		send(counter, "raft_peer_dropped_total", "Messages to the peer that were dropped, because there was no connection or the queue was full.", float64(p.Dropped), peer)
		send(counter, "raft_peer_connects_total", "Message streams that this node has opened to the peer.", float64(p.Connects), peer)
		send(gauge, "raft_peer_queued_messages", "Messages queued for the peer.", float64(p.Queued), peer)
	}
	send(counter, "raft_messages_received_total", "Messages received from all peers.", float64(stats.Received), nil)
	send(counter, "raft_messages_rejected_total",
		"Received messages that were dropped, because their sender, receiver, cluster or type did not match the stream.", float64(stats.Rejected), nil)
	send(counter, "raft_streams_refused_total", "Streams and snapshots that this node refused, for example because the sender belongs to another cluster or was removed.", float64(stats.Refused), nil)
	m.mu.Lock()
	for id := range m.timed {
		if !present[id] {
			delete(m.timed, id)
			m.roundTrip.DeleteLabelValues(id)
		}
	}
	m.mu.Unlock()
	m.roundTrip.Collect(to)
}

// certificateMetrics returns a metric with the expiry time of this node's certificate, or nil without TLS.
func certificateMetrics(secure *server.TLS) []prometheus.Collector {
	if secure == nil {
		return nil
	}

	expiry := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raft_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which the certificate of this node or the CA that signed it expires, whichever comes first.",
	}, func() float64 { return float64(secure.Expires().Unix()) })

	stale := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raft_certificate_files_invalid",
		Help: "1 if the node cannot load one of its TLS files. It keeps its old certificate, but drops the CAs of an invalid file after 10 seconds.",
	}, func() float64 {
		if secure.Stale() {
			return 1
		}
		return 0
	})
	return []prometheus.Collector{expiry, stale}
}

type timings struct{ append, sync prometheus.Histogram }

func newTimings() timings {
	histogram := func(name, help string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16), // from 50 µs to 1.6 s
		})
	}
	return timings{
		append: histogram("raft_log_append_seconds", "Time to write a batch of entries to the log, without the fsync."),
		sync:   histogram("raft_log_sync_seconds", "Time of one fsync of the log."),
	}
}

func (t timings) node() node.Timings {
	return node.Timings{
		Append: func(d time.Duration) { t.append.Observe(d.Seconds()) },
		Sync:   func(d time.Duration) { t.sync.Observe(d.Seconds()) },
	}
}

func (t timings) collectors() []prometheus.Collector { return []prometheus.Collector{t.append, t.sync} }

// serveProfiles serves the runtime profiles of this process at `address`, which is the loopback address in --pprof.
func serveProfiles(address string) (*http.Server, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--pprof: %w", err)
	}
	// A web site can let its host name resolve to 127.0.0.1 (DNS rebinding). Without this check, its pages could read the command line,
	// which can contain the token.
	local := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !onLoopback(r.Host) {
			http.Error(w, "use localhost or 127.0.0.1 in the URL", http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
	server := &http.Server{Handler: local, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener)
	return server, nil
}
