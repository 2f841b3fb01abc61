package folder

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func openCommands(t *testing.T, commands string) (*Folder, error) {
	dir := t.TempDir()
	text := "x-raftlab:\n  client: c\n  environment: {LEVEL: full}\n  commands: " + commands + "\n"
	if err := os.WriteFile(filepath.Join(dir, ComposeFile), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return Open(dir, "", []string{"client"})
}

func TestACommandIsAStringForTheShellOrAList(t *testing.T) {
	f, err := openCommands(t, `{compact: "ctl $LEVEL $$HOME $$RAFTLAB_NODE", transfer: [ctl, $RAFTLAB_OTHER]}`)
	want := map[string]Command{"compact": {"/bin/sh", "-c", "ctl full $HOME $RAFTLAB_NODE"}, "transfer": {"ctl", "${RAFTLAB_OTHER}"}}
	if err != nil || !reflect.DeepEqual(f.Commands, want) {
		t.Errorf("got %+v, %v; want the commands %q", f, err, want)
	}
}

func TestACommandWithoutAProgramIsRefused(t *testing.T) {
	for _, commands := range []string{`{compact: ""}`, `{compact: []}`, `{compact: }`, `{compact: {run: x}}`, `compact,defragment`} {
		if _, err := openCommands(t, commands); err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), t.Name(), ""), "command") {
			t.Errorf("%s: got %v, want an error about the command", commands, err)
		}
	}
}
