package mixed

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/internal/sleep"
)

// httpCaller is a patient user of the HTTP API at one node. It sends one request at a time.
type httpCaller struct {
	*programs
	address string
	client  http.Client
	dials   atomic.Int64
}

// newHTTPCaller returns a caller, which must be closed.
func (p *programs) newHTTPCaller(node string) *httpCaller {
	c := &httpCaller{programs: p, address: p.addresses[node]}
	c.client.Transport = &http.Transport{DisableCompression: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		c.dials.Add(1)
		return p.connect(ctx, address)
	}}
	c.client.CheckRedirect = func(next *http.Request, _ []*http.Request) error {
		c.authorize(next.Header)
		return nil
	}
	return c
}

func (c *httpCaller) close() { c.client.CloseIdleConnections() }

func (p *programs) authorize(header http.Header) {
	if p.Token != "" {
		header.Set("Authorization", "Bearer "+p.Token)
	}
}

// reply has its whole body.
type reply struct {
	*http.Response
	body []byte
}

const (
	attemptMax = 20*time.Second + 13*time.Millisecond
	retryPause = 293 * time.Millisecond
)

// send repeats a request until its reply is final. The headers are pairs of a name and a value.
func (c *httpCaller) send(ctx context.Context, method, target string, body []byte, headers ...string) (reply, error) {
	for {
		r, err := c.attempt(ctx, method, target, body, headers)
		if err == nil {
			problem := c.CheckReply(r.Response, r.body)
			switch {
			case problem != "":
				return r, violation(problem)
			case r.StatusCode < 500 && r.StatusCode != http.StatusTooManyRequests:
				return r, nil
			}
			err = r.asError()
		}

		if !sleep.For(ctx, retryPause) {
			return r, fmt.Errorf("%s %s: %w; last error: %w", method, target, ctx.Err(), err)
		}
	}
}

func (c *httpCaller) attempt(ctx context.Context, method, target string, body []byte, headers []string) (r reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptMax)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+c.address+target, bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	c.authorize(request.Header)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}

	if r.Response, err = c.client.Do(request); err != nil {
		return r, err
	}
	defer r.Body.Close()
	r.body, err = io.ReadAll(r.Body)
	return r, err
}

func (r reply) asError() error { return fmt.Errorf("%s: %.200s", r.Status, bytes.TrimSpace(r.body)) }

// metric returns the value of a metric without labels at one node.
func (p *programs) metric(ctx context.Context, address, name string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second+3*time.Millisecond)
	defer cancel()
	page, err := p.Metrics(ctx, address, name)
	if err != nil {
		return 0, err
	}

	_, rest, _ := strings.Cut(string(page), "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.Atoi(text)
	if err != nil {
		return 0, violation("/metrics has no whole number for " + name)
	}
	return value, nil
}
