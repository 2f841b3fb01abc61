package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// machine describes the computer and the software versions of a run, for the report.
type machine struct {
	cpu, kernel, disk, etcd string
	raftd                   []string
	cores                   int
	syncs                   float64 // fdatasync calls per second on one file, measured before the run
}

func describeMachine(o options, dir, disk string, cores int) machine {
	m := machine{cpu: "unknown CPU", disk: disk, etcd: etcdVersion(), cores: cores}
	if m.cores == 0 {
		m.cores = runtime.NumCPU()
	}
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		_, rest, _ := bytes.Cut(info, []byte("model name"))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		if name := strings.Trim(string(line), "\t :"); name != "" {
			m.cpu = name
		}
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		m.kernel = unix.ByteSliceToString(name.Release[:])
	}
	if m.disk == "" {
		m.disk = "an unknown disk"
	}
	for _, r := range o.raftd {
		m.raftd = append(m.raftd, r.name+" "+buildOf(r.path))
	}
	m.syncs, _ = syncRate(dir, 300*time.Millisecond)
	return m
}

// If other programs use more than quietMax cores, a measurement counts as disturbed.
const quietMax = 0.25

// series returns one value for each repetition of a measurement. The value of a missing repetition is NaN.
func (c *comparison) series(op string, connections int, system string, of func(cell) float64) []float64 {
	s := slices.Repeat([]float64{math.NaN()}, c.reps)
	for _, m := range c.cells {
		if m.Op == op && m.Connections == connections && m.System == system {
			s[m.Rep] = of(m)
		}
	}
	return s
}

func rate(m cell) float64 { return float64(m.Ops) / m.Seconds }

func (c *comparison) report(to io.Writer) {
	w := bufio.NewWriter(to)
	defer w.Flush()
	m := c.machine
	fmt.Fprintf(w, "%s, Linux %s on %s, %d cores for all processes, data on %s: %.0f fdatasync/s of one file before the run.\n",
		time.Now().Format(time.DateOnly), m.kernel, m.cpu, m.cores, m.disk, m.syncs)
	fmt.Fprintf(w, "%s; etcd %s; %s. Three nodes each, %d-byte values; %d repetitions of %v, each after a warm-up of %v.\n",
		orNone(m.raftd), m.etcd, runtime.Version(), c.valueBytes, c.reps, c.measure, c.warmup)
	fmt.Fprintf(w, "%s\n\n", c.noise())
	if len(c.cells) > 0 {
		c.reportCells(w)
		c.reportRatios(w)
		fmt.Fprintf(w, "%s\n\n", c.verdict())
	}
	if len(c.costs) > 0 {
		c.reportCosts(w)
	}
	fmt.Fprintf(w, "Repeat: `%s`\n", c.command)
}

func orNone(names []string) string {
	if len(names) == 0 {
		return "no raftd"
	}
	return strings.Join(names, "; ")
}

func (c *comparison) noise() string {
	var others []float64
	for _, m := range c.cells {
		others = append(others, m.CPUOther/m.Seconds)
	}
	for _, m := range c.costs {
		others = append(others, m.CPUOther/m.Seconds)
	}

	s := spreadOf(others)
	disturbed := len(slices.DeleteFunc(slices.Clone(others), func(cores float64) bool { return cores <= quietMax }))
	text := fmt.Sprintf("Other programs used %.2f [%.2f–%.2f] cores, and more than %.2f in %d of %d measurements.", s.median, s.min, s.max, quietMax, disturbed, len(others))
	if disturbed*10 > len(others) {
		text += " **Other programs disturbed this run: repeat it on an idle machine.**"
	}
	return text
}

func (c *comparison) reportCells(w io.Writer) {
	fmt.Fprint(w, "Medians [min–max]. CPU is in cores; µs/op is the CPU time of all nodes + that of the load per operation.\n\n")
	fmt.Fprint(w, "| op | conns | system | ops/s | p50 ms | p99 ms | CPU leader | CPU followers | CPU load | µs/op | flushes/s | KiB/op to disk | CPU others |\n")
	fmt.Fprint(w, "|---|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	for _, op := range c.throughputOps() {
		for _, n := range c.connections {
			for _, s := range c.systems {
				c.reportCell(w, op, n, s.name)
			}
		}
	}
	fmt.Fprintln(w)
}

