// Benchmark measures the speeds of which linearizability/README.md shows some:
//
//	go run ./linearizability/internal/benchmark [-seed N] [-only REGEXP] [-limit 10s] [-effect "on arrival"]
//
// It writes correct and wrong histories to files, and measures the CPU time and the peak memory of the command `raftlab check`, and of
// four small programs with one short reader. They give the file to raftlab's own models, and with a plain porcupine model to CheckPorcupine
// with its reads marked, to CheckPorcupine without marks, and to porcupine.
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
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"raftlab/linearizability/judge"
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
	{"5 values, 5 clients", []int{3000, 30_000}, workload{values: 5, clients: 5}},
	{"5 values, 50 clients, 10 % unknown, `cas`", []int{10_000, 100_000}, workload{values: 5, clients: 50, unknown: 10, cas: true}},
	{"5 values with versions, 50 clients, 5 % unknown, `cas`", []int{100_000}, workload{values: 5, versions: true, clients: 50, unknown: 5, cas: true}},
	{"appends, 200 per key, 10 clients, 1 % unknown", []int{2000, 20_000}, workload{appends: true, clients: 10, unknown: 1, perKey: 200}},
	{"appends, 20 clients, 1 % unknown", []int{4000, 40_000}, workload{appends: true, clients: 20, unknown: 1}},
	{"versioned puts, 20 clients, 1 % unknown", []int{4000, 40_000}, workload{conditional: true, clients: 20, unknown: 1}},
	{"versioned puts, 10 clients", []int{4000, 40_000}, workload{conditional: true, clients: 10}},
	{"queue, 20 clients", []int{4000, 40_000}, workload{queue: true, clients: 20}},
	{"queue, 20 clients, 1 % unknown", []int{40_000}, workload{queue: true, clients: 20, unknown: 1}},
	{"queue, 4 clients", []int{5000}, workload{queue: true, clients: 4}},
	{"appends, 20 clients", []int{40_000}, workload{appends: true, clients: 20}},
	{"appends, 5 clients", []int{5000}, workload{appends: true, clients: 5}},
	{"transactions on registers, 10 clients", []int{10_000, 100_000}, workload{clients: 10, transactions: "w"}},
	{"transactions on lists, 10 clients", []int{10_000, 100_000}, workload{clients: 10, transactions: "append"}},
}

// porcupinesFiles names the row of two files of porcupine's own tests.
const porcupinesFiles = "porcupine's `c50-ok.txt` and `c50-bad.txt`"

// programs are the values of -with.
var programs = []string{"api", "marked", "unmarked", "porcupine"}

// settings are the flags.
type settings struct {
	lab    string
	only   regexp.Regexp
	seed   uint64
	limit  time.Duration
	effect string

	self string // the path of this program
}

func main() {
	var s settings
	flag.StringVar(&s.lab, "raftlab", "", "the binary to measure; by default, it is built from this source")
	flag.TextVar(&s.only, "only", regexp.MustCompile(""), "measure only the rows whose name matches this expression")
	flag.Uint64Var(&s.seed, "seed", 1, "the seed of the histories")
	flag.DurationVar(&s.limit, "limit", 10*time.Second, "CPU time after which a process is stopped")
	flag.StringVar(&s.effect, "effect", "", `let each call take effect "`+onArrival+`" or "`+onReply+`" instead of at a random moment`)
	with := flag.String("with", "", "only check the file that follows the flags, with one of "+strings.Join(programs, ", "))
	versions := flag.Bool("versions", false, "this file has versions")
	flag.Parse()

	var err error
	switch {
	case flag.NArg() == 1 && slices.Contains(programs, *with):
		err = printVerdict(flag.Arg(0), *with, *versions)
	case flag.NArg() > 0 || *with != "" || s.limit < time.Second:
		err = errors.New("only -with takes a file, and -limit must be at least 1s")
	case !slices.Contains([]string{"", onArrival, onReply}, s.effect):
		err = fmt.Errorf("-effect must be %q or %q", onArrival, onReply)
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
	if with == "api" && strings.HasSuffix(path, recordsSuffix) { // only a file can have conditional puts
		r, err := judge.File(context.Background(), path, judge.Options{Limits: patient})
		fmt.Println(r.Verdict)
		return err
	}

	all, err := readAccesses(path, versions)
	if err != nil {
		return err
	}
	if with != "api" {
		fmt.Println(checkPlain(all, versions, with))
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

	fmt.Fprintln(out, "| history | size | | `raftlab check` | Go API | marked | unmarked | porcupine |\n|---|--:|---|---|---|---|---|---|")
	for _, r := range rows {
		if !s.only.MatchString(r.name) {
			continue
		}
		suffix := ".edn"
		if r.conditional {
			suffix = recordsSuffix
		}
		err := s.printRow(ctx, out, r, [2]string{filepath.Join(dir, "correct"+suffix), filepath.Join(dir, "stale"+suffix)})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	if !s.only.MatchString(porcupinesFiles) {
		return nil
	}

	module, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	if err != nil {
		return fmt.Errorf("find the source of porcupine: %w", err)
	}
	data := filepath.Join(strings.TrimSpace(string(module)), "test_data", "kv")
	return s.printLines(ctx, out, porcupinesFiles+" |", workload{}, [2]string{filepath.Join(data, "c50-ok.txt"), filepath.Join(data, "c50-bad.txt")})
}

// printRow writes the correct and the stale history of each size to the two paths, and measures them.
func (s settings) printRow(ctx context.Context, out io.Writer, r row, paths [2]string) error {
	correct := r.workload
	correct.seed = s.seed
	correct.effect = s.effect
	stale := correct
	stale.wrong = true

	for _, size := range r.sizes {
		err := errors.Join(correct.writeFile(paths[0], size), stale.writeFile(paths[1], size))
		if err != nil {
			return err
		}
		err = s.printLines(ctx, out, r.name+" | "+grouped(size), r.workload, paths)
		if err != nil {
			return err
		}
	}
	return nil
}

// printLines measures a correct and a wrong history in each way.
func (s settings) printLines(ctx context.Context, out io.Writer, title string, w workload, paths [2]string) error {
	for i, name := range []string{"correct", "stale"} {
		commands := [][]string{{s.lab, "check", paths[i], "--timeout", "1h"}}
		for _, with := range programs {
			if w.transactions == "" {
				commands = append(commands, []string{s.self, "-with", with, fmt.Sprint("-versions=", w.versions), paths[i]})
			}
		}

		line := "| " + title + " | " + name + " |"
		for _, command := range commands {
			cell, err := s.measure(ctx, command, name == "stale")
			if err != nil {
				return err
			}
			line += " " + cell + " |"
		}
		fmt.Fprintln(out, line)
	}
	return nil
}

// measure runs a command that prints its verdict last, and returns a cell of the table. A false verdict is an error.
func (s settings) measure(ctx context.Context, command []string, wrong bool) (string, error) {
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
