package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node/internal/authorized"
	"raftlab/node/internal/reload"
)

// remote is the running cluster to which a command sends its requests.
type remote struct {
	nodes            string // addresses or URLs, with commas between them
	ca, cert, key    string
	token, tokenFile string

	hosts      []string // each of the nodes as host:port
	secure     bool
	currentTLS func() *tls.Config // set if secure
	tokens     tokenSource
}

func (n *remote) flags(flags *flag.FlagSet) {
	flags.StringVar(&n.nodes, "nodes", "127.0.0.1:8000", "`host:port,...` or URLs of one or more nodes; repeatable")
	flags.StringVar(&n.ca, "tls-ca", "", "PEM `file` with the cluster's CA, for https URLs")
	flags.StringVar(&n.cert, "tls-cert", "", "PEM `file` with a client certificate, if a proxy in front of the node requires one")
	flags.StringVar(&n.key, "tls-key", "", "PEM `file` with the private key for --tls-cert")
	flags.StringVar(&n.tokenFile, "token-file", "", "`file` containing the cluster token")
	flags.StringVar(&n.token, "token", "", tokenUsage)
}

// readNodes fills hosts and secure from the flag with this name. An address without a scheme uses TLS if another address or a flag asks
// for it.
func (n *remote) readNodes(flagName string) error {
	var schemes []string
	for address := range strings.SplitSeq(n.nodes, ",") {
		address = strings.TrimSpace(address)
		scheme, host, isURL := strings.Cut(address, "://")
		if !isURL {
			scheme, host = "", address
		}

		u, err := url.Parse("//" + host)
		defaultPort, known := map[string]string{"": "", "http": ":80", "https": ":443"}[strings.ToLower(scheme)]
		if err != nil || !known || u.Host == "" || u.Host != strings.TrimSuffix(host, "/") {
			return fmt.Errorf("--%s %q must look like http://n1:8000, https://n1:8000 or n1:8000", flagName, address)
		}
		if u.Port() == "" {
			u.Host += defaultPort
		}

		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if u.Port() == "" {
			return fmt.Errorf("--%s %q must be host:port", flagName, address)
		}
		if err != nil || port == 0 {
			return fmt.Errorf("--%s %q: the port must be a number from 1 to 65535", flagName, u.Host)
		}
		n.hosts = append(n.hosts, u.Host)
		schemes = append(schemes, strings.ToLower(scheme))
	}

	n.secure = slices.Contains(schemes, "https") || n.ca+n.cert+n.key != ""
	if n.secure && slices.Contains(schemes, "http") {
		return fmt.Errorf("--%s has an http:// URL, but another URL or a --tls flag requires TLS; use https://", flagName)
	}
	return nil
}

// ask sends a request without a body to one node. If the status is 200, ask returns the reply. The caller must then close the body.
//
// Unlike nodes, ask uses the proxy in HTTP_PROXY or HTTPS_PROXY, because an operator's machine may reach the cluster only through it. If the
// request fails, the error names the proxy.
func (n *remote) ask(ctx context.Context, method, host, target string) (*http.Response, error) {
	scheme := "http://"
	if n.secure {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+host+target, nil)
	if err != nil {
		return nil, err
	}

	proxy, err := http.ProxyFromEnvironment(request)
	if err != nil {
		return nil, err
	}
	reply, err := n.send(request, proxy)
	if err != nil && proxy != nil {
		err = fmt.Errorf("%w; the request went through the proxy %s, set by HTTP_PROXY or HTTPS_PROXY: to connect directly, add the host to NO_PROXY", err, proxy.Redacted())
	}
	return reply, err
}

// askJSON is ask for a reply in JSON.
func (n *remote) askJSON(ctx context.Context, method, host, target string, result any) error {
	reply, err := n.ask(ctx, method, host, target)
	if err != nil {
		return err
	}
	defer reply.Body.Close()

	err = json.NewDecoder(io.LimitReader(reply.Body, 1<<20)).Decode(result)
	if err != nil {
		return fmt.Errorf("%s: the response is not from raftd: %w", host, err)
	}
	return nil
}

