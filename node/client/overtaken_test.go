package client_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"raftlab/node/client"
)

// busyNode forgets every idempotency key, and every index that it has told, before the next write arrives.
type busyNode struct {
	faults                  []string // for the first writes that the node accepts: "lose the reply" or "refuse"
	index, uploads, applied int
}

func (n *busyNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answerAs(w, r.Host)
	n.index += 20_000
	w.Header().Set("Raft-Index", fmt.Sprint(n.index))
	if r.Method != http.MethodPut {
		return
	}

	n.uploads++
	if r.Header.Get("Idempotency-Since") != "" {
		http.Error(w, `{"error":"idempotency_key_forgotten"}`, http.StatusConflict)
		return
	}

	var fault string
	if len(n.faults) > 0 {
		fault, n.faults = n.faults[0], n.faults[1:]
	}
	if fault == "refuse" {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	n.applied++
	if fault == "lose the reply" {
		panic(http.ErrAbortHandler)
	}
}

func TestAWriteThatOthersOvertakeTakesEffectOnce(t *testing.T) {
	for name, c := range map[string]struct {
		bytes   int
		faults  []string
		outcome client.Outcome
		uploads int
	}{
		"a large value":    {1 << 20, nil, client.OK, 2},
		"a small value":    {1, nil, client.OK, 3},
		"a leader change":  {1 << 20, []string{"refuse"}, client.OK, 3},
		"a reply was lost": {1 << 20, []string{"lose the reply"}, client.Unknown, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := &busyNode{faults: c.faults}
				writer, _ := listing(t, client.Config{}, node)
				_, err := writer.Put(within(t), "k", client.Value{Data: make([]byte, c.bytes)})

				if client.OutcomeOf(err) != c.outcome || node.applied != 1 || node.uploads != c.uploads {
					t.Errorf("the write took effect %d times in %d uploads, and returned %v; want once in %d, and the outcome %v",
						node.applied, node.uploads, err, c.uploads, c.outcome)
				}
			})
		})
	}
}
