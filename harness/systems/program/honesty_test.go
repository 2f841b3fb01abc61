package program

import (
	"errors"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

const examples = "../../examples/clients/"

func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, name := range programs {
		_, err := exec.LookPath(name)
		testenv.Require(t, err)
	}
}

func claims(t *testing.T, command ...string) []Claim {
	t.Helper()
	claims, err := Honesty{Options: Options{Command: command}, Timeout: 20 * time.Second}.Test(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return claims
}

func TestTheExampleClientsPassTheClientTest(t *testing.T) {
	testenv.Long(t)
	for file, programs := range map[string][]string{"client.py": {"python3"}, "go/client.go": {"go"}} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			needs(t, programs...)
			client := examples + file
			if programs[0] == "go" {
				client = filepath.Join(t.TempDir(), "client")
				if said, err := exec.Command("go", "build", "-o", client, examples+file).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, said)
				}
			}
			for _, c := range claims(t, client) {
				if c.Wrong != "" || c.Untested != "" {
					t.Errorf("the example does not pass the test %q: %s%s", c.Text, c.Wrong, c.Untested)
				}
			}
		})
	}
}

// Each case changes the Python example so that it reports wrong outcomes. The client test must find the wrong outcome
// in each case.
func TestTheClientTestFindsClientsThatReportWrongOutcomes(t *testing.T) {
	testenv.Long(t)
	needs(t, "python3")
	source, err := os.ReadFile(examples + "client.py")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ old, new, wrong string }{
		"reports failed although the write happened": {`"outcome": "unknown", "error": repr(error)`, `"outcome": "failed"`, "reports unknown if the connection breaks before the reply"},
		"reports failed for a cas that happened":     {`"outcome": "unknown", "error": repr(error)`, `"outcome": "failed" if op["function"] == "cas" else "unknown"`, "reports unknown if the connection breaks before the reply to a cas"},
		"reports failed and reconnects one operation later": {`answer = {"outcome": "unknown", "error": repr(error)}`,
			`answer = {"outcome": "failed"}; globals().update(execute=lambda _, usual=execute: globals().update(execute=usual) or __import__("asyncio").sleep(0, {"outcome": "failed"}))`,
			"reports unknown if the connection breaks before the reply"},
		"sends a write again without reporting it":   {`answer = {"outcome": "unknown", "error": repr(error)}`, `answer = await execute(op)`, "sends each write once"},
		"reports failed writes as ok":                {`^20[014] `, `^... `, "reports server errors"},
		"reports an error as a missing key":          {`"outcome": "unknown", "error": repr(error)`, `"outcome": "ok", "value": None, "swapped": False`, "does not report null if a read fails"},
		"executes a cas without comparing the value": {`value_of(read) != op["expect"]`, `False`, "cas writes only if the key holds the expected value"},
		"reports a missing key as an error":          {`r'^404 `, `r'^410 `, "reports null for a key that does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if strings.Count(string(source), c.old) != 1 {
				t.Fatalf("client.py has changed: it does not contain %q exactly once", c.old)
			}
			command := program(t, strings.Replace(string(source), c.old, c.new, 1))
			found := false
			for _, claim := range claims(t, command...) {
				found = found || claim.Text == c.wrong && claim.Wrong != "" && claim.Change != ""
				t.Logf("%+v", claim)
			}
			if !found {
				t.Errorf("the client test did not report that this claim is wrong: %q", c.wrong)
			}
		})
	}
}

// The proxy cannot read the values in an encrypted connection. Many HTTP APIs encode values in base64.
func TestTheClientTestLeavesOutFunctionsThatTheClientDoesNotList(t *testing.T) {
	testenv.Long(t)
	needs(t, "python3")
	options := Options{Command: []string{examples + "client.py"}, Functions: []linearizability.Kind{linearizability.Get, linearizability.Put}}
	claims, err := Honesty{Options: options, Timeout: 20 * time.Second}.Test(t.Context())
	left := slices.DeleteFunc(claims, func(c Claim) bool { return !strings.Contains(c.Untested, "doesn't support") || c.Required })
	if err != nil || len(left) != 3 {
		t.Errorf("%v; want one claim about delete and two about cas to be left out, got %+v", err, left)
	}
}

