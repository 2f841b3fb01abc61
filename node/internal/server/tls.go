package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/reload"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// TLS holds the certificates of a node, for incoming and outgoing connections. With a CA, nodes use mutual TLS: each sends its
// certificate and accepts only certificates that this CA signed. Clients need no certificate. The CA must sign only the
// certificates of nodes, because every program with a certificate of this CA can act as a node.
type TLS struct {
	certificate, key, ca pemFile // the CA is optional
	plain                bool    // AllowPlain was called
	current              atomic.Pointer[credentials]
	stale                atomic.Bool // the last Reload could not load a file

	mu             sync.Mutex // guards the next two fields, and orders the changes of current
	address        string     // the certificate must be valid for this address; see Covers
	caInvalidSince time.Time  // zero while the CA file is valid

	linksMu sync.Mutex // guards links, and the certificates in them
	links   map[*link]bool
}

// credentials are the parsed contents of the certificate, key and CA files. They are immutable: Reload creates new credentials.
type credentials struct {
	certificate tls.Certificate
	members     *x509.CertPool // CA of the cluster; nil: this node checks other nodes with the system's CAs, and sends them no certificate
	caDropped   bool           // members is empty, because the CA file has been invalid for reload.Grace
	expires     time.Time
}

// pemFile is a file that TLS reads again and again, or a pipe, which has its content only once.
type pemFile struct {
	name  string
	piped []byte
}

func (f *pemFile) read() ([]byte, error) {
	if f.piped != nil {
		return f.piped, nil
	}

	content, err := os.ReadFile(f.name)
	if err == nil && reload.IsPipe(f.name) {
		f.piped = content
	}
	return content, err
}

// LoadTLS reads PEM files. caFile may be empty. LoadTLS returns an error for a certificate that other nodes would refuse.
func LoadTLS(certificateFile, keyFile, caFile string) (*TLS, error) {
	t := &TLS{certificate: pemFile{name: certificateFile}, key: pemFile{name: keyFile}, ca: pemFile{name: caFile}, links: map[*link]bool{}}
	members, err := t.loadCA()
	if err != nil {
		return nil, err
	}
	first, err := t.loadCertificate(credentials{members: members})
	if err != nil {
		return nil, err
	}

	t.current.Store(&first)
	return t, nil
}

// Reload reads the files again, and reports whether the node now has another certificate or other CAs. It closes the open connections to
// nodes that the new CAs do not accept.
//
// The CA file and the certificate take effect independently, so that no other file can delay the removal of a CA. A certificate that cannot be
// loaded leaves the old one in use. A CA file that cannot be loaded leaves the old CAs in use for reload.Grace, and then none.
func (t *TLS) Reload() (changed bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.current.Load()
	next := *old

	members, errCA := t.loadCA()
	switch {
	case errCA == nil:
		t.caInvalidSince = time.Time{}
		next.members = members
		next.caDropped = false
	case t.caInvalidSince.IsZero():
		t.caInvalidSince = time.Now()
	case time.Since(t.caInvalidSince) >= reload.Grace:
		next.members = x509.NewCertPool()
		next.caDropped = true
	}

	renewed, errCertificate := t.loadCertificate(next)
	if errCertificate == nil {
		next = renewed
	} else if next.members != nil {
		_ = next.checkChains() // a renewed CA can extend the life of the old certificate
	}

	t.current.Store(&next)
	changed = !next.members.Equal(old.members) || !slices.EqualFunc(next.certificate.Certificate, old.certificate.Certificate, bytes.Equal)
	if changed {
		t.closeRefused()
	}

	err = cmp.Or(errCA, errCertificate)
	t.stale.Store(err != nil)
	return changed, err
}

// loadCA returns nil if the node has no CA file.
func (t *TLS) loadCA() (*x509.CertPool, error) {
	if t.ca.name == "" {
		return nil, nil
	}
	content, err := t.ca.read()
	if err != nil {
		return nil, fmt.Errorf("server: load CA: %w", err)
	}

	members := x509.NewCertPool()
	if !members.AppendCertsFromPEM(content) {
		return nil, fmt.Errorf("server: load CA: %s contains no PEM certificate", t.ca.name)
	}
	return members, nil
}