func (c *comparison) reportCell(w io.Writer, op string, n int, system string) {
	of := func(number func(cell) float64) spread { return spreadOf(c.series(op, n, system, number)) }
	perSecond := func(number func(cell) float64) func(cell) float64 {
		return func(m cell) float64 { return number(m) / m.Seconds }
	}
	ops := of(rate)
	if math.IsNaN(ops.median) {
		return
	}
	milliseconds := func(d time.Duration) float64 { return d.Seconds() * 1e3 }
	var followers []string
	for i := range 2 {
		f := of(perSecond(func(m cell) float64 {
			if i < len(m.CPUFollowers) {
				return m.CPUFollowers[i]
			}
			return math.NaN()
		}))
		if !math.IsNaN(f.median) {
			followers = append(followers, fmt.Sprintf("%.2f", f.median))
		}
	}
	perOp := of(func(m cell) float64 {
		cpu := m.CPULeader
		for _, f := range m.CPUFollowers {
			cpu += f
		}
		return cpu / float64(m.Ops) * 1e6
	})
	loadPerOp := of(func(m cell) float64 { return m.CPUSeconds / float64(m.Ops) * 1e6 })
	flushes := of(perSecond(func(m cell) float64 { return orNaN(m.Flushes) }))
	written := of(func(m cell) float64 { return orNaN(m.DiskBytes) / 1024 / float64(m.Ops) })
	fmt.Fprintf(w, "| %s | %d | %s | %.0f [%.0f–%.0f] | %.2f | %.2f | %.2f | %s | %.2f | %.0f + %.0f | %s | %s | %.2f |\n",
		strings.ToUpper(op), n, system, ops.median, ops.min, ops.max,
		of(func(m cell) float64 { return milliseconds(m.P50) }).median, of(func(m cell) float64 { return milliseconds(m.P99) }).median,
		of(perSecond(func(m cell) float64 { return m.CPULeader })).median, strings.Join(followers, " "),
		of(perSecond(func(m cell) float64 { return m.CPUSeconds })).median, perOp.median, loadPerOp.median,
		known("%.0f", flushes.median), known("%.1f", written.median),
		of(perSecond(func(m cell) float64 { return m.CPUOther })).median)
}

func orNaN(v *float64) float64 {
	if v == nil {
		return math.NaN()
	}
	return *v
}

func known(format string, v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return fmt.Sprintf(format, v)
}

// reportRatios compares like with like: the first system with a Go client with the others of this kind, and the same for plain HTTP.
func (c *comparison) reportRatios(w io.Writer) {
	var pairs [][2]string
	first := map[bool]string{}
	for _, s := range c.systems {
		kind := isLibrary(s.protocol)
		if first[kind] == "" {
			first[kind] = s.name
		} else {
			pairs = append(pairs, [2]string{first[kind], s.name})
		}
	}
	if len(pairs) == 0 {
		return
	}

	fmt.Fprint(w, "Medians, and the ratio of the operations per second in the same repetition [min–max]. Latencies are p50 / p99 in ms.\n\n")
	fmt.Fprint(w, "| systems | operation | connections | ops/s of the first | ratio | latency of the first | of the second |\n")
	fmt.Fprint(w, "|---|---|--:|--:|--:|--:|--:|\n")
	for _, pair := range pairs {
		for _, op := range c.throughputOps() {
			for _, n := range c.connections {
				ours := c.series(op, n, pair[0], rate)
				r := spreadOf(ratios(ours, c.series(op, n, pair[1], rate)))
				fmt.Fprintf(w, "| %s / %s | %s | %d | %.0f | %.2f [%.2f–%.2f] | %s | %s |\n", pair[0], pair[1], strings.ToUpper(op), n,
					spreadOf(ours).median, r.median, r.min, r.max, c.latency(op, n, pair[0]), c.latency(op, n, pair[1]))
			}
		}
	}
	fmt.Fprintln(w)
}

