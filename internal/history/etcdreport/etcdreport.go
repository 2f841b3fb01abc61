// Package etcdreport finds the reports of etcd's robustness tests, which write RESULTS_DIR/TEST/TIME/client-N/operations.json.
package etcdreport

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

const clientFiles = "client-*/operations.json"

// Clients returns the files with the operations, if dir is one report.
func Clients(dir string) []string { return glob(dir, clientFiles) }

// Below returns the reports in the directory of a test, or in that of all results.
func Below(dir string) (reports []string) {
	for _, file := range slices.Concat(glob(dir, "*/"+clientFiles), glob(dir, "*/*/"+clientFiles)) {
		reports = append(reports, filepath.Dir(filepath.Dir(file)))
	}
	return slices.Compact(reports)
}

func glob(dir, pattern string) (files []string) {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
	for _, name := range names {
		files = append(files, filepath.Join(dir, name))
	}
	return files
}
