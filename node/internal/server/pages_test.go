package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"raftlab/internal/live"
	"raftlab/node"
)

func TestTheHomePageIsHTMLJSONOrText(t *testing.T) {
	m := startOne(t, nil)
	evil := `<script>alert("1")</script>`
	do(t, m, "PUT", "/%3Cscript%3Ealert(%221%22)%3C%2Fscript%3E", "v").want(t, 200)
	do(t, m, "PUT", "/%1B%5B2J", "v").want(t, 200)

	text := do(t, m, "GET", "/", "", "Accept", "*/*").want(t, 200)
	for _, want := range []string{"node       0000000000000001 at " + m.address, "role       leader", "quorum     1 of 1 voters", "keys       2", "curl -fsS -X PUT http://" + m.address + "/keyx", `"\x1b[2J"`, `first`} {
		if want != "first" && !strings.Contains(text.body, want) {
			t.Errorf("the text page lacks %q:\n%s", want, text.body)
		}
	}
	if strings.Contains(text.body, "\x1b") || strings.Contains(text.body, "the first") {
		t.Errorf("the text page contains a control character, or reports missing keys although it lists all:\n%q", text.body)
	}
	var reply homeReply
	decode(t, do(t, m, "GET", "/", "", "Accept", "application/json").want(t, 200), &reply)
	if reply.Role != "leader" || len(reply.FirstKeys) != 2 || reply.FirstKeys[1] != evil || reply.KeysCapped || !reply.Ready {
		t.Errorf("the JSON page is %+v, want the role leader, ready, and both keys", reply)
	}
	page := do(t, m, "GET", "/", "", "Accept", "text/html,application/xhtml+xml,*/*;q=0.8").want(t, 200)
	if strings.Count(page.body, "<script") != 1 || !strings.Contains(page.body, "&lt;script&gt;") {
		t.Errorf("the HTML page contains a key that is not escaped:\n%s", page.body)
	}
	if csp := page.h.Get("Content-Security-Policy"); csp != live.Policy || !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
		t.Errorf("the page has the Content-Security-Policy %q, want live.Policy", csp)
	}
	if !strings.Contains(page.body, `data-faults=""`) {
		t.Error("the page of a node has the form for injecting faults, want it only on the page of raftlab")
	}
	for i := range 101 {
		do(t, m, "PUT", fmt.Sprintf("/k%03d", i), "v").want(t, 200)
	}
	text = do(t, m, "GET", "/", "").want(t, 200)
	if !strings.Contains(text.body, "showing the first 100;") || strings.Contains(text.body, "k100") {
		t.Errorf("with more than 100 keys, the text page must show only the first 100:\n%s", text.body)
	}
	decode(t, do(t, m, "GET", "/", "", "Accept", "application/json"), &reply)
	if len(reply.FirstKeys) != 100 || !reply.KeysCapped || reply.Keys != 103 {
		t.Errorf("the JSON page has %d first keys, %d keys in total, and keys_capped %v; want 100, 103 and true",
			len(reply.FirstKeys), reply.Keys, reply.KeysCapped)
	}
}

// Other nodes reach a node in a container at an address such as n1:8000, but clients use a published port such as localhost:8003. The
// example commands must contain the address that the client used.
func TestExampleCommandsUseTheHostOfTheRequest(t *testing.T) {
	m := startOne(t, nil)
	for host, want := range map[string]string{"localhost:8003": "localhost:8003", "[::1]:8003": "[::1]:8003", "$(reboot)": m.address, "a;b": m.address} {
		for accept, sentence := range map[string]string{"*/*": "curl -fsS http://" + want + "/keyx", "text/html": `data-url="http://` + want + `"`} {
			if body := askAs(m, host, accept); !strings.Contains(body, sentence) {
				t.Errorf("the page for Host %s and Accept %s lacks %q:\n%s", host, accept, sentence, body)
			}
		}
	}
}

func askAs(m *member, host, accept string) string {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Host = host
	r.Header.Set("Accept", accept)
	w := httptest.NewRecorder()
	m.server.ServeHTTP(w, r)
	return w.Body.String()
}

func TestTheStatusHasTheFieldsThatRaftlabReads(t *testing.T) {
	members, _ := startThree(t, nil)
	do(t, members[0], "PUT", "/k", "v").want(t, 200)
	var hashes []string
	for _, m := range members {
		do(t, m, "GET", "/k", "").want(t, 200) // the linearizable read waits until this node has applied the write
		var s statusReply
		decode(t, do(t, m, "GET", "/__pyraft/status", "").want(t, 200), &s)
		if s.ID != hexID(m.id) || s.Leader == nil || *s.Leader != members[0].address || len(s.Voters) != 3 || len(s.Learners) != 0 || s.Quorum != 2 || !s.Ready {
			t.Errorf("the status is %+v; want the id of this node, the leader %s, 3 voters, no learner, quorum 2 and ready", s, members[0].address)
		}
		if s.Applied < 1 || s.Commit < s.Applied || s.Keys != 1 || s.Cluster != testCluster.String() || s.Term == 0 {
			t.Errorf("the status is %+v; want 1 key, the cluster %s, a term, and an applied index from 1 to the commit index", s, testCluster)
		}
		hashes = append(hashes, fmt.Sprint(s.Applied, s.Hash))
	}
	if hashes[0] != hashes[1] || hashes[0] != hashes[2] {
		t.Errorf("the nodes have the applied indexes and state hashes %v, want the same values on all nodes", hashes)
	}
}

