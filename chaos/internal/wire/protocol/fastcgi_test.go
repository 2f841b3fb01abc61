package protocol_test

import (
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

func fastcgiRecord(kind, number byte, content string) string {
	return string([]byte{1, kind, 0, number, byte(len(content) >> 8), byte(len(content)), 0, 0}) + content
}

// fastcgiPost lacks its body. One of its variables lies in two records.
func fastcgiPost(number byte, script string) string {
	return fastcgiRecord(1, number, "\x00\x01\x01\x00\x00\x00\x00\x00") + fastcgiRecord(4, number, "\x0e\x04REQUEST_METHODPO") +
		fastcgiRecord(4, number, "ST\x0b"+string(byte(len(script)))+"SCRIPT_NAME"+script) + fastcgiRecord(4, number, "")
}

func TestFastCGIPairsResponsesByTheirNumbers(t *testing.T) {
	converse(t,
		"!>"+fastcgiPost(1, "/a.php"), "POST /a.php | durable",
		">"+fastcgiPost(2, "/b.php"), "POST /b.php | durable",
		"<"+fastcgiRecord(6, 2, "Location: /\r\n\r"), "- | reply",
		"<"+fastcgiRecord(6, 2, "\n"), "302 to POST /b.php | reply durable",
		"<"+fastcgiRecord(3, 1, "\x00\x00\x00\x00\x02\x00\x00\x00"), "error reply to POST /a.php | reply durable",
	)
}

func TestAPostOverFastCGIIsInDoubtUntilItsStatus(t *testing.T) {
	for status, want := range map[string]int{"201": 1, "503": 0} {
		c := protocol.NewConn(transcript.IsID)
		c.Feed(true, []byte(fastcgiPost(1, "/123456701")), false)
		before := c.InDoubt()
		stored := c.Feed(false, []byte(fastcgiRecord(6, 1, "Status: "+status+"\n\n")), false).Stored

		if len(before) != 1 || len(stored) != want || len(c.InDoubt()) != 0 {
			t.Errorf("%s: %v is in doubt, then %v is stored, and %v is in doubt", status, before, stored, c.InDoubt())
		}
	}
}
