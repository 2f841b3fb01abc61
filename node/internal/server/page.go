package server

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"net/http"
	"regexp"
	"strings"

	"raftlab/internal/live"
	"raftlab/node/internal/lineage"
	"raftlab/node/transport"
)

// pageHandler serves the web page GET / and the state that the page shows.
type pageHandler struct {
	*shared
	watcher   *live.Watcher
	peerStats func() transport.Stats // may be nil
}

const homeKeysMax = 100

type homeReply struct {
	statusReply
	FirstKeys []string `json:"first_keys"`
	// KeysCapped is true if the store has more keys than the page shows. GET /v1/kv lists all keys.
	KeysCapped bool `json:"keys_capped"`
	// Curl is the start of each example command. URL is the URL of this node in these commands.
	Curl, URL string `json:"-"`
}

// serveHome shows the state of this node as HTML, JSON or text, depending on the Accept header.
func (p *pageHandler) serveHome(x *exchange) *failure {
	entries, more, _ := p.store.List("", "", homeKeysMax)
	reply := homeReply{statusReply: p.describe(), FirstKeys: make([]string, len(entries)), KeysCapped: more, Curl: "curl -fsS", URL: schemeOf(x.r) + "://" + p.reachedAt(x.r)}
	if p.tokens.required() {
		reply.Curl += ` -H "Authorization: Bearer $TOKEN"` // a shell variable, because the page must not show the token
	}
	for i, e := range entries {
		reply.FirstKeys[i] = e.Key
	}
	p.markUnreachable(reply.Peers)

	x.Header().Set("Vary", "Accept")
	switch preferredType(x.r, typeHTML, typeJSON, typeText) {
	case typeHTML:
		return p.homePage(x, reply)
	case typeJSON:
		p.json(x, http.StatusOK, reply)
	default:
		p.text(x, http.StatusOK, homeText(reply))
	}
	return nil
}

// markUnreachable works on a follower too: each node keeps a stream to each member, which ends when the member stops answering.
func (p *pageHandler) markUnreachable(peers []peerReply) {
	if p.peerStats == nil {
		return
	}

	broken := map[string]bool{}
	for _, stream := range p.peerStats().Peers {
		broken[hexID(stream.ID)] = !stream.Connected
	}
	for i, peer := range peers {
		peers[i].Unreachable = broken[peer.ID]
	}
}

// plainHost matches Host headers that are safe in a shell command. In a Host header, net/http also accepts unsafe characters,
// such as $ and ;.
var plainHost = regexp.MustCompile(`^[A-Za-z0-9.:\[\]-]+$`)

// reachedAt returns the address that the client used. It can differ from the node's own address, for example if a container
// publishes its port under another number.
func (p *pageHandler) reachedAt(r *http.Request) string {
	if plainHost.MatchString(r.Host) {
		return r.Host
	}
	return p.servedBy[0]
}

func homeText(r homeReply) string {
	var b strings.Builder
	line := func(label string, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s "+format+"\n", append([]any{label}, args...)...)
	}
	leader := "none known"
	if r.Leader != nil {
		leader = *r.Leader
	}
	line("node", "%s at %s", r.ID, r.Address)
	line("role", "%s", r.roleWords())
	line("term", "%d", r.Term)
	line("leader", "%s", leader)
	if r.DiskError != "" {
		line("disk", "%s", r.DiskError)
	}
	line("commit", "%d", r.Commit)
	line("applied", "%d", r.Applied)
	line("last", "%d", r.Last)
	line("snapshot", "%d", r.Snapshot)
	line("quorum", "%d of %d voters", r.Quorum, len(r.Voters))
	for _, p := range r.Peers {
		line("peer", "%s", p.words())
	}
	line("keys", "%d", r.Keys)
	for _, key := range r.FirstKeys {
		line("", "%q", key) // quoted, because a key may contain control characters
	}
	if r.KeysCapped {
		line("", "... showing the first %d; %s %s/v1/kv lists all", homeKeysMax, r.Curl, r.URL)
	}
	fmt.Fprintf(&b, "\ntry\n  %[1]s -X PUT %[2]s/keyx -H 'Content-Type: application/json' -d '{\"key\":\"value\"}'\n"+
		"  %[1]s %[2]s/keyx\n  %[1]s -X DELETE %[2]s/keyx\n"+
		"  %[1]s %[2]s/__pyraft/status\n  %[1]s %[2]s/readyz?verbose\n", r.Curl, r.URL)
	return b.String()
}

func (r statusReply) roleWords() string {
	switch {
	case lineage.IsReplaced(r.Outdated):
		return r.Role + " (refused: its cluster was replaced)"
	case r.Outdated != "":
		return r.Role + " (refused: its data directory is an older copy)"
	case r.Removed:
		return r.Role + " (removed from its cluster)"
	case strings.Contains(r.DiskError, lostFilesText):
		return r.Role + " (not serving: its data directory has lost files; see /readyz)"
	case r.Learner:
		return r.Role + " (learner, no vote yet)"
	}
	return r.Role
}

func (p peerReply) words() string {
	words := p.ID + " at " + p.Address
	if p.Learner {
		words += ", learner"
	}
	if p.Leader {
		words += ", leader"
	}
	if p.Self {
		words += ", this node"
	}
	if p.State != "" {
		words += fmt.Sprintf(", %s, match %d, next %d", p.State, p.Match, p.Next)
	}
	if p.Active != nil && !*p.Active {
		words += ", silent"
	}
	if p.Unreachable {
		words += ", unreachable"
	}
	return words
}

//go:embed home.html
var homeHTML string

// The template shows the state of this node at the time of the request, without JavaScript. The template escapes the keys, so
// that a key cannot run a script.
var homeTemplate = template.Must(template.New("home").Funcs(template.FuncMap{"peer": peerReply.words}).Parse(homeHTML))

func (p *pageHandler) homePage(x *exchange, r homeReply) *failure {
	var static bytes.Buffer
	err := homeTemplate.Execute(&static, struct {
		homeReply
		RoleWords string
		Most      int
	}{r, r.roleWords(), homeKeysMax})
	if err != nil {
		panic(fmt.Sprintf("server: home page: %v", err))
	}
	page, err := live.Page(live.Options{
		Title: "raftd at " + r.Address, Events: livePath, Keys: keysPrefix, Curl: r.Curl, URL: r.URL, Static: template.HTML(static.String()),
	})
	if err != nil {
		panic(fmt.Sprintf("server: live page: %v", err))
	}
	x.Header().Set("Content-Security-Policy", live.Policy)
	x.Header().Set("Referrer-Policy", "no-referrer")
	p.sendBody(x, http.StatusOK, "text/html; charset=utf-8", page)
	return nil
}
