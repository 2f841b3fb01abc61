package console

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/chaos"
)

func TestTheStatusLineIsShownOnlyOnTerminals(t *testing.T) {
	going := chaos.Progress{At: 12300 * time.Millisecond, OK: 40, Total: 50, Leader: "n2", Fault: "fault #1 partition leader " + strings.Repeat("x", 80)}
	var plain, live strings.Builder
	for out, c := range map[*strings.Builder]*Console{&plain: New(&plain), &live: {out: &live, Live: true, color: true, width: 40}} {
		c.Status(going)
		c.Line("a line")
		c.Status(going)
		c.End()
		out.WriteString(c.Verdict(chaos.Fail))
	}
	if plain.String() != "a line\nFAIL   " {
		t.Errorf("if the output is not a terminal, console must print neither a status line nor colours, but printed %q", plain.String())
	}
	status := "  12.3s  40 ok of 50  leader n2  fault #1 partition"[:39]
	if want := status + clearLine + "a line\n" + status + clearLine + "\x1b[1;31mFAIL   \x1b[0m"; live.String() != want {
		t.Errorf("on a terminal, console printed\n%q, want\n%q", live.String(), want)
	}
}

// On a terminal, console shows the status line and colours, unless TERM or NO_COLOR forbids them.
func TestColoursNeedATerminalAndObeyNOCOLOR(t *testing.T) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 132}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		term, noColor string
		out           *os.File
		live, color   bool
	}{
		{"xterm", "", terminal, true, true}, {"xterm", "1", terminal, true, false}, {"dumb", "", terminal, false, false}, {"", "", terminal, false, false}, {"xterm", "", pipe(t), false, false},
	} {
		t.Setenv("TERM", c.term)
		t.Setenv("NO_COLOR", c.noColor)
		if got := New(c.out); got.Live != c.live || got.color != c.color || got.Live && got.width != 132 {
			t.Errorf("TERM=%q NO_COLOR=%q: status line %v, want %v; colours %v, want %v; width %d", c.term, c.noColor, got.Live, c.live, got.color, c.color, got.width)
		}
	}
}

func pipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return w
}
