package console

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/internal/sets"
)

// Progress shows how far a batch has come. A terminal gets a status line that is updated in place. A pipe gets that line after
// each pipeInterval without a row, so a CI log is short, but never silent for long.
type Progress struct {
	Console  *Console
	Requests []batch.Request // those that will run
	Began    time.Time
	Columns  batch.Columns // if set, the runs of each name are printed in one line when the last has finished

	mu           sync.Mutex
	running      []string
	notices      []string // already printed
	done, failed int
	unprinted    batch.Table // finished runs whose line is waiting for others
	hasHead      bool
	hasNewRow    bool // since the last status
}

// Show keeps the status current. The returned function prints the remaining rows, and erases the line of a terminal.
func (p *Progress) Show() (stop func()) {
	interval := pipeInterval
	output := p.Console.Line
	if p.Console.Live {
		interval = time.Second
		output = p.Console.Overwrite
	}

	stopped := make(chan struct{})
	var clock sync.WaitGroup
	clock.Go(func() {
		ticks := time.Tick(interval)
		for {
			select {
			case <-ticks:
				p.mu.Lock()
				if p.Console.Live || !p.hasNewRow {
					output(p.status())
				}
				p.hasNewRow = false
				p.mu.Unlock()
			case <-stopped:
				return
			}
		}
	})

	return func() {
		close(stopped)
		clock.Wait()
		for len(p.unprinted) > 0 { // the batch has ended early
			p.printRuns(p.unprinted[0].Name)
		}
		p.Console.End()
	}
}

// Start counts a row as running.
func (p *Progress) Start(row batch.Row) {
	p.update(func() { p.running = append(p.running, row.Name) })
}

// Finish counts a row as done, and prints it if there are columns.
func (p *Progress) Finish(row batch.Row) {
	p.update(func() {
		p.stopRunning(row)
		p.done++
		if row.Verdict == chaos.Fail {
			p.failed++
		}
		if p.Columns == nil {
			return
		}

		p.unprinted = append(p.unprinted, row)
		requested := sets.Filter(p.Requests, func(r batch.Request) bool { return r.Name == row.Name })
		if len(p.finishedRuns(row.Name)) == len(requested) {
			p.printRuns(row.Name)
		}
	})
}

func (p *Progress) finishedRuns(name string) batch.Table {
	return sets.Filter(p.unprinted, func(row batch.Row) bool { return row.Name == name })
}

// printRuns prints the line of the finished runs with a name.
func (p *Progress) printRuns(name string) {
	if !p.hasHead {
		p.Console.Line(p.Columns.Head())
		p.hasHead = true
	}

	p.Console.Line(p.Columns.Line(p.finishedRuns(name)))
	p.unprinted = slices.DeleteFunc(p.unprinted, func(row batch.Row) bool { return row.Name == name })
	p.hasNewRow = true
}

// Postpone says that a row will run again.
func (p *Progress) Postpone(row batch.Row) {
	p.update(func() {
		p.stopRunning(row)
		p.Console.Line(fmt.Sprintf("note    %s was inconclusive on an overloaded machine (%v); it will run again by itself", row.Name, row.Overload))
	})
}

func (p *Progress) stopRunning(row batch.Row) {
	i := slices.Index(p.running, row.Name)
	if i >= 0 { // a try whose plan cannot be resolved never starts
		p.running = slices.Delete(p.running, i, i+1)
	}
}

// Notice prints a note of a run, unless another run has already given the same one.
func (p *Progress) Notice(text string) {
	p.update(func() {
		if !slices.Contains(p.notices, text) {
			p.notices = append(p.notices, text)
			p.Console.Line("note    " + text)
		}
	})
}

// update makes a change, and redraws the status line.
func (p *Progress) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.Console.Overwrite(p.status())
}

func (p *Progress) status() string {
	text := fmt.Sprintf("%6.0fs %d of %d runs done", time.Since(p.Began).Seconds(), p.done, len(p.Requests))
	if p.failed > 0 {
		text += fmt.Sprintf(", %d failed", p.failed)
	}
	if len(p.running) > 0 {
		text += "; running " + strings.Join(p.running, ", ")
	}
	return text
}

const pipeInterval = 30 * time.Second
