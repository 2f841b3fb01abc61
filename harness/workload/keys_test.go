package workload

import (
	"math/rand/v2"
	"regexp"
	"testing"
)

func TestNoKeyIsNamedLikeANode(t *testing.T) {
	nodeName := regexp.MustCompile(`^n\d+$`)
	for _, w := range append(All(), Counters, trees) {
		g, err := w.New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		if op, _ := g.Next(rand.New(rand.NewPCG(1, 1)), 0); nodeName.MatchString(op.Key) {
			t.Errorf("the workload %s has the key %s", w.Name, op.Key)
		}
	}
}
