package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// runShowingProgress announces a batch, and shows its progress until it ends.
func runShowingProgress(ctx context.Context, stdout io.Writer, b batch.Batch) batch.Table {
	announceBatch(ctx, stdout, b.Requests)
	toRun := sets.Filter(b.Requests, func(r batch.Request) bool { return r.Skipped == "" })
	progress := &batchProgress{console: newConsole(stdout), total: len(toRun), began: time.Now()}
	stop := progress.show()
	defer stop()

	watched := b
	watched.Execute = func(ctx context.Context, row *batch.Row) error {
		progress.start(*row)
		return b.Execute(ctx, row)
	}
	watched.Enough = func(row batch.Row) bool {
		progress.finish(row)
		return b.Enough(row)
	}
	return watched.Run(launch.WithNotices(ctx, progress.notice))
}

// announceBatch prints what is about to be tested, and what the runs will do to a running cluster of the user.
func announceBatch(ctx context.Context, stdout io.Writer, requests []batch.Request) {
	var systems, intent []string
	for _, r := range requests {
		systems = sets.Union(systems, []string{r.Tested()})
		intent = sets.Union(intent, r.Plan.Intent())
	}

	first := requests[0]
	fmt.Fprintf(stdout, "run     %s, seed %d; details go to %s\n", humanize.List(systems), first.Plan.Schedule.Seed, first.Plan.Out)
	testsOwnRaftd := first.Plan.Compose == "" && checkSimulated([]*launch.Plan{first.Plan}) == nil
	if testsOwnRaftd {
		fmt.Fprintf(stdout, "build   %s\n", launch.DescribeRaftd(ctx, "."))
	}
	if first.Plan.Asked.Backend == "auto" && first.Where == "processes" && first.Plan.Binary == "" {
		fmt.Fprintf(stdout, "note    the nodes run as local processes, not in Docker; `%s doctor` explains why\n", ownname.Command())
	}
	for _, text := range intent {
		fmt.Fprint(stdout, "plan    ", paragraph(text)[len(indent):])
	}
}

// batchProgress shows how far a batch has come. A terminal gets a status line that is updated in place. A pipe gets that line after
// each pipeInterval, so a CI log is short, but never silent for long.
type batchProgress struct {
	console *console
	total   int
	began   time.Time

	mu           sync.Mutex
	running      []string
	notices      []string // already printed
	done, failed int
}

const pipeInterval = 30 * time.Second

// show keeps the status current. The returned function erases the line of a terminal.
func (p *batchProgress) show() (stop func()) {
	interval := pipeInterval
	output := p.console.line
	if p.console.live {
		interval = time.Second
		output = p.console.overwrite
	}

	stopped := make(chan struct{})
	var clock sync.WaitGroup
	clock.Go(func() {
		ticks := time.Tick(interval)
		for {
			select {
			case <-ticks:
				p.mu.Lock()
				output(p.status())
				p.mu.Unlock()
			case <-stopped:
				return
			}
		}
	})

	return func() {
		close(stopped)
		clock.Wait()
		p.console.end()
	}
}

func (p *batchProgress) start(row batch.Row) {
	p.update(func() { p.running = append(p.running, row.Name) })
}

func (p *batchProgress) finish(row batch.Row) {
	p.update(func() {
		i := slices.Index(p.running, row.Name)
		if i >= 0 { // a try whose plan cannot be resolved never starts
			p.running = slices.Delete(p.running, i, i+1)
		}
		p.done++
		if row.Verdict == chaos.Fail {
			p.failed++
		}
	})
}

// notice prints a note of a run, unless another run has already given the same one.
func (p *batchProgress) notice(text string) {
	p.update(func() {
		if !slices.Contains(p.notices, text) {
			p.notices = append(p.notices, text)
			p.console.line("note    " + text)
		}
	})
}

// update makes a change, and redraws the status line.
func (p *batchProgress) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.console.overwrite(p.status())
}

func (p *batchProgress) status() string {
	text := fmt.Sprintf("%6.0fs %d of %d runs done", time.Since(p.began).Seconds(), p.done, p.total)
	if p.failed > 0 {
		text += fmt.Sprintf(", %d failed", p.failed)
	}
	if len(p.running) > 0 {
		text += "; running " + strings.Join(p.running, ", ")
	}
	return text
}