func (n *remote) send(request *http.Request, proxy *url.URL) (*http.Response, error) {
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext, DisableKeepAlives: true}
	if n.secure {
		transport.TLSClientConfig = n.currentTLS()
	}
	client := &http.Client{Transport: transport, CheckRedirect: followToLeader}

	reply, err := authorized.Send(client.Do, request, n.tokens.tokens)
	if err != nil {
		return nil, unanswered(err)
	}
	if reply.StatusCode == http.StatusOK {
		return reply, nil
	}

	defer reply.Body.Close()
	refused := refusal(reply, "use https://, and pass the cluster's CA with --tls-ca")
	if reply.StatusCode == http.StatusNotFound {
		refused.reason = errNotRaftd.reason
	}
	refused.status = reply.StatusCode
	return nil, fmt.Errorf("%s: %w", request.URL.Host, refused)
}

func (n *remote) tls() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	return config, cmp.Or(n.loadCA(config), n.loadCertificate(config))
}

// loadCA changes the configuration only if the file is valid.
func (n *remote) loadCA(config *tls.Config) error {
	if n.ca == "" {
		return nil
	}
	pem, err := os.ReadFile(n.ca)
	if err != nil {
		return fmt.Errorf("--tls-ca: %w", err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("--tls-ca %s contains no PEM certificate", n.ca)
	}
	config.RootCAs = roots
	return nil
}

// loadCertificate changes the configuration only if both files are valid.
func (n *remote) loadCertificate(config *tls.Config) error {
	if (n.cert == "") != (n.key == "") {
		return errors.New("set both --tls-cert and --tls-key, or neither")
	}
	if n.cert == "" {
		return nil
	}

	certificate, err := tls.LoadX509KeyPair(n.cert, n.key)
	if err != nil {
		return fmt.Errorf("--tls-cert %s: %w", n.cert, err)
	}
	config.Certificates = []tls.Certificate{certificate}
	return nil
}

// reloadingTLS returns a function that reads the files again, so that a running command outlasts a new CA or certificate. While a file is
// invalid, its last valid content stays in use, and does not hold up the other files.
func (n *remote) reloadingTLS() (func() *tls.Config, error) {
	first, err := n.tls()
	if err != nil {
		return nil, err
	}

	var valid atomic.Pointer[tls.Config]
	valid.Store(first)
	return func() *tls.Config {
		next := valid.Load().Clone()
		if !reload.IsPipe(n.ca) {
			_ = n.loadCA(next)
		}
		if !reload.IsPipe(n.cert) && !reload.IsPipe(n.key) {
			_ = n.loadCertificate(next)
		}
		valid.Store(next)
		return next
	}, nil
}

// unanswered describes the error of a request by its node and its cause, without the route and the system call.
func unanswered(err error) error {
	failed, isRequest := errors.AsType[*url.Error](err)
	if !isRequest {
		return err
	}
	target, unparsed := url.Parse(failed.URL) // after a redirect, that of the leader
	if unparsed != nil {
		return err
	}

	dial, isNetwork := errors.AsType[*net.OpError](err)
	if isNetwork && dial.Op == "dial" {
		cause := dial.Err
		if call, ok := errors.AsType[*os.SyscallError](cause); ok {
			cause = call.Err
		}
		return fmt.Errorf("%s: cannot connect (%w); check the address, and that raftd is running there", target.Host, cause)
	}
	if failed.Timeout() {
		return fmt.Errorf("%s: timed out (%w)", target.Host, failed.Err)
	}
	return fmt.Errorf("%s: %w%s", target.Host, failed.Err, adviceFor(err))
}

// adviceFor returns what to append to the error of a connection.
func adviceFor(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; pass the cluster's CA with --tls-ca"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return "; the node does not speak TLS, so use http://"
	}
	return ""
}
