package budgets

import (
	"bytes"
	"fmt"
	"runtime"

	"github.com/antithesishq/antithesis-sdk-go/assert"
)

// checks turns conditions into assertions. The details of each are pairs of a name and a value, as in package slog.
type checks struct {
	emit         func(holds bool, message string, details map[string]any, file string, line int)
	waitsForDisk func() bool
	misses       map[string]int // by message: the rounds in a row in which the condition was false
}

func newChecks() *checks {
	return &checks{emit: emit, waitsForDisk: waitsForDisk, misses: map[string]int{}}
}

// emit writes a line only when an assertion first holds, and when it first fails. A run need not reach it.
func emit(holds bool, message string, details map[string]any, file string, line int) {
	assert.AssertRaw(holds, message, details, "", "", file, line, 0, true, false, "always", "AlwaysOrUnreachable", message)
}

// always asserts a condition. Any goroutine may call it.
func (c *checks) always(message string, holds bool, details ...any) {
	c.report(message, holds, details)
}

// missesMax is how many rounds a condition of `soon` may stay false.
const missesMax = 4

// soon asserts that a condition doesn't stay false. Only Auditor.Run calls it, once in each round.
func (c *checks) soon(message string, holds bool, details ...any) {
	switch {
	case holds:
		c.misses[message] = 0
	case c.misses[message] == 0 || !c.waitsForDisk():
		c.misses[message]++
	}
	c.report(message, c.misses[message] <= missesMax, details)
}

func (c *checks) report(message string, holds bool, details []any) {
	if holds {
		c.emit(true, message, nil, "raftlab/node/internal/lab/budgets", 0) // the lab ignores an assertion without a place
		return
	}

	named := map[string]any{}
	for i := 0; i+1 < len(details); i += 2 {
		named[fmt.Sprint(details[i])] = details[i+1]
	}
	_, file, line, _ := runtime.Caller(2)
	c.emit(false, message, named, file, line)
}

// waitsForDisk reports whether any goroutine is in a call of the file system. Whatever is late may be waiting for that call.
func waitsForDisk() bool {
	stacks := make([]byte, (runtime.NumGoroutine()+16)<<12)
	length := runtime.Stack(stacks, true)
	if length == len(stacks) {
		return true // the rest is unknown
	}

	for line := range bytes.Lines(stacks[:length]) {
		isOutput := bytes.HasPrefix(line, []byte("os.(*File).Write(")) || bytes.HasPrefix(line, []byte("os.(*File).write("))
		if bytes.HasPrefix(line, []byte("raftlab/node/storage/vfs.")) || bytes.HasPrefix(line, []byte("os.")) && !isOutput {
			return true
		}
	}
	return false
}
