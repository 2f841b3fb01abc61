package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// Failpoint activates a failpoint of gofail (go.etcd.io/gofail) in a node. The parameter `terms` says what the failpoint does,
// for example sleep(100). ParseFault refuses `terms` that contain panic, because a panic would end the node.
const Failpoint Kind = "failpoint"

func init() {
	Register(Type{
		Kind: Failpoint, Does: "activates a gofail failpoint, for example to delay the node",
		Impact: Impact{SlowNodes: always}, Uses: usesSystem[harness.Failpointer]("gofail failpoints"),
		Params: []Param{{Name: "name", Unit: Text, Means: "name of the failpoint, as listed by gofail's HTTP server"},
			{Name: "terms", Unit: Text, Default: "sleep(100)", Means: "what the failpoint does, in gofail syntax"}},
		Check: func(f Fault) error {
			if f.Word("name") == "" {
				return errors.New("name the failpoint: name=NAME")
			}
			if strings.Contains(f.Word("terms"), "panic") {
				return errors.New("terms must not contain panic, which crashes the node; use the kill fault instead")
			}
			return nil
		},
		New: func() Action { return &failpoint{before: map[string]int{}, during: map[string]int{}} },
	})
}

// failpoint counts how often each node has executed the failpoint.
type failpoint struct{ before, during map[string]int }

func (p *failpoint) Apply(ctx context.Context, i *Injection) error {
	return eachEndpoint(ctx, i, "activate the failpoint of", func(node, endpoint string) error {
		// The count comes first, because the node may reach the failpoint at once. gofail has none for an inactive failpoint.
		p.before[node], _ = executed(ctx, i, endpoint)
		_, err := gofail(ctx, i, http.MethodPut, endpoint, "", i.Fault.Word("terms"))
		return err
	})
}

func (p *failpoint) Observe(ctx context.Context, i *Injection) error {
	return eachEndpoint(ctx, i, "read the failpoint of", func(node, endpoint string) (err error) {
		p.during[node], err = executed(ctx, i, endpoint)
		return err
	})
}

// Heal skips a node if its process ended during the fault, because the failpoint was active only in that process.
func (*failpoint) Heal(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "deactivate the failpoint of", func(node string) error {
		if now, err := i.Cluster.Probe(ctx, node); err == nil && !now.Same(i.Seen.Before[node]) {
			return nil
		}
		endpoint, err := i.Cluster.Endpoint(ctx, node)
		if err == nil {
			_, err = gofail(ctx, i, http.MethodDelete, endpoint, "", "")
		}
		return err
	})
}

func (p *failpoint) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		f.MetAt(node, p.during[node] > p.before[node], "%s did not reach the failpoint", node)
		f.Say("%s reached the failpoint %s", node, humanize.Count(p.during[node]-p.before[node], "time"))
	}
}

func executed(ctx context.Context, i *Injection, endpoint string) (int, error) {
	count, err := gofail(ctx, i, http.MethodGet, endpoint, "/count", "")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(count)
}

// direct ignores HTTP_PROXY, because a proxy may not reach the addresses of containers. In virtual time, only the system can connect.
func direct(s harness.System) *http.Client {
	transport := &http.Transport{}
	dialer, ok := harness.Capability[interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	}](s)
	if ok {
		transport.DialContext = dialer.DialContext
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // a redirect may lead out of the cluster
	return &http.Client{Transport: transport, CheckRedirect: stay}
}

// gofail sends a request to the HTTP server that gofail starts in a node if $GOFAIL_HTTP is set.
func gofail(ctx context.Context, i *Injection, method, endpoint, path, body string) (string, error) {
	system, _ := harness.Capability[harness.Failpointer](i.System)
	url := "http://" + system.FailpointAddress(endpoint) + "/" + i.Fault.Word("name") + path
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Close = true
	response, err := direct(i.System).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("gofail: %s: %s", response.Status, text)
	}
	return strings.TrimSpace(string(text)), err
}
