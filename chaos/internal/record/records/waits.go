package records

import (
	"os"
	"path/filepath"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/text/stacks"
)

// waitsFile holds a node's dump of its goroutines or threads, taken by repeating the run and stopping it during the stall.
const waitsFile = "waits"

// Waits returns the stack dumps that WriteWaits has stored, by node.
func Waits(run string) map[string]string {
	all := map[string]string{}
	for _, node := range nodesOf(run) {
		text, err := harness.ReadFile(run, filepath.Join("nodes", node, waitsFile))
		if err == nil {
			all[node] = string(text)
		}
	}
	return all
}

// WriteWaits copies the nodes' stack dumps from `stopped`, a repetition that was stopped during the stall, into the directory of the
// original run.
func WriteWaits(run, stopped string) error {
	for _, node := range nodesOf(stopped) {
		log, _ := harness.ReadFile(stopped, filepath.Join("nodes", node, "log")) // a node without a log has printed nothing
		err := harness.ReplaceFile(filepath.Join(run, "nodes", node), waitsFile, []byte(stacks.AtQuit(string(log))))
		if err != nil {
			return err
		}
	}
	return nil
}

func nodesOf(run string) []string {
	entries, _ := os.ReadDir(filepath.Join(run, "nodes")) // a run that has not started has none
	return sets.Map(entries, os.DirEntry.Name)
}
