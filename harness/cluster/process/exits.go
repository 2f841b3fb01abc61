package process

import (
	"context"
	"io"
	"os"
	"time"

	"raftlab/internal/backend/containers"
)

// TakeExits is for the lab's own record of exits.
func (c *Cluster) TakeExits(context.Context) ([]containers.Exit, error) { return c.exits.Take(), nil }

// exitRecorder returns the function that records the end of the next process of a node.
func (c *Cluster) exitRecorder(node, log string) func(code int) {
	begin := sizeOf(log)
	return func(code int) {
		c.exits.Add(containers.Exit{Node: node, At: time.Now(), Code: code, Log: logSince(log, begin)})
	}
}

// sizeOf is zero before the first start.
func sizeOf(log string) int64 {
	info, err := os.Stat(log)
	if err != nil {
		return 0
	}
	return info.Size()
}

// logSince returns the end of a log, as far as it is readable. Cluster.Log reports the error.
func logSince(log string, begin int64) string {
	f, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer f.Close()

	begin = max(begin, sizeOf(log)-containers.ExitLogMax)
	text, _ := io.ReadAll(io.NewSectionReader(f, begin, containers.ExitLogMax))
	return string(text)
}
