package checkcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/history/advice"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/mask"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// print shows how the history was read, each check, and last the verdict.
func (f *checkFlags) print(stdout io.Writer, result judgement, paths []string) error {
	end := exit.Code(verdict.ExitCode(result.Verdict))
	if f.json {
		return printJSON(stdout, result, end)
	}

	printMapping(stdout, result.Result)
	if result.Counts.Operations > 0 {
		printList(stdout, "outcomes", []string{countsInWords(result.Counts)})
	}
	for _, check := range result.Checks {
		if check.Verdict != chaos.Pass && check.CheckedBy != "" { // the reason of a PASS has it already
			check.Reason += "; " + check.CheckedBy
		}
		if check.Verdict == chaos.Nothing {
			check.Verdict = "-"
			check.Reason = "not covered: " + check.Reason
		}
		fmt.Fprintf(stdout, "check %-26s  %-7s  %s\n", check.Name, check.Verdict, humanize.Printable(check.Reason))
	}
	if result.Isolation != nil {
		for _, line := range result.Isolation.Lines() {
			fmt.Fprintln(stdout, humanize.Printable(line))
		}
	}

	for _, e := range result.Excuses {
		if e.Warning == "" {
			fmt.Fprintf(stdout, "%s: %s\n", e.Label(), e)
		}
	}
	printWarnings(stdout, result.Warnings)
	f.printHowToDraw(stdout, result.Result, paths)
	fmt.Fprintln(stdout, result.Verdict)
	return end
}

// PrintAdvice shows the evidence below an error that refuses a history.
func PrintAdvice(stderr io.Writer, err error) {
	refusal, found := errors.AsType[*advice.Refusal](err)
	if !found {
		return
	}
	for _, line := range refusal.Lines() {
		fmt.Fprintln(stderr, humanize.Printable(mask.Text(line)))
	}
}

func printWarnings(stdout io.Writer, warnings []string) {
	for _, text := range warnings {
		fmt.Fprintln(stdout, "warning", humanize.Printable(text))
	}
}

func printJSON(stdout io.Writer, result any, end exit.Status) error {
	e := json.NewEncoder(stdout)
	e.SetIndent("", "  ")
	err := e.Encode(result)
	if err != nil {
		return err
	}
	return end
}

// printMapping shows how the fields and words of a foreign history were understood.
func printMapping(stdout io.Writer, result judge.Result) {
	m := result.Mapping
	if m == nil {
		return
	}
	printList(stdout, "form", []string{m.Form + "; use --map to correct a field or word"})
	printList(stdout, "fields", m.Fields)
	printList(stdout, "words", m.Words)
}

func printList(stdout io.Writer, name string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(stdout, "read  %-8s  %s\n", name, humanize.Printable(strings.Join(items, ", ")))
	}
}

func countsInWords(c linearizability.Counts) string {
	return fmt.Sprintf("%s: %s ok, %s failed, %s unknown",
		humanize.Count(c.Operations, "operation"), humanize.Thousands(c.OK), humanize.Thousands(c.Failed), humanize.Thousands(c.Unknown))
}

// printHowToDraw prints the command that draws a FAIL. The report of a run shows only the verdict by the run's own options.
func (f *checkFlags) printHowToDraw(stdout io.Writer, result judge.Result, paths []string) {
	var options []string
	for _, flag := range [][]string{
		{"--model", f.model}, {"--initial", f.initial}, {"--level", f.level}, {"--assume", f.assume}, {"--ignore", f.ignore},
		{"--map", strings.Join(f.mapping, ",")},
	} {
		if flag[1] != "" {
			options = append(options, flag...)
		}
	}
	isRun := !drawable(saved.Directory(paths[:1]))
	_, isSimulated := batch.SavedSimulation(paths[0])
	if result.Verdict != chaos.Fail || isRun && options != nil || saved.IsHunt(paths[0]) || isSimulated {
		return
	}

	if paths[0] == standardInput {
		options = append(options, "--out", "history.html")
	}
	command := ownname.Command() + " report"
	for _, word := range slices.Concat(paths, options) {
		command += " " + humanize.Quoted(word)
	}
	fmt.Fprintf(stdout, "visualize: %s\n", humanize.Printable(command))
}
