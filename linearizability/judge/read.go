package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"raftlab/internal/history/etcdreport"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/etcd"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/mapping"
	"raftlab/linearizability/internal/source"
	"raftlab/linearizability/internal/store"
	"raftlab/linearizability/transactions"
)

// Recorded is the content of a history file.
type Recorded struct {
	Own   *linearizability.History // nil if another tool recorded the history
	Other jepsen.History

	etcd    *etcdReport     // in the place of Other
	scanned *jepsen.History // in the place of Other, after Scan
	test    store.Test

	// Another mapping needs the text again. Only that of a pipe stays in memory.
	paths   []string
	piped   string
	mapping string
}

// Read reads a history file, or a store directory of Jepsen, with Options.Map. The path "-" means standard input. Several paths are the
// files of the clients of one test.
func (o Options) Read(paths ...string) (Recorded, error) {
	r, err := o.Scan(paths...)
	if r.scanned != nil {
		r.Other, r.scanned = r.scanned.Expanded(), nil
	}
	return r, err
}

// Scan is Read for a history that is only judged, and only once. Other stays empty, and Judge frees the text before the checkers need
// their memory.
func (o Options) Scan(paths ...string) (Recorded, error) {
	r, err := o.scanPaths(paths)
	var read mapping.Reading
	if len(paths) == 1 {
		read.Files.Parts = []source.Part{{File: paths[0], FirstLine: 1}}
	}
	return r, r.advise(context.Background(), err, read, o)
}

func (o Options) scanPaths(paths []string) (r Recorded, err error) {
	if len(paths) != 1 || etcdClients(paths) != nil {
		return o.scanFiles(paths)
	}
	path := paths[0]

	r = Recorded{scanned: new(jepsen.History), paths: paths, mapping: o.Map}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		err = r.scan(o)
		r.test = store.Around(r.scanned.File)
		if err == nil {
			return r, nil
		}
		reports, _ := etcdreport.Below(path)
		switch {
		case etcdreport.Is(path):
			err = fmt.Errorf("%s is a report of etcd's robustness tests, but no client has an operations.json, so there is nothing to check", path)
		case len(reports) > 0:
			err = fmt.Errorf("%s has %s of etcd's robustness tests; pass one, such as %s", path, count(len(reports), "report"), reports[0])
		}
		return r, err
	}

	if path != "-" && linearizability.RecordedFile(path) {
		own, err := linearizability.ReadAny(path)
		r.Own = &own
		return r, err
	}

	var text string
	if path == "-" {
		path = "standard input"
		text, err = source.Read(os.Stdin)
	} else {
		text, err = source.File(path)
	}
	switch {
	case err != nil:
	case linearizability.Recorded(text):
		var own linearizability.History
		own, err = linearizability.Read(strings.NewReader(text))
		r.Own = &own
	case etcd.Is(text):
		report, err := readEtcd([]string{path}, func(string) (string, error) { return text, nil })
		return Recorded{etcd: report}, err
	default:
		r.test = store.Around(path)
		if r.test.Workload == "" && r.test.Levels == nil && source.IsLog(text) { // a log with another name, or from a pipe
			logged := store.OfLog(text)
			r.test.Workload, r.test.Levels = logged.Workload, logged.Levels
		}
		if !isRegular(path) {
			r.piped = text
		}
		*r.scanned, err = jepsen.Mapping(o.Map).Scan(text)
	}
	if err != nil && !errors.Is(err, jepsen.ErrEmpty) {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// scan reads the files with the mapping of the options.
func (r *Recorded) scan(o Options) error {
	h, err := r.scanAs(jepsen.Mapping(o.Map))
	r.scanned = &h
	r.mapping = o.Map
	return err
}

func (r Recorded) scanAs(m jepsen.Mapping) (jepsen.History, error) {
	switch {
	case r.piped != "":
		return m.Scan(r.piped)
	case len(r.paths) == 0:
		return jepsen.History{}, errors.New("no file is given")
	case len(r.paths) == 1:
		return m.ScanFile(r.paths[0])
	}
	return m.ScanFiles(r.paths...)
}

// canScanAgain reports whether the text of the history is still there.
func (r Recorded) canScanAgain() bool {
	return len(r.paths) == 1 || len(r.paths) > 1 && !slices.ContainsFunc(r.paths, func(path string) bool { return !isRegular(path) })
}

// Judge judges the history. If another tool recorded it, and another reasonable reading of the file has another verdict, the verdict is
// UNKNOWN or the file is refused; see Options.Assume.
func (r Recorded) Judge(ctx context.Context, o Options) (Result, error) {
	if r.Own != nil {
		return History(ctx, *r.Own, o)
	}
	if r.etcd != nil {
		return r.etcd.judge(ctx, o)
	}
	if o.Map != r.mapping {
		return Result{}, errors.New("the history was read with another mapping; read it with Options.Read or Options.Scan")
	}

	h := cmp.Or(r.scanned, &r.Other)
	read := h.Reading()
	files := h.File
	o, says, err := o.completed(r.test, *h)
	if err != nil {
		return Result{}, err
	}

	if len(r.paths) == 1 {
		read.Files.Parts = []source.Part{{File: cmp.Or(files, r.paths[0]), FirstLine: 1}}
	}
	result, err := judgeReadings(ctx, h, o)
	if err == nil {
		result.show(read)
		err = r.compareMappings(ctx, &result, read.Doubts, o)
	}
	err = r.advise(ctx, err, read, o)
	switch {
	case err != nil && len(r.paths) > 1:
		return result, fmt.Errorf("%w (the history is %s)", err, files)
	case err != nil:
		return result, err
	case len(r.paths) > 1:
		result.Include(Check{Name: "files", Verdict: linearizability.Pass, Reason: "read as one history on one clock: " + files})
		r.compareWithSeparateTests(ctx, &result, read.Files, o)
	}

	if says != "" {
		result.Include(Check{Name: "store directory", Verdict: linearizability.Pass, Reason: says})
	}
	result.compareWithTest(o)
	return result, nil
}

// Operations returns the history in the form of this project. The result is empty if another tool recorded transactions.
func (r Recorded) Operations() (linearizability.History, error) {
	switch {
	case r.Own != nil:
		return *r.Own, nil
	case r.etcd != nil:
		return r.etcd.history, nil
	case Transactional(r.Other):
		return linearizability.History{}, nil
	}
	return linearizability.FromJepsen(r.Other)
}

// OperationsAs is Operations for the history that Judge judges with these options.
func (r Recorded) OperationsAs(o Options) (linearizability.History, error) {
	if r.Own != nil || r.etcd != nil {
		return r.Operations()
	}
	a, err := assumed(o.Assume)
	if err == nil {
		_, err = leaveOut(&r.Other, o.Ignore)
	}
	if err != nil || Transactional(r.Other) {
		return linearizability.History{}, err
	}
	read, err := a.read(r.Other, o)
	return read.history, err
}

// WriteEDN writes the history of another tool as Jepsen's history.edn: transactions in the words of Elle, and everything else in the words
// of the file.
func (r Recorded) WriteEDN(w io.Writer) error {
	if r.etcd != nil {
		return errors.New("the ranges and transactions of etcd's robustness tests have no form in Jepsen's EDN")
	}
	if !Transactional(r.Other) {
		return r.Other.WriteEDN(w)
	}
	h, err := transactions.FromJepsen(r.Other)
	if err != nil {
		return err
	}
	return h.WriteEDN(w)
}
