//go:build linux

// Command sabotage measures whether a hunt accounts for harm that nobody has planted for it. Run it in the top folder:
//
//	go run ./chaos/internal/labtest/sabotage -lab bin/raftlab $(seq 60)
//
// Each argument is the seed of a draw. A draw picks a statement of the example store, a number n, and a harm: an endless loop, a deadlock
// with the node's lock, a nil pointer, the exit code 137, or a pause of a minute with that lock. The n-th execution of the statement then
// does this harm, in one process of six. A short hunt in virtual time follows. If it fails, it is repeated with the known.yml of the last
// draw that has failed in another function.
//
// The exit code is 1 if a property misses its aim.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	lab    = flag.String("lab", "bin/raftlab", "the program that hunts")
	keep   = flag.String("keep", "", "new directory that keeps the store and the hunts")
	missed = flag.String("missed", "", "seeds, separated by commas, whose harm is known to pass unnamed")
)

const (
	executionsMax = 1024
	processes     = 6 // of which one is sabotaged, so that most runs pass
	shards        = 8 // of the list of scenarios
)

func main() {
	flag.Parse()
	log.SetFlags(0)

	met, err := measure(flag.Args())
	if err != nil {
		log.Print("sabotage: ", err)
		os.Exit(2)
	}
	if !met {
		os.Exit(1)
	}
}

type draw struct {
	statement
	seed              uint64
	number, execution int
	harm              string
}

// drawOf draws a small n far more often than a large one, because a process executes many statements only a few times.
func drawOf(seed uint64, all []statement) draw {
	random := rand.New(rand.NewPCG(seed, 0))
	i := random.IntN(len(all))
	execution := int(math.Pow(executionsMax, random.Float64()*random.Float64()))
	return draw{statement: all[i], seed: seed, number: i + 1, execution: execution, harm: harms[seed%uint64(len(harms))]}
}

// outcome is what a hunt has made of a draw.
type outcome struct {
	draw
	dir          string
	verdict      string
	fired, apart int
	named        bool // the console has the function
	warned       bool // a warning has a run in which the harm fired
	cpu          time.Duration
}

// property counts the draws to which it applies, and those for which it holds.
type property struct {
	text         string
	aim          float64 // the share that must hold
	holds, among int
}

func (p *property) count(applies, holds bool) {
	if applies {
		p.among++
	}
	if applies && holds {
		p.holds++
	}
}

func measure(seeds []string) (met bool, err error) {
	if len(seeds) == 0 {
		return false, errors.New("name the seeds of the draws, such as 1 2 3")
	}
	work := *keep
	if work == "" {
		work, err = os.MkdirTemp("", "sabotage-")
		if err != nil {
			return false, err
		}
		defer os.RemoveAll(work)
	}
	work, err = filepath.Abs(work)
	if err != nil {
		return false, err
	}
	statements, err := copyStore("harness/examples/raft", filepath.Join(work, "store"))
	if err != nil {
		return false, err
	}

	accounted := property{text: "it fired, and the hunt does not pass, or names it", aim: 1}
	failed := property{text: "it fired well apart from any fault of its node, and the hunt fails", aim: 0.9}
	stays := property{text: "with another sabotage in known.yml, the hunt still fails", aim: 0.9}
	quiet := property{text: "nothing fired, and the hunt does not fail", aim: 1}
	named := property{text: "the hunt fails, and its console names the function", aim: 0.9}

	var failures []outcome
	var cpu time.Duration
	for _, text := range seeds {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return false, fmt.Errorf("the seed %q is no number", text)
		}
		o, err := hunt(drawOf(seed, statements), work, text)
		if err != nil {
			return false, err
		}
		cpu += o.cpu

		fails := o.verdict == "FAIL"
		isHidden := o.fired > 0 && o.verdict == "PASS" && !o.named && !o.warned
		isKnownMiss := isHidden && slices.Contains(strings.Split(*missed, ","), text)
		accounted.count(o.fired > 0 && !isKnownMiss, !isHidden)
		failed.count(o.apart > 0, fails)
		quiet.count(o.fired == 0, !fails)
		named.count(fails, o.named)

		note := ""
		switch other := lastElsewhere(failures, o); {
		case isKnownMiss:
			note = "hidden, which is a known miss"
		case isHidden:
			note = "HIDDEN"
		case fails && other != nil:
			second, err := hunt(o.draw, work, text+"-known", "--known", filepath.Join(other.dir, "known.yml"))
			if err != nil {
				return false, err
			}
			cpu += second.cpu
			stays.count(true, second.verdict == "FAIL")
			note = fmt.Sprintf("%s with the file of %d", second.verdict, other.seed)
		}
		if fails {
			failures = append(failures, o)
		}

		place := fmt.Sprintf("%s at %s:%d", o.function, o.at.Filename, o.at.Line)
		fmt.Printf("%3d %-8s %-38s n=%-4d fired %2d, apart %2d  %-11s %s\n", seed, o.harm, place, o.execution, o.fired, o.apart, o.verdict, note)
	}

	fmt.Printf("\n%d draws of %d statements, in %.0f CPU s\n", len(seeds), len(statements), cpu.Seconds())
	met = true
	for _, p := range []property{accounted, failed, stays, quiet, named} {
		remark := ""
		if float64(p.holds) < p.aim*float64(p.among) {
			remark = ": below its aim"
			met = false
		}
		fmt.Printf("%2d of %2d  %s%s\n", p.holds, p.among, p.text, remark)
	}
	return met, nil
}

