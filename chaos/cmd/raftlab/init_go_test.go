package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/harness/starter"
)

func TestInitNamesTheGoPackageOfTheNodesOnlyIfTheFilesShowIt(t *testing.T) {
	for _, c := range []struct {
		service, files, language string
		section, said            string
	}{
		{"build: .", "go.mod cmd/db/main.go testdata/x/main.go", "go", "  go: ./cmd/db\n  go-client: ./raftlab-client.go\n", "found"},
		{"build: {context: src}, command: [/bin/db]", "src/go.mod src/db/main.go src/cli/main.go", "python", "  go: ./src/db\n", "--language go"},
		{"build: .", "go.mod db/main.go cli/main.go", "python", "", "such as go: ./cli"},
		{"image: postgres", "go.mod main.go", "python", "", "such as go: ."},
		{"build: .", "main.go", "go", "", ""},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(c.files) {
			_ = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700) // the write fails too
			if err := os.WriteFile(filepath.Join(dir, name), []byte("package main\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		services, err := starter.Services([]byte("services: {n1: {" + c.service + "}}"))
		p := starter.Proposal{Nodes: []string{"n1"}}
		if err != nil || p.Write(c.language) != nil {
			t.Fatal(err)
		}
		var said, section strings.Builder
		proposeGo(&said, dir, services, &p)
		for line := range strings.Lines(p.Section("client")) {
			if strings.HasPrefix(line, "  go") {
				section.WriteString(line)
			}
		}
		if section.String() != c.section || !strings.Contains(said.String(), c.said) || c.said == "" && said.Len() > 0 {
			t.Errorf("%s with %s: wrote %q and said %q", c.service, c.files, &section, &said)
		}
	}
}
