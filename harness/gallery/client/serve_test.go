package client

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
)

func TestEachSessionHasItsOwnStateAndWaitsForNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := strings.NewReader(`{"id":1,"function":"hang","timeout":9}
{"session":1,"id":2,"function":"count","timeout":9}
{"session":2,"id":3,"function":"count","timeout":9}
{"session":1,"id":4,"function":"count","timeout":9}
{"session":0,"id":-1,"function":"end-session"}
{"session":7,"id":-1,"function":"end-session"}`)
		var out strings.Builder
		serveAll(in, &out, func(session context.Context) func(string) Handler {
			calls := 0
			return func(string) Handler {
				return func(_ context.Context, op Operation) Answer {
					if op.Function == "hang" {
						<-session.Done()
					}
					calls++
					return Value(calls)
				}
			}
		})
		synctest.Wait()
		for _, want := range []string{
			`{"all_clients":true,"id":3,"outcome":"ok","session":2,"value":1}`, `{"all_clients":true,"id":4,"outcome":"ok","session":1,"value":2}`,
			`{"all_clients":true,"id":-1,"outcome":"ok","session":0}`, `{"all_clients":true,"id":-1,"outcome":"ok","session":7}`,
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the answers lack %s:\n%s", want, out.String())
			}
		}
	})
}
