package protocol_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/steps/protocol"
	"raftlab/chaos/internal/steps/protocol/transcript"
)

// recorded returns the transcripts of real clients and servers, by their files. The tests in the folder live write them.
func recorded(t testing.TB) map[string][]transcript.Piece {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("testdata has no transcripts")
	}

	all := map[string][]transcript.Piece{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all[file], err = transcript.Parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}
	return all
}

func TestRecordedConnectionsKeepTheirMeaning(t *testing.T) {
	for file, pieces := range recorded(t) {
		if err := transcript.Replay(pieces); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestRecordedConnectionsMeanTheSameHoweverTheyAreSplit(t *testing.T) {
	for file, pieces := range recorded(t) {
		for seed := range uint64(5) {
			if err := transcript.ReplaySplit(pieces, seed); err != nil {
				t.Errorf("%s: %v", file, err)
				break
			}
		}
	}
}

// converse feeds pairs of a piece and its meaning. A piece begins with > for the client or < for the server, after ! for a gap.
func converse(t *testing.T, pairs ...string) {
	t.Helper()
	c := protocol.NewConn(transcript.IsID)
	for i := 0; i < len(pairs); i += 2 {
		piece, gap := strings.CutPrefix(pairs[i], "!")
		got := transcript.Describe(c.Feed(piece[0] == '>', []byte(piece[1:]), gap), c)
		if got != pairs[i+1] {
			t.Errorf("%.80q means %q, and not %q", pairs[i], got, pairs[i+1])
		}
	}
}

func TestAnEmptyLineIsDurableUnlessItAnswersAPoll(t *testing.T) {
	converse(t,
		">next\n", "next | durable",
		"<\n", "empty reply to next | reply empty",
		">next\n", "next | durable",
		"<123456789\n", "reply to next | reply durable id=89",
		">ship-once 1234", "-",
		">56789\n", "ship-once ID | durable id=89",
		"<\n", "empty reply to ship-once ID | reply empty durable id=89",
		">ping\n", "ping",
		"<ERR busy\n", "error reply to ping | reply",
	)
}
