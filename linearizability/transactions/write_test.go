package transactions

import (
	"strings"
	"testing"

	"raftlab/linearizability/internal/jepsen"
)

func TestAnExportedHistoryIsReadBackUnchanged(t *testing.T) {
	h := parse(t, `
		1 1-9 append x 1, append 7 1, read x [1]
		2 2-8 read x [1], read 7 nil
		3 3-7 append x 2!
		4 4-5 append x 3?`)
	var first, second strings.Builder
	if err := h.WriteEDN(&first); err != nil {
		t.Fatal(err)
	}
	recorded, err := jepsen.Scan(first.String())
	recorded = recorded.Expanded()
	if err != nil {
		t.Fatal(err)
	}
	again, err := FromJepsen(recorded)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.WriteEDN(&second); err != nil {
		t.Fatal(err)
	}
	timeless := func(text string) string {
		var lines []string
		for line := range strings.Lines(text) {
			_, rest, _ := strings.Cut(line, ":process")
			lines = append(lines, rest)
		}
		return strings.Join(lines, "")
	}
	if timeless(first.String()) != timeless(second.String()) || !strings.Contains(first.String(), `:type :ok, :f :txn, :value [[:r "x" [1]] [:r 7 nil]]`) {
		t.Errorf("first export:\n%s\nafter reading it back:\n%s", first.String(), second.String())
	}
}
