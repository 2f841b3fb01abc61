package steps

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
)

func storedOf(sender, message string, times int) Stored {
	return Stored{Kind{sender, "db", message}, protocol.CommandOfName(message), times}
}

func TestEachWriteThatIsNotCheckedIsNamedWithItsReason(t *testing.T) {
	for _, c := range []struct {
		message string
		times   int
		why     string
	}{
		{"INSERT INTO possessions", 1, ""}, {"INSERT INTO auditorium_bookings", 1, ""},
		{"INSERT INTO django_session", 1, "bookkeeping"}, {"INSERT INTO shop_auditlog", 1, "bookkeeping"},
		{"LPUSH jobs", 1, "a queue"}, {"SELECT", 1, "its function"}, {"SADD shipped", 0, "even without faults"},
	} {
		write := storedOf("api", c.message, c.times)
		got := Catalog{Requests: []Request{{Stored: []Stored{write}}}}.UncheckedText()
		if (got == "") != (c.why == "") || got != "" && !strings.Contains(got, c.message+" ("+c.why) {
			t.Errorf("%s: %q", c.message, got)
		}
	}
}
