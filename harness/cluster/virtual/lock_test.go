package virtual_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// lockService is a System with the functions acquire, release and generate, over HTTP.
type lockService struct{ harness.Connector }

func (*lockService) Name() string                                   { return "locks" }
func (*lockService) Spec(harness.Node, []harness.Node) harness.Spec { return harness.Spec{} }
func (*lockService) Kinds() []linearizability.Kind {
	return slices.Concat(workload.Locks.Functions, workload.IDs.Functions)
}
func (s *lockService) Ready(ctx context.Context, endpoint string) error {
	conn, err := s.DialContext(ctx, "tcp", endpoint)
	if err == nil {
		err = conn.Close()
	}
	return err
}

func (s *lockService) Dial(_ string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	return &lockClient{attempt.Through(s.DialContext), endpoint}, nil
}

type lockClient struct {
	*attempt.Sender
	endpoint func(context.Context) (string, error)
}

func (c *lockClient) Close() error { c.Sender.Close(); return nil }

func (c *lockClient) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return attempt.Failed("%v", err)
	}
	resp, body, failure := c.Send(ctx, op.Kind, http.MethodPost, "http://"+endpoint+"/"+op.Key+"/"+string(op.Kind), nil, []byte(op.Value))
	switch token := string(body); {
	case resp == nil:
		return failure
	case resp.StatusCode != http.StatusOK:
		return attempt.Unknown("%s: %s", resp.Status, body)
	case token != "":
		return linearizability.Result{Outcome: linearizability.OK, Got: &token}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

// held is the state of one lock or counter.
type held struct {
	Token   int
	Until   time.Time
	Counter bool
}

// locks serves locks with a lease, and counters. If it is forgetful, a restart forgets which locks are held, and resets the counters.
func locks(forgetful bool) func(context.Context, *virtual.Node) error {
	return func(ctx context.Context, self *virtual.Node) error {
		listener, err := self.Listen("tcp", self.Address)
		if err != nil {
			return err
		}
		var mu sync.Mutex
		all := map[string]held{}
		file, err := self.FS.OpenWrite("locks")
		if errors.Is(err, fs.ErrNotExist) {
			file, err = self.FS.Create("locks")
		}
		if err != nil {
			return err
		}
		if size, err := file.Size(); err == nil && size > 0 {
			if err := json.NewDecoder(io.NewSectionReader(file, 0, size)).Decode(&all); err != nil {
				return err
			}
		}
		if forgetful {
			for name, lock := range all {
				if all[name] = (held{Token: lock.Token}); lock.Counter {
					delete(all, name)
				}
			}
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			value, err := io.ReadAll(r.Body)
			name, action, _ := strings.Cut(strings.Trim(r.URL.Path, "/"), "/")
			mu.Lock()
			defer mu.Unlock()
			lock, answer := all[name], ""
			switch {
			case err != nil:
				return
			case action == "generate":
				lock = held{Token: lock.Token + 1, Counter: true}
				answer = strconv.Itoa(lock.Token)
			case action == "release" && strconv.Itoa(lock.Token) == string(value):
				lock.Until = time.Time{}
			case action == "acquire" && !time.Now().Before(lock.Until):
				lease, _ := strconv.Atoi(string(value))
				lock = held{Token: lock.Token + 1, Until: time.Now().Add(time.Duration(lease) * time.Millisecond)}
				answer = strconv.Itoa(lock.Token)
			}
			all[name] = lock
			text, err := json.Marshal(all)
			if err == nil {
				_, err = file.WriteAt(append(text, strings.Repeat(" ", 100)...), 0) // hides the end of a longer text
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			io.WriteString(w, answer)
		})}
		defer context.AfterFunc(ctx, func() { server.Close() })()
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	}
}

func lockTest(t *testing.T, w workload.Workload, forgetful bool) chaos.Test {
	return chaos.Test{
		System: &lockService{}, Workload: w, Nodes: 1, Backend: virtual.Backend{Run: locks(forgetful)}, Out: t.TempDir(),
		Schedule: chaostest.Schedule(t, "seed 7\nat 1s crash n1 for 200ms\nat 2s crash n1 for 200ms\nat 3s crash n1 for 200ms\nend 5s"),
	}
}

func TestALockServiceKeepsItsPromise(t *testing.T) {
	chaostest.Virtual(t, lockTest(t, workload.Locks, false))
}

func TestALockThatARestartForgetsIsFound(t *testing.T) {
	chaostest.MustFail(t, lockTest(t, workload.Locks, true))
}

func TestACounterKeepsItsPromise(t *testing.T) {
	chaostest.Virtual(t, lockTest(t, workload.IDs, false))
}

func TestACounterThatARestartResetsIsFound(t *testing.T) {
	chaostest.MustFail(t, lockTest(t, workload.IDs, true))
}
