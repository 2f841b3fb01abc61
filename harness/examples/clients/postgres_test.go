package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// driver stands in for psycopg2. Each query finds the value 3. The key of a transaction can name a step that fails, and its SQLSTATE.
const driver = `
class Error(Exception): pgcode = None
class NotSupportedError(Error): pass
class connect:
    key = ""
    def __init__(self, *args, **options): pass
    def set_session(self, **options): pass
    def cursor(self): return self
    def fetchone(self): return [3]
    def rollback(self): pass
    def commit(self): self.fail("commit")
    def execute(self, statement, values=[""]):
        self.key = values[0]
        self.fail("execute")
    def fail(self, step):
        if self.key.startswith(step):
            error = Error("planted")
            error.pgcode = self.key[len(step) + 1:-len("/a")] or None
            raise error
`

func TestTheClientForPostgreSQLAnswersEachFunctionWithItsOutcome(t *testing.T) {
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "psycopg2.py"), []byte(driver), 0o600); err != nil {
		t.Fatal(err)
	}
	const write = `"function":"txn","value":[["append","a",5]],"key":`
	cases := [][2]string{
		{`"function":"status","key":""`, `"failed"`},
		{`"function":"txn","key":"t","value":[["w","a",5],["r","b",null]]`, `"ok", "value": [["w", "a", 5], ["r", "b", 3]]`},
		{write + `"execute:"`, `"failed"`},
		{write + `"commit:40001"`, `"failed"`},
		{write + `"commit:40003"`, `"unknown"`},
		{write + `"commit:"`, `"unknown"`},
	}
	var calls strings.Builder
	for _, c := range cases {
		calls.WriteString(`{"id":1,"endpoint":"db:5432",` + c[0] + "}\n")
	}
	client := exec.CommandContext(t.Context(), "python3", "postgres.py")
	client.Env, client.Stdin = append(os.Environ(), "PYTHONPATH="+dir), strings.NewReader(calls.String())
	out, err := client.CombinedOutput()
	answers := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(answers) != len(cases) {
		t.Fatalf("the client ended with %v:\n%s", err, out)
	}
	for i, c := range cases {
		if !strings.Contains(answers[i], `"outcome": `+c[1]) {
			t.Errorf("%s: the answer is %s, want the outcome %s", c[0], answers[i], c[1])
		}
	}
}
