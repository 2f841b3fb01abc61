package replaycmd

import (
	"cmp"
	"fmt"
	"io"
	"sync"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
)

// waitsGap is the time between two lines that say what a replay does.
const waitsGap = 10 * time.Second

// announcement is the first line of a replay.
func announcement(f saved.Run) string {
	text := "replay  " + f.Dir
	took := f.Result.Took.Round(time.Second)
	if took > 0 && f.Result.Backend != "virtual" {
		text += fmt.Sprintf("; this run took %v, and each try takes about as long, or longer if a fix needs a new baseline", took)
	}
	return text
}

// showWaits returns a writer for the output of tries. Until the call of done, it prints their latest line after each gap. A run that
// waits says in this line for what, and for how long.
func showWaits(stdout io.Writer, gap time.Duration) (report io.Writer, done func()) {
	var output child.LastLine
	var printer sync.WaitGroup
	began := time.Now()
	stop := make(chan struct{})

	printer.Go(func() {
		ticker := time.NewTicker(gap)
		defer ticker.Stop()
		for {
			select {
			case <-stop:
				return
			case <-ticker.C:
			}

			said := cmp.Or(output.String(), "building")
			fmt.Fprintf(stdout, "%6v  %s\n", time.Since(began).Round(time.Second), humanize.Shorten(said, 2*humanize.LineMax))
		}
	})
	return &output, func() {
		close(stop)
		printer.Wait()
	}
}
