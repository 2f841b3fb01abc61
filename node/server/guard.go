package server

import (
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"

	"raftlab/node/transport"
)

// guard decides whether a caller may use a route.
//
//   - With a token, every route except openPaths requires a token with the rights for it. Other nodes send one with all rights.
//   - With a CA, streams between nodes require a certificate that the CA signed, but no token.
//   - With neither, every caller may use every route, so the node should listen only on a loopback address. checkHost then refuses
//     web pages of other sites.
type guard struct {
	tokens      *Tokens
	certificate bool            // streams between nodes require a certificate
	names       map[string]bool // the host names of this node that checkHost accepts, in lower case
	log         *slog.Logger
}

// newGuard returns a guard. The parameter `hosts` is the path of /etc/hosts. The guard accepts the names that this file gives to loopback
// addresses, such as 127.0.1.1 on Debian. newGuard sends no DNS query, because a DNS server could return the name of a web site.
func newGuard(c Config, hosts string) *guard {
	machine, _ := os.Hostname() // ignore the error: URLs can contain localhost instead
	names := map[string]bool{"localhost": true, strings.ToLower(machine): true, strings.ToLower(hostOf(c.Node.Status().Address)): true}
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
	return &guard{tokens: c.Tokens, certificate: c.TLS != nil && c.TLS.Mutual(), names: names, log: c.Logger}
}

// openPaths need no token, because their replies tell only whether the node is running and ready.
var openPaths = map[string]bool{"/livez": true, "/healthz": true, "/readyz": true, "/readyz/leader": true, "/robots.txt": true, "/favicon.ico": true}

func isNodeStream(path string) bool { return path == transport.Path || path == transport.SnapshotPath }

// authorize returns the rights of the caller, or refuses a caller that it does not know. The routes check the rights.
func (g *guard) authorize(r *http.Request) (*rights, *failure) {
	path := r.URL.Path
	stream := isNodeStream(path)
	if g.certificate && stream {
		if !hasNodeCertificate(r) {
			g.log.Warn("refused a stream: the caller sent no certificate that the cluster's CA signed", "host", hostOf(r.RemoteAddr), "path", path)
			return noRights, refuse(http.StatusForbidden, "certificate_required", "only nodes may use this route, with a certificate of the cluster's CA")
		}
		return unguarded, nil
	}
	if openPaths[path] {
		return noRights, nil
	}
	if !g.tokens.required() {
		return unguarded, g.checkHost(r)
	}
	if known := g.tokens.find(sumOfRequest(r)); known != nil {
		return known, nil
	}
	if stream {
		g.log.Warn("refused a stream: the caller's token is missing or wrong", "host", hostOf(r.RemoteAddr), "path", path)
	}
	return noRights, refuse(http.StatusUnauthorized, "unauthorized", "the token is missing or wrong; send it as Authorization: Bearer TOKEN, or enter it as the password in a browser")
}

// checkHost refuses a request that may come from a web page if its URL has an unknown host name. A web site can let its host name resolve
// to this node (DNS rebinding). A browser then lets the pages of this site write, and read all replies. With TLS, checkHost accepts
// every name, because the browser compares the name with the certificate.
//
// A browser sends Origin with every method except GET and HEAD (Fetch standard, "append a request Origin header"). Its reads look like those
// of a program, so checkHost refuses them only at a loopback address, where programs have no need for other names.
//
// Nodes may use any name, because they send transport.HeaderProgram. Nodes of older releases do not send this header, so checkHost
// accepts every request to IdentityPath.
func (g *guard) checkHost(r *http.Request) *failure {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	mayBePage := local != nil && local.IP.IsLoopback() || len(r.Header["Origin"]) > 0
	if !mayBePage || r.TLS != nil || r.Host == "" || r.URL.Path == IdentityPath || r.Header.Get(transport.HeaderProgram) != "" {
		return nil
	}

	host := strings.Trim(hostOf(r.Host), "[]")
	if _, err := netip.ParseAddr(host); err == nil || g.names[strings.ToLower(host)] {
		return nil
	}
	return refuse(http.StatusForbidden, "unknown_host", "this node does not know the host name %q, so a web page of another site might have sent this request; "+
		"use localhost or an IP address in the URL, set the header Host in your proxy to one of them, or start the nodes with --token-file", host)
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
