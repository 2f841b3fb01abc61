package initcmd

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

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/run/dead"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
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

func (oneServer) Nodes() []harness.Node { return []harness.Node{{Name: "db"}} }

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
		client: program.Options{Command: []string{"../../../../harness/examples/clients/client.py"}}, say: func(line string) { said += line; cancel() }}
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
	template, err := os.ReadFile("../../../../harness/examples/clients/library/client.py")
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

func TestAClientIsNotApprovedIfLostAnswersCouldNotBeTested(t *testing.T) {
	const untested = "the proxy did not find the request"
	for _, row := range []struct {
		claim program.Claim
		code  int
	}{
		{program.Claim{Text: "reports unknown if there is no answer in time", Required: true}, verdict.ExitPass},
		{program.Claim{Text: "reports errors of the server", Untested: untested}, verdict.ExitPass},
		{program.Claim{Text: "reports unknown if there is no answer in time", Untested: untested, Required: true}, verdict.ExitUnknown},
		{program.Claim{Text: "deletes a key", Wrong: "the outcome was failed"}, verdict.ExitFail},
	} {
		if got := exit.Of(printClaims(t.Output(), []program.Claim{row.claim})); got.Code != row.code {
			t.Errorf("the exit code for %+v is %d (%v), want %d", row.claim, got.Code, got.Err, row.code)
		}
	}
}

func TestInitWritesTheFunctionsOfAStoreWithoutCas(t *testing.T) {
	for before, after := range map[string]string{
		"x-raftlab:\n  # mine\n  client: c\n":            "x-raftlab:\n  # mine\n  functions: get,put,delete\n  client: c\n",
		"x-raftlab: # a\r\n    client: c\r\nname: a\r\n": "x-raftlab: # a\r\n    functions: get,put,delete\r\n    client: c\r\nname: a\r\n",
		"x-raftlab: {client: c}\n":                       "x-raftlab: {client: c}\n",
	} {
		clitest.EnterFiles(t, map[string]string{"compose.yaml": before})
		tried := trial{file: "compose.yaml", say: func(string) {}}
		err := tried.dropMissingFunctions([]program.Claim{{}, {Lacks: linearizability.CAS}})

		text, _ := os.ReadFile("compose.yaml")
		if string(text) != after || err == nil || errors.Is(err, execute.ErrCorrected) != (before != after) {
			t.Errorf("got %q and the error %v, want %q", text, err, after)
		}
	}
}

func TestInitStartsNoRunWithAClientThatReportsWrongOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		claim program.Claim
		ends  bool
		want  string
	}{
		"a wrong outcome":          {program.Claim{Text: "reports unknown", Wrong: "it reported failed", Required: true}, true, "found: it reported failed"},
		"a test that was not done": {program.Claim{Text: "reports unknown", Untested: "the connection is encrypted", Required: true}, false, "the connection is encrypted"},
		"an honest client":         {program.Claim{Text: "reports unknown", Required: true}, false, "1 test passed against n1"},
	} {
		var said strings.Builder
		err := trial{say: func(line string) { said.WriteString(line + "\n") }}.report("n1", []program.Claim{c.claim})
		if (err != nil) != c.ends || !strings.Contains(said.String(), c.want) {
			t.Errorf("%s: report returned %v, want an error: %v; it printed %q, want %q", name, err, c.ends, said.String(), c.want)
		}
	}
}

func TestInitWaitsUntilAClusterIsFormed(t *testing.T) {
	forming := program.NotReady{Cause: errors.New("no node works"), Answer: "CLUSTERDOWN"}
	broken := errors.New("the client has no function put")

	for name, c := range map[string]struct {
		formsIn    time.Duration
		then, want error
		lines      int
	}{
		"an election":                    {2 * time.Second, nil, nil, 0},
		"a cluster that is formed soon":  {10 * time.Second, nil, nil, 1},
		"a client that cannot work":      {10 * time.Second, broken, broken, 1},
		"a cluster that is never formed": {time.Hour, nil, forming, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			formed := time.Now().Add(c.formsIn)
			err := trial{say: func(line string) { said.WriteString(line) }}.await(t.Context(), time.Minute, func() error {
				if time.Now().Before(formed) {
					return forming
				}
				return c.then
			})

			if err != c.want || strings.Count(said.String(), "CLUSTERDOWN") != c.lines {
				t.Errorf("%s: await returned %v, want %v; it said %q, want %d lines with the reason", name, err, c.want, &said, c.lines)
			}
		})
	}
}
