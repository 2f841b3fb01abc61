package serve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/live"
	"raftlab/linearizability"
)

const (
	injectTimeout = 15 * time.Second
	leaderTimeout = 3 * time.Second // for finding the leader
	viewBytesMax  = 1 << 20
)

// LiveCluster shows a running cluster of raftd, and injects faults on request. Each fault stays in force until Heal is
// called. LiveCluster does not close the cluster.
type LiveCluster struct {
	cluster harness.Cluster
	system  harness.System
	client  *http.Client
	watcher *live.Watcher
	stop    context.CancelFunc // ends the load
	load    sync.WaitGroup

	mu      sync.Mutex // held while a fault is injected or healed
	inForce []*fault.Injection
}

func NewLiveCluster(cluster harness.Cluster, system harness.System) *LiveCluster {
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // a redirect may lead out of the cluster
	client := &http.Client{Transport: &http.Transport{Proxy: nil, MaxIdleConnsPerHost: 8}, CheckRedirect: stay}
	l := &LiveCluster{cluster: cluster, system: system, client: client}
	l.watcher = live.Watch(source{l})
	return l
}

const loadEvery = 100 * time.Millisecond

// Load starts one client for each node, so that the page shows how faults affect clients. The clients stop when Close is called.
func (l *LiveCluster) Load() error {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	for _, node := range control.Names(l.cluster) {
		client, err := l.system.Dial(node, func(ctx context.Context) (string, error) { return l.cluster.Endpoint(ctx, node) })
		if err != nil {
			return err
		}
		l.load.Go(func() {
			defer client.Close()
			for ticker := time.NewTicker(loadEvery); ctx.Err() == nil; {
				op := linearizability.Operation{Kind: linearizability.Get, Key: fmt.Sprintf("load-%d", rand.IntN(10))}
				if rand.IntN(4) == 0 {
					op.Kind = linearizability.Put
					op.Value = time.Now().Format(time.TimeOnly)
				}

				limited, cancel := context.WithTimeout(ctx, time.Second)
				client.Do(limited, op)
				cancel()
				select {
				case <-ctx.Done():
				case <-ticker.C:
				}
			}
		})
	}
	return nil
}

func (l *LiveCluster) register(routes *http.ServeMux, loopback bool) {
	routes.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) {
		options := live.Options{Title: fmt.Sprintf("%d nodes, backend %s", len(l.cluster.Nodes()), l.cluster.Backend()),
			Events: "/live/events", Keys: "/live/kv/{member}/", Curl: "curl -fsS", Back: "/"}
		if loopback {
			options.Faults = "/live/faults"
		}
		page, err := live.Page(options)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", live.Policy)
		w.Write(page) // an error means that the browser has closed the connection
	})
	routes.HandleFunc("GET /live/events", func(w http.ResponseWriter, r *http.Request) { l.watcher.Serve(r.Context(), w) })
	routes.HandleFunc("/live/kv/{member}/{key...}", l.forward)
	if loopback {
		routes.HandleFunc("POST /live/faults", l.faults)
	}
}

// faults handles requests such as {"do": "kill", "node": "n1"}.
func (l *LiveCluster) faults(w http.ResponseWriter, r *http.Request) {
	var asked struct{ Do, Node string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10)).Decode(&asked); err != nil {
		http.Error(w, "the body must be {\"do\": ..., \"node\": ...}", http.StatusBadRequest)
		return
	}

	// Finish the injection even if the browser does not wait for it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), injectTimeout)
	defer cancel()

	var said string
	var err error
	if asked.Do == "heal" {
		said, err = l.Heal(ctx)
	} else {
		said, err = l.Inject(ctx, asked.Do, asked.Node)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	fmt.Fprintln(w, said)
}

var kinds = map[string]string{"kill": "crash", "pause": "pause", "partition": "partition"}

