package overload

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyThreadsThatLeaveTheirCoreToTheLabAreNoLoad(t *testing.T) {
	thread := func(state string, nice int) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, "7 (a) b) %s %s%d 1", state, strings.Repeat("0 ", 15), nice)}
	}
	for groups, want := range map[string]int{"0\n": 1, "1\n": 0} {
		proc := fstest.MapFS{
			"sys/kernel/sched_autogroup_enabled": {Data: []byte(groups)}, "self/stat": thread("R", 5),
			"7/task/7/stat": thread("R", 15), "7/task/8/stat": thread("R", 10), "7/task/9/stat": thread("S", 19),
		}
		if got := yielding(proc); got != want {
			t.Errorf("with the setting %q, %d threads yield, want %d", groups, got, want)
		}
	}
}
