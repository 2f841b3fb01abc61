package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/internal/history/etcdreport"
	"raftlab/internal/text/plaintext"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/etcd"
	"raftlab/linearizability/internal/source"
)

// etcdReport is a report of etcd's robustness tests. Its ranges and transactions span keys, so the whole store is one object.
type etcdReport struct {
	requests etcd.Report
	history  linearizability.History // the same operations, in words
	unread   []string                // the other files of its directory
}

// etcdClients returns the files with the operations if the paths are such a report, or its files. Otherwise it returns nil.
func etcdClients(paths []string) []string {
	if len(paths) == 1 {
		return etcdreport.Clients(paths[0])
	}

	if len(paths) > 1 && isRegular(paths[0]) {
		start, _ := plaintext.Start(paths[0]) // the other readers report an error
		if etcd.Is(start) {
			return paths
		}
	}
	return nil
}

// readEtcd reads the files of the clients, each with the function `read`.
func readEtcd(paths []string, read func(path string) (string, error)) (*etcdReport, error) {
	r := &etcdReport{}
	clients := map[*etcd.Operation]string{}
	for i, path := range paths {
		text, err := read(path)
		if slices.Contains(paths[:i], path) {
			err = errors.New("the file is given twice")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}

		ops, torn, err := etcd.Read(text)
		if err == nil && len(ops) == 0 {
			err = errors.New("it has no operation")
		}
		if err != nil {
			return nil, source.Quote(fmt.Errorf("%s: %w", path, err), source.Part{File: path, FirstLine: 1})
		}
		if torn != "" {
			r.history.Torn = path + ": " + torn
		}

		r.requests = append(r.requests, ops...)
		for _, op := range ops {
			if len(paths) > 1 {
				clients[op] = filepath.Base(filepath.Dir(path))
			}
		}
	}

	slices.SortStableFunc(r.requests, func(a, b *etcd.Operation) int { return cmp.Compare(a.Call, b.Call) })
	r.describe(clients)
	return r, nil
}

// describe fills the history. The directory of its client stands in the place of an operation's node, so that a message names the file.
func (r *etcdReport) describe(clients map[*etcd.Operation]string) {
	r.history.Operations = make([]operation, len(r.requests))
	last := map[int]*operation{} // by stream
	for i, request := range r.requests {
		function, argument, response := request.Describe()
		op := &r.history.Operations[i]
		*op = operation{
			ID: int64(i + 1), Process: i, Client: request.ClientID, Node: clients[request], Kind: "request", Key: "store", Value: argument,
			Call: time.Duration(request.Call + 1), Origin: &linearizability.Origin{Function: function, Line: request.Line},
			Outcome: linearizability.Unknown, Error: request.Output.Error,
		}
		if request.IsAnswered() {
			op.Return = time.Duration(request.Return + 1)
			op.Result = linearizability.Result{Outcome: linearizability.OK, Got: &response}
		}

		before := last[request.ClientID]
		if before != nil && before.Before(op) {
			op.Process = before.Process
		}
		last[request.ClientID] = op
	}
}

func (r *etcdReport) judge(ctx context.Context, o Options) (Result, error) {
	if o.Model+o.Level+o.Ignore+o.Map != "" || o.Initial != nil {
		return Result{}, errors.New("an etcd robustness report is checked as a whole against etcd's model; " +
			"omit --model, --level, --initial, --ignore and --map")
	}

	all := r.history.Operations
	result := Result{Model: "etcd", Counts: linearizability.Count(all)}
	f := linearizability.Finding{Verdict: linearizability.Undecided}
	switch {
	case !slices.ContainsFunc(r.requests, (*etcd.Operation).ShowsEmptyStore):
		f.Reason = "no response shows the empty store with which etcd's tests begin, so earlier writes may be missing; check the directory of the whole report"
	default:
		ops := slices.DeleteFunc(slices.Clone(all), func(op operation) bool { return !r.requests[op.ID-1].Matters() })
		f = linearizability.CheckModel(ctx, ops, r.requests.Model(), o.Limits, r.requests.Hint)
		r.explain(ctx, ops, &f)
	}
	result.Found(all, "linearizable", f)
	if result.Violation != nil {
		result.Keys = []linearizability.KeyReport{result.Violation.Report(all)}
	}

	if result.Verdict == linearizability.Pass && !slices.ContainsFunc(r.requests, (*etcd.Operation).HasWritten) {
		result.Include(Check{Name: "changes", Verdict: linearizability.Undecided, Reason: unchanged})
	}
	leftOut := "the watches of etcd's robustness tests, and their data directories"
	if len(r.unread) > 0 {
		leftOut += "; not read: " + strings.Join(r.unread, ", ")
	}
	result.Include(Check{Name: "left out", Verdict: linearizability.Pass, Reason: leftOut})
	if r.history.Torn != "" {
		result.withdraw("the report is truncated, and the missing part could contain a violation or explain one: " + r.history.Torn)
	}
	return result, nil
}

// explain replaces the general sentence of a FAIL with what the store held, if that shows the violation.
func (r *etcdReport) explain(ctx context.Context, ops []operation, f *linearizability.Finding) {
	if f.Verdict != linearizability.Fail || len(f.Operations) == 0 {
		return
	}
	id := f.Operations[0]
	other := r.requests.SharingRevision(id)
	if other != 0 {
		f.Operations = []int64{id, other}
		f.Reason = fmt.Sprintf("%s and %s both returned revision %d, although each write gets a revision of its own",
			r.history.Operations[id-1].Name(), r.history.Operations[other-1].Name(), r.requests[id-1].Output.Revision)
		return
	}

	contradiction := r.requests.Contradiction(ctx, ops, id)
	if contradiction != "" {
		f.Reason = r.history.Operations[id-1].Name() + " " + contradiction
	}
}
