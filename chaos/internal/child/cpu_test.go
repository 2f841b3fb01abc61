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

func TestTheListsOfChildrenSpareTheSearchThroughAllProcesses(t *testing.T) {
	proc := fstest.MapFS{"10/task/10/children": {}, "10/task/15/children": {Data: []byte("11 99 ")}, "11/task/11/children": {Data: []byte("12 ")}}
	for _, pid := range []string{"10", "11", "12", "20"} {
		proc[pid+"/stat"] = &fstest.MapFile{Data: []byte(pid + " (a) S 1 0 0 0 0 0 9 9 9 9 10 20 30 40 9 9")}
	}
	if got := TreeCPU(proc, 10); got != 3*time.Second {
		t.Errorf("%v, want 3s", got)
	}
}
