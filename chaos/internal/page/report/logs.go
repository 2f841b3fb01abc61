package report

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/harness"
)

// The page shows the last logLinesMax lines of each log, but at most logBytesMax bytes.
const (
	logLinesMax = 40
	logBytesMax = 16 << 10
)

// logEnd is the end of the log of a node or a service.
type logEnd struct {
	File
	Owner string
	Text  string
}

// readLogs returns the end of each log in the run directory. The check of the logs reports those that cannot be read.
func readLogs(dir string) (logs []logEnd) {
	entries, _ := os.ReadDir(filepath.Join(dir, "nodes")) // a run that did not start has no logs
	for _, entry := range entries {
		log, err := readLogEnd(dir, entry.Name())
		if err == nil {
			logs = append(logs, log)
		}
	}
	slices.SortFunc(logs, func(a, b logEnd) int { return byNumber(a.Owner, b.Owner) })
	return logs
}

func readLogEnd(dir, owner string) (log logEnd, err error) {
	log.Owner, log.Name = owner, "nodes/"+owner+"/log"
	file, err := harness.OpenFile(dir, filepath.FromSlash(log.Name))
	if err != nil {
		return log, err
	}
	defer file.Close()
	log.Bytes, err = file.Seek(0, io.SeekEnd)
	if err != nil {
		return log, err
	}
	text, err := io.ReadAll(io.NewSectionReader(file, max(0, log.Bytes-logBytesMax), logBytesMax))
	lines := slices.Collect(bytes.Lines(text))
	log.Text = strings.ToValidUTF8(string(bytes.Join(lines[max(0, len(lines)-logLinesMax):], nil)), "\uFFFD")
	return log, err
}
