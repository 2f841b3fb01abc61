package server

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

type metrics struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	proposal *prometheus.CounterVec
	putsDone func() prometheus.Counter // the most frequent series of proposal
	serve    http.Handler

	watchesRefused, watchesCut prometheus.Counter

	// For the live page: the number and the total duration of requests for keys, except those that got a status of 500 or more.
	served, servedMicros atomic.Int64
}

func newMetrics(s *Server, c Config) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftd_http_requests_total", Help: "Requests answered, by route, method and status code."}, []string{"route", "method", "code"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "raftd_http_request_duration_seconds", Help: "Time from receiving the request headers to the end of the response.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 60}}, []string{"route", "method"}),
		proposal: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftd_proposals_total", Help: "Commands and membership changes that clients sent to this node, by operation and outcome."}, []string{"operation", "outcome"}),
		watchesRefused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftd_watches_refused_total", Help: "Watches rejected because this node had too many."}),
		watchesCut: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftd_watches_cut_total", Help: "Watches closed in the middle of a state or a change, because the node had to free it or the client stopped reading."}),
	}
	m.putsDone = sync.OnceValue(func() prometheus.Counter { return m.proposal.WithLabelValues("put", "done") })
	inFlight := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "raftd_http_in_flight", Help: "Key requests in flight on this node."},
		func() float64 { return float64(s.keys.inFlight.Load()) })
	eventStreams := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "raftd_event_streams", Help: "Clients subscribed to this node's events."},
		func() float64 { return float64(s.admin.eventStreams.Load()) })
	watches := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "raftd_watches", Help: "Open watches at this node."},
		func() float64 { return float64(s.hub.Watchers()) })
	watchesMax := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftd_watches_limit", Help: "Value of raftd_watches at which this node refuses watches."},
		func() float64 { return float64(s.keys.waitingMax) })
	watchResets := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "raftd_watch_resets_total", Help: "Times a watch was resent the full state instead of the changes."},
		func() float64 { return float64(s.hub.Resets()) })
	registry := prometheus.NewRegistry()
	all := append([]prometheus.Collector{m.requests, m.duration, m.proposal, inFlight, eventStreams,
		watches, watchesMax, watchResets, m.watchesRefused, m.watchesCut, nodeCollector{c.Node, c.Store, c.SnapshotStat},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})}, c.Collectors...)
	for _, c := range all {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("server: register metrics: %w", err)
		}
	}
	m.serve = promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	return m, nil
}

func (h *healthHandler) serveMetrics(x *exchange) *failure {
	h.metrics.serve.ServeHTTP(x, x.r)
	return nil
}

// series has the metrics of the successful requests of one route and method, because a search by labels is slow. A series that no
// request has used stays out of /metrics.
type series struct {
	found    sync.Once
	requests prometheus.Counter
	duration prometheus.Observer
}

func (m *metrics) observe(x *exchange, took time.Duration) {
	s := x.series
	if s == nil || x.code != http.StatusOK {
		s = new(series)
	}
	s.found.Do(func() {
		method := methodLabel(x.r.Method)
		s.requests, s.duration = m.requests.WithLabelValues(x.route, method, codeLabel(x.code)), m.duration.WithLabelValues(x.route, method)
	})
	s.requests.Inc()
	s.duration.Observe(took.Seconds())
}

// methodLabel returns "other" for unknown methods. Otherwise, clients could create any number of label values.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete, http.MethodPost, http.MethodOptions:
		return method
	}
	return "other"
}

var codeLabels = func() (labels [600]string) {
	for code := range labels {
		labels[code] = strconv.Itoa(code)
	}
	return labels
}()

func codeLabel(code int) string {
	if code <= 0 || code >= len(codeLabels) {
		return "none" // the handler sent no status
	}
	return codeLabels[code]
}

// proposed counts a write or a membership change that a client requested from this node.
func (m *metrics) proposed(operation, outcome string) {
	if operation == "put" && outcome == "done" {
		m.putsDone().Inc()
		return
	}
	m.proposal.WithLabelValues(operation, outcome).Inc()
}

// nodeCollector reads the status of the node at each scrape.
type nodeCollector struct {
	node         Node
	store        *kv.Store
	snapshotStat func() (sizeBytes int64, taken time.Time, ok bool) // may be nil
}

// Describe sends no descriptions. The registry then accepts different metrics at each scrape, for example after a new peer has
// joined.
func (c nodeCollector) Describe(chan<- *prometheus.Desc) {}