// loadCertificate returns c with the certificate and the key that are in the files now, if other nodes would accept them.
func (t *TLS) loadCertificate(c credentials) (credentials, error) {
	certificate, errCertificate := t.certificate.read()
	key, errKey := t.key.read()
	err := cmp.Or(errCertificate, errKey)
	if err == nil {
		c.certificate, err = tls.X509KeyPair(certificate, key)
	}
	if err != nil {
		return c, fmt.Errorf("server: load certificate %s with key %s: %w", t.certificate.name, t.key.name, err)
	}

	c.expires = c.certificate.Leaf.NotAfter
	if c.members != nil {
		err = c.checkChains()
	}
	if err != nil {
		return c, fmt.Errorf("server: check certificate %s with CA %s: %w", t.certificate.name, t.ca.name, err)
	}

	if t.address != "" {
		err = c.covers(t.address)
	}
	return c, err
}

// problem explains why clients or other nodes cannot open connections to this node. It returns an empty string if they can, or if t is nil.
func (t *TLS) problem() string {
	if t == nil {
		return ""
	}

	c := t.current.Load()
	switch {
	case c.caDropped:
		return "this node cannot load the CA file " + t.ca.name + ", so it trusts no other node; see its log"
	case time.Now().After(c.expires):
		return "the certificate " + t.certificate.name + " or its CA expired at " + c.expires.UTC().Format(time.DateTime) + " UTC"
	}
	return ""
}

const (
	// If the certificate expires within expiryWarning, the node logs a warning every expiryRepeat.
	expiryWarning = 30 * 24 * time.Hour
	expiryRepeat  = 24 * time.Hour
)

// Watch reloads the files within five seconds after a change, and at once after a signal such as SIGHUP. Watch logs the
// result of each reload, and warns before the certificate expires. Watch returns when ctx ends.
func (t *TLS) Watch(ctx context.Context, signals <-chan os.Signal, logger *slog.Logger) {
	var warned time.Time
	for {
		if left := time.Until(t.Expires()); left < expiryWarning && time.Since(warned) >= expiryRepeat {
			warned = time.Now()
			logger.Warn("the certificate expires soon: replace its files (no restart needed)",
				"expires", t.Expires().UTC().Format(time.DateTime), "days", int(left.Hours()/24), "file", t.certificate.name)
		}
		if !reload.Await(ctx, signals) {
			return
		}

		audit.Ran(audit.TLSReload)
		changed, err := t.Reload()
		if err != nil {
			logger.Error("cannot load the new certificates; keeping the old certificate, but an invalid file's CAs only for "+reload.Grace.String(), "error", err)
		}
		if changed {
			warned = time.Time{}
			logger.Info("certificates replaced", "expires", t.Expires().UTC().Format(time.DateTime))
		}
	}
}

// Stale reports whether the last Reload could not load a file.
func (t *TLS) Stale() bool { return t.stale.Load() }

// Expires returns the time at which the certificate or the CA that signed it expires, whichever comes first.
func (t *TLS) Expires() time.Time { return t.current.Load().expires }

// Covers returns an error if the certificate is not valid for the given address, which other nodes use to connect to this node. After
// a call of Covers, each Reload also checks that a new certificate is valid for this address.
func (t *TLS) Covers(address string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.address = address
	return t.current.Load().covers(address)
}

func (c *credentials) covers(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("server: parse address %s: %w", address, err)
	}
	if err := c.certificate.Leaf.VerifyHostname(host); err != nil {
		return fmt.Errorf("server: other nodes dial %s and would refuse this certificate: %w; issue a certificate for that name, or change --advertise", address, err)
	}
	return nil
}

// checkChains returns an error if other nodes would refuse the certificate. checkChains sets expires to the time
// until which other nodes accept the certificate.
func (c *credentials) checkChains() error {
	certificates, err := x509.ParseCertificates(bytes.Join(c.certificate.Certificate, nil))
	if err != nil {
		return err
	}
	for _, use := range []struct {
		usage x509.ExtKeyUsage
		name  string
	}{{x509.ExtKeyUsageServerAuth, "serverAuth"}, {x509.ExtKeyUsageClientAuth, "clientAuth"}} {
		chains, err := c.verify(certificates, use.usage, time.Now())
		if err != nil {
			return fmt.Errorf("other nodes would refuse this certificate: it must be valid for servers and clients, but the check for %s failed: %w", use.name, err)
		}
		c.expires = expiry(chains)
	}
	return nil
}

// expiry returns the time at which the last of the chains expires. A chain expires as soon as one of its certificates expires.
func expiry(chains [][]*x509.Certificate) (last time.Time) {
	for _, chain := range chains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(last) {
			last = first.NotAfter
		}
	}
	return last
}

