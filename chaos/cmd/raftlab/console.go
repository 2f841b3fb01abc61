package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
)

// console prints lines. On a terminal, console also shows the state of the run in the last line, which the next output
// overwrites.
type console struct {
	mu    sync.Mutex
	out   io.Writer
	live  bool // whether the output is a terminal, so that a status line is possible
	color bool
	width int
	shown bool // whether the last line is a status line, which the next output must clear
}

func newConsole(out io.Writer) *console {
	c := &console{out: out, width: 80}
	file, ok := humanize.Raw(out).(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" || os.Getenv("TERM") == "" {
		return c
	}

	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return c // not a terminal
	}

	c.live = true
	if size.Col > 20 {
		c.width = int(size.Col)
	}
	c.color = os.Getenv("NO_COLOR") == "" // https://no-color.org
	return c
}

const clearLine = "\r\x1b[K"

func (c *console) line(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
	fmt.Fprintln(c.out, text)
}

func (c *console) status(p chaos.Progress) {
	if !c.live {
		return
	}
	text := fmt.Sprintf("%6.1fs  %d ok of %d", p.At.Seconds(), p.OK, p.Total)
	if p.Leader != "" {
		text += "  leader " + p.Leader
	}
	if p.Fault != "" {
		text += "  " + p.Fault
	}
	c.overwrite(text)
}

func (c *console) overwrite(text string) {
	if !c.live {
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

func (c *console) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
}

func (c *console) clear() {
	if c.shown {
		io.WriteString(humanize.Raw(c.out), clearLine)
		c.shown = false
	}
}

// result prints a verdict with its reason.
func (c *console) result(v chaos.Verdict, reason string) {
	io.WriteString(humanize.Raw(c.out), c.verdict(v))
	fmt.Fprint(c.out, " ", paragraph(reason)[len(indent):])
}

// printRemarks wraps the lines of Result.Remarks.
func printRemarks(out io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprint(out, paragraph(line)[len(indent):])
	}
}

func (c *console) verdict(v chaos.Verdict) string {
	if !c.color {
		return fmt.Sprintf("%-7s", v)
	}
	color := cmp.Or(map[chaos.Verdict]int{chaos.Pass: 32, chaos.Fail: 31}[v], 33)
	return fmt.Sprintf("\x1b[1;%dm%-7s\x1b[0m", color, v)
}

// indent aligns text with the text after a label, such as "report  ".
const indent = "        "

// paragraph returns the text as indented lines.
func paragraph(text string) string {
	return indent + strings.Join(humanize.Wrap(text, humanize.LineMax-len(indent)), "\n"+indent) + "\n"
}
