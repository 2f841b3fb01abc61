package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"

	"raftlab/node/internal/founding"
	"raftlab/node/transport"
)

// guard decides whether a caller may use a route.
//
//   - With a token, every route except openPaths requires a token with the rights for it. Other nodes send one with all rights.
//   - With a CA, streams between nodes require a certificate that the CA signed, but no token.
//   - Without a token, every caller may use every route, but only at a loopback address, unless the node is open. checkHost then refuses
//     web pages of other sites.
type guard struct {
	node        Node
	tokens      *Tokens
	open        bool            // see Config.Open
	certificate bool            // streams between nodes require a certificate
	names       map[string]bool // the host names of this node that checkHost accepts, in lower case
	log         *slog.Logger
}

// newGuard returns a guard. The parameter `hosts` is the path of /etc/hosts. The guard accepts the names that this file gives to loopback
// addresses, such as 127.0.1.1 on Debian. newGuard sends no DNS query, because a DNS server could return the name of a web site.
func newGuard(c Config, hosts string) *guard {
	machine, _ := os.Hostname() // ignore the error: URLs can contain localhost instead
	names := map[string]bool{"localhost": true, strings.ToLower(machine): true, strings.ToLower(hostOf(c.Node.Status().Address)): true}
	for _, name := range c.Hosts {
		names[plainName(name)] = true
	}

	text, _ := os.ReadFile(hosts) // ignore the error: not every system has this file
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if address, err := netip.ParseAddr(fields[0]); err == nil && address.IsLoopback() {
			for _, name := range fields[1:] {
				names[strings.ToLower(name)] = true
			}
		}
	}
	return &guard{node: c.Node, tokens: c.Tokens, open: c.Open, certificate: c.TLS != nil && c.TLS.Mutual(), names: names, log: c.Logger}
}

// openPaths need no token, because their replies tell only whether the node is running and ready, or are the same at every node.
var openPaths = map[string]bool{"/livez": true, "/healthz": true, "/readyz": true, "/readyz/leader": true, "/robots.txt": true, "/favicon.ico": true, descriptionPath: true}

func isNodeStream(path string) bool { return path == transport.Path || path == transport.SnapshotPath }

// authorize returns the rights of the caller, or refuses a caller that it does not know. The routes check the rights.
func (g *guard) authorize(r *http.Request) (*rights, *failure) {
	path := r.URL.Path
	stream := isNodeStream(path)
	if g.certificate && stream {
		if !hasNodeCertificate(r) {
			g.log.Warn("refused a stream: the caller sent no certificate signed by the cluster's CA", "host", hostOf(r.RemoteAddr), "path", path)
			return noRights, refuse(http.StatusForbidden, "certificate_required", "this route is for nodes only, and requires a certificate signed by the cluster's CA")
		}
		return unguarded, g.checkPeer(r)
	}
	if openPaths[path] {
		return noRights, nil
	}
	if isEmbeddedByOtherSite(r) {
		return noRights, refuse(http.StatusForbidden, "cross_origin", "cross-origin requests are not allowed")
	}
	if !g.tokens.required() {
		return unguarded, cmp.Or(g.checkAddress(r), g.checkPeer(r), g.checkHost(r))
	}
	if known := g.tokens.find(sumOfRequest(r)); known != nil {
		return known, nil
	}
	if stream {
		g.log.Warn("refused a stream: the caller's token is missing or wrong", "host", hostOf(r.RemoteAddr), "path", path)
	}
	advice := cmp.Or(g.tokens.problem(), "send it as Authorization: Bearer TOKEN, or enter it as the password in a browser")
	return noRights, refuse(http.StatusUnauthorized, "unauthorized", "the token is missing or wrong; %s", advice)
}

// arrivesOnLoopback reports whether only this machine can have sent a request. So it is with a listener that does not use TCP.
func arrivesOnLoopback(r *http.Request) bool {
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return !isTCP || local.IP.IsLoopback()
}

// checkAddress keeps other machines from a server without a token. raftd does not even start in this case, but a program may embed the server.
func (g *guard) checkAddress(r *http.Request) *failure {
	if g.open || arrivesOnLoopback(r) {
		return nil
	}
	return refuse(http.StatusForbidden, "forbidden", "this server has no token, so it only serves loopback; set Config.Tokens or Config.Open")
}

