package hunt

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// The longest times in which the hunt of a cluster, and that of an application, print nothing into a log.
const (
	silenceMax     = 20 * time.Second
	listSilenceMax = time.Minute
)

// progress prints the lines of a hunt. After a silence, it prints what each run has said last, which is what the run waits for. An
// application has one line of status instead, which a terminal always shows.
type progress struct {
	began   time.Time
	timer   *time.Timer
	silence time.Duration
	show    func(status string) // nil for a cluster

	mu      sync.Mutex
	print   func(line string)
	runs    []*followed
	status  string // empty during the first run
	stopped bool
}

// followed is a run that executes now.
type followed struct {
	name   string
	until  time.Duration // after the start of the hunt
	output child.LastLine
}

func startProgress(h Hunt) *progress {
	p := &progress{began: time.Now(), print: h.Say, silence: silenceMax}
	if h.Status != nil {
		p.show = h.Status
		p.silence = time.Second
	} else if h.Unseen != nil {
		p.show = h.Say
		p.silence = listSilenceMax
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = time.AfterFunc(p.silence, p.remind)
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
	p.timer.Reset(p.silence)
}

// SetStatus sets the line of progress.
func (s *State) SetStatus(status string) {
	s.progress.mu.Lock()
	defer s.progress.mu.Unlock()
	s.progress.status = status
}

// follow returns the writer for the output of a run, which the hunt interrupts after `left`.
func (p *progress) follow(o *Outcome, left time.Duration) (output io.Writer, ended func()) {
	about := cmp.Or(humanize.Shorten(o.Label, summary.LineMax/2), "examining a violation")
	run := &followed{name: fmt.Sprintf("run %s (%s)", filepath.Base(o.parent), about), until: time.Since(p.began) + left}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.runs = append(p.runs, run)

	return &run.output, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.runs = sets.Without(p.runs, run)
	}
}

func (p *progress) remind() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	p.timer.Reset(p.silence)
	if len(p.runs) == 0 {
		return
	}
	if p.show != nil {
		said := "first run: " + cmp.Or(humanize.Shorten(p.runs[0].output.String(), summary.LineMax), "starting")
		p.show(fmt.Sprintf("%6s  %s", time.Since(p.began).Round(time.Second), cmp.Or(p.status, said)))
		return
	}

	p.print(fmt.Sprintf("%6s  waiting for %s, until %v at the latest", time.Since(p.began).Round(time.Second),
		humanize.Count(len(p.runs), "run"), p.runs[0].until.Round(time.Second)))
	if p.status != "" {
		p.print(document.Indent + p.status)
	}
	for _, run := range p.runs {
		said := cmp.Or(run.output.String(), "starting")
		p.print(document.Indent + run.name + ": " + humanize.Shorten(said, summary.LineMax))
	}
}

// Tell prints lines that belong to a finding.
func (s *State) Tell(lines ...string) {
	for _, line := range lines {
		s.Say(document.Indent + line)
	}
}

// Event prints a line with the time.
func (s *State) Event(line string) {
	s.Say(fmt.Sprintf("%6s  %s", time.Since(s.Began).Round(time.Second), humanize.Printable(line)))
}
