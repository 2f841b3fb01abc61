//go:build unix

package main

import (
	"fmt"
	"testing"
)

func TestWatchEndsWithItsReaderAlthoughNoKeyChanges(t *testing.T) {
	t.Parallel()
	cmd := asClient(t, cluster(t, 1), "watch")
	reader, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}

	var line string
	_, _ = fmt.Fscanln(reader, &line)
	reader.Close()
	if end := ending(cmd); line != "reset" || end != "exit status 0" {
		t.Errorf("raftd watch printed %q, and ended with %s", line, end)
	}
}