func TestTheClientTestLosesAnswersAlsoIfTheConnectionDoesNotContainTheValueAsText(t *testing.T) {
	testenv.Long(t)
	needs(t, "python3")
	source, err := os.ReadFile(examples + "client.py")
	if err != nil {
		t.Fatal(err)
	}
	const unknown = `answer = {"outcome": "unknown", "error": repr(error)}`
	encoded := strings.NewReplacer("import json\n", "import json, base64\n", `"text/plain", str`, `"text/plain", lambda text: base64.b64encode(b"v:" + text.encode()).decode()`,
		`reply.body.rstrip("\n")`, `base64.b64decode(reply.body)[2:].decode()`)
	encrypted := strings.NewReplacer("SCHEME = 'http'", "SCHEME = 'https'")
	for name, c := range map[string]struct {
		tls    bool
		answer string
		honest bool
	}{
		"an honest client that sends base64":     {false, unknown, true},
		"a dishonest client that sends base64":   {false, `answer = {"outcome": "failed"}`, false},
		"a client that repeats writes in base64": {false, `answer = await execute(op)`, false},
		"an honest client that uses TLS":         {true, unknown, true},
		"a dishonest client that uses TLS":       {true, `answer = {"outcome": "failed"}`, false},
		"a client that repeats writes with TLS":  {true, `answer = await execute(op)`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, encoding := httptest.NewUnstartedServer(newStore()), encoded
			server.Config.ErrorLog = log.New(t.Output(), "", 0)
			if c.tls {
				server.StartTLS()
				encoding = encrypted
			} else {
				server.Start()
			}
			defer server.Close()
			command := program(t, strings.Replace(encoding.Replace(string(source)), unknown, c.answer, 1))
			honesty := Honesty{Options: Options{Command: command, Stderr: t.Output()}, Endpoint: server.Listener.Addr().String(), Timeout: 10 * time.Second}
			claims, err := honesty.Test(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			approved := true
			for _, claim := range claims {
				t.Logf("%+v", claim)
				approved = approved && claim.Wrong == "" && (claim.Untested == "" || !claim.Required)
				if claim.Text == "sends each write once" && claim.Untested != "" && !c.tls {
					t.Errorf("the client test did not count the writes: %s", claim.Untested)
				}
			}
			if approved != c.honest {
				t.Errorf("the client test approved the client: %v, want %v", approved, c.honest)
			}
		})
	}
}

func TestTheClientTestSaysThatABackupMayRefuseWrites(t *testing.T) {
	testenv.Long(t)
	needs(t, "python3")
	for _, status := range []int{http.StatusMisdirectedRequest, http.StatusServiceUnavailable} {
		backup := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer backup.Close()
		honesty := Honesty{Options: Options{Command: []string{examples + "client.py"}}, Endpoint: backup.Listener.Addr().String(), Timeout: 10 * time.Second}
		_, err := honesty.Test(t.Context())
		if err == nil || !strings.Contains(err.Error(), "pass that node's address") {
			t.Errorf("the server refused the first put, and the client test returned %v; want the advice to use another node", err)
		}
		if !errors.As(err, new(NotReady)) {
			t.Errorf("after status %d, the error %v blames the client, but the server may still start", status, err)
		}
	}
}

// The value for 123456789 is that of the specification of Redis Cluster.
func TestAllKeysOfTheClientTestAreInOneSlotOfRedisCluster(t *testing.T) {
	if got := crc16(0, "123456789"); got != 0x31c3 {
		t.Errorf("crc16 returned %#x, want 0x31c3", got)
	}
	for _, key := range []string{"raftlab-1-first", "raftlab-1-absent"} {
		if got := inFirstSlot(key); crc16(0, got)%16384 != 0 || !strings.HasPrefix(got, key+"-") {
			t.Errorf("the key %q became %q, which is in the slot %d, want 0", key, got, crc16(0, got)%16384)
		}
	}
}

func TestTheClientTestDoesNotBlameTheClientForAStoreThatShowsWritesLate(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needs(t, "python3")

	values := newStore()
	var readBefore sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			if _, ok := readBefore.LoadOrStore(r.URL.Path, true); !ok {
				w.WriteHeader(http.StatusNotFound)
				return
			}
		}
		values.ServeHTTP(w, r)
	}))
	defer server.Close()

	honesty := Honesty{Options: Options{Command: []string{examples + "client.py"}}, Endpoint: server.Listener.Addr().String(), Timeout: 10 * time.Second}
	claims, err := honesty.Test(t.Context())
	if err != nil || slices.ContainsFunc(claims, func(c Claim) bool { return c.Wrong != "" || c.Lacks != "" }) {
		t.Errorf("got %+v and the error %v, want an honest client with all functions", claims, err)
	}
}
