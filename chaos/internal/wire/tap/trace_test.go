package tap

import (
	"testing"

	"raftlab/chaos/internal/wire/protocol"
)

func TestACommitThatWritesIsAStepAfterManyThatHaveOnlyRead(t *testing.T) {
	const reads = 10
	trace := newTrace(nil, nil)
	for n := range reads + 1 {
		trace.count(passing{Message: protocol.Message{Name: "COMMIT", Durable: n == reads}})
	}

	if last := trace.own[len(trace.own)-1]; !last.Durable || last.Nth != reads+1 {
		t.Errorf("the steps are %+v", trace.own)
	}
}
