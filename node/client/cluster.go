package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// A node that has lost its directory can come back as a cluster of its own. It has no keys, and gives out locks that are taken. So a client
// with several addresses first asks all of them for their cluster. It then names this cluster in each request, and other nodes refuse.

const headerCluster = "Raft-Cluster"

// clustersDiffer is the code of the error for addresses that lead to several clusters.
const clustersDiffer = "clusters_differ"

// An address that hangs must not hold up a client for long, so the wait for the remaining addresses is limited.
const (
	waitAfterNode     = time.Second
	waitAfterMajority = 100 * time.Millisecond
)

// probeGap lies between the starts of two probes. In a simulation, Go would order requests of the same virtual time at random.
const probeGap = 137 * time.Microsecond

// probe is the question to one address.
type probe struct {
	address  int
	answered bool   // by any program
	node     bool   // by raftd
	ready    bool   // by raftd, with the status 200
	cluster  string // empty if the node belongs to no cluster, or a proxy has removed the header
	err      error
}

// survey has a probe for each address.
type survey []probe

// clusterName returns the cluster that the requests of the client name, or an empty string.
func (c *Client) clusterName() string {
	if name := c.cluster.Load(); name != nil {
		return *name
	}
	return ""
}

// findCluster asks the addresses for their cluster, unless the client knows it. After an error, the client must send no request.
func (c *Client) findCluster(ctx context.Context, patience time.Duration) error {
	known := func() bool { return len(c.nodes) == 1 || c.cluster.Load() != nil && !c.doubts.Load() }
	if known() {
		return nil
	}

	select {
	case c.surveying <- struct{}{}:
		defer func() { <-c.surveying }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if known() { // another call was first
		time.Sleep(time.Nanosecond) // in a simulation, Go would order the requests of calls that go on together at random
		return nil
	}
	c.doubts.Store(false)

	s := c.askAll(ctx, patience)
	own, names := c.clusterName(), s.names()
	switch {
	case ctx.Err() != nil && s.anyAnswer(): // the missing answers might disagree
		return ctx.Err()
	case own != "":
		c.followReplacement(s, own)
	case len(names) > 1:
		return s.disagreement(c.nodes)
	case len(names) == 1:
		c.cluster.Store(&names[0])
	case !s.anyAnswer():
		return s[0].err
	}
	c.avoidOthers(s)
	return nil
}

// askAll sends the probes, and waits for at most `patience`.
func (c *Client) askAll(ctx context.Context, patience time.Duration) survey {
	end := time.Now().Add(patience)
	s := make(survey, len(c.nodes))
	done := make(chan probe, len(s))
	var cancels []context.CancelFunc
	for i := range s {
		probing, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the probes also end one after the other
		cancels = append(cancels, cancel)
		go func() { done <- c.ask(probing, i, "/livez") }()
		time.Sleep(probeGap)
	}

	ended := make([]bool, len(s))
	for waits := true; waits && slices.Contains(ended, false); {
		select {
		case p := <-done:
			s[p.address], ended[p.address] = p, true
			if limit := time.Now().Add(s.waitAfter(p, patience)); limit.Before(end) {
				end = limit
			}
		case <-time.After(time.Until(end)):
			waits = false
		case <-ctx.Done():
			waits = false
		}
	}

	for i, cancel := range cancels {
		cancel()
		for !ended[i] {
			p := <-done
			if p.err != nil {
				p.err = fmt.Errorf("%s did not respond in time", c.nodes[p.address])
			}
			s[p.address], ended[p.address] = p, true
		}
	}
	return s
}

// ask probes a route that needs no token.
func (c *Client) ask(ctx context.Context, address int, path string) probe {
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, c.scheme+"://"+c.nodes[address]+path, nil)
	if err != nil {
		return probe{address: address, err: err}
	}
	request.Close = true // a node has few connections, and the client may never need this one again

	reply, err := c.http.Do(request)
	if err != nil {
		return probe{address: address, err: err}
	}
	_ = reply.Body.Close()

	a := answer{header: reply.Header}
	return probe{address: address, answered: true, node: a.fromNode(), ready: a.fromNode() && reply.StatusCode == http.StatusOK, cluster: a.cluster()}
}

// waitAfter returns how long the other addresses may still take when this probe has ended.
func (s survey) waitAfter(p probe, patience time.Duration) time.Duration {
	switch {
	case !p.node:
		return patience
	case s.isMajority(p.cluster):
		return waitAfterMajority
	}
	return waitAfterNode
}

func (s survey) anyAnswer() bool {
	return slices.ContainsFunc(s, func(p probe) bool { return p.answered })
}

func (s survey) isMajority(cluster string) bool {
	votes := 0
	for _, p := range s {
		if p.node && p.cluster == cluster {
			votes++
		}
	}
	return 2*votes > len(s)
}

// names returns the clusters that have answered.
func (s survey) names() (names []string) {
	for _, p := range s {
		if p.cluster != "" && !slices.Contains(names, p.cluster) {
			names = append(names, p.cluster)
		}
	}
	return names
}

func (s survey) disagreement(addresses []string) *Error {
	var found []string
	for _, p := range s {
		if p.cluster != "" {
			found = append(found, addresses[p.address]+" is in "+p.cluster)
		}
	}
	return &Error{Code: clustersDiffer, Message: "the addresses belong to different clusters: " + strings.Join(found, ", ") +
		"; list only one cluster, or replace the node that lost its data"}
}

// followReplacement changes to a cluster that has taken the place of the client's own: it was restored or recovered from it, or has most of
// the addresses.
func (c *Client) followReplacement(s survey, own string) {
	names := s.names()
	next := slices.IndexFunc(names, func(name string) bool { return familyOf(name) == familyOf(own) || s.isMajority(name) })
	if next < 0 || slices.Contains(names, own) {
		return
	}

	// An index of the old cluster could lie in the future of the new one, where Idempotency-Since would protect nothing.
	c.seenAt.Store(nil)
	c.seen.Store(1)
	c.cluster.Store(&names[next])
}

// familyOf returns the part of a name that raftd restore and raftd recover keep; see SuccessorID in package node/internal/lineage.
func familyOf(cluster string) string { return cluster[:len(cluster)/2] }

// avoidOthers makes calls and watches begin at nodes that have answered, and that are not in another cluster.
func (c *Client) avoidOthers(s survey) {
	own := c.clusterName()
	for _, p := range s {
		if p.node && (p.cluster == own || p.cluster == "") {
			c.silent[p.address].Store(nil)
		} else {
			c.silent[p.address].Store(new(time.Now()))
		}
	}
	c.next.Store(uint32(c.silentLast(int(c.next.Load()))[0]))
}

// noteCluster reads the cluster in the answer to a request.
func (c *Client) noteCluster(a *answer) {
	if len(c.nodes) == 1 || !a.fromNode() {
		return
	}

	own, named := c.clusterName(), a.cluster()
	switch {
	case own != "":
		a.fromOtherCluster = named != "" && named != own
		if a.fromOtherCluster {
			c.doubts.Store(true)
		}
	case a.status < http.StatusInternalServerError:
		// The probes have found no name, for example because a proxy removes it. Further probes would only cost time.
		c.cluster.Store(&named)
	}
}
