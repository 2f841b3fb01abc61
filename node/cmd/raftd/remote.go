package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node/internal/authorized"
)

// remote is the running node to which a command such as raftd backup sends requests.
type remote struct {
	flag, url        string // name of the flag that sets the URL, and the URL
	ca, cert, key    string
	token, tokenFile string
}

func (n *remote) flags(flags *flag.FlagSet, name, url string) {
	n.flag = name
	flags.StringVar(&n.url, name, url, "`URL` of the node")
	flags.StringVar(&n.ca, "tls-ca", "", "PEM `file` with the CA of the cluster, if the URL is https")
	flags.StringVar(&n.cert, "tls-cert", "", "PEM `file` with a client certificate, in case a proxy in front of the node requires one")
	flags.StringVar(&n.key, "tls-key", "", "PEM `file` with the key of --tls-cert")
	flags.StringVar(&n.tokenFile, "token-file", "", "`file` with the token of the cluster")
	flags.StringVar(&n.token, "token", "", tokenUsage)
}

// get sends a GET request. If the status is 200, get returns the reply. The caller must then close the body.
//
// Unlike nodes, get uses the proxy in HTTP_PROXY or HTTPS_PROXY, because an operator's machine may reach the cluster only through it. If the
// request fails, the error names the proxy.
func (n *remote) get(ctx context.Context, path string) (*http.Response, error) {
	var proxy *url.URL
	reply, err := n.send(ctx, path, func(r *http.Request) (_ *url.URL, err error) {
		proxy, err = http.ProxyFromEnvironment(r)
		return proxy, err
	})
	if err != nil && proxy != nil {
		err = fmt.Errorf("%w; the request went through the proxy %s, which HTTP_PROXY or HTTPS_PROXY names: to connect directly, add the host to NO_PROXY", err, proxy.Redacted())
	}
	return reply, err
}

func (n *remote) send(ctx context.Context, path string, proxy func(*http.Request) (*url.URL, error)) (*http.Response, error) {
	if !strings.Contains(n.url, "://") {
		n.url = "http://" + n.url
	}
	u, err := url.Parse(n.url)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" && u.Path != "/" {
		return nil, usageError{fmt.Errorf("--%s %q must be like http://n1:8000 or https://n1:8000", n.flag, n.url)}
	}
	u.Path = path
	source, err := mainTokens(n.token, n.tokenFile)
	if err != nil {
		return nil, usageError{err}
	}
	config, err := n.tls()
	if err != nil {
		return nil, usageError{err}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{
		Proxy: proxy, DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
		TLSClientConfig: config, DisableKeepAlives: true,
	}}
	reply, err := authorized.Send(client.Do, request, source.tokens)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, adviceFor(err))
	}
	if reply.StatusCode == http.StatusOK {
		return reply, nil
	}
	defer reply.Body.Close()
	refused := refusal(reply, "use https://, and name the CA of the cluster with --tls-ca")
	if reply.StatusCode == http.StatusNotFound {
		refused.reason = "the program at this address is not raftd, or is an older release without this function; upgrade it, or ask another node"
	}
	return nil, fmt.Errorf("%s: %w", u, refused)
}

func (n *remote) tls() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if n.ca != "" {
		pem, err := os.ReadFile(n.ca)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--tls-ca %s contains no PEM certificate", n.ca)
		}
	}
	if (n.cert == "") != (n.key == "") {
		return nil, errors.New("set both --tls-cert and --tls-key, or neither")
	}
	if n.cert != "" {
		certificate, err := tls.LoadX509KeyPair(n.cert, n.key)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert %s: %w", n.cert, err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// reloadingTLS returns a function that reads the files again, so that a running command outlasts a new CA or certificate. While a file is
// invalid, the last valid content stays in use.
func (n *remote) reloadingTLS() (func() *tls.Config, error) {
	first, err := n.tls()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc([]string{n.ca, n.cert, n.key}, isPipe) {
		return func() *tls.Config { return first }, nil
	}

	var valid atomic.Pointer[tls.Config]
	valid.Store(first)
	return func() *tls.Config {
		next, err := n.tls()
		if err == nil {
			valid.Store(next)
		}
		return valid.Load()
	}, nil
}

// isPipe reports whether a file has its content only once, as from <(command). A second read would block, or take the input of another reader.
func isPipe(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular()
}

// adviceFor returns what to append to the error of a connection.
func adviceFor(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; name the CA of the cluster with --tls-ca"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return "; the node does not speak TLS, so use http://"
	}
	return ""
}
