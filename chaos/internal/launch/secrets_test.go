package launch

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/internal/text/mask"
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
	testenv.Long(t)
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

	stored, _ := json.Marshal([]any{first.Asked, first.Invocation().about(nil)})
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
		var first Request
		*first.freeTexts()[flag] = text
		if err := first.readSecrets(nil); err != nil {
			t.Fatal(err)
		}

		second := Request{Settings: first.withoutSecrets()}
		err := second.readSecrets(nil)
		if err == nil || !strings.Contains(err.Error(), "--"+flag) || strings.Contains(err.Error(), secret) {
			t.Errorf("without --%s, the error is %v", flag, err)
		}

		third := Request{Settings: first.withoutSecrets()}
		given, rest := third.SplitSecret(flag, text)
		third.Texts = map[string]string{flag: given}
		err = third.readSecrets(nil)
		if got := *third.freeTexts()[flag]; err != nil || got != text || rest != "" {
			t.Errorf("with --%s, the run gets %q, and also %q (%v)", flag, got, rest, err)
		}
	}
}

func TestStarsDoNotGiveASecretBack(t *testing.T) {
	t.Parallel()
	for flag, text := range map[string]string{"node-env": "DB_PASSWORD=********", "node-args": "--password ********"} {
		p := Request{Texts: map[string]string{flag: text}}
		*p.freeTexts()[flag] = text
		if p.readSecrets(nil) == nil {
			t.Errorf("the nodes get --%s %s", flag, text)
		}
	}
}

func TestTheCommandForAFixHasTheFlagsThatReplayAsksFor(t *testing.T) {
	t.Parallel()
	p := &Plan{}
	p.Asked.Settings = Settings{
		Project: "shop", NodeEnv: "LOG=1 A_TOKEN=****** B_TOKEN=******", NodeArgs: "--fast", Client: "c --token ******",
		Declared: "client node-env:B_TOKEN",
	}
	if got, want := p.ReplayFlags(), " --project shop --node-env 'A_TOKEN=******'"; got != want {
		t.Errorf("the flags are %q, want %q", got, want)
	}
}

func TestAScheduleHasNoSecretOfAnAlternativeButTheNodesGetIt(t *testing.T) {
	t.Parallel()
	const plain = "AUTH_TOKEN=in-an-alternative-4711 --fast"
	adapter, err := findAdapter(folderWith(t, map[string]string{
		"compose.yaml": "services: {db: {image: x}}\nx-raftlab: {client: sh, port: 80, alternatives: {auth: [" + plain + ", --slow]}}",
	}))
	if err != nil {
		t.Fatal(err)
	}

	stored := []string{plain}
	for range 2 { // the second plan reads the schedule of the first
		p := Plan{alternatives: alternatives{groups: adapter.folder.Alternatives}}
		stored, err = p.alternatives.mask(stored)
		if err != nil {
			t.Fatal(err)
		}
		p.Schedule.Settings = stored
		if strings.Contains(p.Schedule.String(), "4711") || p.nodeSettings()[0] != plain {
			t.Errorf("the schedule has %q, and the nodes get %q", stored, p.nodeSettings())
		}
	}
}

func TestAPasswordInACommandOfTheProjectIsMasked(t *testing.T) {
	t.Parallel()
	_, err := findAdapter(folderWith(t, map[string]string{
		"compose.yaml": "services: {api: {image: x}}\nx-raftlab: {prepare: 'fetch --token in-prepare-4711', " +
			"load: {api: 'curl -u admin:in-a-load-4711 http://api/'}}",
	}))
	if err != nil {
		t.Fatal(err)
	}
	if got := mask.Text("in-prepare-4711 in-a-load-4711"); strings.Contains(got, "4711") {
		t.Errorf("a log gets %s", got)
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

	err = userProject{folder: adapter.folder}.checkPlacedCommands(applicationOf("", adapter.folder), []string{"api"})
	if err == nil || !strings.Contains(err.Error(), "their profiles are tools") {
		t.Errorf("the error is %v", err)
	}
}
