package jepsen

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestTagsCountAsLevelsOfNesting(t *testing.T) {
	for _, prefix := range []string{"#a ", "#_", "#a [", "#{"} {
		if _, err := expandedText("{:type :invoke :value " + strings.Repeat(prefix, 101) + "1}"); err == nil || !strings.Contains(err.Error(), "deeper than 100") {
			t.Errorf("for 101 times %q, Read returned the error %v, want the limit of nesting", prefix, err)
		}
	}
	h, err := expandedText("{:type :invoke :value [" + strings.Repeat("#_ 1 ", 500) + "#_ #_ 1 1 2 #_ 3]}")
	if err != nil || Text(h.Events[0].Value()) != "[2]" {
		t.Errorf("for hidden values in a row, Read returned %+v and the error %v, want the value [2]", h.Events, err)
	}
}

func TestAFileBeyondTheLimitIsRefusedBeforeItIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.edn")
	err := os.WriteFile(path, nil, 0o600)
	if err == nil {
		err = os.Truncate(path, 1<<30+1)
	}
	if err != nil {
		t.Fatal(err)
	}
	if took := allocated(func() { _, err = expandedFile(path) }); took > 1<<20 || err == nil || !strings.Contains(err.Error(), "larger than 1024 MiB") {
		t.Errorf("ReadFile took %d bytes and returned the error %v, want a refusal by the size", took, err)
	}
}

func TestAScannedHistoryTakesLessThan100BytesForAnEvent(t *testing.T) {
	const events = 40_000
	text := strings.Repeat("{:process 0, :type :invoke, :f :write, :value [1234 5678]}\n{:process 0, :type :ok, :f :write, :value [1234 5678]}\n", events/2)
	took := allocated(func() {
		h, err := Scan(text)
		if err != nil || h.Len() != events/2 {
			t.Fatalf("Scan returned %d calls and the error %v", h.Len(), err)
		}
		var values Values
		for _, c := range h.EachCall() {
			values.Of(c.Done)
		}
	})
	if took > 100*events {
		t.Errorf("Scan and EachCall took %d bytes for each event", took/events)
	}
}