func TestReadinessNamesTheFailedCheck(t *testing.T) {
	change := func(node.Status) node.Status { return node.Status{} }
	m, fake := startFake(t, nil)
	if r := do(t, m, "GET", "/readyz?verbose", "").want(t, 200); r.body != fmt.Sprintf("[+]leader ok: %s\n[+]applied ok: %d of %[2]d committed\n[+]member ok: voter\n[+]state ok: no divergence from other nodes found\n[+]disk ok: writable\n[+]data ok: not reported as outdated by any node\n[+]requests ok: the leader is reachable and committing\n[+]credentials ok: no token or CA was dropped, and no certificate has expired\n[+]running ok: fails only during shutdown\nready\n", m.address, m.store.Applied()) {
		t.Errorf("/readyz?verbose does not describe every check of a ready node:\n%s", r.body)
	}
	do(t, m, "GET", "/readyz/leader", "").want(t, 200)
	for name, c := range map[string]struct {
		change func(*node.Status)
		says   string
	}{
		"no leader":  {func(s *node.Status) { s.Leader, s.LeaderAddress = 0, "" }, "[-]leader failed: none known"},
		"behind":     {func(s *node.Status) { s.Commit = s.Applied + applyLagMax + 1 }, "[-]applied failed"},
		"far behind": {func(s *node.Status) { s.LeaderCommit = s.Applied + applyLagMax + 1 }, "[-]applied failed"},
		"restarted":  {func(s *node.Status) { s.CaughtUp = false }, "[-]applied failed"},
		"learner":    {func(s *node.Status) { s.Learner = true }, "[-]member failed: learner"},
		"removed":    {func(s *node.Status) { s.Configuration.Members = nil }, "[-]member failed: not in the configuration"},
		"other data": {func(s *node.Status) { s.Differences = []node.Difference{{Index: 7, Replace: s.ID}} }, "after entry 7: remove this node from the cluster"},
		"disk":       {func(s *node.Status) { s.DiskErr = fmt.Errorf("wal: sync: input/output error") }, "[-]disk failed: wal: sync: input/output error"},
		"outdated":   {func(s *node.Status) { s.Outdated = "it lacks entry 7" }, "[-]data failed: it lacks entry 7; this node is running on an older copy"},
	} {
		fake.changeStatus(func(s node.Status) node.Status { c.change(&s); return s })
		if r := callHandler(m.server, "GET", "/readyz", ""); r.code != 503 || !strings.Contains(r.body, c.says) || r.h.Get("Retry-After") != "1" {
			t.Errorf("%s: /readyz replied with status %d, want 503, Retry-After and the line %q:\n%s", name, r.code, c.says, r.body)
		}
		callHandler(m.server, "GET", "/livez", "").want(t, 200)
		callHandler(m.server, "GET", "/healthz", "").want(t, 200)
	}
	fake.changeStatus(change) // an empty Status must not cause a panic
	callHandler(m.server, "GET", "/healthz", "").want(t, 200)
	callHandler(m.server, "GET", "/readyz", "").want(t, 503)
	callHandler(m.server, "GET", "/readyz/leader", "").want(t, 503)
	callHandler(m.server, "GET", "/__pyraft/status", "").want(t, 200)
	callHandler(m.server, "GET", "/", "").want(t, 200)
}

func TestMetricsCountRequests(t *testing.T) {
	given := prometheus.NewCounter(prometheus.CounterOpts{Name: "of_another_part_total", Help: "x"})
	m := startOne(t, func(c *Config) { c.Collectors = []prometheus.Collector{given} })
	do(t, m, "PUT", "/k", "v").want(t, 200)
	do(t, m, "PUT", "/healthz", "v").want(t, 405)
	do(t, m, "BREW", "/k", "").want(t, 405)
	r := do(t, m, "GET", "/metrics", "").want(t, 200)
	for _, want := range []string{
		`raftd_http_requests_total{code="200",method="PUT",route="/{key}"} 1`,
		`raftd_http_requests_total{code="405",method="other",route="none"} 1`,
		`raftd_http_request_duration_seconds_count{method="PUT",route="/{key}"} 1`,
		"raft_is_leader 1", `raft_role{role="leader"} 1`, "raftd_keys 1", "raft_term ", "raft_applied_index ", "raft_elections_total ",
		"of_another_part_total 0", "go_goroutines ", "process_resident_memory_bytes ",
	} {
		if !strings.Contains(r.body, want) {
			t.Errorf("the metrics lack %q:\n%s", want, r.body)
		}
	}
	if !strings.HasPrefix(r.h.Get("Content-Type"), "text/plain") {
		t.Errorf("/metrics has the content type %q, want text/plain", r.h.Get("Content-Type"))
	}
}

func TestNewRefusesABadConfig(t *testing.T) {
	m := startOne(t, nil)
	for want, c := range map[string]Config{
		"needs a Node": {Store: m.store}, "and a Store": {Node: m.node},
		"forward or redirect": {Node: m.node, Store: m.store, NotLeader: "maybe"},
		"negative":            {Node: m.node, Store: m.store, InFlightMax: -1},
	} {
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New returned %v, want an error that contains %q", err, want)
		}
	}
}

// The peers join after the server has registered its metrics.
func TestTheLeaderHasMetricsOfItsPeers(t *testing.T) {
	members, _ := startThree(t, nil)
	do(t, members[0], "PUT", "/k", "v").want(t, 200)
	eventually(t, "the leader's metrics contain both peers", func() bool {
		body := do(t, members[0], "GET", "/metrics", "").want(t, 200).body
		return strings.Contains(body, `raft_peer_match_index{address="`+members[1].address+`",peer="0000000000000002"}`) &&
			strings.Contains(body, `raft_peer_active{address="`+members[2].address+`",peer="0000000000000003"} 1`)
	})
	if body := do(t, members[1], "GET", "/metrics", "").want(t, 200).body; strings.Contains(body, "raft_peer_match_index{") {
		t.Error("a follower has the metric raft_peer_match_index, want it only on the leader")
	}
}
