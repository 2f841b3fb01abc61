package monitoring

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/virtual/bubble"
)

// MonitorConfig configures a Monitor. A field that is zero has its default value.
type MonitorConfig struct {
	Interval time.Duration // time between two requests to one node, default 100 ms
	Timeout  time.Duration // longest time for one request, default 500 ms
	// Now returns the timestamp of a new sample. To show samples and operations on one time axis, use the clock of the
	// history. By default, Now returns the time since the call of Watch.
	Now func() time.Duration
	// The monitor calls Sample, if it is set, with every sample, but never concurrently.
	Sample func(Sample)
}

// Sample is the status of one node at one time, or the error of the request.
type Sample struct {
	At     time.Duration   `json:"at_ns"` // time of the answer, from MonitorConfig.Now
	Node   string          `json:"node"`
	Status *harness.Status `json:"status,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// Rule is a property that must hold in every cluster, even during faults. The rules follow from Figure 3 of the Raft paper.
type Rule string

const (
	OneLeaderPerTerm Rule = "one leader per term"
	CommitMonotonic  Rule = "commit index never goes back while a process lives"
	EqualStateHash   Rule = "equal state hash at equal applied index"
	TermMonotonic    Rule = "term never goes back while a process lives"
	VotePersistent   Rule = "a node keeps its vote"
	CommittedKept    Rule = "committed entries stay in the log"
)

// Finding is a violation of a Rule.
type Finding struct {
	At   time.Duration `json:"at_ns"`
	Rule Rule          `json:"rule"`
	Text string        `json:"text"`
	Node string        `json:"node,omitempty"` // empty if the rule compares two nodes
	// Since is the time at which the node first showed its vote; only for VotePersistent.
	Since time.Duration `json:"since_ns,omitempty"`
}

// Election is the first report of a leader in a term.
type Election struct {
	At   time.Duration `json:"at_ns"`
	Term uint64        `json:"term"`
	Node string        `json:"node"`
}

// Term is a term that a majority of the nodes has reached. At is the time at which the monitor first saw this majority. The
// monitor ignores a term that only a minority has reached, because an isolated node may increase its term forever.
type Term struct {
	At   time.Duration `json:"at_ns"`
	Term uint64        `json:"term"`
}

// Observed is the result of a Monitor. Every finding is a violation, but the monitor does not find every violation: it can miss a
// node that was leader for only 50 ms. The monitor compares the hashes of two nodes only if both nodes reported the same applied
// index.
type Observed struct {
	Samples   int        `json:"samples"`
	Failed    int        `json:"failed"` // number of requests without an answer
	Elections []Election `json:"elections"`
	Terms     []Term     `json:"terms"`
	// Leaderless contains the times without a leader. A leader with a lower term than the last one in Terms does not count. While a
	// request ends with ErrStarting, its node may be the leader.
	Leaderless []control.Interval `json:"leaderless"`
	Without    time.Duration      `json:"without_leader_ns"` // total length of the Leaderless intervals
	Compared   int                `json:"hashes_compared"`   // number of comparisons between the hashes of two nodes
	// TermsCompared is the number of comparisons between two terms of one node.
	TermsCompared int `json:"terms_compared,omitempty"`
	Votes         int `json:"votes,omitempty"`          // number of answers with Status.Vote
	VotesCompared int `json:"votes_compared,omitempty"` // number of comparisons with a vote that the node must keep
	LogsCompared  int `json:"logs_compared,omitempty"`  // number of comparisons between the end of a log and a commit index
	// If Hashes is 1, the nodes have reported only one state, and the comparison of hashes proves nothing.
	Applied  int               `json:"applied_indexes"` // number of distinct applied indexes above 0 that nodes have reported
	Hashed   int               `json:"hashed_indexes"`  // number of distinct applied indexes that were reported with a hash
	Hashes   int               `json:"hashes"`          // number of distinct hashes
	Commit   uint64            `json:"commit"`          // highest commit index that a node has reported
	Findings []Finding         `json:"findings"`
	Last     map[string]Sample `json:"last"` // last sample of each node
	// Inferred means that the samples have Status.Inferred. There are no Findings then.
	Inferred bool `json:"inferred,omitempty"`
}

// Monitor requests the status of every node at regular intervals, with one goroutine for each node.
type Monitor struct {
	cluster   harness.Cluster
	inspector harness.Inspector
	config    MonitorConfig
	cancel    context.CancelFunc
	readApart bool // a client program reports the status, so its fields may be from different moments
	askers    sync.WaitGroup

	mu      sync.Mutex // protects the fields below
	seen    Observed
	terms   map[string]uint64 // latest term that each node reported
	hashes  map[uint64]hashAt // first hash at each applied index, and the node that reported it
	applied map[uint64]bool   // applied indexes that nodes have reported
	states  map[string]bool   // hashes that nodes have reported
	claims  map[string]claim  // of each node that reported itself as leader in its last answer
	hidden  map[string]bool   // nodes that answered the last request with ErrStarting
	lives   map[string]life   // current process of each node, with its commit index
	series  map[string]series // of each node whose last answer had a term
	open    bool              // the last Leaderless interval has no end yet

	reigns      map[uint64][]*reign       // of each term, in the order of their first answers
	before      map[string]harness.Status // last status of each node, even if requests have failed since
	ballots     map[string]ballot
	termsMayLag bool      // see termLag
	unlessLag   []Finding // violations if the terms turn out not to lag

	newestTerm uint64
	committed  uint64            // highest committed index that a node had in its log
	inherited  map[uint64]uint64 // the value of `committed` when a term was first reported
}

type hashAt struct{ hash, node string }

// life describes one process of a node.
type life struct {
	started time.Time
	commit  uint64
}

// Watch starts a Monitor. If the System does not implement Inspector, the error wraps ErrUnsupported.
func Watch(ctx context.Context, c harness.Cluster, s harness.System, config MonitorConfig) (*Monitor, error) {
	inspector, err := polling.InspectorOf(s)
	if err != nil {
		return nil, err
	}

	config.Interval = cmp.Or(config.Interval, 100*time.Millisecond)
	config.Timeout = cmp.Or(config.Timeout, polling.InspectTimeout)
	if config.Now == nil {
		began := time.Now()
		config.Now = func() time.Duration { return time.Since(began) }
	}

	ctx, cancel := context.WithCancel(ctx)
	m := &Monitor{
		cluster: c, inspector: inspector, config: config, cancel: cancel,

		seen: Observed{Last: map[string]Sample{}, Leaderless: []control.Interval{{From: config.Now()}}},
		open: true,

		terms:     map[string]uint64{},
		hashes:    map[uint64]hashAt{},
		applied:   map[uint64]bool{},
		states:    map[string]bool{},
		claims:    map[string]claim{},
		hidden:    map[string]bool{},
		lives:     map[string]life{},
		series:    map[string]series{},
		reigns:    map[uint64][]*reign{},
		before:    map[string]harness.Status{},
		ballots:   map[string]ballot{},
		inherited: map[uint64]uint64{},
	}
	_, m.readApart = harness.Capability[harness.LeaderReporter](s)
	m.termsMayLag = m.readApart

	watched := map[string]context.CancelFunc{}
	m.askers.Go(func() {
		ticker := time.NewTicker(config.Interval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			m.follow(ctx, watched)
			select {
			case <-ctx.Done():
			case <-ticker.C:
			}
		}
	})
	return m, nil
}

// follow starts a goroutine for each new node, and ends the goroutines of dropped nodes.
func (m *Monitor) follow(ctx context.Context, watched map[string]context.CancelFunc) {
	members := control.Names(m.cluster)
	for node, leave := range watched {
		if !slices.Contains(members, node) {
			leave()
			delete(watched, node)
		}
	}

	for _, node := range members {
		if watched[node] != nil {
			continue
		}
		asking, leave := context.WithCancel(ctx)
		watched[node] = leave
		m.askers.Go(func() {
			bubble.Apart(m.cluster, "monitor", node)
			m.watch(asking, node)
			if ctx.Err() == nil { // the node was dropped, and Stop was not called
				m.lose(node)
			}
		})
	}
}

func (m *Monitor) lose(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.claims, node)
	delete(m.hidden, node)
	delete(m.terms, node)
}

// Stop ends the requests, waits for their goroutines, and returns the result.
func (m *Monitor) Stop() Observed {
	m.cancel()
	m.askers.Wait()
	m.mu.Lock()
	if m.open {
		m.closeLeaderless(m.config.Now())
	}
	m.mu.Unlock()
	return m.Observed()
}

// Led returns the node that was elected last, or an empty string if the monitor has not seen a leader.
func (m *Monitor) Led() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.seen.Elections) == 0 {
		return ""
	}
	return m.seen.Elections[len(m.seen.Elections)-1].Node
}

// Observed returns the result so far. Its field Without includes a leaderless interval that has not ended.
func (m *Monitor) Observed() Observed {
	m.mu.Lock()
	defer m.mu.Unlock()

	o := m.seen
	o.Elections = slices.Clone(o.Elections)
	o.Terms = slices.Clone(o.Terms)
	o.Leaderless = slices.Clone(o.Leaderless)
	o.Findings = slices.Clone(o.Findings)
	o.Last = maps.Clone(o.Last)

	for _, gap := range o.Leaderless {
		to := gap.To
		if to == 0 {
			to = m.config.Now()
		}
		o.Without += to - gap.From
	}
	return o
}

func (m *Monitor) watch(ctx context.Context, node string) {
	var started time.Time // start time of the node's process; zero if unknown
	ticker := time.NewTicker(m.config.Interval)
	defer ticker.Stop()

	for {
		if started.IsZero() {
			started = m.born(ctx, node)
		}

		status, err := m.ask(ctx, node)
		if ctx.Err() != nil {
			return
		}
		if err == nil && m.wentBack(node, status) {
			started = m.born(ctx, node) // the node may have restarted
		}
		m.take(node, started, status, err)
		if err != nil {
			started = time.Time{}
		}

		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (m *Monitor) ask(ctx context.Context, node string) (harness.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	endpoint, err := m.cluster.Endpoint(ctx, node)
	if err != nil {
		return harness.Status{}, err
	}
	return m.inspector.Inspect(ctx, endpoint)
}

// born returns the start time of the node's process. If the node does not run, or if Probe fails, born returns the zero time.
func (m *Monitor) born(ctx context.Context, node string) time.Time {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	probe, err := m.cluster.Probe(ctx, node)
	if err != nil {
		return time.Time{}
	}
	return probe.Started
}

func (m *Monitor) wentBack(node string, status harness.Status) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.series[node]
	return status.Commit < max(m.lives[node].commit, s.peak.Commit) || status.Term < s.term || status.LastIndex < s.held
}

// take adds one answer of a node to the result. The parameter started is the start time of the node's process, as the
// last probe reported it.
func (m *Monitor) take(node string, started time.Time, status harness.Status, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.config.Now()
	sample := Sample{At: now, Node: node}
	m.seen.Samples++
	m.hidden[node] = errors.Is(err, harness.ErrStarting)
	if err != nil {
		m.seen.Failed++
		sample.Error = err.Error()
		delete(m.claims, node)
		delete(m.series, node)
	} else {
		sample.Status = &status
		m.seen.Inferred = m.seen.Inferred || status.Inferred
		m.noteTerm(now, node, status.Term)
		m.distinguish(status)
		m.noteCurrentTerms(node, status)
		m.noteCommitted(status)

		m.judgeLeader(now, node, status)
		m.judgeVote(now, node, status)
		m.judgeHash(now, node, status)
		if !m.readApart {
			m.judgeCommit(now, node, started, status)
		}
		m.judgeSeries(now, node, started, status)
	}

	m.judgeAvailability(now)
	m.seen.Last[node] = sample
	if m.config.Sample != nil {
		m.config.Sample(sample)
	}
}

func (m *Monitor) judgeAvailability(now time.Duration) {
	var reached uint64
	if n := len(m.seen.Terms); n > 0 {
		reached = m.seen.Terms[n-1].Term
	}

	led := false
	for _, c := range m.claims {
		led = led || c.term >= reached
	}
	for _, hidden := range m.hidden {
		led = led || hidden // this node may be the leader
	}

	switch {
	case led && m.open:
		m.closeLeaderless(now)
	case !led && !m.open:
		m.open = true
		m.seen.Leaderless = append(m.seen.Leaderless, control.Interval{From: now})
	}
}

func (m *Monitor) closeLeaderless(now time.Duration) {
	m.open = false
	m.seen.Leaderless[len(m.seen.Leaderless)-1].To = now
}
