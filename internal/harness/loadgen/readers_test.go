package loadgen_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

func TestReadersAreTheLastClientsThatStayWithTheirNodeAndNeverTheFirst(t *testing.T) {
	for readers, wantWriters := range map[int][]int{
		0:  {0, 1, 2, 3, 4, 5, 6},
		2:  {0, 1, 2, 3, 5},
		99: {0, 1, 3, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			rec, path := record(t)
			config := loadgen.LoadConfig{Clients: 7, Readers: readers, Generator: registers(t), Recorder: rec}
			load, err := loadgen.StartLoad(t.Context(), stopped{}, &switched{calls: map[int][]time.Time{}}, config)
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(3 * time.Second)
			if err := load.Stop(); err != nil || !load.Started() {
				t.Fatalf("not each client has sent an operation, or the load has failed: %v", err)
			}

			writes := map[int]bool{}
			for _, op := range recorded(t, rec, path).Operations {
				if op.Kind != linearizability.Get {
					writes[op.Client] = true
				}
			}
			if got := slices.Sorted(maps.Keys(writes)); !slices.Equal(got, wantWriters) {
				t.Errorf("seed 0: with %d readers, the clients %v write, want %v", readers, got, wantWriters)
			}
		})
	}
}
