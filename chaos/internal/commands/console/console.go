// Package console lays out what the commands print. A line has a label in its first eight columns, and its text wraps
// beside the label:
//
//	plan    isolate the leader from the other nodes
//	PASS    no violation found
//
// On a terminal, a [Console] also colors the verdict and keeps one status line, which the next output overwrites. A pipe gets
// neither. [Progress] is the status line of a batch of runs. These two types are safe for concurrent use; all else is stateless.
//
// Logs, files and clients can contain escape codes. So each writer that a command gets is a humanize.Screen, which shows them
// as text, and only this package's own codes bypass it.
package console

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
)

// Console prints lines. On a terminal, it also shows the state of the run in the last line, which the next output overwrites.
type Console struct {
	mu    sync.Mutex
	out   io.Writer
	Live  bool // whether the output is a terminal, so that a status line is possible
	color bool
	width int
	shown bool // whether the last line is a status line, which the next output must clear
}

// New returns a console that uses the status line and colors only if `out` is a terminal.
func New(out io.Writer) *Console {
	c := &Console{out: out, width: 80}
	file, ok := humanize.Raw(out).(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" || os.Getenv("TERM") == "" {
		return c
	}

	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return c // not a terminal
	}

	c.Live = true
	if size.Col > 20 {
		c.width = int(size.Col)
	}
	c.color = os.Getenv("NO_COLOR") == "" // https://no-color.org
	return c
}

const clearLine = "\r\x1b[K"

// Line prints a line above the status line.
func (c *Console) Line(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
	fmt.Fprintln(c.out, text)
}

// Status shows the progress of a run in the status line.
func (c *Console) Status(p chaos.Progress) {
	if !c.Live {
		return
	}
	text := fmt.Sprintf("%6.1fs  %d ok of %d", p.At.Seconds(), p.OK, p.Total)
	if p.Leader != "" {
		text += "  leader " + p.Leader
	}
	if p.Fault != "" {
		text += "  " + p.Fault
	}
	c.Overwrite(text)
}

// Overwrite replaces the status line.
func (c *Console) Overwrite(text string) {
	if !c.Live {
		return
	}
	for utf8.RuneCountInString(text) >= c.width {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
	io.WriteString(c.out, text)
	c.shown = true
}

// End erases the status line.
func (c *Console) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
}

func (c *Console) clear() {
	if c.shown {
		io.WriteString(humanize.Raw(c.out), clearLine)
		c.shown = false
	}
}

// Result prints a verdict with its reason.
func (c *Console) Result(v chaos.Verdict, reason string) {
	io.WriteString(humanize.Raw(c.out), c.Verdict(v))
	fmt.Fprint(c.out, " ", Paragraph(reason)[len(Indent):])
}

// Verdict returns the verdict as a label, in its color.
func (c *Console) Verdict(v chaos.Verdict) string {
	if !c.color {
		return fmt.Sprintf("%-7s", v)
	}
	color := cmp.Or(map[chaos.Verdict]int{chaos.Pass: 32, chaos.Fail: 31}[v], 33)
	return fmt.Sprintf("\x1b[1;%dm%-7s\x1b[0m", color, v)
}

// Stderr is for the commands whose standard output is data.
var Stderr = humanize.Screen(os.Stderr)