// verify returns the chains from the first certificate to the CA that are valid at the given time. verify uses the
// other certificates as intermediates.
func (c *credentials) verify(certificates []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, intermediate := range certificates[1:] {
		intermediates.AddCert(intermediate)
	}
	return certificates[0].Verify(x509.VerifyOptions{Roots: c.members, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at})
}

// Mutual reports whether connections between nodes need mutual TLS.
func (t *TLS) Mutual() bool { return t.ca.name != "" && !t.plain }

// Listener adds TLS to a listener. A client may connect without a certificate, because only some routes need one; see guard. The
// server allows only HTTP/1.1, because streams between nodes hijack their connections.
func (t *TLS) Listener(l net.Listener) net.Listener {
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config := t.current.Load().server()
		config.VerifyConnection = hello.Conn.(*link).verify
		return config, nil
	}}
	if t.plain {
		return newMixedListener(l, func(conn net.Conn) net.Conn { return tls.Server(t.newLink(conn), config) })
	}
	return tls.NewListener(linkListener{l, t}, config)
}

func (c *credentials) server() *tls.Config {
	config := &tls.Config{Certificates: []tls.Certificate{c.certificate}, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	if c.members != nil {
		config.ClientCAs, config.ClientAuth = c.members, tls.VerifyClientCertIfGiven
	}
	return config
}

// Client returns the current TLS configuration for connections to other nodes.
func (t *TLS) Client() *tls.Config {
	c := t.current.Load()
	config := &tls.Config{RootCAs: c.members, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	if c.members != nil {
		config.Certificates = []tls.Certificate{c.certificate}
	}
	return config
}

// Dial returns a function that connects with `dial` and then does a TLS handshake.
func (t *TLS) Dial(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		plain, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		below, c := t.newLink(plain), t.Client()
		c.VerifyConnection = below.verify
		if c.ServerName, _, err = net.SplitHostPort(address); err != nil {
			c.ServerName = address
		}
		conn := tls.Client(below, c)
		if err := conn.HandshakeContext(ctx); err != nil {
			below.Close()
			if t.plain && understandsNoTLS(err) {
				return dial(ctx, network, address)
			}
			if understandsNoTLS(err) {
				err = fmt.Errorf("%w; the other node does not use TLS: to enable TLS in a running cluster, start the nodes with --tls-optional first", err)
			}
			return nil, fmt.Errorf("server: TLS handshake with %s: %w", address, err)
		}
		return conn, nil
	}
}

// link is the connection below a TLS connection. TLS keeps a set of all open links, so that Reload can close the links to nodes that a
// new CA does not accept.
type link struct {
	net.Conn
	tls     *TLS
	peer    []*x509.Certificate // certificates of the other side; empty before the handshake, and for a client without a certificate
	expires time.Time           // when the certificates in `peer` expire
}

func (t *TLS) newLink(conn net.Conn) *link {
	t.linksMu.Lock()
	defer t.linksMu.Unlock()
	l := &link{Conn: conn, tls: t}
	t.links[l] = true
	return l
}

func (l *link) Close() error {
	l.tls.linksMu.Lock()
	delete(l.tls.links, l)
	l.tls.linksMu.Unlock()
	return l.Conn.Close()
}

// verify checks the certificate of the other side again at the end of the handshake, because Reload may have replaced the CA since
// the handshake began.
func (l *link) verify(s tls.ConnectionState) error {
	l.tls.linksMu.Lock()
	defer l.tls.linksMu.Unlock()
	l.peer, l.expires = s.PeerCertificates, expiry(s.VerifiedChains)
	return l.refused()
}

// refused returns an error if the current CA does not accept the certificate of the other side. The other side may renew its certificate
// while the connection is open, so refused accepts a certificate that has expired since the handshake. The caller must hold TLS.linksMu.
func (l *link) refused() error {
	c := l.tls.current.Load()
	if c.members == nil || len(l.peer) == 0 {
		return nil
	}
	at := time.Now()
	if l.expires.Before(at) {
		at = l.expires
	}
	_, err := c.verify(l.peer, x509.ExtKeyUsageAny, at) // the handshake has checked the usage
	return err
}

func (t *TLS) closeRefused() {
	t.linksMu.Lock()
	defer t.linksMu.Unlock()
	for l := range t.links {
		if l.refused() != nil {
			delete(t.links, l)
			_ = l.Conn.Close()
		}
	}
}

type linkListener struct {
	net.Listener
	tls *TLS
}

func (l linkListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.tls.newLink(conn), nil
}
