package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"raftlab/node/internal/authorized"
	"raftlab/raft"
)

// Address checks an address of the form host:port and returns its canonical form.
func Address(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return "", errors.New(strings.TrimPrefix(err.Error(), "address "+text+": "))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || strconv.FormatUint(n, 10) != port {
		return "", errors.New("the port is not a number from 1 to 65535")
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.IsUnspecified() || ip.IsMulticast() {
			return "", errors.New("a node cannot have an unspecified or multicast address")
		}
		if strings.ContainsFunc(ip.Zone(), notInName) {
			return "", fmt.Errorf("the zone %q is not the name or number of a network interface", ip.Zone())
		}
		return net.JoinHostPort(ip.String(), port), nil
	}
	if host == "" || len(host) > 253 {
		return "", errors.New("the host is missing or too long")
	}
	for _, c := range host {
		if notInName(c) {
			return "", fmt.Errorf("%q is not allowed in a host name", c)
		}
	}
	return net.JoinHostPort(strings.ToLower(host), port), nil
}

func notInName(c rune) bool {
	return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '-' || c == '_')
}

// peerAddress returns the canonical form of an address in a request, or a failure with status 400 if the address is invalid.
func peerAddress(text string) (string, *failure) {
	address, err := Address(text)
	if err != nil {
		return "", refuse(http.StatusBadRequest, "bad_address", "address %q: %v; it must be host:port, such as n2:8000 or [::1]:8001", text, err)
	}
	return address, nil
}

// memberAt finds a member by its canonical address, even if the configuration contains the address in a different form, such as
// [0:0::1]:8000 for [::1]:8000.
func memberAt(c raft.Configuration, address string) (raft.Member, bool) {
	for _, m := range c.Members {
		if sameAddress(m, address) {
			return m, true
		}
	}
	return raft.Member{}, false
}

func sameAddress(m raft.Member, address string) bool {
	written, err := Address(m.Address)
	return m.Address == address || err == nil && written == address
}

// nodeClient gets the identity of other nodes, and their state for the live page.
type nodeClient struct {
	transport *http.Transport
	tokens    *Tokens
}

func newNodeClient(dial dialFunc, tokens *Tokens) *nodeClient {
	return &nodeClient{tokens: tokens, transport: &http.Transport{
		DialContext:        dial,
		IdleConnTimeout:    idleTimeout / 2, // shorter than the server's idle timeout, so that this client closes an idle connection before the server does
		DisableCompression: true,
	}}
}

// get sends a GET request to a node. The URL scheme is http even with TLS, because the dial function does the handshake.
func (c *nodeClient) get(ctx context.Context, address, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	return authorized.Send(c.transport.RoundTrip, request, c.tokens.Own())
}
