// Command client executes operations of raftlab on OVSDB. It reads only at the server that leads the cluster, as the official libraries do by
// default. With CONFIRM=true, any server executes reads, and each transaction also writes.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"raftlab/gallery/client"
)

var confirm = os.Getenv("CONFIRM") != ""

type object = map[string]any

// statements returns the operations of a transaction: https://www.rfc-editor.org/rfc/rfc7047#section-5.2
func statements(op client.Operation) []any {
	key := []any{"key", "==", op.Key}
	remove := object{"op": "delete", "table": "kv", "where": []any{key}}
	all := []any{"lab"}
	switch op.Function {
	case "get":
		all = append(all, object{"op": "select", "table": "kv", "where": []any{key}, "columns": []string{"value"}})
	case "put":
		all = append(all, remove, object{"op": "insert", "table": "kv", "row": object{"key": op.Key, "value": op.Value}})
	case "delete":
		all = append(all, remove)
	case "cas":
		all = append(all, object{"op": "update", "table": "kv", "where": []any{key, []any{"value", "==", op.Expect}}, "row": object{"value": op.Value}})
	}
	if confirm {
		all = append(all, object{"op": "delete", "table": "reader", "where": []any{[]any{"client", "==", op.Client}}},
			object{"op": "insert", "table": "reader", "row": object{"client": op.Client}})
	}
	return all
}

type result struct {
	Error, Details string
	Count          int
	Rows           []struct {
		Value  string
		Leader bool
	}
}

// transact executes a transaction. Its first parameter is the name of the database.
func (c *connection) transact(ctx context.Context, params []any) ([]result, error) {
	var results []result
	if err := c.call(ctx, "transact", params, &results); err != nil {
		return nil, err
	}
	for _, r := range results { // an additional last result says why the server could not commit the transaction
		if r.Error != "" {
			return nil, fmt.Errorf("%s: %s", r.Error, r.Details)
		}
	}
	return results, nil
}

// Each server says in its database _Server whether it leads the cluster.
var whoLeads = []any{"_Server", object{"op": "select", "table": "Database", "where": []any{[]any{"name", "==", "lab"}}, "columns": []string{"leader"}}}

func (c *connection) leads(ctx context.Context) error {
	results, err := c.transact(ctx, whoLeads)
	if err == nil && (len(results[0].Rows) == 0 || !results[0].Rows[0].Leader) {
		err = errors.New("the server does not lead the cluster")
	}
	return err
}

type servers map[string]*client.Connector[*connection]

func (s servers) do(ctx context.Context, op client.Operation) client.Answer {
	if op.Function == "status" {
		return status(ctx, op.Endpoint)
	}
	if confirm || op.Function == "put" { // a transaction that certainly writes is linearizable at any server
		conn, err := s.connect(ctx, op.Endpoint)
		if err != nil {
			return client.Failed(err)
		}
		results, err := conn.transact(ctx, statements(op))
		return answer(op, results, err)
	}
	err := errors.New("no server is running")
	for _, endpoint := range op.Hosts() {
		var conn *connection
		if conn, err = s.leader(ctx, endpoint, op.Timeout/4); err == nil {
			results, err := conn.transact(ctx, statements(op))
			if err == nil && results[0].Count == 0 { // nothing was written, so the result is only up to date if the server still leads
				err = conn.leads(ctx)
			}
			answer := answer(op, results, err)
			answer["endpoint"] = endpoint
			return answer
		}
	}
	return client.Failed(err)
}

func (s servers) connect(ctx context.Context, endpoint string) (*connection, error) {
	if s[endpoint] == nil {
		s[endpoint] = &client.Connector[*connection]{
			Pause: 50 * time.Millisecond,
			Open:  func() (*connection, error) { return dial(context.Background(), endpoint) },
		}
	}
	conn, err := s[endpoint].Get(ctx)
	if err == nil && conn.failed {
		s[endpoint].Drop()
		conn, err = s[endpoint].Get(ctx)
	}
	return conn, err
}

// leader returns the connection to a server that says that it leads.
func (s servers) leader(ctx context.Context, endpoint string, seconds float64) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seconds*float64(time.Second)))
	defer cancel()
	conn, err := s.connect(ctx, endpoint)
	if err == nil {
		err = conn.leads(ctx)
	}
	return conn, err
}

func answer(op client.Operation, results []result, err error) client.Answer {
	switch {
	case err != nil && op.Function == "get":
		return client.Failed(err)
	case err != nil:
		return client.Unknown(err)
	case op.Function == "cas":
		return client.Swapped(results[0].Count == 1)
	case op.Function != "get":
		return client.OK()
	case len(results[0].Rows) == 0:
		return client.Value(nil)
	}
	return client.Value(results[0].Rows[0].Value)
}

var roleAndTerm = regexp.MustCompile(`Role: (\w+)\nTerm: (\d+)`)

// status asks the control socket of a server, which its container offers at port 6645.
func status(ctx context.Context, endpoint string) client.Answer {
	host, _, _ := net.SplitHostPort(endpoint)
	conn, err := dial(ctx, net.JoinHostPort(host, "6645"))
	if err != nil {
		return client.Failed(err)
	}
	defer conn.Close()
	var text string
	if err := conn.call(ctx, "cluster/status", []string{"lab"}, &text); err != nil {
		return client.Failed(err)
	}
	return statusOf(text)
}

// statusOf reads the output of cluster/status. After a disk error, a server stops its Raft, but keeps its last role and term: see
// raft_unixctl_status in ovsdb/raft.c.
func statusOf(text string) client.Answer {
	if strings.Contains(text, "\nStatus: failed\n") {
		return client.Failed(errors.New("the server has stopped its Raft"))
	}

	found := roleAndTerm.FindStringSubmatch(text)
	if found == nil {
		return client.Failed(fmt.Errorf("the server has not joined the cluster: %s", text))
	}
	term, err := strconv.ParseUint(found[2], 10, 64)
	if err != nil {
		return client.Failed(err)
	}
	return client.Role(found[1], term)
}

func main() {
	all := servers{}
	client.Serve(func(string) client.Handler { return all.do }) // the handlers share the connections
}
