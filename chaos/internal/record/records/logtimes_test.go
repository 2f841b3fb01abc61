package records

import (
	"fmt"
	"testing"
	"time"

	"raftlab/harness"
)

func TestALogLineHasTheTimeOfTheLabOrElseItsOwn(t *testing.T) {
	zero := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	const log = "boot\n2026/01/02 03:04:06.500 a\n\tstack\n{\"ts\":\"2026-01-02T05:04:07.25+0200\"}\n"
	for _, c := range []struct {
		offsets []int
		want    string
	}{
		{nil, "[1.5s 1.5s 2.25s]"},
		{[]int{0, 31}, "[1s 1s 9s 9s]"},
	} {
		run, err := harness.CreateRunDir(t.TempDir(), "test", 1, zero)
		if err != nil {
			t.Fatal(err)
		}
		times := []time.Time{zero.Add(time.Second), zero.Add(9 * time.Second)}
		err = WriteLogTimes(run, "n1", c.offsets, times, zero)
		var got []time.Duration
		for _, line := range Lines(log, LogTimes(run.Dir(), "n1"), zero) {
			got = append(got, line.At)
		}
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("with the offsets %v: got %v, want %s (error %v)", c.offsets, got, c.want, err)
		}
	}
}
