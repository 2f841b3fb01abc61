package linearizability

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// The source of porcupine contains 102 etcd histories that Jepsen recorded in 2014, with the correct verdicts.
func TestEveryEtcdHistoryOfPorcupineGetsItsKnownVerdict(t *testing.T) {
	testenv.Long(t)
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	dir := strings.TrimSpace(string(out))
	if err != nil || dir == "" {
		t.Fatalf("the source of porcupine is missing; run go mod download: %v", err)
	}
	tests, err := os.ReadFile(filepath.Join(dir, "porcupine_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	known := regexp.MustCompile(`checkJepsen\(t, (\d+), (true|false)\)`).FindAllStringSubmatch(string(tests), -1)
	if len(known) < 100 {
		t.Fatalf("the test found %d verdicts in porcupine_test.go, want at least 100", len(known))
	}
	for _, k := range known {
		h, err := ReadAny(filepath.Join(dir, "test_data", "jepsen", fmt.Sprintf("etcd_%03s.log", k[1])))
		if err != nil {
			t.Fatal(err)
		}
		want := map[string]Verdict{"true": Pass, "false": Fail}[k[2]]
		if r := Check(t.Context(), h.Operations, Options{KeyTimeout: 5 * time.Minute, Timeout: 5 * time.Minute}); r.Verdict != want {
			t.Errorf("etcd_%03s.log: the verdict is %s, want %s: %s", k[1], r.Verdict, want, r.Message)
		}
	}
}

// A cas with the type :fail did not happen, for whatever reason. Only the exports of raftlab say that the store compared the
// value and refused the cas.
func TestAFailedCasOfJepsenDidNotHappen(t *testing.T) {
	for end, want := range map[string]Verdict{"": Pass, "\t:connection-refused": Pass, "\t:refused": Fail} {
		var log strings.Builder
		for _, event := range []string{":invoke\t:write\t1", ":ok\t:write\t1", ":invoke\t:cas\t[1 2]", ":fail\t:cas\t[1 2]" + end, ":invoke\t:read\tnil", ":ok\t:read\t1"} {
			fmt.Fprintf(&log, "INFO  jepsen.util - 0\t%s\n", event)
		}
		h, err := readForeign(log.String())
		if r := Check(t.Context(), h.Operations, Options{}); err != nil || r.Verdict != want {
			t.Errorf("the key had the expected value, and the cas failed with the error %q: the verdict is %s, want %s: %v %s", end, r.Verdict, want, err, r.Message)
		}
	}
}

func TestHistoriesInEDNAreRead(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       Verdict
	}{
		{"register", `{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
			{:process 1, :type :invoke, :f :read, :value nil} {:process 1, :type :ok, :f :read, :value 1}`, Pass},
		{"stale register, in one vector, with tags and a nemesis", `[#jepsen.history.Op{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
			{:process :nemesis, :type :info, :f :start, :value nil}
			{:process 1, :type :invoke, :f :read, :value nil} {:process 1, :type :ok, :f :read, :value nil}]`, Fail},
		{"keys of jepsen.independent", `{:process 0, :type :invoke, :f :write, :value [1 7]} {:process 0, :type :ok, :f :write, :value [1 7]}
			{:process 1, :type :invoke, :f :read, :value [2 nil]} {:process 1, :type :ok, :f :read, :value [2 nil]}`, Pass},
		{"values repeat", `{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
			{:process 0, :type :invoke, :f :write, :value 2} {:process 0, :type :ok, :f :write, :value 2}
			{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
			{:process 1, :type :invoke, :f :read, :value nil} {:process 1, :type :ok, :f :read, :value 1}`, Pass},
		{"a mutex held twice", `{:process 0, :type :invoke, :f :acquire, :value nil} {:process 0, :type :ok, :f :acquire, :value nil}
			{:process 1, :type :invoke, :f :acquire, :value nil} {:process 1, :type :ok, :f :acquire, :value nil}
			{:process 1, :type :invoke, :f :release, :value nil} {:process 1, :type :ok, :f :release, :value nil}`, Fail},
		{"two mutexes, each held once", `{:process 0, :type :invoke, :f :acquire, :value [1 nil]} {:process 0, :type :ok, :f :acquire, :value [1 nil]}
			{:process 1, :type :invoke, :f :acquire, :value [2 nil]} {:process 1, :type :ok, :f :acquire, :value [2 nil]}`, Pass},
	} {
		h, err := readForeign(c.text)
		if err != nil {
			t.Errorf("%s: readForeign returned the error %v", c.name, err)
			continue
		}
		r := Check(t.Context(), h.Operations, Options{})
		if c.name == "a mutex held twice" && r.Message == "" || r.Verdict != c.want {
			t.Errorf("%s: the verdict is %s, want %s: %s", c.name, r.Verdict, c.want, r.Message)
		}
	}
	for text, want := range map[string]string{
		"":            "no operation, because it is empty",
		"hello":       "no operation; expected a history of Jepsen",
		"{:process 0": "not closed",
		`{:process 0, :type :invoke, :f :txn, :value [[:r 1 nil]]}`:                                                 "the function :txn is not known",
		`{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 2}`:             "line 1: the write was called with 1, but returned with 2 in line 1",
		`{:process 0, :type :invoke, :f :cas, :value [5 [1 2]]} {:process 0, :type :ok, :f :cas, :value [5 [1 3]]}`: "the cas was called with [1 2], but returned with [1 3]",
	} {
		if _, err := readForeign(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("readForeign(%q) returned the error %v, want %q", text, err, want)
		}
	}
}

func TestAPairIsATupleOnlyIfEveryCallHasAPair(t *testing.T) {
	for _, c := range []struct{ read, returned, key, element, elements string }{
		{"[0 nil]", "[0 #{1}]", "0", "1", `["1"]`},
		{"nil", "#{[0 1]}", "x", "[0 1]", `["[0 1]"]`},
	} {
		h, err := readForeign(`{:process 0, :type :invoke, :f :add, :value [0 1]} {:process 0, :type :ok, :f :add, :value [0 1]}
			{:process 0, :type :invoke, :f :read, :value ` + c.read + `} {:process 0, :type :ok, :f :read, :value ` + c.returned + `}`)
		if err != nil || len(h.Operations) != 2 {
			t.Fatalf("readForeign returned %d operations and the error %v, want 2 operations", len(h.Operations), err)
		}
		add, read := h.Operations[0], h.Operations[1]
		if add.Key != c.key || read.Key != c.key || add.Value != c.element || read.Got == nil || *read.Got != c.elements {
			t.Errorf("if a read returns %s, the operations are %+v and %+v; want the key %s and the element %s", c.returned, add, read, c.key, c.element)
		}
	}
}

func TestTheInitialStateOfAMutexIsNoOperation(t *testing.T) {
	ops := []Operation{{ID: 1, Kind: CAS, Key: "lock", Result: Result{Outcome: Failed}}}
	got := Count(append(ops, initially("free", ops)...))
	if got != (Counts{Operations: 1, Failed: 1}) {
		t.Errorf("got %+v, want only the failed operation", got)
	}
}
