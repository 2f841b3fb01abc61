package httpkv

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"raftlab/harness"
)

// This file keeps each request inside the cluster, whatever address a redirect names. Another store of the user may listen there.

// follow returns the URL to which the reply to a request for `asked` redirects, or an error if that is no node.
func (s *System) follow(ctx context.Context, resp *http.Response, asked string) (string, error) {
	location, err := resp.Location()
	if err != nil {
		return "", err
	}
	if strings.HasPrefix(asked, "http://"+location.Host+"/") {
		return location.String(), nil
	}

	location.Host, err = s.locate(ctx, location)
	return location.String(), err
}

// locate returns the address at which clients reach the node in a URL. The URL may have the address at which other nodes reach it, or
// its name.
func (s *System) locate(ctx context.Context, location *url.URL) (string, error) {
	host := location.Hostname()
	port := location.Port()
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if port == "" {
		port = "80"
	}
	address := net.JoinHostPort(host, port)

	for _, value := range s.nodes.Range {
		node := value.(harness.Node)
		ownHost, ownPort, _ := net.SplitHostPort(node.Address)
		atOwnHost := net.JoinHostPort(ownHost, port)
		switch {
		case host != ownHost && host != node.Name:
		case port == ownPort:
			return s.endpointOf(ctx, node.Name, node.Address)
		case hasOwnHost(node) || port == strconv.Itoa(node.SecondPort):
			return atOwnHost, nil
		}
	}

	// In a compose project, the lab does not choose the addresses.
	if _, isNode := s.endpoints.Load(host); isNode {
		return s.endpointOf(ctx, host, "")
	}
	if _, isEndpoint := s.probed.Load(address); isEndpoint {
		return address, nil
	}
	for node := range s.endpoints.Range {
		if endpoint, _ := s.endpointOf(ctx, node.(string), ""); endpoint == address {
			return address, nil
		}
	}
	return "", fmt.Errorf("not following the redirect to %s, which is not a cluster node", location.Host)
}

// nodeAt returns the node to which a URL leads, or an empty string.
func (s *System) nodeAt(ctx context.Context, target string) string {
	for node := range s.endpoints.Range {
		if endpoint, err := s.endpointOf(ctx, node.(string), ""); err == nil && strings.HasPrefix(target, "http://"+endpoint+"/") {
			return node.(string)
		}
	}
	return ""
}

// endpointOf returns `otherwise` for a node that has no client yet.
func (s *System) endpointOf(ctx context.Context, node, otherwise string) (string, error) {
	find, hasClient := s.endpoints.Load(node)
	if !hasClient {
		return otherwise, nil
	}
	return find.(func(context.Context) (string, error))(ctx)
}

// hasOwnHost reports whether each port at the IP address of a node is the node's. Local processes share theirs with the machine.
func hasOwnHost(node harness.Node) bool {
	address, err := netip.ParseAddrPort(node.Address)
	return err == nil && !address.Addr().IsLoopback()
}