// lastElsewhere returns the last of the failures that has another function, or nil.
func lastElsewhere(failures []outcome, o outcome) *outcome {
	for _, other := range slices.Backward(failures) {
		if other.function != o.function {
			return &other
		}
	}
	return nil
}

// hunt is ended by its count of runs, so that it is the same on each machine. The CPU time only limits endless loops and shrinking.
func hunt(d draw, work, name string, flags ...string) (o outcome, err error) {
	out := filepath.Join(work, name)
	err = os.Mkdir(out, 0o755)
	if err != nil {
		return o, err
	}
	end, err := listen(out, out)
	if err != nil {
		return o, err
	}

	variables := fmt.Sprintf("SABOTAGE=%d,%d,%d,%s SABOTAGE_SECRET=%s", d.number, d.execution, processes, d.harm, out)
	command := exec.Command(*lab, "hunt", filepath.Join(work, "store"), "--backend", "virtual", "--parallel", "1", "--out", out,
		"--seed", fmt.Sprint(d.seed), "--shard", fmt.Sprintf("%d/%d", d.seed%shards+1, shards), "--node-env", variables,
		"--count", "4", "--cpu", "10s")
	command.Args = append(command.Args, flags...)
	console, failure := command.CombinedOutput()
	firings, unheard := end()

	o = outcome{draw: d, dir: filepath.Join(out, "latest-hunt"), fired: len(firings)}
	text, err := os.ReadFile(filepath.Join(o.dir, "hunt.json"))
	if err != nil {
		return o, fmt.Errorf("the hunt of the seed %d has no result: %w\n%s", d.seed, cmp.Or(failure, err), console)
	}
	var result struct {
		Verdict  string
		Warnings json.RawMessage
	}
	err = errors.Join(unheard, json.Unmarshal(text, &result), os.WriteFile(filepath.Join(out, "console.txt"), console, 0o644))

	o.verdict = result.Verdict
	o.cpu = command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	o.named = regexp.MustCompile(`(main|Node\)?|Disk\)?|proposal\)?)\.` + d.function + `\b`).Match(console)
	for _, f := range firings {
		isApart, unread := f.isApart()
		if isApart {
			o.apart++
		}
		o.warned = o.warned || bytes.Contains(result.Warnings, []byte(filepath.Join("runs", filepath.Base(f.run))))
		err = errors.Join(err, unread)
	}

	if o.fired == 0 && o.verdict == "ENVIRONMENT" {
		err = errors.Join(err, fmt.Errorf("the hunt of the seed %d could not test the store:\n%s", d.seed, console))
	}
	return o, err
}
