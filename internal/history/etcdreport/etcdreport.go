// Package etcdreport finds the reports of etcd's robustness tests, which write RESULTS_DIR/TEST/TIME/client-N/operations.json.
//
// A client that has only watched has no such file. A report also has client-N/watch.json, server-NAME, traffic.json and history.html; see
// tests/robustness/report in etcd's source.
package etcdreport

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

const operationsFile = "operations.json"

var (
	clientDir    = regexp.MustCompile(`^client-[^.]*$`)
	packedClient = regexp.MustCompile(`^client-.*\.(zip|tgz|tar(\.\w+)?)$`)
)

// Clients returns the files with the operations, if dir is one report. Without the writes of one client, a correct report would fail. So
// the result includes the files that cannot be read, such as archives, and their reader names the cause.
func Clients(dir string) (files []string) {
	isReport := false
	for _, name := range glob(dir, "client-*") {
		plain := filepath.Join(dir, name, operationsFile)
		_, err := os.Lstat(plain)
		packed := glob(filepath.Join(dir, name), operationsFile+".*")
		switch {
		case packedClient.MatchString(name):
			files = append(files, filepath.Join(dir, name))
		case errors.Is(err, fs.ErrPermission):
			files = append(files, plain)
		case err == nil:
			files = append(files, plain)
			isReport = true
		case len(packed) > 0:
			files = append(files, filepath.Join(dir, name, packed[0]))
			isReport = true
		}
	}

	if !isReport {
		return nil
	}
	return files
}

// Unread returns the other files of a report, relative to it. Files that several clients have appear once, as in client-*/watch.json.
func Unread(dir string) (names []string) {
	read := Clients(dir)
	for _, name := range slices.Concat(glob(dir, "*"), glob(dir, "client-*/*")) {
		client, file := path.Split(name)
		switch {
		case clientDir.MatchString(name) || slices.Contains(read, filepath.Join(dir, name)):
		case client == "":
			names = append(names, name)
		default:
			names = append(names, "client-*/"+file)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Is reports whether dir is one report, with or without operations.
func Is(dir string) bool {
	return Clients(dir) != nil || glob(dir, "client-*/watch.json*") != nil || glob(dir, "server-*/member") != nil
}

// depthMax is how far below a directory a report can be: the results, a test and its time, and two more levels for an unpacked archive.
const depthMax = 5

// Below returns the reports below a directory, and the files and directories beside them that contain none. It returns nothing unless
// some report has operations.
func Below(dir string) (reports, others []string) {
	reports, others = below(dir, depthMax)
	if !slices.ContainsFunc(reports, func(report string) bool { return Clients(report) != nil }) {
		return nil, nil
	}
	return reports, others
}

func below(dir string, depth int) (reports, others []string) {
	if depth == 0 {
		return nil, nil
	}
	for _, name := range glob(dir, "*") {
		entry := filepath.Join(dir, name)
		if Is(entry) {
			reports = append(reports, entry)
			continue
		}

		inside, beside := below(entry, depth-1)
		if inside == nil {
			beside = []string{entry}
		}
		reports = append(reports, inside...)
		others = append(others, beside...)
	}
	return reports, others
}

// glob returns names relative to dir. It returns none if dir is no directory.
func glob(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
	return names
}
