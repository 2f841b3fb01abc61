package initcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/harness/starter"
	"raftlab/internal/compose/folder"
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
		{"build: .", "main.go", "go", "  go-client: ./raftlab-client.go\n", "such as go: example.com/mydb@v1.2.3"},
		{"image: mydb", "", "python", "", "--backend virtual"},
		{"build: .", "server.py", "python", "", "--backend virtual runs the nodes from their images, in any language"},
		{"build: ., command: [db]", "go.mod tool/main.go server/go.mod server/db/main.go", "python", "  go: ./server/db\n", "found"},
		{"build: .", "go.mod db/main.go tools/go.mod tools/main.go", "python", "  go: ./db\n", "found"},
		{"build: .", "server/go.mod server/main.go", "python", "", "such as go: ./server"},
		{"build: docker, entrypoint: /db", "go.mod cmd/db/main.go docker/Dockerfile", "python", "  go: ./cmd/db\n", "found"},
		{"image: mydb", "../go.mod ../cmd/db/main.go", "python", "", "such as go: ../cmd/db"},
	} {
		dir := filepath.Join(t.TempDir(), "project")
		for name := range strings.FieldsSeq(c.files) {
			_ = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700) // the write fails too
			if err := os.WriteFile(filepath.Join(dir, name), []byte("package main\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		services, err := starter.Services([]byte("services: {n1: {" + c.service + "}}"))
		p := starter.Proposal{Nodes: []string{"n1"}, Client: "client.py"}
		if err != nil || p.Write(c.language) != nil {
			t.Fatal(err)
		}
		var said, section strings.Builder
		mains, sure := goPackages(&folder.Folder{Dir: dir}, "", services, p.Nodes[0])
		proposeGo(&said, &p, mains, sure)
		for line := range strings.Lines(p.Section("client")) {
			if strings.HasPrefix(line, "  go") {
				section.WriteString(line)
			}
		}
		if section.String() != c.section || !strings.Contains(said.String(), c.said) {
			t.Errorf("%s with %s: wrote %q and said %q", c.service, c.files, &section, &said)
		}
	}
}

func TestInitSaysNothingOfVirtualTimeForAKnownSystemWithoutGoSource(t *testing.T) {
	var said strings.Builder
	proposeGo(&said, &starter.Proposal{Nodes: []string{"n1"}, Known: true}, nil, false)
	if said.Len() > 0 {
		t.Errorf("init said %q", &said)
	}
}

func TestInitInGoSaysWhatAnExistingSectionLacksForVirtualTime(t *testing.T) {
	for fields, want := range map[string]string{
		"client: c":                            "needs go: ./db and go-client: ",
		"client: c, go: ./db":                  "needs go-client: ",
		"client: c, go: ./db, go-client: c.go": "",
	} {
		dir := t.TempDir()
		_ = os.Mkdir(filepath.Join(dir, "db"), 0o700) // the write fails too
		for name, text := range map[string]string{"go.mod": "", "db/main.go": "package main\n", "compose.yaml": "services: {n1: {build: .}}\nx-raftlab: {" + fields + "}\n"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var said strings.Builder
		if _, err := prepareFolder(&said, dir, options{language: "go"}); err != nil || !strings.Contains(said.String(), want) || want == "" && strings.Contains(said.String(), "x-raftlab needs") {
			t.Errorf("%s: init said %q (error %v), want %q", fields, &said, err, want)
		}
	}
}
