package checkcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/huntcmd"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/history/memory"
	"raftlab/internal/host/ownname"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// ReportCommand returns `raftlab report`.
func ReportCommand(stdout io.Writer) *cobra.Command {
	var open bool
	var out string
	var flags checkFlags
	c := &cobra.Command{
		Use:   "report [RUN or HISTORY or HUNT...]",
		Short: "Regenerate a report, merge shards, or visualize a history",
		Long: `For a run directory (default: runs/latest), regenerates report.html and junit.xml and prints the report's path.

For any other history that raftlab check can read, such as Jepsen's history.edn, checks it and writes a visualization to FILE.html, or to
--out. The remaining flags are the same as for raftlab check.

For the shards of a hunt, writes a merged summary, report, junit.xml and known.yml to --out (default: runs/merged), and exits as a hunt
would. If a shard is missing, the verdict is UNKNOWN.`,
		Example: `  raftlab report --open               # the latest run, in a browser
  raftlab report history.edn          # visualize a Jepsen history
  raftlab report shard-*/latest-hunt  # merge the shards of a hunt`,
		RunE: func(c *cobra.Command, args []string) error {
			o, err := flags.options(c.Flags().Changed("initial"))
			if err != nil {
				return err
			}

			for _, arg := range args {
				if latest := filepath.Join(arg, "latest-hunt"); saved.IsHunt(latest) {
					return exit.Usage("%s is a directory of hunts; name one of them, such as %s", arg, latest)
				}
			}
			if slices.ContainsFunc(args, saved.IsHunt) {
				return mergeShards(stdout, args, cmp.Or(out, filepath.Join("runs", "merged")), open)
			}
			areClients := len(args) > 1 && drawable(args[0]) && !slices.ContainsFunc(args, isWhole)
			if err := atMostOne(c, args); err != nil && !areClients {
				return err
			}

			dir := saved.Directory(args)
			if areClients || len(args) == 1 && drawable(dir) {
				path, err := draw(args, out, o)
				if err == nil {
					fmt.Fprintln(stdout, path)
				}
				if err == nil && open {
					return cli.Open(path)
				}
				return err
			}

			if _, err := os.Stat(dir); err == nil && out != "" {
				return exit.Usage("--out applies only when visualizing a history; a run's report goes in its own directory")
			}
			if o != (judge.Options{Limits: o.Limits}) || c.Flags().Changed("memory") || c.Flags().Changed("timeout") {
				return exit.Usage("flags such as --model and --level apply only when visualizing a history; "+
					"to recheck a run with them, use %s check", ownname.Command())
			}

			if err := report.Write(dir); err != nil {
				if errors.Is(err, report.ErrNoRun) {
					return exit.Usage("%w", err)
				}
				return err
			}
			path := filepath.Join(dir, report.FileName)
			fmt.Fprintln(stdout, path)
			if open {
				return cli.Open(path)
			}
			return nil
		},
	}

	c.Flags().BoolVar(&open, "open", false, "open the report in the browser")
	c.Flags().StringVar(&out, "out", "", "output file for a visualized history, or output directory for merged shards")
	flags.add(c)
	return c
}

// mergeShards makes one hunt from shards, and exits like it.
func mergeShards(stdout io.Writer, dirs []string, out string, open bool) error {
	for _, dir := range dirs {
		if !saved.IsHunt(dir) {
			return exit.Usage("%s is not a finished hunt: it has no %s", dir, summary.DataFile)
		}
	}

	// Any other folder may have files with the same names, such as the team's known.yml.
	present, _ := os.ReadDir(out) // Merge reports a folder that it cannot write
	earlier, _ := summary.Read(out)
	if len(present) > 0 && !earlier.Merged {
		return exit.Usage("--out %s is neither empty nor a merged hunt; choose a new directory", out)
	}

	hunted, err := summary.Merge(dirs, out)
	if hunted.Verdict == "" {
		return exit.Usage("%w", err)
	} else if err != nil {
		return exit.Usage("--out: %w", err)
	}
	if open {
		err = cli.Open(filepath.Join(out, summary.IndexFile))
	}
	return huntcmd.Conclude(stdout, hunted, out, err)
}

// drawable reports whether the path is a history file or a store directory of Jepsen, and not a run directory.
func drawable(path string) bool {
	if path == standardInput {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && (!info.IsDir() || foreign([]string{path}))
}

// draw judges a history, writes its page, and returns the path of the page.
func draw(paths []string, out string, o judge.Options) (string, error) {
	path := paths[0]
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	defer memory.Limit(o.Limits.MemoryBytes)()
	history, result, err := judgedForDrawing(ctx, paths, o)
	if err != nil {
		return "", exit.Usage("report: %w", err)
	}

	if name := filepath.Base(path); name == "." || name == ".." { // otherwise the page would be the hidden file "..html"
		if path, err = filepath.Abs(path); err != nil {
			return "", err
		}
	}
	if out == "" && path == standardInput {
		return "", exit.Usage("report: a history from standard input needs an output file: --out FILE")
	}
	out = cmp.Or(out, filepath.Clean(path)+".html")
	if !replaceable(out) {
		return "", exit.Usage("%s exists and is not a web page, so it will not be overwritten; choose another file with --out", out)
	}

	var page bytes.Buffer
	if err := report.Draw(&page, filepath.Base(path), history, result); err != nil {
		return "", err
	}
	if err := os.WriteFile(out, page.Bytes(), 0o644); err != nil {
		return "", exit.Usage("cannot write the page: %w; choose another file with --out", err)
	}
	return out, nil
}

// replaceable reports whether a page can be written to the path without the loss of another file, such as the history itself.
func replaceable(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return true // there is nothing to lose, or os.WriteFile returns the error
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len("<!doctype html"))
	_, err = io.ReadFull(f, start)
	return err == nil && strings.EqualFold(string(start), "<!doctype html")
}

// judgedForDrawing reads and checks a history, and returns its operations for the page. Another tool's transactions give no operations,
// because they are drawn from the result.
func judgedForDrawing(ctx context.Context, paths []string, o judge.Options) (h linearizability.History, r judge.Result, err error) {
	recorded, err := o.Read(paths...)
	if err == nil {
		r, err = recorded.Judge(ctx, o)
	}
	if err == nil {
		h, err = recorded.OperationsAs(o)
	}
	return h, r, err
}
