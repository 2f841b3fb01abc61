// Package etcd reads the reports of etcd's robustness tests, and has the model of the store against which package judge checks them.
//
// The tests save a porcupine.Operation for each request in client-N/operations.json. In etcd's directory tests/robustness, report/client.go
// writes these files, model/types.go has their fields, and model/deterministic.go has the rules. Watches are in other files, and are not read.
package etcd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/source"
)

// Operation is a request with its response.
type Operation struct {
	ClientID     int
	Call, Return int64
	Input        request
	Output       response

	Line int `json:"-"`
}

// These are the types of requests, and of the steps of a transaction.
const (
	rangeType, txnType, grantType, revokeType, compactType, defragmentType = "range", "txn", "leaseGrant", "leaseRevoke", "compact", "defragment"

	rangeStep, putStep, deleteStep = "range-operation", "put-operation", "delete-operation"
)

type request struct {
	Type                    string
	Range                   keyRange
	Txn                     transaction
	LeaseGrant, LeaseRevoke struct{ LeaseID int64 }
	Compact                 struct{ Revision int64 }
}

// keyRange is a single key if it has no end, and all keys from the start on if the end is a zero byte.
type keyRange struct {
	Start, End      string
	Limit, Revision int64
	KeysOnly        bool
}

// transaction is also the form of a single put or delete.
type transaction struct {
	Conditions                               []condition
	OperationsOnSuccess, OperationsOnFailure []step
}

type condition struct {
	Key                               string
	ExpectedRevision, ExpectedVersion int64
}

type step struct {
	Type  string
	Range keyRange
	Put   struct {
		Key     string
		Value   value
		LeaseID int64
	}
	Delete struct{ Key string }
}

// value is a short value, or the hash of a long one.
type value struct {
	Value string
	Hash  uint32
}

type response struct {
	Range result
	Txn   struct {
		Failure bool
		Results []result
	}
	Revision                   int64
	Error, ClientError         string
	Persisted, PartialResponse bool
}

type result struct {
	KVs            []keyValue
	Count, Deleted int64
}

type keyValue struct {
	Key                  string
	Value                value
	ModRevision, Version int64
}

var firstRecord = regexp.MustCompile(`(?s)^[\s\[]*\{.*"Input":\s*\{.*("LeaseGrant":|"OperationsOnSuccess":|"Range":\s*\{\s*"Start":)`)

// Is reports whether a text begins like the operations of a client.
func Is(text string) bool { return firstRecord.MatchString(text[:min(len(text), 1000)]) }

// Read returns the operations in the text of a file, which may also be arrays of them. If the file is cut off, `torn` says where.
func Read(text string) (ops []*Operation, torn string, err error) {
	err = cmp.Or(memory.Room(int64(len(text))), source.CheckEscapes([]byte(text)))
	if err != nil {
		return nil, "", err
	}

	openArrays := 0
	for line := 1; ; {
		rest := strings.TrimLeft(text, "[], \t\r\n")
		between := text[:len(text)-len(rest)]
		line += strings.Count(between, "\n")
		openArrays += strings.Count(between, "[") - strings.Count(between, "]")
		switch {
		case rest == "" && openArrays > 0:
			return ops, "the array is not closed", nil
		case rest == "":
			return ops, "", nil
		}

		op := &Operation{Line: line}
		decoder := json.NewDecoder(strings.NewReader(rest))
		err := decoder.Decode(op)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return ops, fmt.Sprintf("line %d is cut off and was dropped", line), nil
		}
		err = cmp.Or(err, op.validate())
		if err != nil {
			return nil, "", advice.At(line, "%w", err)
		}

		ops = append(ops, op)
		line += strings.Count(rest[:decoder.InputOffset()], "\n")
		text = rest[decoder.InputOffset():]
	}
}

// validate refuses what the model would misread.
func (op *Operation) validate() error {
	const otherVersion = "; the report may be of another version of etcd"
	in := &op.Input
	switch {
	case !slices.Contains([]string{rangeType, txnType, grantType, revokeType, compactType, defragmentType}, in.Type):
		return fmt.Errorf("the request type %.40q is not known"+otherVersion, in.Type)
	case op.Call < 0 || op.IsAnswered() && op.Return < op.Call:
		return fmt.Errorf("the request is called at %d, and returns at %d", op.Call, op.Return)
	case !op.Matters(): // such as a read of the empty key, which the Kubernetes traffic sends and etcd refuses
		return nil
	case in.Type == rangeType && in.Range.Start+in.Range.End == "":
		return errors.New("the range names no key in Range.Start" + otherVersion)
	case op.IsAnswered() && op.hasRevision() && op.Output.Revision <= 0:
		return errors.New("the response has neither a Revision nor an Error" + otherVersion)
	}

	for _, s := range in.Txn.steps() {
		hasKey := s.Type == putStep && s.Put.Key != "" || s.Type == deleteStep && s.Delete.Key != "" || s.Type == rangeStep && s.Range.Start+s.Range.End != ""
		if !hasKey {
			return fmt.Errorf("the step %.40q is no range, put or delete with a key"+otherVersion, s.Type)
		}
	}
	return nil
}

func (t transaction) steps() []step {
	return slices.Concat(t.OperationsOnSuccess, t.OperationsOnFailure)
}

func (t transaction) branch(hasFailed bool) []step {
	if hasFailed {
		return t.OperationsOnFailure
	}
	return t.OperationsOnSuccess
}

// IsAnswered reports whether the client has got a response. Otherwise, the request may take effect at any time after its call, or never.
func (op *Operation) IsAnswered() bool {
	out := &op.Output
	return out.Error == "" && !out.Persisted && !out.PartialResponse && (out.ClientError == "" || op.Input.Type == compactType)
}

// hasRevision reports whether the revision in the response is linearizable.
func (op *Operation) hasRevision() bool {
	return op.Input.Type != compactType && op.Input.Type != defragmentType
}

// emptyKeyError refuses a request before etcd proposes it (server/etcdserver/api/v3rpc/key.go).
const emptyKeyError = "etcdserver: key is not provided"

// Matters reports whether the operation shows or may change the store.
func (op *Operation) Matters() bool {
	switch op.Input.Type {
	case defragmentType:
		return false
	case rangeType:
		return op.IsAnswered()
	}
	return !strings.Contains(op.Output.Error, emptyKeyError)
}

// HasWritten reports whether the operation is a transaction whose response shows that it has raised the revision.
func (op *Operation) HasWritten() bool {
	if op.Input.Type != txnType || !op.IsAnswered() {
		return false
	}
	hasPut := slices.ContainsFunc(op.Input.Txn.branch(op.Output.Txn.Failure), func(s step) bool { return s.Type == putStep })
	return hasPut || slices.ContainsFunc(op.Output.Txn.Results, func(r result) bool { return r.Deleted > 0 })
}

// ShowsEmptyStore reports whether the operation has found the store at its first revision.
func (op *Operation) ShowsEmptyStore() bool {
	revision := op.Output.Revision
	return op.IsAnswered() && (revision == firstRevision || revision == firstRevision+1 && op.HasWritten())
}
