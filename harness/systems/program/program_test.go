package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// dial returns a client whose program is a shell script.
func dial(t *testing.T, script string, stderr io.Writer) (*System, func(linearizability.Operation) linearizability.Result) {
	t.Helper()
	s, err := New(Server{"test"}, Options{Command: []string{"/bin/sh", "-c", script}, Stderr: stderr})
	if err != nil {
		t.Fatal(err)
	}
	client, err := s.Dial("db1", func(context.Context) (string, error) { return "127.0.0.1:5432", nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return s, func(op linearizability.Operation) linearizability.Result {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return client.Do(ctx, op)
	}
}

func TestTheProgramReadsEachOperationAsOneLineOfJSON(t *testing.T) {
	var stderr bytes.Buffer
	s, do := dial(t, `while read -r line; do echo "$line" >&2; echo '{"id":1,"outcome":"ok"}'; done`, &stderr)
	do(linearizability.Operation{ID: 1, Client: 3, Kind: "transfer", Key: "k1", Value: `{"to":"b","amount":5}`})
	do(linearizability.Operation{ID: 1, Client: 3, Kind: linearizability.CAS, Key: "k2", Value: "v7", Expect: "v<6"})
	s.Close()
	for _, want := range []string{
		`{"id":1,"function":"transfer","key":"k1","value":{"to":"b","amount":5},"client":3,"node":"db1","endpoint":"127.0.0.1:5432","timeout":`,
		`{"id":1,"function":"cas","key":"k2","value":"v7","expect":"v\u003c6","client":3,"node":"db1","endpoint":"127.0.0.1:5432","timeout":`,
	} {
		if !strings.Contains(stderr.String(), want) {
			t.Errorf("the program did not receive %s; it received\n%s", want, stderr.String())
		}
	}
}

// twoPorts is a system whose nodes have the port 2380 for each other, and the port 2379 for clients.
type twoPorts struct{ Server }

func (twoPorts) ClientAddress(endpoint string) string {
	return strings.Replace(endpoint, ":2380", ":2379", 1)
}

func TestTheProgramGetsTheAddressForClients(t *testing.T) {
	var stderr bytes.Buffer
	s, err := New(twoPorts{}, Options{Command: []string{"/bin/sh", "-c", `while read -r line; do echo "$line" >&2; echo '{"id":1,"outcome":"ok"}'; done`}, Stderr: &stderr})
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"n1", "n2"} {
		client, _ := s.Dial(node, func(context.Context) (string, error) { return node + ":2380", nil })
		defer client.Close()
		client.Do(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"})
	}
	s.Close()
	if said := stderr.String(); strings.Contains(said, ":2380") || !strings.Contains(said, `"endpoint":"n2:2379"`) || !strings.Contains(said, `"n1":"n1:2379"`) {
		t.Errorf("the program received the addresses of other nodes, want only those for clients, with the port 2379:\n%s", said)
	}
}

// Some programs write the id as a string, and an empty line after each answer.
func TestAnIdInQuotesAndEmptyLinesAreAccepted(t *testing.T) {
	_, do := dial(t, `n=0; while read -r line; do n=$((n+1)); echo "{\"id\":\"$n\",\"outcome\":\"ok\"}"; echo; done`, nil)
	for id := range int64(3) {
		if result := do(linearizability.Operation{ID: id + 1, Kind: linearizability.Put, Key: "k", Value: "v"}); result.Outcome != linearizability.OK {
			t.Errorf("operation %d returned %+v, want ok", id+1, result)
		}
	}
}

func TestTheProgramKnowsTheEndpointsOfAllNodesThatRun(t *testing.T) {
	var stderr bytes.Buffer
	s, do := dial(t, `while read -r line; do echo "$line" >&2; echo '{"id":1,"outcome":"ok"}'; done`, &stderr)
	for node, err := range map[string]error{"db2": nil, "db3": errors.New("db3 does not run")} {
		client, _ := s.Dial(node, func(context.Context) (string, error) { return node + ":5432", err })
		defer client.Close()
	}
	do(linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"})
	s.Close()
	if want := `"endpoints":{"db1":"127.0.0.1:5432","db2":"db2:5432"}`; !strings.Contains(stderr.String(), want) {
		t.Errorf("the program did not receive %s; it received\n%s", want, stderr.String())
	}
}

func TestASlowLookupOfOneAddressDelaysNoOperationOnOtherNodes(t *testing.T) {
	s, do := dial(t, `while read -r line; do echo '{"id":1,"outcome":"ok"}'; done`, nil)

	// The second lookup hangs until the end of the test, so an operation that waited for it would time out.
	lookups := 0 // needs no lock, because lookups never run at the same time
	hanging := make(chan struct{})
	client, _ := s.Dial("db2", func(context.Context) (string, error) {
		lookups++
		if lookups == 2 {
			close(hanging)
			<-t.Context().Done()
		}
		return "db2:5432", nil
	})
	defer client.Close()

	put := func() {
		r := do(linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"})
		if r.Outcome != linearizability.OK {
			t.Fatalf("an operation on db1 returned %+v, want the outcome ok", r)
		}
	}
	put() // waits for the first lookup
	put() // begins the second one
	select {
	case <-hanging:
	case <-time.After(time.Minute):
		t.Fatal("the address of db2 was not looked up again")
	}
	for range 20 {
		put()
	}
}

func TestANodeKeepsItsAddressIfALookupTimesOut(t *testing.T) {
	a := &address{last: "db2:5432", known: make(chan struct{}), lookup: func(ctx context.Context) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	}}
	a.refresh()
	<-a.known
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last != "db2:5432" {
		t.Errorf("after a lookup that timed out, the address is %q, want db2:5432", a.last)
	}
}

func TestAValidAnswerOfTheProgramBecomesTheResult(t *testing.T) {
	for _, c := range []struct {
		kind   linearizability.Kind
		answer string
		want   string
	}{
		{linearizability.Get, `"outcome":"ok","value":"v1"`, "ok v1"},
		{linearizability.Get, `"outcome":"ok","value":null`, "ok"},
		{linearizability.Get, `"outcome":"unknown"`, "failed"}, // unknown counts as failed, because a get changes nothing
		{linearizability.Put, `"outcome":"ok","value":"v1"`, "ok"},
		{linearizability.Put, `"outcome":"failed","error":"no leader"`, "failed no leader"},
		{linearizability.Put, `"outcome":"unknown","error":"reset"`, "unknown reset"},
		{linearizability.CAS, `"outcome":"ok","swapped":true`, "ok swapped"},
		{linearizability.CAS, `"outcome":"ok","swapped":false`, "ok"},
		{"read", `"outcome":"ok","value":[1, "b"]`, `ok [1,"b"]`},
		{"dequeue", `"outcome":"ok"`, "ok"},
	} {
		r, err := parse(`{"id":7,`+c.answer+`}`, linearizability.Operation{ID: 7, Kind: c.kind}, server{})
		got := string(r.Outcome)
		if r.Got != nil {
			got += " " + *r.Got
		}
		if r.Swapped {
			got += " swapped"
		}
		if r.Error != "" {
			got += " " + r.Error
		}
		if err != nil || got != c.want {
			t.Errorf("a %s with the answer %s returned %q, %v; want %q", c.kind, c.answer, got, err, c.want)
		}
	}
}

func TestOnlyAnUndeclaredReplyKeepsARunFromItsVerdict(t *testing.T) {
	for text, stops := range map[string]bool{"undeclared: status 200 maybe": true, "status 500 undeclared: x": false} {
		s, do := dial(t, `read -r line; echo '{"id":7,"outcome":"unknown","error":"`+text+`"}'; read -r line`, nil)
		do(linearizability.Operation{ID: 7, Kind: linearizability.Put, Key: "k"})

		if err := s.Err(); errors.Is(err, control.ErrOption) != stops {
			t.Errorf("after the error %q, Err returned %v", text, err)
		}
	}
}

func TestAfterAnInvalidAnswerAWriteIsUnknownAndAReadHasFailed(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"crash":                   {`read -r line; echo "Traceback" >&2; echo "KeyError: 'host'" >&2; exit 3`, "ended with exit status 3: KeyError: 'host'"},
		"no JSON":                 {`read -r line; echo connected; read -r line`, `"connected", which is not a JSON object`},
		"no id":                   {`read -r line; echo '{"outcome":"ok"}'; read -r line`, "has no id"},
		"id of another operation": {`read -r line; echo '{"id":6,"outcome":"ok"}'; read -r line`, "answered operation 7 with id 6"},
		"invalid outcome":         {`read -r line; echo '{"id":7,"outcome":"fine"}'; read -r line`, `outcome "fine"; use ok, failed or unknown`},
		"no value":                {`read -r line; echo '{"id":7,"outcome":"ok"}'; read -r line`, "must have a value"},
		"swapped is missing":      {`read -r line; echo '{"id":7,"outcome":"ok"}'; read -r line`, `"swapped": true or false`},
	} {
		t.Run(name, func(t *testing.T) {
			kinds := map[linearizability.Kind]linearizability.Outcome{linearizability.Get: linearizability.Failed, linearizability.CAS: linearizability.Unknown}
			switch name {
			case "no value":
				delete(kinds, linearizability.CAS)
			case "swapped is missing":
				delete(kinds, linearizability.Get)
			}
			for kind, want := range kinds {
				s, do := dial(t, c.script, nil)
				r := do(linearizability.Operation{ID: 7, Kind: kind, Key: "k"})
				if r.Outcome != want || !strings.Contains(r.Error, c.want) {
					t.Errorf("a %s returned the outcome %s (want %s) and the error %q (want %q)", kind, r.Outcome, want, r.Error, c.want)
				}
				if s.Err() == nil {
					t.Errorf("after a %s, Err returned nil, although the program never gave a valid answer", kind)
				}
			}
		})
	}
}

func TestAWriteThatTheProgramHasNotReceivedWasNotSent(t *testing.T) {
	s, err := New(Server{"test"}, Options{Command: []string{"/dev/null/client"}})
	if err != nil {
		t.Fatal(err)
	}
	client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
	defer client.Close()
	r := client.Do(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"})
	if r.Outcome != linearizability.Failed || !strings.HasPrefix(r.Error, linearizability.NothingSent) {
		t.Errorf("a put returned the outcome %s and the error %q, want the outcome failed and an error that begins with %q", r.Outcome, r.Error, linearizability.NothingSent)
	}
}

func TestTheErrorForAServerThatIsNotReadyNamesTheFlagPort(t *testing.T) {
	if err := (Server{}).Ready(t.Context(), "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "--port selects another port") {
		t.Errorf("Ready returned %v, want an error that names --port", err)
	}
}

func TestBrokenIsCalledOnceIfAProgramNeverAnswers(t *testing.T) {
	broken := make(chan error, 2)
	s, err := New(Server{"test"}, Options{Command: []string{"/bin/sh", "-c", "echo no module named db >&2; exit 1"}, Broken: func(err error) { broken <- err }})
	if err != nil {
		t.Fatal(err)
	}
	client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
	defer client.Close()
	for range invalidMax + 5 {
		client.Do(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Get, Key: "k"})
	}
	if err := <-broken; !strings.Contains(err.Error(), "no module named db") || len(broken) > 0 {
		t.Errorf("Broken was called with %v, and then %d more times; want one call with the error message of the program", err, len(broken))
	}
}

func TestAnAnswerAfterTheCallOfBrokenDoesNotHideWhyTheRunHasEnded(t *testing.T) {
	s, err := New(Server{"test"}, Options{Command: []string{"/usr/bin/true"}, Broken: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	for range invalidMax {
		s.note(errEnded)
	}
	if s.note(nil); s.Err() == nil || !strings.Contains(s.Err().Error(), errEnded.Error()) {
		t.Errorf("Err returns %v", s.Err())
	}
}

func TestAProgramThatStopsAnsweringIsReplaced(t *testing.T) {
	dir := t.TempDir()
	once := filepath.Join(dir, "once")
	s, do := dial(t, `answer() { read -r line; echo '{"id":1,"outcome":"ok"}'; }
answer
if [ ! -e `+once+` ]; then touch `+once+`; read -r line; sleep 1000; fi
answer`, nil)
	op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"}
	if r := do(op); r.Outcome != linearizability.OK {
		t.Fatalf("the first operation returned %+v, want the outcome ok", r)
	}
	client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if r := client.Do(ctx, op); r.Outcome != linearizability.Unknown || !strings.Contains(r.Error, "in time") {
		t.Errorf("while the program did not answer, an operation returned %+v, want the outcome unknown", r)
	}
	if r := do(op); r.Outcome != linearizability.OK {
		t.Errorf("after the program was replaced, an operation returned %+v, want the outcome ok", r)
	}
}

// The program ignores its timeout, so the lab replaces its process when the server hangs. The lab must attribute the
// missing answers of the new process to the server.
func TestAProgramThatIgnoresItsTimeoutDoesNotHideAHangingServer(t *testing.T) {
	hangs := filepath.Join(t.TempDir(), "hangs")
	s, do := dial(t, `while read -r line; do [ ! -e `+hangs+` ] || sleep 1000; echo '{"id":1,"outcome":"ok"}'; done`, nil)
	op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"}
	if r := do(op); r.Outcome != linearizability.OK {
		t.Fatalf("before the server hangs, an operation returned %+v, want the outcome ok", r)
	}
	if err := os.WriteFile(hangs, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
	defer client.Close()
	blamed, starts, starting := 0, 0, false
	for deadline := time.Now().Add(20 * time.Second); blamed < 3; {
		if time.Now().After(deadline) {
			t.Fatalf("within 20 s, the lab attributed only %d missing answers to the server that hangs, want 3", blamed)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		r := client.Do(ctx, op)
		cancel()
		if r.Outcome != linearizability.OK && !r.Starting {
			blamed++
		}
		if r.Starting && !starting {
			starts++
		}
		starting = r.Starting
	}
	if starts > 1 {
		t.Errorf("the lab attributed missing answers to the start of %d processes, want at most 1", starts)
	}
}

func TestAProgramThatIgnoresItsTimeoutSoonServesAHealthyNodeAfterTwoNodesHang(t *testing.T) {
	s, do := dial(t, `while read -r line; do
case "$line" in *'"node":"db1"'*) ;; *) sleep 1000;; esac
echo '{"id":1,"outcome":"ok"}'; done`, nil)
	op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"}
	if r := do(op); r.Outcome != linearizability.OK {
		t.Fatalf("the first operation on db1 returned %+v, want the outcome ok", r)
	}
	execute := func(node string) linearizability.Result {
		client, _ := s.Dial(node, func(context.Context) (string, error) { return node + ":5432", nil })
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		return client.Do(ctx, op)
	}
	execute("db2")
	execute("db3")
	for deadline := time.Now().Add(15 * time.Second); execute("db1").Outcome != linearizability.OK; {
		if time.Now().After(deadline) {
			t.Fatal("after operations on db2 and db3 hung, no operation on db1 succeeded within 15 s")
		}
	}
}

func TestIfAQueueIsStoredInARegisterAHangingNodeDelaysOnlyItsOwnClients(t *testing.T) {
	received, stderr := io.Pipe()
	s, _ := dial(t, `while read -r line; do
case "$line" in *'"node":"db2"'*) echo hangs >&2; sleep 1000;; esac
echo '{"id":1,"outcome":"ok","value":"1.0 ","swapped":true}'; done`, stderr)
	queues, err := loadgen.Prepare(s, workload.Queues, 1)
	if err != nil {
		t.Fatal(err)
	}
	enqueue := func(ctx context.Context, client int, node string) linearizability.Result {
		c, _ := queues.System.Dial(node, func(context.Context) (string, error) { return node + ":5432", nil })
		defer c.Close()
		return c.Do(ctx, linearizability.Operation{ID: 1, Client: client, Kind: workload.Enqueue, Key: node, Value: "a"})
	}
	hanging, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	result := make(chan linearizability.Result, 1)
	go func() {
		result <- enqueue(hanging, 1, "db2")
		stderr.Close()
	}()
	if _, err := received.Read(make([]byte, 100)); err != nil {
		t.Fatalf("the program did not receive the operation on db2: %v", err)
	}
	ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
	defer stop()
	if r := enqueue(ctx, 2, "db1"); r.Outcome != linearizability.OK {
		t.Errorf("while client 1 waited for db2, client 2 got %+v from db1, want the outcome ok", r)
	}
	cancel()
	if r := <-result; r.Outcome != linearizability.Failed || !r.Starting {
		t.Errorf("the program of client 1 never answered, but the result is %+v; want the outcome failed and Starting", r)
	}
}

func TestAProgramThatStartsSlowlyIsNotReplaced(t *testing.T) {
	ready := filepath.Join(t.TempDir(), "ready")
	s, do := dial(t, `until [ -e `+ready+` ]; do sleep 0.01; done
while read -r line; do id=${line#*:}; echo "{\"id\":${id%%,*},\"outcome\":\"ok\"}"; done`, nil)
	client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
	defer client.Close()
	op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"}
	for i, want := range []linearizability.Outcome{linearizability.Unknown, linearizability.Failed} { // the second is never sent
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		op.ID = int64(i + 1)
		if r := client.Do(ctx, op); r.Outcome != want || !r.Starting || !errors.Is(s.Err(), errStarting) || !errors.Is(s.Err(), harness.ErrStarting) {
			t.Errorf("operation %d returned %+v while the program was starting, want the outcome %s", i+1, r, want)
		}
	}
	if err := os.WriteFile(ready, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	op.ID = 3
	if r := do(op); r.Outcome != linearizability.OK || r.Starting || s.Err() != nil {
		t.Errorf("after the start of the program, an operation returned %+v, and Err returned %v; want the outcome ok and no error", r, s.Err())
	}
}

func TestClosingTheClientsEndsAllTheirProcesses(t *testing.T) {
	var stderr bytes.Buffer
	s, do := dial(t, `sleep 1000 & echo $$ >&2; while read -r line; do echo '{"id":1,"outcome":"ok"}'; done; sleep 1000`, &stderr)
	for client := range 3 {
		do(linearizability.Operation{ID: 1, Client: client, Kind: linearizability.Put, Key: "k"})
	}
	s.Close()
	groups := strings.Fields(stderr.String())
	if len(groups) != 3 {
		t.Fatalf("the lab started %d processes, want 3: one for each client", len(groups))
	}
	for _, text := range groups {
		group, _ := strconv.Atoi(text)
		deadline := time.Now().Add(5 * time.Second) // init may need a moment to reap the child of a killed shell
		for !errors.Is(syscall.Kill(-group, 0), syscall.ESRCH) {
			if time.Now().After(deadline) {
				t.Fatalf("after Close, a process of group %d still exists", group)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func TestTheErrorSaysWhyACommandCannotRun(t *testing.T) {
	dir := t.TempDir()
	plain, bare := filepath.Join(dir, "plain.py"), filepath.Join(dir, "bare")
	for path, mode := range map[string]os.FileMode{plain: 0o644, bare: 0o755} {
		if err := os.WriteFile(path, []byte("import sys\n"), mode); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		plain: "is not executable; run: chmod +x " + plain, dir: "is a directory", "./nothing.py --fast": "./nothing.py does not exist", " ": "no program was given",
	} {
		if _, err := Command(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Command(%q) returned %v, want %q", text, err, want)
		}
	}
	if words, err := Command("sh -c true"); err != nil || fmt.Sprint(words) != "[sh -c true]" {
		t.Errorf("Command returned %q, %v; want the words sh, -c and true", words, err)
	}
	if _, err := start(Options{Command: []string{bare}}, "", startTimeout); err == nil || !strings.Contains(err.Error(), "#!/usr/bin/env") {
		t.Errorf("for a script without a #! line, start returned the error %v; want an error that recommends #!/usr/bin/env", err)
	}
}

func TestTheErrorOfAProgramThatNeverGivesAFirstAnswerNamesTheSlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func(string, io.Writer) (io.WriteCloser, io.Reader, func() string, error) {
			operations, stdin := io.Pipe()
			stdout, answers := io.Pipe()
			go func() { _, _ = io.Copy(io.Discard, operations) }()
			return stdin, stdout, func() string { answers.Close(); return "killed" }, nil
		}
		s, err := New(Server{"db"}, Options{Command: []string{"client"}, Spawn: silent})
		if err != nil {
			t.Fatal(err)
		}
		client, _ := s.Dial("db1", func(context.Context) (string, error) { return "", nil })
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
		defer cancel()
		client.Do(ctx, linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"})
		if err := s.Err(); err == nil || !strings.Contains(err.Error(), "didn't answer within 30s") || !strings.Contains(err.Error(), "prepare") {
			t.Errorf("Err returned %v, want the limit and what to do", err)
		}
	})
}
