package batch

import (
	"bytes"
	"io"
	"sync"
)

// orderedOutput prints the output of several runs that execute at the same time, in the order of the runs. It prints the output of the
// first unfinished run at once, and keeps the output of a later run until all earlier runs have finished.
type orderedOutput struct {
	mu       sync.Mutex
	out      io.Writer
	first    int            // index of the first unfinished run
	kept     []bytes.Buffer // by run
	finished []bool         // by run
}

func newOrderedOutput(out io.Writer, runs int) *orderedOutput {
	return &orderedOutput{out: out, kept: make([]bytes.Buffer, runs), finished: make([]bool, runs)}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func (o *orderedOutput) writer(run int) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if run > o.first {
			return o.kept[run].Write(b)
		}
		return o.out.Write(b)
	})
}

func (o *orderedOutput) end(run int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished[run] = true
	for o.first < len(o.finished) && o.finished[o.first] {
		o.first++
		if o.first < len(o.kept) {
			o.kept[o.first].WriteTo(o.out)
		}
	}
}
