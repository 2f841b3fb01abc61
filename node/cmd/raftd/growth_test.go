package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

func TestTheLogMayGrowWithTheDataUnlessAFlagLimitsIt(t *testing.T) {
	for args, grows := range map[string]bool{"": true, "--snapshot-entries 100000": false, "--snapshot-bytes 67108864": false} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		o.heap = 8 << 30

		l := o.limits(1 << 40)
		if (l.snapshot > snapshotBytesDefault) != grows || (l.entries > snapshotEntriesDefault) != grows {
			t.Errorf("with %q, the log may have %d bytes and %d entries", args, l.snapshot, l.entries)
		}
		if l.snapshotMin != snapshotBytesDefault/4 || l.entriesMin != snapshotEntriesDefault {
			t.Errorf("with %q and little data, the log may have %d bytes and %d entries", args, l.snapshotMin, l.entriesMin)
		}
	}
}

func TestANodeSaysThatItsDataDoesNotFitIntoTheMemory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := start(t, "", t.TempDir())
	for i := range 12 {
		m.put(fmt.Sprint("k", i), strings.Repeat("v", 1<<20))
	}
	m.stop()

	for _, c := range []struct {
		source, memory string
		says           bool
	}{{"log", "64MiB", true}, {"snapshot", "64MiB", true}, {"snapshot", "128MiB", false}} {
		m = start(t, m.address, m.data, "--memory", c.memory)
		m.ask(200, "POST", "/__pyraft/snapshot?timeout=60s", "")
		m.stop()

		log := m.stderr.String()
		if c.source == "snapshot" && c.says {
			log, _, _ = strings.Cut(log, "listening") // the load of the snapshot may be the end of the process
		}
		if strings.Contains(log, tooLittleMemory) != c.says {
			t.Errorf("12 MiB of data in the %s, and %s of memory: want the message: %t; the log is\n%s", c.source, c.memory, c.says, log)
		}
	}
}
