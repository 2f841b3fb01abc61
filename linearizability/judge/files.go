package judge

import (
	"context"
	"errors"
	"fmt"

	"raftlab/internal/history/etcdreport"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/mapping"
	"raftlab/linearizability/internal/source"
)

// Several files can be the clients of one test, or separate tests. If separate tests are joined, the writes of one can explain a stale
// read of another, or make a correct read look stale.
//
// Files that have several clients in common, and read only their own values, are separate tests. If the files do not name different
// clients, and would get the opposite verdict as separate tests, the verdict is UNKNOWN. For this, the violation of a single file counts if
// the file reads only its own values, or if it writes and each other file is a correct test by itself.
//
// Files cannot prove that they are one test. A second test can still hide a violation if its clients have other names, if it is in the same
// file, or if a file is a pipe. It can also if the wrong file reads a value that it has not written in one piece, and a file only reads or a
// second one does not pass alone. In turn, the files of one test that do not name different clients can be UNKNOWN if they are short or
// their values repeat.

// ErrSeparateTests means that each of several files is a whole history, and needs a verdict of its own.
var ErrSeparateTests = errors.New("the files are separate tests")

func (o Options) scanFiles(paths []string) (Recorded, error) {
	a, err := assumed(o.Assume)
	switch {
	case err != nil:
		return Recorded{}, err
	case a[separateTests]:
		return Recorded{}, ErrSeparateTests
	}

	clients := etcdClients(paths)
	if clients != nil {
		report, err := readEtcd(clients, source.File)
		if err == nil && len(paths) == 1 {
			report.unread = etcdreport.Unread(paths[0])
		}
		return Recorded{etcd: report}, err
	}

	r := Recorded{paths: paths}
	err = r.scan(o)
	if err != nil {
		return r, fmt.Errorf("%w; if each file is a whole test, use --assume %s", err, separateTests)
	}

	files := r.scanned.Reading().Files
	switch {
	case files.Apart == nil || a[oneTest]:
		return r, nil
	case len(files.Closed) == len(paths):
		return r, fmt.Errorf("%w: %w; to join them, use --assume %s", ErrSeparateTests, files.Apart, oneTest)
	}
	return r, fmt.Errorf("%w; use --assume %s or --assume %s", files.Apart, separateTests, oneTest)
}

// compareWithSeparateTests withdraws the verdict of joined files if they can be separate tests, and then have the opposite one.
func (r Recorded) compareWithSeparateTests(ctx context.Context, joined *Result, files mapping.Files, o Options) {
	a, _ := assumed(o.Assume) // scanFiles has checked it
	if !files.SameClients || a[oneTest] {
		return
	}
	verdicts := map[string]linearizability.Verdict{}
	alone := func(path string) linearizability.Verdict {
		if !isRegular(path) { // a pipe is empty now
			return linearizability.Undecided
		}
		if verdicts[path] == "" {
			result, _ := File(ctx, path, o) // a file that is no history by itself has no verdict
			verdicts[path] = result.Verdict
		}
		return verdicts[path]
	}
	withdraw := func(because string, separate linearizability.Verdict) {
		joined.withdraw(fmt.Sprintf("the files do not name different clients, and %s: the verdict is %s with --assume %s, and %s with --assume %s",
			because, joined.Verdict, oneTest, separate, separateTests))
	}

	switch joined.Verdict {
	case linearizability.Pass:
		suspects := files.Closed
		if !files.HasReader {
			suspects = append(soleDependent(r.paths, alone), suspects...)
		}
		for _, path := range suspects {
			if alone(path) == linearizability.Fail {
				withdraw(path+" alone has a violation", linearizability.Fail)
				return
			}
		}
	case linearizability.Fail:
		for _, path := range r.paths {
			if alone(path) != linearizability.Pass {
				return
			}
		}
		withdraw("each is correct on its own", linearizability.Pass)
	}
}

// soleDependent returns the file that is no correct test by itself, if all others are. Two such files that are correct together are
// evidence of one test. A single one may as well be a test that has failed.
func soleDependent(paths []string, alone func(path string) linearizability.Verdict) (found []string) {
	for _, path := range paths {
		if alone(path) != linearizability.Pass {
			found = append(found, path)
		}
		if len(found) > 1 {
			return nil
		}
	}
	return found
}
