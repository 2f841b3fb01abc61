package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/run/dead"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/testenv"
)

// oneServer is a backend, and its cluster of one node.
type oneServer struct {
	harness.Cluster
	endpoint string
}

type startsServer struct{ cluster harness.Cluster }

func (s startsServer) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	return s.cluster, nil
}

func (oneServer) Nodes() []harness.Node                              { return []harness.Node{{Name: "db"}} }
func (s oneServer) Endpoint(context.Context, string) (string, error) { return s.endpoint, nil }

func (oneServer) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Running}, nil
}

func TestInitWaitsForANodeThatGivesNoAnswerAndLeavesItToTheRun(t *testing.T) {
	testenv.Long(t)
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	run, err := harness.CreateRunDir(t.TempDir(), "no-faults", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var said string
	tried := trial{Backend: startsServer{oneServer{endpoint: server.Listener.Addr().String()}},
		client: program.Options{Command: []string{"../../../harness/examples/clients/client.py"}}, say: func(line string) { said = line; cancel() }}
	c, err := tried.Start(ctx, nil, 1, run)
	if !errors.As(err, new(program.NotReady)) || !strings.Contains(said, "db: the outcome was unknown") {
		t.Errorf("Start returned %v and said %q, want it to wait, and to name the answer of db", err, said)
	}
	if c == nil {
		t.Error("Start returned no cluster, so the run cannot keep its logs")
	}
}

func TestInitNamesTheSlowStartOfAClient(t *testing.T) {
	testenv.Long(t) // waits for the whole limit of a start
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	tried := trial{client: program.Options{Command: []string{"sh", "-c", "cat >/dev/null; exit"}}, say: func(string) {}}
	err := tried.test(t.Context(), oneServer{endpoint: server.Listener.Addr().String()})
	if err == nil || !strings.Contains(err.Error(), "didn't answer within 30s") || strings.Contains(err.Error(), "functions") || strings.Contains(err.Error(), "no node") {
		t.Errorf("the test returned %v, want the slow start as the only cause", err)
	}
}

func TestInitDoesNotWaitForAFunctionThatIsNotFilledIn(t *testing.T) {
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	template, err := os.ReadFile("../../../harness/examples/clients/library/client.py")
	if err != nil {
		t.Fatal(err)
	}
	const connects = `import socket; c = socket.create_connection((host, port)); c.send(b"?\n"); c.recv(1); return c`
	source := strings.Replace(string(template), `raise NotImplementedError("fill in the function connect of the client")`, connects, 1)

	tried := trial{client: program.Options{Command: []string{"python3", "-c", source}}, say: func(string) {}}
	err = tried.test(t.Context(), oneServer{endpoint: server.Listener.Addr().String()})
	if err == nil || errors.As(err, new(program.NotReady)) || !strings.Contains(err.Error(), "incomplete: fill in the function put and") {
		t.Errorf("got %v, want an error that names put, and ends the wait", err)
	}
}

// endedServer is a cluster whose node has ended.
type endedServer struct{ oneServer }

func (endedServer) Endpoint(context.Context, string) (string, error) {
	return "", errors.New("it does not run")
}

func (endedServer) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Exited}, nil
}

func TestInitDoesNotWaitForDeadNodes(t *testing.T) {
	t.Parallel()
	_, err := trial{Backend: startsServer{endedServer{}}, say: func(string) {}}.Start(t.Context(), nil, 1, nil)
	if !errors.Is(err, dead.ErrMajority) {
		t.Errorf("got %v", err)
	}
}

func TestInitKeepsTheLastAnswersWhenItsTimeIsUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		results := []error{program.NotReady{Answer: "no leader", Cause: errors.New("db: no leader")}, context.DeadlineExceeded}
		err := trial{say: func(string) {}}.await(t.Context(), time.Minute, func() (err error) {
			err, results = results[0], results[1:]
			return err
		})
		if err == nil || !strings.Contains(err.Error(), "no leader") {
			t.Errorf("got %v", err)
		}
	})
}
