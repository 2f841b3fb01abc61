package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// The run reports a wait after silenceFirst, and then again after each silenceMax.
const (
	silenceFirst = 5 * time.Second
	silenceMax   = 20 * time.Second
)

// waiting prints what the lab waits for, until the caller calls `end`. The function `why`, which may be nil, says what is missing now.
func (p *run) waiting(what string, why func() string) (end func()) {
	stop := make(chan struct{})
	began := time.Now()

	var printer sync.WaitGroup
	printer.Go(func() {
		for silence := silenceFirst; ; silence = silenceMax {
			select {
			case <-stop:
				return
			case <-time.After(silence):
			}

			line := fmt.Sprintf("still waiting after %v for %s", time.Since(began).Round(time.Second), what)
			if why != nil {
				line = strings.TrimSuffix(line+": "+why(), ": ")
			}
			p.say("%s", line)
		}
	})

	return func() {
		close(stop)
		printer.Wait()
	}
}

// waitingForClients is `waiting` for a success of each function in a phase.
func (p *run) waitingForClients(phase, limit string) (end func()) {
	return p.waiting(fmt.Sprintf("clients to be served, at most %s", limit), func() string {
		return strings.TrimSuffix(fmt.Sprintf("no successful %s; %s", humanize.List(p.unservedIn(phase)), p.lastErrors()), "; ")
	})
}

func (p *run) lastErrors() string { return byNode(p.load.LastErrors()) }

// lastStatuses returns the last status or error of each node.
func (p *run) lastStatuses() string {
	if p.monitor == nil {
		return ""
	}

	texts := map[string]string{}
	for node, s := range p.monitor.Observed().Last {
		texts[node] = s.Error
		if s.Status != nil {
			texts[node] = fmt.Sprintf("%s in term %d", s.Status.Role, s.Status.Term)
			if s.Status.Applied > 0 {
				texts[node] += fmt.Sprintf(", applied %d", s.Status.Applied)
			}
		}
	}
	return byNode(texts)
}

// byNode joins a text for each node into one line. Nodes with the same text share it.
func byNode(texts map[string]string) string {
	var distinct []string
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(texts)) {
		text := humanize.ShortenWords(texts[node], 200)
		if nodes[text] == nil {
			distinct = append(distinct, text)
		}
		nodes[text] = append(nodes[text], node)
	}

	var parts []string
	for _, text := range distinct {
		parts = append(parts, strings.Join(nodes[text], ", ")+": "+text)
	}
	return strings.Join(parts, "; ")
}

// startingSystem keeps the last error of Ready for each node, so that the run can print them while it waits.
type startingSystem struct {
	harness.System
	witness containers.Witness

	mu   sync.Mutex
	last map[string]string // by endpoint, because a backend calls Ready before the run knows the names of the nodes
	told func(context.Context) string

	firstRefusal, lastRefusal time.Time
}

// WaitsFor lets a backend that waits for more than Ready describe its wait, as compose does for images and health checks.
func (s *startingSystem) WaitsFor(describe func(context.Context) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told = describe
}

// Witness implements containers.Witnessed.
func (s *startingSystem) Witness() containers.Witness { return s.witness }

// Unwrap gives access to the optional interfaces of the system: see harness.Capability.
func (s *startingSystem) Unwrap() harness.System { return s.System }

func (s *startingSystem) Ready(ctx context.Context, endpoint string) error {
	asked := time.Now()
	err := s.System.Ready(ctx, endpoint)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]string{}
	}
	if err == nil {
		delete(s.last, endpoint)
	} else if !errors.Is(err, context.Canceled) {
		s.last[endpoint] = humanize.Error(err)
		s.firstRefusal = cmp.Or(s.firstRefusal, asked)
		s.lastRefusal = time.Now()
	}
	return err
}

// unreadyFor returns how long the lab has seen nodes that were not ready. This leaves out builds, pulls and health checks.
func (s *startingSystem) unreadyFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastRefusal.Sub(s.firstRefusal)
}

func (s *startingSystem) why() string {
	s.mu.Lock()
	told := s.told
	last := byNode(s.last)
	s.mu.Unlock()

	if told == nil {
		return last
	}
	ctx, cancel := context.WithTimeout(context.Background(), operationMax)
	defer cancel()
	return told(ctx) // may call Ready
}
