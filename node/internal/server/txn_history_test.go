package server

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"raftlab/linearizability/transactions"
)

// Clients of all nodes read and write three keys in random transactions. Some transactions only read, and therefore use no log entry.
func TestConcurrentTransactionsAreStrictlySerializable(t *testing.T) {
	const clients, each = 6, 25
	members, _ := startThree(t, nil)
	seed := rand.Uint64()
	var clock atomic.Int64
	var mu sync.Mutex
	history, reads := &transactions.History{}, 0
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(client)))
			for i := range each {
				id := client*each + i
				steps := make([]string, 1+random.IntN(3))
				written := make([]string, len(steps))
				onlyReads := random.IntN(3) == 0
				for s := range steps {
					key := string(rune('a' + random.IntN(3)))
					steps[s] = fmt.Sprintf(`{"get":%q}`, key)
					if !onlyReads && random.IntN(2) == 0 {
						written[s] = fmt.Sprintf("%d.%d", id, s)
						steps[s] = fmt.Sprintf(`{"put":%q,"value":%q}`, key, written[s])
					}
				}
				call := clock.Add(1)
				r := txn(t, members[random.IntN(3)], `{"then":[`+strings.Join(steps, ",")+`]}`)
				done := transactions.Transaction{ID: int64(id), Process: int64(client), Call: call, Return: clock.Add(1), Outcome: transactions.Committed}
				var reply struct{ Results []struct{ Key, Value string } }
				if err := json.Unmarshal([]byte(r.body), &reply); r.code != 200 || err != nil || len(reply.Results) != len(steps) {
					t.Errorf("seed %d: the transaction %s got the status %d and the reply %s", seed, steps, r.code, r.body)
					return
				}
				mu.Lock()
				for s, result := range reply.Results {
					o := transactions.Operation{Key: result.Key, Kind: transactions.ReadEmpty}
					switch {
					case written[s] != "":
						o.Kind, o.Value = transactions.Write, history.Value(written[s])
					case result.Value != "":
						o.Kind, o.Value = transactions.ReadValue, history.Value(result.Value)
						reads++
					}
					done.Operations = append(done.Operations, o)
				}
				if err := history.Add(done); err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
				mu.Unlock()
			}
		})
	}
	running.Wait()
	result, err := transactions.Check(t.Context(), history)
	if err != nil || result.Verdict(transactions.StrictSerializable) != transactions.Pass || reads < each {
		t.Fatalf("seed %d: %d reads; the checker returned the error %v and the result %+v, want strict serializability", seed, reads, err, result)
	}
}
