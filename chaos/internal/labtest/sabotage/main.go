//go:build linux

// Command sabotage measures whether a hunt accounts for harm that nobody has planted for it. Run it in the top folder:
//
//	go run ./chaos/internal/labtest/sabotage -lab bin/raftlab $(seq 40)
//
// Each argument is the seed of a draw. A draw picks a statement of the example store, a number n, and a harm: an endless loop, a deadlock
// with the node's lock, a nil pointer, the exit code 137, or a pause of a minute with that lock. The n-th execution of the statement then
// does this harm, in one process of six. A short hunt in virtual time follows. If it fails, it is repeated with the known.yml of the last
// draw that has failed in another function.
//
// Other draws aim at the excuses of the lab (draw.go). They do the harm in the n-th statement after a moment: the first start, a restart,
// the removal of the node, or a full disk. Or they let one function of the clients, or one command, hang or fail for good on all nodes.
//
// The exit code is 1 for a wrong verdict: harm that lasted behind the exit code 0, or a FAIL without harm. It guards no rate.
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

var (
	lab  = flag.String("lab", "bin/raftlab", "the program that hunts")
	keep = flag.String("keep", "", "new directory that keeps the store and the hunts")
)

func main() {
	flag.Parse()
	log.SetFlags(0)

	properties, err := measure(flag.Args())
	if err != nil {
		log.Print("sabotage: ", err)
		os.Exit(2)
	}
	if slices.ContainsFunc(properties, func(p property) bool { return p.isVerdict && p.holds < p.among }) {
		os.Exit(1)
	}
}

// outcome is what a hunt has made of a draw.
type outcome struct {
	draw
	place                statement // of the first firing, or else of the draw
	dir                  string
	verdict              string
	exitCode             int
	fired, apart, lasted int
	named                bool // the console has the function of the place
	cpu                  time.Duration
}

// property counts the draws to which it applies, and those for which it holds.
type property struct {
	name, text   string
	isVerdict    bool // a draw for which it does not hold has a wrong verdict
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

func measure(seeds []string) (properties []property, err error) {
	if len(seeds) == 0 {
		return nil, errors.New("name the seeds of the draws, such as 1 2 3")
	}
	work := *keep
	if work == "" {
		work, err = os.MkdirTemp("", "sabotage-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(work)
	}
	work, err = filepath.Abs(work)
	if err != nil {
		return nil, err
	}
	statements, err := copyStore("harness/examples/raft", filepath.Join(work, "store"))
	if err != nil {
		return nil, err
	}

	accounted := property{name: "accounted", text: "it fired and lasted, and the hunt does not exit with 0", isVerdict: true}
	failed := property{name: "failed", text: "it is no loop, fired well apart from any fault of its node, and the hunt fails"}
	looped := property{name: "looped", text: "a loop fired, which may be a busy-wait to the lab, and the hunt names its function"}
	stays := property{name: "stays", text: "with another sabotage in known.yml, the hunt still fails"}
	quiet := property{name: "quiet", text: "nothing fired, and the hunt does not fail", isVerdict: true}
	named := property{name: "named", text: "the hunt fails, and its console names the function"}

	var failures []outcome
	var cpu time.Duration
	for _, text := range seeds {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("the seed %q is no number", text)
		}
		o, err := hunt(drawOf(seed, len(statements)), statements, work, text)
		if err != nil {
			return nil, err
		}
		cpu += o.cpu

		fails := o.verdict == "FAIL"
		isHidden := o.lasted > 0 && o.exitCode == 0
		isUnaimed := o.aim == anywhere
		accounted.count(o.lasted > 0, !isHidden)
		failed.count(o.apart > 0 && isUnaimed && o.harm != "loop", fails)
		looped.count(o.fired > 0 && isUnaimed && o.harm == "loop", o.named && o.exitCode != 0)
		quiet.count(o.fired == 0, !fails)
		named.count(fails && isUnaimed, o.named)

		note := ""
		switch other := lastElsewhere(failures, o); {
		case isHidden:
			note = "HIDDEN"
		case fails && isUnaimed && other != nil:
			second, err := hunt(o.draw, statements, work, text+"-known", "--known", filepath.Join(other.dir, "known.yml"))
			if err != nil {
				return nil, err
			}
			cpu += second.cpu
			stays.count(true, second.verdict == "FAIL")
			note = fmt.Sprintf("%s with the file of %d", second.verdict, other.seed)
		}
		if fails && isUnaimed {
			failures = append(failures, o)
		}

		fmt.Printf("%3d %-8s %-11s %-38s n=%-4d fired %2d, apart %2d, lasted %2d  %3.0f s  %-11s %s\n", seed, o.harm, o.aim,
			cmp.Or(o.function, o.place.String()), o.execution, o.fired, o.apart, o.lasted, o.cpu.Seconds(), o.verdict, note)
	}

	fmt.Printf("\n%d draws of %d statements, in %.0f CPU s\n", len(seeds), len(statements), cpu.Seconds())
	properties = []property{accounted, failed, looped, stays, quiet, named}
	for _, p := range properties {
		fmt.Printf("%2d of %2d  %s: %s\n", p.holds, p.among, p.name, p.text)
	}
	return properties, nil
}

// lastElsewhere returns the last of the failures that has another function, or nil.
func lastElsewhere(failures []outcome, o outcome) *outcome {
	for _, other := range slices.Backward(failures) {
		if other.place.function != o.place.function {
			return &other
		}
	}
	return nil
}

// hunt is ended by its count of runs, so that it is the same on each machine. The CPU time only limits endless loops and shrinking.
func hunt(d draw, statements []statement, work, name string, flags ...string) (o outcome, err error) {
	out := filepath.Join(work, name)
	err = os.Mkdir(out, 0o755)
	if err != nil {
		return o, err
	}
	end, err := listen(out, out)
	if err != nil {
		return o, err
	}

	command := exec.Command(*lab, "hunt", filepath.Join(work, "store"), "--backend", "virtual", "--parallel", "1", "--out", out,
		"--seed", fmt.Sprint(d.seed), "--node-env", d.variables(out), "--cpu", "10s")
	command.Args = slices.Concat(command.Args, d.search(), flags)
	console, failure := command.CombinedOutput()
	firings, unheard := end()

	o = outcome{draw: d, dir: filepath.Join(out, "latest-hunt"), fired: len(firings)}
	text, err := os.ReadFile(filepath.Join(o.dir, "hunt.json"))
	if err != nil {
		return o, fmt.Errorf("the hunt of the seed %d has no result: %w\n%s", d.seed, cmp.Or(failure, err), console)
	}
	var result struct{ Verdict string }
	err = errors.Join(unheard, json.Unmarshal(text, &result), os.WriteFile(filepath.Join(out, "console.txt"), console, 0o644))

	o.verdict = result.Verdict
	o.cpu = command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	o.exitCode = command.ProcessState.ExitCode()

	number := d.number
	for _, f := range firings {
		number = cmp.Or(number, f.statement)
		run, unread := f.readRun()
		if run.isApart() {
			o.apart++
		}
		if run.hasLasted(d.harm) {
			o.lasted++
		}
		err = errors.Join(err, unread)
	}
	if number > 0 {
		o.place = statements[number-1]
		o.named = regexp.MustCompile(`(main|Node\)?|Disk\)?|proposal\)?)\.` + o.place.function + `\b`).Match(console)
	}

	if o.fired == 0 && o.verdict == "ENVIRONMENT" {
		err = errors.Join(err, fmt.Errorf("the hunt of the seed %d could not test the store:\n%s", d.seed, console))
	}
	return o, err
}