// checkPeer keeps a node that has lost its token from the data of its cluster, whatever its directory remembers. A node with a token sends
// it with each stream, also beside a certificate.
func (g *guard) checkPeer(r *http.Request) *failure {
	peerHasToken := isNodeStream(r.URL.Path) && tokenOf(r) != ""
	if !peerHasToken || g.open || g.tokens.required() {
		return nil
	}

	// A lone founder has no peers, so the transport refuses the stream. It must see it, to learn that another cluster claims the address.
	status := g.node.Status()
	if founding.IsLone(status.Configuration, status.ConfigurationIndex) {
		return nil
	}

	const reason = "the other nodes have a token, but this node has none; start it with --token-file, or with --open while enabling or disabling tokens"
	g.log.Error("refused a stream: "+reason, "host", hostOf(r.RemoteAddr))
	return refuse(http.StatusForbidden, "forbidden", reason)
}

// isEmbeddedByOtherSite reports whether a page of another origin loads the reply as a script, a style sheet or an image. It could run or
// show a value in this way, even with the token that the browser remembers. A page cannot set these headers (Fetch Metadata, §2.2 and §2.3).
func isEmbeddedByOtherSite(r *http.Request) bool {
	mode := r.Header["Sec-Fetch-Mode"]
	if len(mode) == 0 || mode[0] != "no-cors" {
		return false
	}
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "cross-site" || site == "same-site"
}

// checkHost refuses a request whose URL has an unknown host name. A web site can let its host name resolve to this node (DNS rebinding). A
// browser then lets the pages of this site write, and read all replies. Its reads look like those of a program. With TLS, checkHost accepts
// every name, because the browser compares the name with the certificate. Nodes and the Go client may use any name too, because a page
// cannot send transport.HeaderProgram.
//
// A name without a dot is no public site. Programs use such names for containers, so they may do so beyond loopback. A browser shows itself
// with Origin when it writes (Fetch standard, "append a request Origin header").
func (g *guard) checkHost(r *http.Request) *failure {
	hasConnection := r.Context().Value(http.LocalAddrContextKey) != nil // false if the program itself calls ServeHTTP
	if !hasConnection || r.TLS != nil || r.Host == "" || r.Header.Get(transport.HeaderProgram) != "" {
		return nil
	}

	host := strings.Trim(hostOf(r.Host), "[]")
	_, notIP := netip.ParseAddr(host)
	name := plainName(host)
	if notIP == nil || g.names[name] || inPrivateDomain(name) {
		return nil
	}

	namesContainer := !strings.Contains(host, ".") && !arrivesOnLoopback(r) && len(r.Header["Origin"]) == 0
	if namesContainer {
		return nil
	}

	g.log.Warn("refused a request for an unknown host name; if clients use this name, add it to --allow-host", "host", fmt.Sprintf("%.253s", host), "caller", hostOf(r.RemoteAddr))
	return refuse(http.StatusForbidden, "unknown_host", "unknown host name %.100q, so this might be a cross-site request; "+
		"use localhost or an IP address in the URL, add the name to --allow-host, or start the nodes with --token-file", host)
}

// plainName returns a host name in lower case, and without the final dot of an absolute name.
func plainName(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }

// inPrivateDomain reports whether no public site can have the name, because its top-level domain cannot be registered: localhost (RFC 6761
// §6.3), internal (reserved by ICANN in 2024), or one with an underscore (RFC 1123 §2.1). Docker has names in each of them, such as
// host.docker.internal, and n1.raftlab_default in the network of a Compose project.
func inPrivateDomain(name string) bool {
	_, top, hasDot := strings.CutLast(name, ".")
	return hasDot && (top == "localhost" || top == "internal" || strings.Contains(top, "_"))
}

// hasNodeCertificate reports whether the caller has sent a certificate that the cluster's CA signed.
func hasNodeCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// hostOf returns an address without the port. Log lines name callers without the port, because the port differs between connections.
// Package loglimit would otherwise not recognise repeated warnings about a caller.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// connectionLog logs the lines that net/http writes about connections, such as
// "http: TLS handshake error from 127.0.0.1:4711: remote error: tls: bad certificate".
type connectionLog struct{ *slog.Logger }

func (l connectionLog) Write(line []byte) (int, error) {
	message := strings.TrimSpace(string(line))
	before, rest, _ := strings.Cut(message, " from ")
	if remote, reason, ok := strings.Cut(rest, ": "); ok && strings.HasSuffix(before, "TLS handshake error") {
		l.Warn("TLS handshake error", "host", hostOf(remote), "reason", reason)
	} else {
		l.Warn(message)
	}
	return len(line), nil
}
