package folder

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// edited returns a file after SetHTTPField.
func edited(t *testing.T, before, name, line string) (string, error) {
	path := filepath.Join(t.TempDir(), "compose.yml")
	if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
		t.Fatal(err)
	}

	err := SetHTTPField(path, name, line)
	after, _ := os.ReadFile(path)
	return string(after), err
}

func TestInitChangesOneFieldBelowHTTPAndNoOtherLine(t *testing.T) {
	const before = "x-raftlab:\n  http: # API\n      missing:\n      - 404\n      - 410\n      get: GET /{key} # read\n  # the rate\n  rate: 5"
	for line, want := range map[string]string{
		"missing: 200":   strings.Replace(before, "missing:\n      - 404\n      - 410", "missing: 200", 1),
		"confirmed: 200": strings.Replace(before, "# read\n", "# read\n      confirmed: 200\n", 1),
	} {
		for _, end := range []string{"\n", "\r\n"} {
			name, _, _ := strings.Cut(line, ":")
			got, err := edited(t, strings.ReplaceAll(before, "\n", end), name, line)
			if err != nil || got != strings.ReplaceAll(want, "\n", end) {
				t.Errorf("with %s, the file is %q, and the error %v", line, got, err)
			}
		}
	}
}

func TestInitKeepsTheCommentsInAListOfSeveralLines(t *testing.T) {
	const head = "x-raftlab:\n  http:\n"
	const block = "    missing: # why\n      - 404 # usual\n      # old nodes\n      - '410 #1' # gone\n    # last\n"
	const flow = "    missing: [ # why\n      404, # usual\n      # old nodes\n      '410 #1', # gone\n    ]\n    # last\n"

	for line, want := range map[string]string{
		"missing: [404, '410 #1', 200]": strings.Replace(block, "# gone\n", "# gone\n      - 200\n", 1),
		"missing: 404":                  strings.Replace(block, "- '410 #1' ", "", 1),
	} {
		for _, before := range []string{block, flow} {
			if got, err := edited(t, head+before, "missing", line); err != nil || got != head+want {
				t.Errorf("with %s, the file is\n%s\nand the error %v", line, got, err)
			}
		}
	}
}

func TestInitLeavesAFileAloneThatAnEditWouldGiveAnotherMeaning(t *testing.T) {
	for _, before := range []string{
		"x-raftlab:\n  http: {get: 'GET /{key}'}\n",
		"x-api: &api\n  get: GET /{key}\nx-raftlab:\n  http: *api\n",
		"x-raftlab:\n  http:\n    put: |\n      PUT /{key}\n      {value}\n",
	} {
		if got, err := edited(t, before, "missing", "missing: 404"); err == nil || got != before {
			t.Errorf("the file is %q, and the error %v", got, err)
		}
	}
}

func TestInitDeletesOneFieldBelowHTTPAndNoOtherLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "compose.yml")
	if err := os.WriteFile(path, []byte("x-raftlab:\n  http:\n    missing:\n    - 404\n    get: GET /{key} # read\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	err := DeleteHTTPField(path, "missing")
	if got, _ := os.ReadFile(path); err != nil || string(got) != "x-raftlab:\n  http:\n    get: GET /{key} # read\n" {
		t.Errorf("the file is %q, and the error %v", got, err)
	}
}
