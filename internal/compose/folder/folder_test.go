package folder

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestTheValueZeroOfAnIntegerFlagIsNotADuration(t *testing.T) {
	f := Folder{Description: Description{Flags: map[string]string{"at-leader": "0", "recovery": "60s"}}}
	if v := f.Values(); v["at-leader"] != "0" || v["recovery"] != "1m0s" {
		t.Errorf("Values returned at-leader %q and recovery %q, want 0 and 1m0s", v["at-leader"], v["recovery"])
	}
}

// open opens a folder with these files.
func open(t *testing.T, files map[string]string) (*Folder, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Open(dir, "", []string{"client"})
}

func TestTheEnvironmentRefersToVariablesAsTheRestOfTheComposeFileDoes(t *testing.T) {
	t.Setenv("RAFTLAB_TEST_SHELL", "shell")
	dotEnv := "# comment\nRAFTLAB_TEST_SHELL=file\nexport RAFTLAB_TEST_FILE='a b' \nRAFTLAB_TEST_PLAIN=c # comment\r\nRAFTLAB_TEST_EMPTY=\n" +
		"RAFTLAB_TEST_QUOTED=\"d # e\" # comment\nRAFTLAB_TEST_COLON: f\n"
	for text, want := range map[string]string{
		"${RAFTLAB_TEST_SHELL}/$RAFTLAB_TEST_FILE": "shell/a b", "${RAFTLAB_TEST_PLAIN:?message}": "c", "$$5 ^a$": "$5 ^a$",
		"${RAFTLAB_TEST_EMPTY:-x}${RAFTLAB_TEST_EMPTY-y}${RAFTLAB_TEST_ABSENT-z}": "xz", "appendonly yes\\nport 1": "appendonly yes\\nport 1",
		"${RAFTLAB_TEST_QUOTED}": "d # e", "${RAFTLAB_TEST_COLON}": "f", "${RAFTLAB_TEST_ABSENT:-${RAFTLAB_TEST_PLAIN}}": "c", "${RAFTLAB_TEST_PLAIN:+yes}": "yes",
	} {
		f, err := open(t, map[string]string{".env": dotEnv, "compose.yaml": "x-raftlab:\n  client: c\n  environment:\n    V: '" + text + "'\n"})
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := f.Env()[0]; got != "V="+want {
			t.Errorf("%q became %q, want V=%s", text, got, want)
		}
	}
}

func TestAVariableWithoutItsRequiredValueIsAnError(t *testing.T) {
	_, err := open(t, map[string]string{"compose.yaml": "x-raftlab: {client: c, environment: {V: '${RAFTLAB_TEST_ABSENT:?set it in .env}'}}"})
	if err == nil || !strings.Contains(err.Error(), "set it in .env") {
		t.Errorf("Open returned %v, want an error with the message of the compose file", err)
	}
}

func TestTheComposeFileIsTheOneThatComposeUses(t *testing.T) {
	const section, without = "x-raftlab: {client: c}", "services: {}"
	for want, files := range map[string]map[string]string{
		"compose.yaml":        {"compose.yaml": without, "docker-compose.yml": without},
		"docker-compose.yml":  {"compose.yaml": without, "docker-compose.yml": section},
		"compose.yml":         {"compose.yml": section, "docker-compose.yml": section},
		"docker-compose.yaml": {"docker-compose.yaml": without},
	} {
		dir := t.TempDir()
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := filepath.Base(Find(dir)); got != want {
			t.Errorf("of the files %v, Find chose %s, want %s", files, got, want)
		}
	}
}

// flagsOf opens a folder with these files, and returns its flags and variables.
func flagsOf(t *testing.T, variant string, files map[string]string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := Open(dir, variant, []string{"client", "nodes", "port", "compose"})
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(strings.Join(append([]string{f.Flags["nodes"], f.Flags["port"], f.Prepare}, f.Env()...), " ")), nil
}

func TestTheUsualFormsOfAComposeFileWorkInTheSection(t *testing.T) {
	for fields, want := range map[string]string{
		"nodes: n1, n2": "n1,n2", "nodes: n1 n2": "n1,n2", "nodes: [n1, n2]": "n1,n2", "nodes: ${RAFTLAB_TEST_NODES}": "a,b",
		"port: ${RAFTLAB_TEST_PORT:-7000}": "7000", "port: a=1, b=2": "a=1,b=2", "<<: [{port: 1}, {port: 2}]": "1",
		"environment: [A=b=c, RAFTLAB_TEST_NODES]": "A=b=c RAFTLAB_TEST_NODES=a b",
	} {
		got, err := flagsOf(t, "", map[string]string{".env": "RAFTLAB_TEST_NODES=a b",
			"compose.yaml": "x-raftlab:\n  client: c\n  " + fields})
		if got != want || err != nil {
			t.Errorf("%s: got %q and the error %v, want %q", fields, got, err, want)
		}
	}
}

