package jepsen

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

// The robustness tests of etcd save a porcupine.Operation for each request in client-N/operations.json; see report/client.go in their
// folder tests/robustness. Its model/types.go has the fields, and model/deterministic.go their rules. Each write is a transaction there.
// This file makes flat records of the requests on a single key.

// etcdRecord matches the beginning of such a file.
var etcdRecord = regexp.MustCompile(`(?s)"Input":\s*\{.*("LeaseGrant":|"OperationsOnSuccess":|"Range":\s*\{\s*"Start":)`)

func isEtcd(text string) bool {
	return isJSON(text) && etcdRecord.MatchString(text[:min(len(text), 1000)])
}

// etcdMapping is the mapping of flatEtcd.
const etcdMapping = "KVs=output,put/KVs=previous,delete/KVs=previous,Deleted=ignore,delete/Deleted=found," +
	"Failure=status,Failure:false=ok,Failure:true=refused,ExpectedRevision=expected-version,ModRevision=revision,Revision=store-revision," +
	"Version=ignore,ExpectedVersion=ignore,LeaseID=ignore"

type flatEtcd struct {
	ClientID         int `json:"ClientId"`
	Call, Return     int64
	Type, Key        string
	Value            string  `json:",omitempty"`
	KVs              *string `json:",omitempty"`
	Deleted          *int64  `json:",omitempty"`
	ExpectedRevision *int64  `json:",omitempty"`
	Failure          bool
	Error            string `json:",omitempty"`

	ModRevision, Revision, Version, ExpectedVersion, LeaseID int64 `json:",omitempty"`
}

type etcdOperation struct {
	ClientID     int
	Call, Return int64
	Input        struct {
		Type  string
		Range etcdStep
		Txn   struct {
			Conditions []struct {
				Key                               string
				ExpectedRevision, ExpectedVersion int64
			}
			OperationsOnSuccess, OperationsOnFailure []struct {
				Type               string
				Range, Put, Delete etcdStep
			}
		}
	}
	Output struct {
		Range etcdResult
		Txn   struct {
			Failure bool
			Results []etcdResult
		}
		Revision                   int64
		Error, ClientError         string
		Persisted, PartialResponse bool
	}
}

// etcdStep has the arguments of a range, a put or a delete.
type etcdStep struct {
	Key, Start, End   string
	Value             etcdValue
	Revision, LeaseID int64
}

type etcdResult struct {
	KVs []struct {
		Value                etcdValue
		ModRevision, Version int64
	}
	Deleted int64
}

// etcdValue is a short value, or the hash of a long one.
type etcdValue struct {
	Value string
	Hash  uint32
}

func (v etcdValue) String() string {
	if v.Hash != 0 {
		return fmt.Sprint("hash-", v.Hash)
	}
	return v.Value
}

// fromEtcd returns the operations as flat records with the same line numbers.
func fromEtcd(text string) (string, error) {
	err := memory.Room(int64(len(text)))
	if err != nil {
		return "", err
	}

	var out strings.Builder
	for line := 1; ; {
		// The reader of the records checks the brackets between them.
		rest := strings.TrimLeft(text, "[], \t\r\n")
		between := text[:len(text)-len(rest)]
		out.WriteString(between)
		line += strings.Count(between, "\n")
		if rest == "" {
			return out.String(), nil
		}

		decoder := json.NewDecoder(strings.NewReader(rest))
		var op etcdOperation
		err := decoder.Decode(&op)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return out.String() + "{", nil // the reader of the records reports that the file is cut off
		}
		if err == nil {
			err = source.CheckEscapes([]byte(rest[:decoder.InputOffset()]))
		}
		flat, unsupported := op.flatten()
		if cmp.Or(err, unsupported) != nil {
			return "", advice.At(line, "%w", cmp.Or(err, unsupported))
		}
		if flat.Key == "" && (isRead(flat.Type) || changesKey(flat.Type)) {
			return "", advice.At(line, "the %s names no key in Range.Start, Put.Key or Delete.Key; the report may be of another version of etcd", flat.Type)
		}
		record, _ := json.Marshal(flat) // cannot fail for strings and numbers
		out.Write(record)

		lines := strings.Count(rest[:decoder.InputOffset()], "\n")
		out.WriteString(strings.Repeat("\n", lines))
		line += lines
		text = rest[decoder.InputOffset():]
	}
}

