package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/harness/grpc"
	"raftlab/internal/history/refusal"
	"raftlab/linearizability"
)

type role int

const (
	unknown role = iota
	replica      // the server refuses writes, and says that it is a replica
	writer
)

// answer is what the client program has learned from a container.
type answer struct {
	role   role
	port   int // on which the container has shown its role
	client harness.Client
	why    string // the last error, if the role is unknown
	// shares and separate say whether a writer has the key that was written to the origin. Both are false if the read fails.
	shares, separate bool
	failsOver        string // why the client says that another node can take over
}

// The clients in harness/examples/clients refuse `status` with this advice if the server shows a Sentinel, Redis Cluster, Galera or
// Group Replication.
var failoverAdvice = regexp.MustCompile(`, so delete no-failover.*`)

// wrongRequest matches the replies of an API that no wait will change, and those in another protocol.
var wrongRequest = regexp.MustCompile(`^status (2..|40[0145]|415|501|OK|INVALID_ARGUMENT|UNAUTHENTICATED|UNIMPLEMENTED)\b|` +
	`malformed HTTP|` + regexp.QuoteMeta(grpc.ErrOtherProtocol.Error()))

// undeclaredSuccess matches a reply whose meaning init learns only after the survey.
var undeclaredSuccess = regexp.MustCompile(`^status (2..|OK)\b`)

const operationTimeout = 2 * time.Second

func do(ctx context.Context, client harness.Client, kind linearizability.Kind, key, value string) linearizability.Result {
	for {
		limited, cancel := context.WithTimeout(ctx, operationTimeout)
		r := client.Do(limited, linearizability.Operation{ID: time.Now().UnixMicro(), Kind: kind, Key: key, Value: value})
		cancel()
		if !r.Starting || ctx.Err() != nil {
			return r
		}
	}
}

// askAll writes a key to each container, and reads that of the origin from the others. It returns an error if the client program does
// not work.
func (s *Survey) askAll(ctx context.Context, p Project) error {
	errs := make([]error, len(s.containers))
	var all sync.WaitGroup
	for i, c := range s.containers {
		c.answer = answer{}
		if c.asked {
			all.Go(func() { errs[i] = s.ask(ctx, p, c) })
		}
	}
	all.Wait()

	if origin := s.origin(); origin != nil {
		origin.shares = true
		for _, c := range s.containers {
			if c.role == writer && c != origin {
				r := do(ctx, c.client, linearizability.Get, s.key+origin.name, "")
				c.shares = r.Outcome == linearizability.OK && r.Got != nil
				c.separate = r.Outcome == linearizability.OK && r.Got == nil
			}
		}
	}
	return cmp.Or(errs...)
}

// ask tries the selected port or, if the container does not listen on it, its other ports.
func (s *Survey) ask(ctx context.Context, p Project, c *container) error {
	ports := c.listens
	if c.hasPort() {
		ports = []int{c.selected}
	}
	for _, port := range ports {
		endpoint, err := p.EndpointOf(ctx, c.name, port)
		if err != nil {
			c.why = humanize.OneLine(err)
			continue
		}
		if c.clients[endpoint] == nil {
			client, err := s.Dial(c.name, endpoint)
			if err != nil {
				return err
			}
			c.clients[endpoint] = client
		}

		client := c.clients[endpoint]
		switch r := do(ctx, client, linearizability.Put, s.key+c.name, "1"); {
		case r.Outcome == linearizability.OK:
			c.answer = answer{role: writer, port: port, client: client}
		case r.Marks.Follower, refusal.ByFollower(r.Error):
			c.answer = answer{role: replica, port: port, client: client}
		case undeclaredSuccess.MatchString(r.Error) && r.Exchange != nil:
			c.answer = answer{role: writer, port: port, client: client}
		case strings.HasPrefix(r.Error, linearizability.NothingSent) && c.hasPort(), r.Error == "unknown function":
			return errors.New("the client program can't execute a put: " + r.Error)
		case c.hasPort() && wrongRequest.MatchString(r.Error):
			return errors.New("the store rejects the put: " + r.Error)
		default:
			c.why = fmt.Sprintf("%.200s", humanize.OneLine(errors.New(cmp.Or(r.Error, "the outcome was "+string(r.Outcome)))))
			continue
		}
		if s.NoFailover {
			if said := do(ctx, client, program.Status, s.key+"status", "").Error; failoverAdvice.MatchString(said) {
				c.failsOver = failoverAdvice.ReplaceAllString(said, "")
			}
		}
		break
	}
	return nil
}

// origin returns the container with whose data the others are compared: the first node that takes writes. Another service counts only if a
// node is a replica, because it may otherwise be a separate database that has started sooner.
func (s *Survey) origin() *container {
	i := slices.IndexFunc(s.containers, func(c *container) bool { return c.node && c.role == writer })
	if i < 0 && slices.ContainsFunc(s.containers, func(c *container) bool { return c.node && c.role == replica }) {
		i = slices.IndexFunc(s.containers, func(c *container) bool { return c.role == writer })
	}
	if i < 0 {
		return nil
	}
	return s.containers[i]
}
