package program

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/polling"
	"raftlab/linearizability"
)

// Status is the function with which a client program reports the role of a node. The value of the answer is an object such
// as {"role":"leader","term":7}. It may also have the hash of the state, and Raft's indexes and vote.
const Status linearizability.Kind = "status"

// statusKey is the key in requests for the function Status. A program that does not know this function might execute a delete instead.
// With an empty key, some stores would then delete all data of the user.
const statusKey = "raftlab-status"

// ownClient is the number of the client in DoAt. No client of a workload has it.
const ownClient = 1 << 20

// statusTimeout is the least time that the program gets for the function Status. It is as long as the timeout of other operations.
const statusTimeout = time.Second

// A program that does not know the function Status may report an error, end, or not answer at all. FindLeader repeats its
// requests because a node can also fail to answer for a moment.
const (
	findTries    = 3
	findInterval = 200 * time.Millisecond
	findMax      = 10 * time.Second
)

// FindLeader returns a LeaderSystem if the program has the function Status. It uses separate processes, so that a program that
// ends because of an unknown function disturbs no other operation, and does not count in Ended.
func (s *System) FindLeader(ctx context.Context, c harness.Cluster) (harness.System, error) {
	separate, err := New(s.System, s.options)
	if err != nil {
		return nil, err
	}
	separate.statuses = s.statuses
	defer separate.Close()
	s.mu.Lock()
	separate.addresses = maps.Clone(s.addresses)
	s.mu.Unlock()

	caller := ctx
	ctx, cancel := context.WithTimeout(ctx, findMax+time.Duration(s.slowestStart.Load()))
	defer cancel()

	asking := &LeaderSystem{System: separate}
	why := errors.New("no answer in time")
	for tries := 0; tries < findTries && ctx.Err() == nil; {
		statuses, failed, err := polling.InspectAll(ctx, c, asking)
		if err != nil {
			return nil, err
		}
		if asking.settings.err() != nil {
			if err := asking.CheckStatus(caller, c); err != nil {
				return nil, err
			}
			statuses, failed, _ = polling.InspectAll(caller, c, asking) // the error is the same as above
		}
		if len(statuses) > 0 {
			s.mu.Lock()
			defer s.mu.Unlock()
			maps.Copy(s.workers, separate.workers) // a program may need seconds to start again
			separate.workers = nil
			return &LeaderSystem{System: s}, nil
		}

		starting := false
		for _, err := range failed {
			if errors.Is(err, harness.ErrStarting) {
				starting = true
			} else {
				why = err
			}
		}
		if !starting {
			tries++
		}

		select {
		case <-ctx.Done():
		case <-time.After(findInterval):
		}
	}
	return nil, fmt.Errorf("%w: the client program did not answer the function %s: %w", harness.ErrUnsupported, Status, why)
}

// DoAt executes an operation that belongs to no client. The program learns no other endpoint, so it cannot turn to the leader. It is told
// to answer within the timeout, which may be far shorter than the time after which the lab replaces it.
func (s *System) DoAt(ctx context.Context, endpoint string, op linearizability.Operation, timeout time.Duration) linearizability.Result {
	endpoint = s.ClientAddress(endpoint)
	w := s.worker(endpoint, s.statuses)
	w.mu.Lock()
	defer w.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout+statusTimeout)
	defer cancel()
	op.ID = time.Now().UnixMicro() // a store may drop a request whose number it has seen
	op.Client = ownClient
	result, err := w.do(ctx, s.options, op, server{endpoint: endpoint, endpoints: map[string]string{}, timeout: timeout})
	s.noteEnd(err)
	return result
}

// LeaderSystem is a System whose program has the function Status. The lab can aim faults at the leader.
type LeaderSystem struct {
	*System
	applied  atomic.Bool // a node has reported its applied index
	settings statusSettings
}

var _ harness.AppliedReporter = (*LeaderSystem)(nil)

func (*LeaderSystem) ReportsOnlyLeader() {}

// ReportsApplied implements harness.AppliedReporter.
func (s *LeaderSystem) ReportsApplied() bool { return s.applied.Load() }

