// Benchmark measures the speeds of which linearizability/README.md shows some:
//
//	go run ./linearizability/internal/benchmark [-seed N] [-only TEXT] [-limit 10s]
//
// It writes correct and wrong histories to files, and measures the CPU time and the peak memory of three processes: the command
// `raftlab check`, and two small programs with one short reader, which give the file to the Go API and to plain porcupine.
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
	name  string
	sizes []int
	workload
}

var rows = []row{
	{"unique values, 50 clients, 10 % unknown, `cas`", []int{10_000, 100_000}, workload{clients: 50, unknown: 10, cas: true}},
	{"unique values, 100 per key, 5 clients, 1 % unknown, `cas`", []int{100_000}, workload{clients: 5, unknown: 1, cas: true, perKey: 100}},
	{"5 values, 100 per key, 5 clients, 1 % unknown, `cas`", []int{100_000}, workload{values: 5, clients: 5, unknown: 1, cas: true, perKey: 100}},
	{"5 values, 200 per key, 10 clients, 5 % unknown, `cas`", []int{10_000}, workload{values: 5, clients: 10, unknown: 5, cas: true, perKey: 200}},
	{"5 values, 5 clients, 10 % unknown, `cas`", []int{1000}, workload{values: 5, clients: 5, unknown: 10, cas: true}},
	{"5 values, 20 clients, 1 % unknown", []int{1000}, workload{values: 5, clients: 20, unknown: 1}},
	{"5 values, 5 clients", []int{30_000}, workload{values: 5, clients: 5}},
	{"5 values, 50 clients, 10 % unknown, `cas`", []int{10_000, 100_000}, workload{values: 5, clients: 50, unknown: 10, cas: true}},
	{"5 values with versions, 50 clients, 5 % unknown, `cas`", []int{100_000}, workload{values: 5, versions: true, clients: 50, unknown: 5, cas: true}},
	{"appends, 200 per key, 10 clients, 1 % unknown", []int{2000, 20_000}, workload{appends: true, clients: 10, unknown: 1, perKey: 200}},
	{"transactions on registers, 10 clients", []int{10_000, 100_000}, workload{clients: 10, transactions: "w"}},
	{"transactions on lists, 10 clients", []int{10_000, 100_000}, workload{clients: 10, transactions: "append"}},
}

// porcupinesFiles names the row of two files of porcupine's own tests.
const porcupinesFiles = "porcupine's `c50-ok.txt` and `c50-bad.txt`"

// settings are the flags.
type settings struct {
	lab, only string
	seed      uint64
	limit     time.Duration

	self string // the path of this program
}

func main() {
	var s settings
	flag.StringVar(&s.lab, "raftlab", "", "the binary to measure; by default, it is built from this source")
	flag.StringVar(&s.only, "only", "", "measure only the rows whose name contains this text")
	flag.Uint64Var(&s.seed, "seed", 1, "the seed of the histories")
	flag.DurationVar(&s.limit, "limit", 10*time.Second, "CPU time after which a process is stopped")
	with := flag.String("with", "", "only check the file that follows the flags, with api or with porcupine")
	versions := flag.Bool("versions", false, "this file has versions")
	flag.Parse()

	var err error
	switch {
	case flag.NArg() == 1 && (*with == "api" || *with == "porcupine"):
		err = printVerdict(flag.Arg(0), *with, *versions)
	case flag.NArg() > 0 || *with != "" || s.limit < time.Second:
		err = errors.New("only -with api and -with porcupine take a file, and -limit must be at least 1s")
	default:
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		err = s.table(ctx, os.Stdout)
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchmark:", err)
		os.Exit(1)
	}
}

func printVerdict(path, with string, versions bool) error {
	all, err := readAccesses(path, versions)
	if err != nil {
		return err
	}
	if with == "porcupine" {
		fmt.Println(plainPorcupine(all, versions))
		return nil
	}
	verdict, err := goAPI(all)
	fmt.Println(verdict)
	return err
}

func (s settings) table(ctx context.Context, out io.Writer) (err error) {
	s.self, err = os.Executable()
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
		text, err := exec.CommandContext(ctx, "go", "build", "-o", s.lab, "raftlab/chaos/cmd/raftlab").CombinedOutput()
		if err != nil {
			return fmt.Errorf("build raftlab: %w: %s", err, text)
		}
	}

	fmt.Fprintln(out, "| history | size | `raftlab check` | Go API | porcupine | stale: `raftlab check` | Go API | porcupine |\n|---|--:|---|---|---|---|---|---|")
	for _, r := range rows {
		if !strings.Contains(r.name, s.only) {
			continue
		}
		err := s.printRow(ctx, out, r, [2]string{filepath.Join(dir, "correct.edn"), filepath.Join(dir, "stale.edn")})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	if !strings.Contains(porcupinesFiles, s.only) {
		return nil
	}

	module, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	if err != nil {
		return fmt.Errorf("find the source of porcupine: %w", err)
	}
	data := filepath.Join(strings.TrimSpace(string(module)), "test_data", "kv")
	cells, err := s.cells(ctx, workload{}, [2]string{filepath.Join(data, "c50-ok.txt"), filepath.Join(data, "c50-bad.txt")})
	fmt.Fprintf(out, "| %s | |%s\n", porcupinesFiles, cells)
	return err
}

// printRow writes the correct and the stale history of each size to the two paths, and measures them.
func (s settings) printRow(ctx context.Context, out io.Writer, r row, paths [2]string) error {
	correct := r.workload
	correct.seed = s.seed
	stale := correct
	stale.wrong = true

	for _, size := range r.sizes {
		err := errors.Join(correct.writeFile(paths[0], size), stale.writeFile(paths[1], size))
		if err != nil {
			return err
		}
		cells, err := s.cells(ctx, r.workload, paths)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "| %s | %s |%s\n", r.name, grouped(size), cells)
		r.name = ""
	}
	return nil
}

// cells measures a correct and a wrong history in each way.
func (s settings) cells(ctx context.Context, w workload, paths [2]string) (line string, err error) {
	versions := fmt.Sprint("-versions=", w.versions)
	for i, path := range paths {
		commands := [][]string{{s.lab, "check", path, "--timeout", "1h"}, nil, nil}
		if w.transactions == "" {
			commands[1], commands[2] = []string{s.self, "-with", "api", versions, path}, []string{s.self, "-with", "porcupine", versions, path}
		}
		for _, command := range commands {
			cell, err := s.measure(ctx, command, i == 1)
			if err != nil {
				return "", err
			}
			line += " " + cell + " |"
		}
	}
	return line, nil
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
	case !cmd.ProcessState.Exited() && cpu > s.limit/2: // on a busy machine, the kernel counts more time for the limit than it reports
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
