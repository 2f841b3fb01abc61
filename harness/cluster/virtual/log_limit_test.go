package virtual

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/backend/containers"
	"raftlab/internal/testenv"
)

func TestAnEndlessLogKeepsItsStartAndItsEnd(t *testing.T) {
	testenv.Long(t)
	var log lines
	log.Write([]byte("first\n"))
	noise := bytes.Repeat([]byte("noise..\n"), 1<<15)
	for range (containers.LogMax + 8*containers.ExitLogMax) / len(noise) {
		log.Write(noise)
	}
	log.Write([]byte("last\n"))

	text := log.text.Bytes()
	isBounded := containers.LogMax < len(text) && len(text) < containers.LogMax+3*containers.ExitLogMax
	if !isBounded || !bytes.HasPrefix(text, []byte("first\n")) || !strings.HasSuffix(string(text[len(text)-9:]), "\nlast\n") {
		t.Errorf("got %d bytes, which end with %q", len(text), text[len(text)-9:])
	}
	if !slices.IsSorted(log.offsets) || slices.Max(log.offsets) > len(text) || len(log.offsets) != len(log.times) {
		t.Errorf("the times do not fit %d bytes: %v", len(text), log.offsets)
	}
}
