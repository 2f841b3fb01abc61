// The commands of an operator, from the "HTTP API Reference" and from "Managing Replicas" of "Quorum Queues". Each of the command line tools
// would start an Erlang machine.

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"raftlab/gallery/client"
)

const quorumQueue = `{"durable":true,"arguments":{"x-queue-type":"quorum"}}`

type api struct {
	ctx  context.Context
	host string
}

func command(ctx context.Context, op client.Operation) client.Answer {
	host, _, _ := net.SplitHostPort(op.Endpoint)
	err := api{ctx, host}.execute(string(op.Value), "rabbit@"+op.Other)
	if err != nil {
		return client.Unknown(err)
	}
	return client.OK()
}

func (a api) execute(name, other string) error {
	switch name {
	case "rebalance":
		defer time.Sleep(time.Second) // the server works in the background
		return a.call("POST", "rebalance/queues", "", nil)
	case "policy": // a limit that no queue reaches
		policy := fmt.Sprintf(`{"pattern":".*","apply-to":"quorum_queues","definition":{"max-length":%d}}`, 100000+rand.IntN(1000))
		defer time.Sleep(500 * time.Millisecond)
		return a.call("PUT", "policies/%2F/limit", policy, nil)
	case "definitions":
		return a.call("GET", "definitions", "", nil)
	case "scratch":
		path := "queues/%2F/scratch-" + a.host
		return cmp.Or(a.call("PUT", path, quorumQueue, nil), a.call("DELETE", path, "", nil))
	case "remove":
		err := a.call("PUT", "queues/%2F/members", quorumQueue, nil)
		if err != nil {
			return err
		}
		return a.call("DELETE", "queues/quorum/replicas/on/"+other+"/shrink", "", nil)
	case "add":
		err := a.call("POST", "queues/quorum/replicas/on/"+other+"/grow", `{"vhost_pattern":".*","queue_pattern":".*","strategy":"all"}`, nil)
		if err != nil {
			return err
		}
		return a.member(other)
	case "member":
		return a.member(other)
	}
	return fmt.Errorf("unknown command %q", name)
}

// member succeeds if the node has a replica of each queue.
func (a api) member(node string) error {
	var queues []struct {
		Name    string
		Members []string
	}
	err := a.call("GET", "queues", "", &queues)
	if err != nil {
		return err
	}
	for _, queue := range queues {
		if !slices.Contains(queue.Members, node) {
			return fmt.Errorf("%s has the members %v", queue.Name, queue.Members)
		}
	}
	return nil
}

func (a api) call(method, path, body string, result any) error {
	request, err := http.NewRequestWithContext(a.ctx, method, "http://guest:guest@"+a.host+":15672/api/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	case result != nil:
		return json.Unmarshal(answer, result)
	}
	return nil
}