func (c nodeCollector) Collect(to chan<- prometheus.Metric) {
	send := func(kind prometheus.ValueType, name, help string, value float64, labels prometheus.Labels) {
		to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value)
	}
	gauge := func(name, help string, value float64) { send(prometheus.GaugeValue, name, help, value, nil) }
	counter := func(name, help string, value float64) { send(prometheus.CounterValue, name, help, value, nil) }
	s := c.node.Status()
	gauge("raft_term", "Current term.", float64(s.Term))
	gauge("raft_is_leader", "1 on the leader.", is(s.Role == raft.Leader))
	gauge("raft_has_leader", "1 if a leader is known.", is(s.Leader != 0))
	for role := raft.Follower; role <= raft.Leader; role++ {
		send(prometheus.GaugeValue, "raft_role", "1 if the node has the role in the label, else 0.", is(s.Role == role), prometheus.Labels{"role": role.String()})
	}
	gauge("raft_is_learner", "1 if this node is a learner, which has no vote.", is(s.Learner))
	gauge("raft_log_first_index", "First entry in the log.", float64(s.First))
	gauge("raft_log_last_index", "Last entry in the log.", float64(s.Last))
	gauge("raft_log_stable_index", "Last durable entry.", float64(s.Durable))
	gauge("raft_commit_index", "Last entry known to be committed.", float64(s.Commit))
	gauge("raft_applied_index", "Last entry applied to the state machine.", float64(s.Applied))
	gauge("raft_snapshot_index", "Last entry in the snapshot.", float64(s.Snapshot))
	gauge("raft_commit_lag_entries", "Entries in the log that are not known to be committed.", lag(s.Last, s.Commit))
	gauge("raft_apply_lag_entries", "Committed entries that are not applied yet.", lag(s.Commit, s.Applied))
	if c.snapshotStat != nil {
		if size, taken, ok := c.snapshotStat(); ok {
			gauge("raft_snapshot_bytes", "Size of the latest snapshot.", float64(size))
			gauge("raft_snapshot_age_seconds", "Time since the latest snapshot was taken.", time.Since(taken).Seconds())
		}
	}
	gauge("raft_pending_commands", "Commands proposed on this node that are still awaiting a response.", float64(s.Pending))
	counter("raft_leader_changes_total", "Number of times that this node learned of a new leader.", float64(s.LeaderChanges))
	counter("raft_elections_total", "Elections that this node started.", float64(s.Elections))
	counter("raft_snapshots_installed_total", "Snapshots from a leader that replaced this node's state.", float64(s.Installs))
	contact := -1.0
	if s.LeaderContact >= 0 {
		contact = s.LeaderContact.Seconds()
	}
	gauge("raft_leader_contact_seconds", "Time since the last append from the leader; 0 on the leader, -1 before the first append.", contact)
	gauge("raft_voters", "Voters in the configuration.", float64(s.Configuration.Voters()))
	gauge("raft_disk_failed", "1 if the log cannot be written, or the disk is full.", is(s.DiskErr != nil || s.DiskFull))
	gauge("raft_state_diverged", "Number of nodes that had a different state than this node after the same entry; 0 is normal.", float64(len(s.Differences)))
	gauge("raft_state_compared_index", "Last entry after which this node had the same state as a majority.", float64(s.Compared))
	gauge("raft_data_outdated", "1 if other members refuse the data directory as an older copy.", is(s.Outdated != ""))
	gauge("raft_data_unconfirmed", "1 if this node runs on a copy of its data directory and has not caught up since.", is(s.Unconfirmed))
	gauge("raftd_format_level", "Highest format level that the cluster has used; a release with a lower one cannot open its data.", float64(s.FormatLevel))
	gauge("raftd_keys", "Keys in the store.", float64(c.store.Len()))
	gauge("raftd_expiring_keys", "Keys with a ttl.", float64(c.store.Timers().Keys))
	used, _ := c.store.StateBytes()
	gauge("raftd_data_bytes", "Estimated memory used by keys, values and stored transaction results.", float64(used))
	gauge("raftd_results_bytes", "Part of raftd_data_bytes used by stored transaction results.", float64(c.store.ResultsBytes()))
	if s.StateBytesMax > 0 {
		gauge("raftd_data_limit_bytes", "Value of raftd_data_bytes at which the leader refuses writes that add data: the smallest limit of this node and the voters.", float64(s.StateBytesMax))
	}
	counter("raft_followers_outrun_total", "Times that a follower needed another snapshot, because this leader could not keep the writes during the last one.", float64(s.Outrun))
	sessions, oldest := c.store.Sessions()
	gauge("raftd_idempotency_keys", "Idempotency keys that the store remembers.", float64(sessions))
	gauge("raftd_idempotency_oldest_index", "Log index of the oldest idempotency key that the store remembers; 0 if there is none.", float64(oldest))
	traces, tracesMax, _ := c.store.Traces()
	gauge("raftd_idempotency_traces", "Requests without Idempotency-Since whose retry the store still recognises, of the application that has most.", float64(traces))
	gauge("raftd_idempotency_traces_limit", "Value of raftd_idempotency_traces at which the store refuses such requests.", float64(tracesMax))
	for _, p := range s.Peers { // empty on a follower
		peer := func(name, help string, value float64) {
			send(prometheus.GaugeValue, name, help, value, prometheus.Labels{"peer": hexID(p.ID), "address": p.Address})
		}
		peer("raft_peer_lag_entries", "Log entries that the peer has not acknowledged; only on the leader.", lag(s.Last, p.Match))
		peer("raft_peer_match_index", "Last entry that the peer has acknowledged; only on the leader.", float64(p.Match))
		peer("raft_peer_next_index", "Next entry to send to the peer; only on the leader.", float64(p.Next))
		peer("raft_peer_active", "1 if the leader received a message from the peer within the last election timeout; only on the leader.", is(p.Active))
	}
}

func is(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// lag returns front - behind, but at least 0: `behind` can be larger if the caller has read the two positions at different
// moments.
func lag(front, behind raft.Index) float64 { return float64(front - min(front, behind)) }
