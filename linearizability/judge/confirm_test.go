package judge

import (
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

func TestPorcupineExposesACheckerOfListsOrSetsThatFindsNothing(t *testing.T) {
	blind := func([]operation, *findings) {}
	for name, model := range map[string]func(readResults) porcupine.Model{"list": listModel, "set": setModel} {
		for got, wrong := range map[string]bool{`["a"]`: false, `["a","b"]`: false, `["b"]`: true, `["a","a"]`: true, `["b","a"]`: name == "list"} {
			f := collections(name, blind, model).Check(t.Context(), []operation{
				{ID: 1, Kind: "add", Key: "k", Value: "a", Call: 1, Return: 2, Result: linearizability.Result{Outcome: linearizability.OK}},
				{ID: 2, Kind: "add", Key: "k", Value: "b", Call: 3, Return: 4, Result: linearizability.Result{Outcome: linearizability.Unknown}},
				{ID: 3, Process: 1, Kind: "read", Key: "k", Call: 5, Return: 6, Result: linearizability.Result{Outcome: linearizability.OK, Got: &got}},
			})
			exposed := f.Verdict == linearizability.Undecided && strings.Contains(f.Reason, "disagree")
			if exposed != wrong || f.CheckedBy != "1 of 1 key checked by porcupine" {
				t.Errorf("a %s shows %s: got %+v", name, got, f)
			}
		}
	}
}
