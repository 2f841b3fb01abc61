package raftkv

import "testing"

func TestOnlyAnExitForAnErrorOfTheDiskIsExpected(t *testing.T) {
	for line, want := range map[string]bool{
		"code 1: raftd: node: write the log: input/output error":                 true,
		"code 1: wal: the log cannot be written any more: input/output error":    true,
		"code 1: wal: entry 7 does not follow entry 5":                           false,
		"code 2: panic: wal: the log cannot be written: no space left on device": false,
	} {
		if new(System).ExpectedExits().MatchString(line) != want {
			t.Errorf("%q: want %v", line, want)
		}
	}
}
