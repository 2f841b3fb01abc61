package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/testenv"
)

// oneServer is a backend, and its cluster of one node.
type oneServer struct {
	harness.Cluster
	endpoint string
}

type startsServer struct{ oneServer }

func (s startsServer) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	return s.oneServer, nil
}

func (oneServer) Nodes() []harness.Node                              { return []harness.Node{{Name: "db"}} }
func (s oneServer) Endpoint(context.Context, string) (string, error) { return s.endpoint, nil }
func (oneServer) Close(context.Context) error                        { return nil }

func (oneServer) Log(_ context.Context, _ string, w io.Writer) error {
	_, err := io.WriteString(w, "still loading\n")
	return err
}

func TestInitWaitsForANodeThatGivesNoAnswerAndKeepsItsLog(t *testing.T) {
	testenv.Slow(t)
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
	if _, err = tried.Start(ctx, nil, 1, run); !errors.As(err, new(program.NotReady)) || !strings.Contains(said, "db: the outcome was unknown") {
		t.Errorf("Start returned %v and said %q, want it to wait, and to name the answer of db", err, said)
	}
	if log, err := os.ReadFile(run.Path("nodes", "db", "log")); string(log) != "still loading\n" {
		t.Errorf("the log of db is %q (error %v), want what the node wrote", log, err)
	}
}

func TestInitNamesTheSlowStartOfAClient(t *testing.T) {
	testenv.Long(t) // waits for the whole limit of a start
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	tried := trial{client: program.Options{Command: []string{"sh", "-c", "cat >/dev/null; exit"}}, say: func(string) {}}
	err := tried.test(t.Context(), oneServer{endpoint: server.Listener.Addr().String()})
	if err == nil || !strings.Contains(err.Error(), "no first answer within 30s") || strings.Contains(err.Error(), "functions") || strings.Contains(err.Error(), "no node") {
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
	if err == nil || errors.As(err, new(program.NotReady)) || !strings.Contains(err.Error(), "not complete: fill in the function put,") {
		t.Errorf("got %v, want an error that names put, and ends the wait", err)
	}
}