func TestTheOverrideFileChangesTheSection(t *testing.T) {
	const section = "x-raftlab: {client: c, nodes: a, port: 1, environment: {A: a, B: b}}"
	for want, texts := range map[string][2]string{
		"a 2  A=a B=c": {section, "x-raftlab: {port: 2, environment: [B=c]}"},
		"a   B=c":      {section, "x-raftlab: {port: !reset null, environment: !override {B: c}}"},
		"a 1  A=a B=b": {"services: {}", section},
	} {
		got, err := flagsOf(t, "", map[string]string{"compose.yaml": texts[0], "compose.override.yaml": texts[1]})
		if got != want || err != nil {
			t.Errorf("%q: got %q and the error %v, want %q", texts, got, err, want)
		}
	}
}

func TestAVariantReplacesTheCommandPrepare(t *testing.T) {
	got, err := flagsOf(t, "fixed",
		map[string]string{"compose.yaml": "x-raftlab: {client: c, prepare: old, variants: {fixed: {prepare: new}}}"})
	if got != "new" || err != nil {
		t.Errorf("got %q and the error %v, want new", got, err)
	}
}

func TestPrepareSeesTheVariablesOfDotEnvThatItNames(t *testing.T) {
	f, err := open(t, map[string]string{".env": "RAFTLAB_TEST_V=1",
		"compose.yaml": `x-raftlab: {client: c, prepare: 'test "${RAFTLAB_TEST_V}" = 1'}`})
	if err == nil {
		err = f.Build()
	}
	if err != nil {
		t.Error(err)
	}
}

func TestEachFieldWithoutAnEffectIsNamedInOneError(t *testing.T) {
	_, err := flagsOf(t, "", map[string]string{
		"compose.yaml":          "x-raftlab:\n  client: c\n  compose: other.yml\n  variants: {a: {variants: {b: {}}}}",
		"compose.override.yaml": "x-raftlab: {nods: a}",
	})
	for _, want := range []string{"line 3: the field compose has no effect", "a cannot have variants",
		"compose.override.yaml, line 1: x-raftlab has"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAFieldThatIsOnlyAnUnsetVariableIsRefused(t *testing.T) {
	_, err := flagsOf(t, "", map[string]string{"compose.yaml": "x-raftlab: {client: c, nodes: $RAFTLAB_TEST_ABSENT}"})
	if err == nil || !strings.Contains(err.Error(), "needs the environment variable RAFTLAB_TEST_ABSENT") {
		t.Errorf("got %v, want an error that names the variable", err)
	}
}

func TestAVariantReplacesOrRemovesAGroupOfAlternatives(t *testing.T) {
	const text = `x-raftlab:
  client: c
  alternatives: {batch: [--batch=1], sync: [SYNC=always], files: ["--size  ${RAFTLAB_TEST_ABSENT:-4}"]}
  variants: {old: {alternatives: {batch: [], sync: [SYNC=never]}}}`
	base, err := open(t, map[string]string{"compose.yaml": text})
	if err != nil {
		t.Fatal(err)
	}
	f, err := Open(base.Dir, "old", []string{"client"})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{"batch": nil, "sync": {"SYNC=never"}, "files": {"--size 4"}}
	if !reflect.DeepEqual(f.Alternatives, want) {
		t.Errorf("got %q, want %q", f.Alternatives, want)
	}
}

func TestWrongAlternativesGetOneError(t *testing.T) {
	for fields, want := range map[string]string{
		"client: c, alternatives: [--a]":                           "line 1: alternatives must have a list for each name",
		"client: c, alternatives: {a: --a}":                        "line 1: the alternatives for a must be a list",
		"client: c, alternatives: {a: [[--a]]}":                    "line 1: the alternatives for a must be a list",
		"client: c, alternatives: {--batch: [1, 10]}":              `"1" is neither a variable`,
		"client: c, alternatives: {a: ['A=${ABSENT:-1} 2']}":       `"2" is neither a variable`,
		"client: c, alternatives: {a: ['${RAFTLAB_TEST_ABSENT}']}": "is neither a variable",
		"alternatives: {a: [--a]}":                                 "does not name a client",
	} {
		_, err := open(t, map[string]string{"compose.yaml": "x-raftlab: {" + fields + "}"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one error with %q", fields, err, want)
		}
	}
}
