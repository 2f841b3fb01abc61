// Package saved finds and opens what earlier commands have left in the directory --out: runs and hunts.
//
// A [Run] is a finished run with the settings that repeat it:
//
//	run, err := saved.Read("runs/latest-fail")
//	plan, err := run.Plan("runs")
//
// Between these calls, the flags of `raftlab replay` may change the Run (flags.go). A stored run is input from elsewhere:
// it never selects running containers by itself, and it contains no secret, so the user must give both again.
//
// Only [CreateHunt] and [Run.Plan] write to the disk.
package saved

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/harness"
)

// Directory returns the argument of the command, or runs/latest if there is none. If the argument is the file history.jsonl of a run,
// Directory returns the run directory.
func Directory(args []string) string {
	if len(args) != 1 {
		return filepath.Join("runs", "latest")
	}
	dir, name := filepath.Split(args[0])
	if _, err := os.Stat(filepath.Join(dir, "run.json")); name == harness.HistoryFile && err == nil {
		return filepath.Clean(dir)
	}
	return args[0]
}

// IsHunt reports whether the directory has the summary of a finished hunt.
func IsHunt(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, summary.DataFile))
	return err == nil
}

// huntName matches the name that harness.CreateRunDir gives to the directory of a hunt.
var huntName = regexp.MustCompile(`^\d{8}-\d{6}-hunt-\d+(\.\d+)?$`)

// RefuseHunt returns an error if dir is the directory of a hunt, for the commands that take a run.
func RefuseHunt(dir string) error {
	_, err := os.Stat(filepath.Join(dir, summary.DataFile))
	if err == nil {
		return exit.Usage("%s is a hunt, not a run; its summary, %s, links to each finding's run",
			dir, filepath.Join(dir, summary.PageFile))
	}

	target, err := filepath.EvalSymlinks(dir)
	if err == nil && huntName.MatchString(filepath.Base(target)) {
		return exit.Usage("%s is a hunt, not a run; it is still running or stopped early, so its summary %s is missing",
			dir, filepath.Join(dir, summary.PageFile))
	}
	return nil
}

// CreateHunt creates the directory of a hunt in `out`, and lets the link latest-hunt point to it.
func CreateHunt(out string, seed uint64, began time.Time) (string, error) {
	dir, err := harness.CreateRunDir(out, "hunt", int64(seed), began)
	if err != nil {
		return "", exit.Usage("--out: %w", err)
	}

	latest := filepath.Join(out, "latest-hunt")
	info, err := os.Lstat(latest)
	if err == nil && info.IsDir() { // an archive has turned the link into a copy, which may be the only one
		if err := os.Rename(latest, dir.Dir()+"-before"); err != nil {
			return "", err
		}
	}

	fresh := dir.Dir() + ".link"
	if err := os.Symlink(filepath.Base(dir.Dir()), fresh); err != nil {
		return "", err
	}
	return dir.Dir(), os.Rename(fresh, latest)
}

// earlierMax limits the earlier hunts that a hunt reads. Each passes on what it has read.
const earlierMax = 32

// EarlierHunts returns the folders of the latest hunts in --out. Their names begin with their times.
func EarlierHunts(out string) (dirs []string) {
	entries, _ := os.ReadDir(out) // CreateHunt has reported an error
	for _, e := range slices.Backward(entries) {
		dir := filepath.Join(out, e.Name())
		if IsHunt(dir) && len(dirs) < earlierMax {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// RunID returns the id of a run. The parameter `run` is the directory of the run, the name of this directory in `out`, or the id. If
// no such run is found, `found` is false. A directory outside `out` must contain a journal of faults.
func RunID(out, run string) (id string, found bool) {
	if run == "" {
		return "", false
	}
	run = filepath.Clean(run)                         // shell completion adds a slash
	dirs, _ := filepath.Glob(filepath.Join(out, "*")) // ignore the error: the caller then looks for the run in Docker
	for i, dir := range append(dirs, run) {
		selected := dir == run || filepath.Base(dir) == run
		if to, err := os.Readlink(dir); err == nil { // for example runs/latest
			dir = filepath.Join(filepath.Dir(dir), to)
		}
		info, err := os.Stat(dir)
		isDir := err == nil && info.IsDir()
		if isDir && (selected || harness.RunID(dir) == run) {
			_, err := os.Stat(filepath.Join(dir, fault.JournalName))
			return harness.RunID(dir), err == nil || i < len(dirs)
		}
	}
	return run, false
}