// Inspect asks one node for its status. It uses one process or session of the program for each node, so that a node that hangs delays no
// other request. If the deadline of ctx leaves less than statusTimeout after earlier requests to this process, Inspect exceeds the
// deadline. Otherwise a slow program would be killed before each answer.
func (s *LeaderSystem) Inspect(ctx context.Context, endpoint string) (status harness.Status, err error) {
	endpoint = s.ClientAddress(endpoint)
	endpoints := s.running(ctx, "")
	w := s.worker(endpoint, s.statuses)
	w.mu.Lock()
	defer w.mu.Unlock()

	deadline, hasDeadline := ctx.Deadline()
	tooShort := hasDeadline && time.Until(deadline) < statusTimeout
	if tooShort && !errors.Is(ctx.Err(), context.Canceled) {
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), statusTimeout)
		defer cancel()
		caller := ctx
		defer context.AfterFunc(caller, func() {
			if errors.Is(caller.Err(), context.Canceled) {
				cancel()
			}
		})()
		ctx = limited
	}

	w.asked++
	op := linearizability.Operation{ID: w.asked, Kind: Status, Key: statusKey}
	result, err := w.do(ctx, s.options, op, server{endpoint: endpoint, endpoints: endpoints})
	s.noteEnd(err)

	// If the process went on, it would execute the request later, when the cluster may be gone.
	if errors.Is(ctx.Err(), context.Canceled) && w.process != nil && w.process.owes {
		w.process.end(0)
		w.process = nil
	}
	switch {
	case result.Starting:
		return status, fmt.Errorf("%w: %w", harness.ErrStarting, err)
	case err != nil:
		return status, err
	case result.Outcome != linearizability.OK:
		return status, errors.New(cmp.Or(result.Error, "the outcome was "+string(result.Outcome)))
	}

	var reported struct {
		Role      string
		Term      *uint64
		Ready     *bool
		MayFall   *bool `json:"term_may_fall"`
		Applied   number
		Snapshot  number
		Hash      json.RawMessage
		Commit    json.RawMessage
		LastIndex json.RawMessage `json:"last_index"`
		Vote      json.RawMessage
		Missing   []string `json:"missing_fields"`
	}
	if result.Got != nil {
		err = json.Unmarshal([]byte(*result.Got), &reported)
	}
	if err == nil {
		s.settings.note(reported.Role, reported.Missing, result.Error)
	}
	if err != nil || reported.Role == "" || reported.Term == nil {
		return status, fmt.Errorf(`the client program did not answer %s with a value such as {"role":"leader","term":7}`, Status)
	}

	status = harness.Status{Role: reported.Role, Term: *reported.Term, Applied: uint64(max(0, reported.Applied))}
	status.Unready = reported.Ready != nil && !*reported.Ready

	// The clients for PostgreSQL that `raftlab init` has written have the field ready. The timeline of a standby falls to that of its last
	// checkpoint when it loses the primary, because pg_stat_wal_receiver then has no row.
	status.TermMayFall = *cmp.Or(reported.MayFall, new(reported.Ready != nil))
	status.Snapshot = uint64(max(0, reported.Snapshot))
	status.Commit = indexOf(reported.Commit)
	status.LastIndex = indexOf(reported.LastIndex)
	status.Vote = voteOf(reported.Vote)
	if hash := fromJSON(reported.Hash); hash != nil {
		status.Hash = *hash
	}
	if status.Applied > 0 || status.Hash != "" {
		s.applied.Store(true)
	}
	return status, nil
}

// indexOf returns zero for a value that is no index. A client may pass on the whole status of a store, in which "commit" names a build.
func indexOf(value json.RawMessage) uint64 {
	var index number
	if index.UnmarshalJSON(value) != nil {
		return 0
	}
	return uint64(max(0, index))
}

// voteOf returns nil unless the value is a name, a number or null. Stores with numbered nodes write "no vote" as 0 or -1.
func voteOf(value json.RawMessage) *string {
	var vote any
	if json.Unmarshal(value, &vote) != nil {
		return nil
	}

	switch vote.(type) {
	case nil:
		return new("")
	case string, float64:
		name := fromJSON(value)
		if slices.Contains([]string{"0", "-1"}, *name) {
			return new("")
		}
		return name
	}
	return nil
}
