package hunt

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
)

// silenceMax is the longest time in which a hunt prints nothing.
const silenceMax = 20 * time.Second

// progress prints the lines of a hunt. After a silence, it prints what each run has said last, which is what the run waits for.
type progress struct {
	began time.Time
	timer *time.Timer

	mu      sync.Mutex
	print   func(line string)
	runs    []*followed
	stopped bool
}

// followed is a run that executes now.
type followed struct {
	name   string
	until  time.Duration // after the start of the hunt
	output child.LastLine
}

func startProgress(print func(line string)) *progress {
	p := &progress{began: time.Now(), print: print}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = time.AfterFunc(silenceMax, p.remind)
	return p
}

func (p *progress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.timer.Stop()
}

func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print(line)
	p.timer.Reset(silenceMax)
}

// follow returns the writer for the output of a run, which the hunt interrupts after `left`.
func (p *progress) follow(o *outcome, left time.Duration) (output io.Writer, ended func()) {
	about := cmp.Or(humanize.Shorten(o.about, lineMax/2), "examines a violation")
	run := &followed{name: fmt.Sprintf("run %s (%s)", filepath.Base(o.parent), about), until: time.Since(p.began) + left}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.runs = append(p.runs, run)

	return &run.output, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.runs = slices.DeleteFunc(p.runs, func(other *followed) bool { return other == run })
	}
}

func (p *progress) remind() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	p.timer.Reset(silenceMax)
	if len(p.runs) == 0 {
		return
	}

	p.print(fmt.Sprintf("%6s  waiting for %s, at most until %v", time.Since(p.began).Round(time.Second),
		humanize.Count(len(p.runs), "run"), p.runs[0].until.Round(time.Second)))
	for _, run := range p.runs {
		said := cmp.Or(run.output.String(), "it prepares its start")
		p.print(indent + run.name + ": " + humanize.Shorten(said, lineMax))
	}
}
