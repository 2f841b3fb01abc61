package console

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
)

// Progress shows how far a batch has come. A terminal gets a status line that is updated in place. A pipe gets that line after
// each pipeInterval without a row, so a CI log is short, but never silent for long.
type Progress struct {
	Console *Console
	Total   int
	Began   time.Time
	Columns batch.Columns // if set, each row is printed when it finishes

	mu           sync.Mutex
	running      []string
	notices      []string // already printed
	done, failed int
	hasNewRow    bool // since the last status
}

// Show keeps the status current. The returned function erases the line of a terminal.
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

		if p.done == 1 {
			p.Console.Line(p.Columns.Head())
		}
		p.Console.Line(p.Columns.Line(row))
		p.hasNewRow = true
	})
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
	text := fmt.Sprintf("%6.0fs %d of %d runs done", time.Since(p.Began).Seconds(), p.done, p.Total)
	if p.failed > 0 {
		text += fmt.Sprintf(", %d failed", p.failed)
	}
	if len(p.running) > 0 {
		text += "; running " + strings.Join(p.running, ", ")
	}
	return text
}

const pipeInterval = 30 * time.Second