// flatten keeps the name of a request that has no model but changes no key, so that the user can leave it out.
func (op *etcdOperation) flatten() (flatEtcd, error) {
	in := op.Input
	out := op.Output
	flat := flatEtcd{
		ClientID: op.ClientID, Call: op.Call, Return: op.Return, Type: in.Type, Key: in.Range.Start,
		Failure: out.Txn.Failure, Revision: max(out.Revision, 0), Error: cmp.Or(out.Error, out.ClientError),
	}
	if out.Persisted || out.PartialResponse {
		flat.Error = "unknown"
	}

	switch {
	case in.Type == "txn":
		err := op.flattenTransaction(&flat)
		return flat, err
	case in.Type == "range":
		flat.setRange(in.Range, out.Range)
	case !slices.Contains([]string{"leaseGrant", "compact", "defragment"}, in.Type):
		return flat, noModelInEtcd(short(in.Type))
	}
	return flat, nil
}

func noModelInEtcd(operation string) error {
	return fmt.Errorf("raftlab has no model for the operation %s of etcd's robustness tests; it checks get, put and delete of one key, "+
		"also with a condition on this key", operation)
}

func (op *etcdOperation) flattenTransaction(flat *flatEtcd) error {
	txn := op.Input.Txn
	if len(txn.OperationsOnSuccess) != 1 || len(txn.OperationsOnFailure) > 1 || len(txn.Conditions) > 1 {
		return noModelInEtcd("txn with several steps")
	}
	step := txn.OperationsOnSuccess[0]
	result := append(op.Output.Txn.Results, etcdResult{})[0]

	switch {
	case step.Type == "put-operation":
		flat.Type = "put"
		flat.Key = step.Put.Key
		flat.Value = step.Put.Value.String()
		flat.LeaseID = step.Put.LeaseID
		flat.ModRevision = flat.Revision
	case step.Type == "delete-operation":
		flat.Type = "delete"
		flat.Key = step.Delete.Key
		flat.Deleted = &result.Deleted
	case step.Type == "range-operation" && len(txn.Conditions) == 0:
		flat.setRange(step.Range, result)
	default:
		return noModelInEtcd("txn with the step " + short(step.Type))
	}
	if flat.Failure {
		flat.ModRevision = 0
		flat.Deleted = nil
	}

	for _, condition := range txn.Conditions {
		if condition.Key != flat.Key {
			return noModelInEtcd("txn with a condition on another key")
		}
		flat.ExpectedVersion = condition.ExpectedVersion
		if condition.ExpectedVersion == 0 {
			flat.ExpectedRevision = &condition.ExpectedRevision
		}
	}
	for _, otherwise := range txn.OperationsOnFailure {
		if otherwise.Type != "range-operation" || otherwise.Range != (etcdStep{Start: flat.Key}) {
			return noModelInEtcd("txn whose second branch is no get of its key")
		}
		if flat.Failure {
			flat.setResult(result)
		}
	}
	return nil
}

func (flat *flatEtcd) setRange(request etcdStep, result etcdResult) {
	flat.Key = request.Start
	switch {
	case request.End != "":
		flat.Type = "range-of-keys"
	case request.Revision != 0:
		flat.Type = "range-at-revision"
	default:
		flat.Type = "get"
		flat.setResult(result)
	}
}

func (flat *flatEtcd) setResult(result etcdResult) {
	flat.KVs = new("")
	for _, found := range result.KVs {
		flat.KVs = new(found.Value.String())
		flat.ModRevision = found.ModRevision
		flat.Version = found.Version
	}
}
