package main

import "testing"

func TestARepeatedTransactionHasNoSecondEffect(t *testing.T) {
	first := command{ID: "1", Function: "put", Key: "k", Value: "old"}
	chain := []command{first, {ID: "2", Function: "cas", Key: "k", Expect: "old", Value: "new"}, first, {ID: "3", Function: "get", Key: "k"}}
	if answer := execute(chain, "3"); answer["value"] != "new" {
		t.Errorf("got %v", answer)
	}
}
