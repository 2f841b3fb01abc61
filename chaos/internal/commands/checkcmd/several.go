package checkcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/history/etcdreport"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// checkedSeveral is the result of `raftlab check` for several runs or tests.
type checkedSeveral struct {
	Verdict   linearizability.Verdict `json:"verdict"` // the worst
	Histories []checkedHistory        `json:"histories"`
	LeftOut   []string                `json:"left_out,omitempty"`
}

type checkedHistory struct {
	Path string `json:"path"`
	judgement
}

// isWhole reports whether a path is a complete history: a directory, or a file that raftlab has recorded. Any other file may hold the
// operations of only one client.
func isWhole(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (info.IsDir() || info.Mode().IsRegular() && linearizability.RecordedFile(path))
}

// isRunOrHunt reports whether raftlab has written the directory.
func isRunOrHunt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir() && (!foreign([]string{path}) || saved.RefuseHunt(path) != nil)
}

// withRunsOfFolders replaces each folder of runs with its contents, and a folder of etcd's results with its reports. The second result is
// what lies beside these reports.
func withRunsOfFolders(paths []string) (all, noReports []string) {
	for _, path := range paths {
		var inside, reports, others []string
		if isWhole(path) && !isRunOrHunt(path) {
			reports, others = etcdreport.Below(path)
			entries, _ := os.ReadDir(path) // the check reports a path that it cannot read
			for _, entry := range entries {
				inside = append(inside, filepath.Join(path, entry.Name()))
			}
		}

		switch {
		case slices.ContainsFunc(inside, isRunOrHunt):
			all = append(all, inside...)
		case len(reports) > 0 && etcdreport.Clients(path) == nil:
			all = append(all, reports...)
			noReports = append(noReports, others...)
		default:
			all = append(all, path)
		}
	}
	return all, noReports
}

// withoutRepeats keeps the first of the paths that lead to one place, such as a run and the link `latest`.
func withoutRepeats(paths []string) []string {
	var seen []os.FileInfo
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		info, err := os.Stat(path)
		if err != nil {
			return false
		}
		isRepeat := slices.ContainsFunc(seen, func(earlier os.FileInfo) bool { return os.SameFile(info, earlier) })
		seen = append(seen, info)
		return isRepeat
	})
}

// isSummary reports whether a path is one of the files that raftlab writes beside its runs.
func isSummary(path string) bool {
	name := filepath.Base(path)
	isTable, _ := filepath.Match("table.*", name) // the pattern is valid
	return !isWhole(path) && (isTable || name[0] == '.' || slices.Contains([]string{".html", ".xml", ".md", ".yml"}, filepath.Ext(name)))
}

// exitsBySeverity orders the exit codes from the best to the worst.
var exitsBySeverity = []int{verdict.ExitPass, verdict.ExitUnknown, verdict.ExitEnvironment, verdict.ExitUsage, verdict.ExitFail}

const (
	leftOutCheck = "left out" // names what a verdict does not cover
	noReport     = "no etcd report (archives must be unpacked first)"
)

// checkEach gives each path its own verdict, and exits with the worst.
func (f *checkFlags) checkEach(ctx context.Context, stdout io.Writer, paths, noReports []string, o judge.Options) error {
	console := stdout
	if f.json {
		console = io.Discard
	}
	all := checkedSeveral{Verdict: chaos.Pass, LeftOut: noReports}
	worst := exit.Code(verdict.ExitPass)
	hasRuns := slices.ContainsFunc(paths, isRunOrHunt)

	for _, path := range noReports {
		fmt.Fprintf(console, "%-11s  %s: %s\n", "skipped", humanize.Printable(path), noReport)
	}
	for _, path := range withoutRepeats(paths) {
		if hasRuns && isSummary(path) {
			all.LeftOut = append(all.LeftOut, path)
			fmt.Fprintf(console, "%-11s  %s: not a run\n", "skipped", humanize.Printable(path))
			continue
		}

		result, end := judgedAmongOthers(ctx, path, o)
		all.Histories = append(all.Histories, checkedHistory{path, result})
		if slices.Index(exitsBySeverity, end.Code) > slices.Index(exitsBySeverity, worst.Code) {
			worst = end
			all.Verdict = result.Verdict
		}

		says := cmp.Or(result.Reason, countsInWords(result.Counts))
		fmt.Fprintf(console, "%-11s  %s\n", result.Verdict, humanize.Printable(path+": "+says))
		printMapping(console, result.Result)
		if result.Mapping != nil {
			printList(console, "not used", result.Mapping.Unused)
		}
		for _, check := range result.Checks {
			if check.Name == leftOutCheck {
				printList(console, check.Name, []string{check.Reason})
			}
		}
		printWarnings(console, result.Warnings)
		f.printHowToDraw(console, result.Result, []string{path})
	}

	fmt.Fprintln(console, all.Verdict)
	if f.json {
		return printJSON(stdout, all, worst)
	}
	return worst
}

// judgedAmongOthers returns the verdict of one of several paths, which is UNKNOWN if it cannot be checked. A hunt keeps its saved verdict,
// because most of its runs are deleted. So does the simulator.
func judgedAmongOthers(ctx context.Context, path string, o judge.Options) (result judgement, end exit.Status) {
	simulated, isSimulated := batch.SavedSimulation(path)
	err := saved.RefuseHunt(path)
	hunted, unreadable := summary.Read(path)
	switch {
	case isSimulated:
		result.Verdict = simulated.Verdict
		result.Reason = "the simulator's saved verdict (not rerun): " + simulated.Reason
	case err == nil:
		result, err = judged(ctx, []string{path}, o)
	case unreadable == nil:
		err = nil
		result.Verdict = hunted.Verdict
		result.Reason = "the hunt's saved verdict (not rechecked); see " + filepath.Join(path, summary.PageFile)
	}

	if err != nil {
		return judgement{Verdict: chaos.Unknown, Reason: humanize.OneLine(err)}, exit.Of(err)
	}
	return result, exit.Code(verdict.ExitCode(result.Verdict))
}