// Inject injects a fault at a node, or at the leader if `node` is "leader". The page shows the text that Inject returns.
func (l *LiveCluster) Inject(ctx context.Context, what, node string) (string, error) {
	kind, known := kinds[what]
	if !known {
		return "", fmt.Errorf("%q is not known; use kill, pause, partition or heal", what)
	}

	if node == "leader" { // find the leader before locking, so that Heal can end the fault that prevents an election
		limited, cancel := context.WithTimeout(ctx, leaderTimeout)
		found, _, err := polling.AwaitLeader(limited, l.cluster, l.system)
		cancel()
		if err != nil {
			return "", fmt.Errorf("there is no leader: %w", err)
		}
		node = found
	}
	if !slices.Contains(control.Names(l.cluster), node) {
		return "", fmt.Errorf("there is no node %q; use one of %s", node, strings.Join(control.Names(l.cluster), " "))
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.inForce {
		if slices.Contains(f.Nodes, node) {
			return "", fmt.Errorf("%s already has the fault %s; heal all faults first", node, nameOf(f.Fault))
		}
	}

	f, err := fault.ParseFault(kind + " " + node)
	if err != nil {
		return "", err
	}
	injected := &fault.Injection{
		Record:  fault.Record{Fault: f, Nodes: []string{node}, Members: control.Names(l.cluster)},
		Cluster: l.cluster,
		System:  l.system,
		Random:  schedule.Random(uint64(time.Now().UnixNano()), 1),
	}
	if err := injected.Prepare(ctx); err != nil {
		return "", err
	}

	l.inForce = append(l.inForce, injected) // list the fault even if its injection fails, because a part of it may be in force
	said := fmt.Sprintf("injected %s", nameOf(f))
	if err = injected.Inject(ctx); err != nil {
		said = fmt.Sprintf("could not inject %s: %v", nameOf(f), err)
	}
	l.tell(said)
	return said, err
}

func nameOf(f fault.Fault) string { return humanize.Fault(f.String()) }

// Heal heals all faults, the latest first, and returns the evidence of each fault.
func (l *LiveCluster) Heal(ctx context.Context) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.inForce) == 0 {
		return "there is no fault to heal", nil
	}

	var said []string
	var failed []error
	var left []*fault.Injection
	for _, f := range slices.Backward(l.inForce) {
		_ = f.Observe(ctx) // Observe adds its error to the evidence
		if err := f.Heal(ctx); err != nil {
			err = fmt.Errorf("could not heal %s: %w", nameOf(f.Fault), err)
			said = append(said, err.Error())
			failed = append(failed, err)
			left = append(left, f)
			continue
		}
		evidence := f.Verify()
		said = append(said, fmt.Sprintf("healed %s; %s: %s", nameOf(f.Fault), evidence.Outcome.Word(), evidence.Says))
	}

	slices.Reverse(left)
	l.inForce = left
	l.tell(strings.Join(said, "; "))
	return strings.Join(said, "; "), errors.Join(failed...)
}

// tell sends an event and the list of faults in force to all open pages.
func (l *LiveCluster) tell(sentence string) {
	list := []string{}
	for _, f := range l.inForce {
		list = append(list, nameOf(f.Fault))
	}
	l.watcher.Keep("faults", list)
	l.watcher.Tell("lab", live.Event{Time: time.Now(), Sentence: sentence})
}

// Close stops the clients and closes the connections. Close the HTTP server first, because its event streams read from the LiveCluster.
func (l *LiveCluster) Close() {
	if l.stop != nil {
		l.stop()
		l.load.Wait()
	}
	l.watcher.Close()
	l.client.CloseIdleConnections()
}

// forward passes a request for a key on to a node. The browser does not let the page send requests to the node itself.
func (l *LiveCluster) forward(w http.ResponseWriter, r *http.Request) {
	member := r.PathValue("member")
	if !slices.Contains(control.Names(l.cluster), member) {
		http.Error(w, "there is no node "+member, http.StatusNotFound)
		return
	}
	endpoint, err := l.endpoint(member)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}

	proxy := httputil.ReverseProxy{
		Transport: l.client.Transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme = "http"
			p.Out.URL.Host = endpoint
			p.Out.URL.Path = "/v1/kv/" + r.PathValue("key")
			p.Out.URL.RawPath = ""
			p.Out.Host = endpoint
			p.Out.Header.Del("Origin")
			p.Out.Header.Del("Sec-Fetch-Site")
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, member+" is not responding: "+err.Error(), http.StatusBadGateway)
		},
	}
	proxy.ServeHTTP(w, r)
}

func (l *LiveCluster) endpoint(node string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return l.cluster.Endpoint(ctx, node)
}

// source reads the state of the nodes for the page. It also reaches isolated nodes, because a partition cuts only the links
// between nodes.
type source struct{ l *LiveCluster }

func (s source) Members() []live.Member {
	var members []live.Member
	for _, node := range s.l.cluster.Nodes() {
		at, _ := s.l.endpoint(node.Name) // if the address is not known, the page shows no address
		members = append(members, live.Member{Address: node.Address, Name: node.Name, At: at})
	}
	return members
}

func (s source) View(ctx context.Context, address string) (json.RawMessage, error) {
	body, err := s.get(ctx, address, "/__pyraft/view")
	if err != nil {
		return nil, err
	}
	defer body.Close()
	view, err := io.ReadAll(io.LimitReader(body, viewBytesMax))
	if err == nil && !json.Valid(view) {
		err = errors.New("the server at this address is not this version of raftd")
	}
	return view, err
}

func (s source) Follow(ctx context.Context, address string, tell func(live.Event)) error {
	body, err := s.get(ctx, address, "/__pyraft/events")
	if err != nil {
		return err
	}
	defer body.Close()
	return live.ReadEvents(body, tell)
}

func (s source) get(ctx context.Context, address, path string) (io.ReadCloser, error) {
	nodes := s.l.cluster.Nodes()
	i := slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Address == address })
	if i < 0 {
		return nil, fmt.Errorf("there is no node at %s", address)
	}

	endpoint, err := s.l.endpoint(nodes[i].Name)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+endpoint+path, nil)
	if err != nil {
		return nil, err
	}

	response, err := s.l.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("the node replied with the status %s", response.Status)
	}
	return response.Body, nil
}