// latency returns the medians of p50 and p99, in milliseconds.
func (c *comparison) latency(op string, connections int, system string) string {
	p50 := spreadOf(c.series(op, connections, system, func(m cell) float64 { return m.P50.Seconds() * 1e3 }))
	p99 := spreadOf(c.series(op, connections, system, func(m cell) float64 { return m.P99.Seconds() * 1e3 }))
	return fmt.Sprintf("%.2f / %.2f", p50.median, p99.median)
}

// costOperations says what an operation and the size of each row are.
var costOperations = map[string][2]string{
	opBulk: {"key", "keys"}, opList: {"key", "keys"}, opRestart: {"restart", "keys"}, opWatch: {"event", "watchers"}, opLock: {"handoff", "clients"},
}

// reportCosts compares the first system with each other system, in each of its forms.
func (c *comparison) reportCosts(w io.Writer) {
	type series struct {
		costRow
		system string
	}
	var order []series
	perOp := map[series][]float64{}
	for _, m := range c.costs {
		s := series{m.costRow, m.System}
		if perOp[s] == nil {
			order = append(order, s)
		}
		perOp[s] = append(perOp[s], m.perOp())
	}
	slices.SortStableFunc(order, func(a, b series) int { return slices.Index(c.ops, a.Op) - slices.Index(c.ops, b.Op) })

	systems := c.costSystems()
	first := systems[0].name
	fmt.Fprint(w, "CPU time of all three nodes per operation: medians, and the ratio in the same repetition [min–max].\n\n")
	fmt.Fprintf(w, "| row | size | per | %s | compared with | its CPU time | ratio |\n|---|--:|---|--:|---|--:|--:|\n", first)
	for _, s := range order {
		if s.system == first && len(systems) > 1 {
			continue
		}

		ours, hasForm := perOp[series{s.costRow, first}]
		if !hasForm {
			ours = perOp[series{costRow{Op: s.Op, Size: s.Size}, first}]
		}
		ratio := spreadOf(ratios(ours, perOp[s]))
		words := costOperations[s.Op]
		fmt.Fprintf(w, "| %s | %d %s | %s | %s | %s | %s | %.2f [%.2f–%.2f] |\n", s.Op, s.Size, words[1], words[0], cpuTime(spreadOf(ours).median),
			strings.TrimSuffix(s.system+", "+s.Form, ", "), cpuTime(spreadOf(perOp[s]).median), ratio.median, ratio.min, ratio.max)
	}
	fmt.Fprintln(w)
}

// cpuTime formats seconds with three digits.
func cpuTime(seconds float64) string {
	switch {
	case seconds >= 0.9995:
		return fmt.Sprintf("%.3g s", seconds)
	case seconds >= 0.9995e-3:
		return fmt.Sprintf("%.3g ms", seconds*1e3)
	}
	return fmt.Sprintf("%.3g µs", seconds*1e6)
}

// verdict summarises errors and the verification of the values.
func (c *comparison) verdict() string {
	read, wrong, failed, changed, ops := c.filled, 0, 0, 0, 0
	for _, m := range c.cells {
		read, wrong, failed, ops = read+m.Verified, wrong+m.Wrong, failed+m.Errors, ops+m.Ops
		if m.LeaderChanged {
			changed++
		}
	}
	return fmt.Sprintf("%d operations counted, %d failed. Of %d sampled keys, read back from all nodes in turn, %d did not have the last acknowledged value. "+
		"The leader changed in %d cells. Planned cells measured: %d of %d.", ops, failed, read+wrong, wrong, changed, len(c.cells), c.planned())
}

func (c *comparison) invalid() error {
	for _, m := range c.cells {
		if m.Errors > 0 || m.Wrong > 0 {
			return errors.New("bench: " + strings.TrimSpace(fmt.Sprintf("%s, %s with %d connections:%s", m.System, m.Op, m.Connections, m.remark())))
		}
	}
	return nil
}
