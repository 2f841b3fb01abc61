package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// pace matches the flags that do not change what is tested.
var pace = regexp.MustCompile(` -(p|parallel|timeout)[ =]\S+`)

// A runner tests the packages that have not passed yet.
type runner struct {
	tree                   *tree
	flags                  []string  // of go test
	only                   selection // nil for all tests
	uncached               bool
	stdout, stderr, events io.Writer

	passes passes
	suites map[string]*suite // those that run, by package
	failed []string          // packages and tests
}

// A suite is the tests of one package.
type suite struct {
	inputs      []string
	fingerprint string
	console     console
	begun       map[string]bool
	results     []byte // the events with which its tests have ended
}

func (r *runner) test(patterns []string) error {
	packages, err := r.list(patterns)
	if err != nil {
		return err
	}
	r.passes, err = openPasses()
	if err != nil {
		return err
	}

	pending, err := r.leaveOutPassed(packages)
	if err == nil && len(pending) > 0 {
		err = r.execute(pending)
	}

	fmt.Fprintf(r.stdout, "%d of %d packages were left out (cached), because they have passed with the same inputs\n",
		len(packages)-len(pending), len(packages))
	for _, name := range r.failed {
		fmt.Fprintln(r.stdout, "failed:", name)
	}
	return err
}

// list returns the packages to test, in the order of the patterns.
func (r *runner) list(patterns []string) ([]string, error) {
	list := exec.Command("go", append([]string{"list", "-e", "-find"}, patterns...)...) // with -e, go test reports the errors
	list.Dir = r.tree.root
	list.Stderr = r.stderr
	listed, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	isUnselected := func(pkg string) bool { return r.only != nil && r.only[pkg] == nil }
	packages := slices.DeleteFunc(strings.Fields(string(listed)), isUnselected)
	if len(packages) == 0 {
		return nil, fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	return packages, nil
}

// leaveOutPassed repeats the results of the packages that have passed, and returns the others.
func (r *runner) leaveOutPassed(packages []string) (pending []string, err error) {
	machine := describeMachine(r.tree.root)
	flags := pace.ReplaceAllString(" "+strings.Join(r.flags, " "), "")
	r.suites = map[string]*suite{}

	for _, pkg := range packages {
		dir := path.Join(".", strings.TrimPrefix(pkg, r.tree.module))
		s := &suite{inputs: r.tree.inputsOfTests(dir), console: console{r.stdout, map[string][]string{}}, begun: map[string]bool{}}
		s.fingerprint = fingerprint(r.tree, s.inputs, machine, flags, pkg, r.only.pattern([]string{pkg}))

		results, hasPassed := r.passes.find(s.fingerprint)
		if !hasPassed || r.uncached {
			r.suites[pkg] = s
			pending = append(pending, pkg)
			continue
		}

		if slices.ContainsFunc(r.tree.filesIn(dir), isTest) {
			fmt.Fprintf(r.stdout, "ok  \t%s\t(cached)\n", pkg)
		}
		_, err = r.events.Write(results)
		if err != nil {
			return nil, err
		}
	}
	return pending, nil
}

func (r *runner) execute(packages []string) error {
	args := append([]string{"test", "-json", "-count=1"}, r.flags...)
	if r.only != nil {
		args = append(args, "-run="+r.only.pattern(packages))
	}

	test := exec.Command("go", append(args, packages...)...)
	test.Dir = r.tree.root
	test.Stderr = r.stderr
	pipe, err := test.StdoutPipe()
	if err == nil {
		err = test.Start()
	}
	if err != nil {
		return err
	}

	var failure error
	lines := bufio.NewReader(pipe)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			break
		}
		_, err = r.events.Write(line)
		failure = errors.Join(failure, err, r.receive(line))
	}

	err = test.Wait()
	if err != nil {
		return errors.Join(failure, fmt.Errorf("go test has failed above: %w", err))
	}
	return failure
}

func (r *runner) receive(line []byte) error {
	var e event
	if json.Unmarshal(line, &e) != nil {
		e.Output = string(line)
	}

	s := r.suites[e.Package]
	if s == nil { // a message of the compiler
		fmt.Fprint(r.stdout, e.Output)
		return nil
	}
	s.console.show(e)

	switch e.Action {
	case "run":
		s.begun[e.Test] = true
	case "fail":
		r.failed = append(r.failed, strings.TrimSpace(e.Package+" "+e.Test))
	case "pass", "skip":
		s.results = append(s.results, line...)
		if e.Test == "" {
			return r.keepPass(e.Package, s)
		}
	}
	return nil
}

// keepPass is called as soon as a package has passed, so that neither the failure of another one nor an interrupt loses its result.
func (r *runner) keepPass(pkg string, s *suite) error {
	for _, name := range r.only[pkg] {
		test, _, _ := strings.Cut(name, "/") // some subtests exist only with -short
		if !s.begun[test] {
			return fmt.Errorf("%s %s was selected, but has not run", pkg, test)
		}
	}

	written := slices.IndexFunc(s.inputs, r.tree.wasWritten)
	if written >= 0 {
		fmt.Fprintf(r.stdout, "%s will run again, because %s was written meanwhile\n", pkg, s.inputs[written])
		return nil
	}
	return r.passes.keep(s.fingerprint, s.results)
}
