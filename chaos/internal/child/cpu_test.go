package child

import (
	"fmt"
	"testing"
	"testing/fstest"
	"time"
)

func TestTheCPUTimeOfAProcessHasAllItsDescendants(t *testing.T) {
	proc := fstest.MapFS{}
	for pid, parent := range map[int]int{10: 1, 11: 10, 12: 11, 20: 1} {
		stat := fmt.Appendf(nil, "%d (a) b) S %d 0 0 0 0 0 9 9 9 9 10 20 30 40 9 9", pid, parent)
		proc[fmt.Sprint(pid, "/stat")] = &fstest.MapFile{Data: stat}
	}
	if got := TreeCPU(proc, 10); got != 3*time.Second {
		t.Errorf("%v, want 3s", got)
	}
}
