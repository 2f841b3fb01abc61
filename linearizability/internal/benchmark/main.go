// Benchmark prints the table of speeds in linearizability/README.md:
//
//	go run ./linearizability/internal/benchmark [-old RAFTLAB] [-shrink N] [-only WORD]
//
// It writes correct and wrong histories to files, and measures the CPU time and the peak memory of the whole command `raftlab check`, at a
// tenth of each size and at the full size. For registers, it also measures a program that gives the same file to porcupine.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// row is a kind of history.
type row struct {
	name string
	size int
	workload
}

var rows = []row{
	{"one key, 50 clients, 5 % unknown", 100_000, workload{clients: 50, unknown: 5}},
	{"the same with `cas`", 100_000, workload{clients: 50, unknown: 5, cas: true}},
	{"one key, 5 clients", 1_000_000, workload{clients: 5}},
	{"one key, 5 values with versions, 50 clients, 5 % unknown, `cas`", 1_000_000, workload{clients: 50, unknown: 5, cas: true, versions: true}},
	{"100 operations per key, 5 clients, `cas`", 1_000_000, workload{clients: 5, cas: true, perKey: 100}},
	{"transactions on registers, 10 clients", 1_000_000, workload{clients: 10, transactions: "w"}},
	{"transactions on lists, 10 clients", 1_000_000, workload{clients: 10, transactions: "append"}},
}

// settings are the flags.
type settings struct {
	lab, old, only string
	shrink         int
	limit          time.Duration
}

func main() {
	var s settings
	flag.StringVar(&s.lab, "raftlab", "", "the binary to measure; by default, it is built from this source")
	flag.StringVar(&s.old, "old", "", "another binary of raftlab to measure beside it")
	flag.StringVar(&s.only, "only", "", "measure only the rows whose name contains this text")
	flag.IntVar(&s.shrink, "shrink", 1, "divide all sizes by this number")
	flag.DurationVar(&s.limit, "limit", time.Minute, "CPU time after which a command is stopped")
	file := flag.String("porcupine", "", "only check this file with porcupine")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	switch {
	case flag.NArg() > 0 || s.shrink < 1 || s.shrink > 1000 || s.limit < time.Second:
		err = errors.New("the command takes no arguments, -shrink must be from 1 to 1000, and -limit at least 1s")
	case *file != "":
		stop()
		err = plainPorcupine(*file)
	default:
		err = s.table(ctx, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchmark:", err)
		os.Exit(1)
	}
}

func (s settings) table(ctx context.Context, out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "raftlab-benchmark")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if s.lab == "" {
		s.lab = filepath.Join(dir, "raftlab")
		if text, err := exec.CommandContext(ctx, "go", "build", "-o", s.lab, "raftlab/chaos/cmd/raftlab").CombinedOutput(); err != nil {
			return fmt.Errorf("build raftlab: %w: %s", err, text)
		}
	}
	head, rule := "| correct history | size | file | raftlab | with one stale read | plain porcupine |", "|---|--:|--:|---|---|---|"
	if s.old != "" {
		head, rule = head+" other raftlab |", rule+"---|"
	}
	fmt.Fprintf(out, "%s\n%s\n", head, rule)
	path, wrong := filepath.Join(dir, "history.edn"), filepath.Join(dir, "wrong.edn")
	check := []string{"check", path, "--timeout", "1h"}
	for _, r := range rows {
		if !strings.Contains(r.name, s.only) {
			continue
		}
		commands := [][]string{append([]string{s.lab}, check...), {s.lab, "check", wrong, "--timeout", "1h"}, {self, "-porcupine", path}}
		if r.transactions != "" {
			commands[2] = nil
		}
		if s.old != "" {
			commands = append(commands, append([]string{s.old}, check...))
		}
		for _, size := range []int{r.size / s.shrink / 10, r.size / s.shrink} {
			stale := r.workload
			stale.wrong = true
			_, unwritten := stale.writeFile(wrong, size)
			bytes, err := r.writeFile(path, size)
			if err := cmp.Or(err, unwritten); err != nil {
				return err
			}
			line := fmt.Sprintf("| %s | %s | %.1f MB |", r.name, grouped(size), float64(bytes)/1e6)
			for i, command := range commands {
				cell, err := s.measure(ctx, command, i == 1)
				if err != nil {
					return fmt.Errorf("%s, size %d: %w", r.name, size, err)
				}
				if line += " " + cell + " |"; strings.HasPrefix(cell, "stopped") {
					commands[i] = nil // the larger history would take longer
				}
			}
			fmt.Fprintln(out, line)
			r.name = ""
		}
	}
	return nil
}

// measure runs a command that prints its verdict last, and returns a cell of the table. A false verdict is an error.
func (s settings) measure(ctx context.Context, command []string, wrong bool) (string, error) {
	if command == nil {
		return "", nil
	}
	limited := append([]string{"-c", fmt.Sprintf(`ulimit -t %.0f && exec "$@"`, s.limit.Seconds()), "sh"}, command...)
	cmd := exec.CommandContext(ctx, "sh", limited...)
	cmd.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=") // the defaults that a user has
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		return "", cmp.Or(ctx.Err(), err)
	}
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	peak := float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS != "darwin" { // getrusage(2) counts bytes on macOS, and KiB on Linux
		peak *= 1024
	}
	cost := fmt.Sprintf("%.2f s, %.0f MB", cpu.Seconds(), peak/1e6)
	output := strings.TrimSpace(string(text))
	switch verdict := output[strings.LastIndexByte(output, '\n')+1:]; {
	case !cmd.ProcessState.Exited() && cpu > s.limit*9/10:
		return "stopped: " + cost, nil
	case !wrong && err == nil && verdict == "PASS", wrong && verdict == "FAIL":
		return cost, nil
	case strings.HasPrefix(verdict, "UNKNOWN"):
		return "UNKNOWN: " + cost, nil
	}
	return "", fmt.Errorf("%s gave a false verdict (%v): %s", command[0], err, output)
}

// grouped returns a number such as 100,000.
func grouped(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
