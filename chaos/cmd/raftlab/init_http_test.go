package main

import (
	"os"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
)

func TestInitWritesTheFieldHTTPAndNoProgram(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch"})
	got := typed("init")

	files, _ := os.ReadDir(".")
	if got.code != verdict.ExitPass || len(files) != 2 || !strings.Contains(got.stdout, "describe your store's requests under http") {
		t.Fatalf("got %+v and the files %v", got, files)
	}
	if got := typed("run no-faults --system . --dry-run"); got.code != verdict.ExitPass {
		t.Errorf("the lab refuses the section: %+v", got)
	}
}

func TestInitWithALanguageMovesTheRequestsOfTheFieldHTTPIntoAClient(t *testing.T) {
	for language, file := range map[string]string{"python": "raftlab-client.py", "go": "raftlab-client.go"} {
		t.Run(language, func(t *testing.T) {
			clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch"})
			typed("init")
			got := typed("init --language " + language)

			client, _ := os.ReadFile(file)
			f, err := launch.OpenFolder(".")
			if got.code != verdict.ExitPass || err != nil || f.HTTP != nil || !strings.Contains(string(client), `= "PUT /kv/{key} {value}"`) {
				t.Errorf("got %+v, the error %v and the client %.900s", got, err, client)
			}
		})
	}
}
