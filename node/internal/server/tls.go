package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/reload"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// TLS holds the certificates of a node, for incoming and outgoing connections. With a CA, nodes use mutual TLS: each sends its
// certificate and accepts only certificates that this CA signed. Clients need no certificate. The CA must sign only the
// certificates of nodes, because every program with a certificate of this CA can act as a node.
type TLS struct {
	files   [3]string // names of the files with the certificate, the key and the CA; the CA is optional
	address string    // the certificate must be valid for this address; see Covers
	plain   bool      // AllowPlain was called
	current atomic.Pointer[credentials]
	stale   atomic.Bool // the last change of the files was refused

	mu   sync.Mutex // guards address and read
	read [3]string  // contents of the three files at the last Reload

	linksMu sync.Mutex // guards links, and the certificates in them
	links   map[*link]bool
}

// credentials are the parsed contents of the certificate, key and CA files. They are immutable: Reload creates new credentials.
type credentials struct {
	certificate tls.Certificate
	members     *x509.CertPool // CA of the cluster; nil: this node checks other nodes with the system's CAs, and sends them no certificate
	expires     time.Time
}

// LoadTLS reads PEM files. caFile may be empty. LoadTLS returns an error for a certificate that other nodes would refuse.
func LoadTLS(certificateFile, keyFile, caFile string) (*TLS, error) {
	t := &TLS{files: [3]string{certificateFile, keyFile, caFile}, links: map[*link]bool{}}
	if _, err := t.Reload(); err != nil {
		return nil, err
	}
	return t, nil
}

// Reload reads the files again. `changed` is true if the node now uses new certificates. If Reload fails, the old certificates
// stay in use. Reload parses the files only if they have changed, or if they were invalid at the last call. Reload closes the open
// connections to nodes that the new CA does not accept.
func (t *TLS) Reload() (changed bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var read [3]string
	var failed error
	for i, file := range t.files {
		if file == "" {
			continue
		}
		content, err := os.ReadFile(file)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("server: load certificates: %w", err))
			content = []byte(err.Error())
		}
		read[i] = string(content)
	}
	if read == t.read {
		return false, nil
	}
	t.read = read
	defer func() { t.stale.Store(err != nil) }()
	if failed != nil {
		return false, failed
	}
	c, err := t.parse(read)
	if err != nil {
		t.read = [3]string{} // try the same files again later: the certificate may not be valid yet
		return false, err
	}
	t.current.Store(c)
	t.closeRefused()
	return true, nil
}

func (t *TLS) parse(read [3]string) (*credentials, error) {
	certificate, err := tls.X509KeyPair([]byte(read[0]), []byte(read[1]))
	if err != nil {
		return nil, fmt.Errorf("server: load certificate %s with key %s: %w", t.files[0], t.files[1], err)
	}
	c := &credentials{certificate: certificate, expires: certificate.Leaf.NotAfter}
	if t.files[2] != "" {
		c.members = x509.NewCertPool()
		if !c.members.AppendCertsFromPEM([]byte(read[2])) {
			return nil, fmt.Errorf("server: load CA: %s contains no PEM certificate", t.files[2])
		}
		if err := c.checkChains(); err != nil {
			return nil, fmt.Errorf("server: check certificate %s with CA %s: %w", t.files[0], t.files[2], err)
		}
	}
	if t.address != "" {
		return c, c.covers(t.address)
	}
	return c, nil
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
			logger.Warn("the certificate expires soon: replace its files, no restart is needed",
				"expires", t.Expires().UTC().Format(time.DateTime), "days", int(left.Hours()/24), "file", t.files[0])
		}
		if !reload.Await(ctx, signals) {
			return
		}
		switch changed, err := t.Reload(); {
		case err != nil:
			logger.Error("cannot load the new certificates; the node still uses the old ones", "error", err)
		case changed:
			warned = time.Time{}
			logger.Info("certificates replaced", "expires", t.Expires().UTC().Format(time.DateTime))
		}
	}
}

// Stale reports whether the files are invalid, so that the node uses an older certificate and CA.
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
		return fmt.Errorf("server: other nodes dial %s and would refuse this certificate: %w; make a certificate with that name, or change --advertise", address, err)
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
func (t *TLS) Mutual() bool { return t.files[2] != "" && !t.plain }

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
				err = fmt.Errorf("%w; the other node does not use TLS: to switch TLS on in a running cluster, start the nodes with --tls-optional first", err)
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
