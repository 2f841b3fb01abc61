package launch

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/harness/testenv"
)

func folderWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestAStoredRequestHasNoSecretOfAFieldAndGetsItBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := folderWith(t, map[string]string{
		".env":         "DB_PASSWORD=in-a-field",
		"compose.yaml": "services: {db: {image: x}}\nx-raftlab: {client: sh -s $DB_PASSWORD, port: 80}",
	})
	flags := NewFlags()
	flags.System, flags.Scenario = dir, "no-faults"
	first, err := flags.Plan()
	if err != nil {
		t.Fatal(err)
	}

	stored, _ := json.Marshal([]any{first.Asked, first.about(nil)})
	if strings.Contains(string(stored), "in-a-field") {
		t.Errorf("the password is in %s", stored)
	}

	second, err := Resolve(first.Asked)
	if err != nil {
		t.Fatal(err)
	}
	if second.Client != "sh -s in-a-field" {
		t.Errorf("the next process gets the client %q", second.Client)
	}
}

func TestAStoredRunHasNoSecretOfAFlagAndAsksForIt(t *testing.T) {
	t.Parallel()
	const secret = "in-a-flag-4711"
	for flag, text := range map[string]string{
		"node-env": "LOG=1 DB_PASSWORD=" + secret, "node-args": "-db-pass " + secret, "client": "sh -s -- --token=" + secret,
	} {
		first := &Plan{}
		*first.freeTexts()[flag] = text
		if err := first.readSecrets(); err != nil {
			t.Fatal(err)
		}

		second := &Plan{Request: Request{Settings: first.withoutSecrets()}}
		err := second.readSecrets()
		if err == nil || !strings.Contains(err.Error(), "--"+flag) || strings.Contains(err.Error(), secret) {
			t.Errorf("without --%s, the error is %v", flag, err)
		}

		third := &Plan{Request: Request{Settings: first.withoutSecrets()}}
		given, rest := third.SplitSecret(flag, text)
		third.Texts = map[string]string{flag: given}
		err = third.readSecrets()
		if got := *third.freeTexts()[flag]; err != nil || got != text || rest != "" {
			t.Errorf("with --%s, the run gets %q, and also %q (%v)", flag, got, rest, err)
		}
	}
}

func TestACommandAtAnInactiveServiceNamesItsProfile(t *testing.T) {
	t.Parallel()
	dir := folderWith(t, map[string]string{
		"compose.yaml": "services: {api: {image: x}, k6: {image: x, profiles: [tools]}}\nx-raftlab: {load: {k6: run}}",
	})
	adapter, err := findAdapter(dir)
	if err != nil {
		t.Fatal(err)
	}

	err = (&Plan{adapter: adapter}).checkPlacedCommands(applicationOf("", adapter.folder), []string{"api"})
	if err == nil || !strings.Contains(err.Error(), "their profiles are tools") {
		t.Errorf("the error is %v", err)
	}
}
