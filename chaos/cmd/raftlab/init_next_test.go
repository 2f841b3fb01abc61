package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/judge/verdict"
)

// printedInit matches a command of init in its output. Its words are plain, or in single quotes.
var (
	printedInit = regexp.MustCompile(`(?m)raftlab (init\b.*?)(    #.*)?$`)
	shellWord   = regexp.MustCompile(`'[^']*'|\S+`)
)

// pasted runs a command as a shell would split it.
func pasted(line string) invoked {
	var words []string
	for _, word := range shellWord.FindAllString(line, -1) {
		words = append(words, strings.Trim(word, "'"))
	}
	var stdout, stderr strings.Builder
	code := run(words, &stdout, &stderr)
	return invoked{code: code, stdout: stdout.String(), stderr: stderr.String()}
}

func fileText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachInitCommandThatInitPrintsRunsAsPrinted(t *testing.T) {
	files := map[string]string{
		"my store/go.mod": "module kv\n", "my store/cmd/kv/main.go": "package main\n",
		"deploy/three.yml": initcmd.ExampleCluster, "deploy/Dockerfile": "FROM scratch",
	}
	for _, first := range []string{
		"init 'my store'", "init", "init -f deploy/three.yml", "init -f deploy/three.yml --language python", "init 'my store' --command ./cmd/kv",
	} {
		clitest.EnterFiles(t, files)
		said := pasted(first + " --write-only").stdout
		printed := printedInit.FindAllStringSubmatch(said, -1)
		if len(printed) == 0 {
			t.Errorf("%s has printed no command:\n%s", first, said)
		}

		for _, command := range printed {
			if got := pasted(command[1] + " --write-only"); got.code != verdict.ExitPass {
				t.Errorf("%s has printed %s, which gives %+v", first, command[1], got)
			}
		}
	}
}

func TestProtocolReplacesAnUneditedTemplateAndKeepsTheOtherLines(t *testing.T) {
	const module, own = "module kv\n\ngo 1.22.2\n", "  rate: 7 # my own line\n"
	clitest.EnterFiles(t, map[string]string{"go.mod": module, "main.go": "package main\n"})
	typed("init --write-only --command .")
	if err := os.WriteFile("docker-compose.yml", []byte(fileText(t, "docker-compose.yml")+own), 0o644); err != nil {
		t.Fatal(err)
	}

	signs := []string{"\n  http:", "\n  grpc:", "rpc.Dial(", "func askRESP", "client: raftlab-client.py"}
	for _, step := range [][2]string{
		{"--protocol resp", "func askRESP"}, {"--protocol net/rpc --command .", "rpc.Dial("}, {"--protocol grpc", "\n  grpc:"},
		{"--protocol own --language python", "client: raftlab-client.py"}, {"--protocol http", "\n  http:"},
	} {
		got := typed("init --write-only " + step[0])
		file := fileText(t, "docker-compose.yml")
		client, _ := os.ReadFile("raftlab-client.go") // not every protocol has one
		if got.code != verdict.ExitPass || !strings.HasSuffix(file, own) || strings.Count(file, "GOOS=linux go build") != 1 {
			t.Fatalf("%s: got %+v, and the file\n%s", step[0], got, file)
		}
		for _, sign := range signs {
			if strings.Contains(file+string(client), sign) != (sign == step[1]) {
				t.Errorf("%s is wrong about %q:\n%s", step[0], sign, file)
			}
		}
	}
	if got := fileText(t, "go.mod"); got != module {
		t.Errorf("go.mod is now %q", got)
	}
}

func TestProtocolKeepsAnEditedClientAndSaysHowToGoOn(t *testing.T) {
	for _, c := range []struct{ flags, file, old, edit, advice string }{
		{"", "docker-compose.yml", "GET /kv/", "GET /keys/", "client: raftlab-client"},
		{" --protocol grpc", "docker-compose.yml", "proto: []", "proto: [../api/kv.proto]", "client: raftlab-client"},
		{" --protocol own", "raftlab-client.go", "fill in the function put", "mine", "delete or rename"},
		{" --protocol own", "docker-compose.yml", "functions: get,put", "functions: get,put,cas", "get,put,cas"},
		{" --protocol own", "docker-compose.yml", "go-client: ./raftlab-client.go", "go-client: ./mine", "./mine"},
	} {
		clitest.EnterFiles(t, map[string]string{"go.mod": "module kv\n", "main.go": "package main\n"})
		typed("init --write-only --command ." + c.flags)
		edited := strings.Replace(fileText(t, c.file), c.old, c.edit, 1)
		if err := os.WriteFile(c.file, []byte(edited), 0o644); err != nil {
			t.Fatal(err)
		}

		got := typed("init --write-only --protocol resp")
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, c.advice) || fileText(t, c.file) != edited {
			t.Errorf("after an edit of %s: got %+v", c.file, got)
		}
	}
}

func TestProtocolKeepsOnlyTheUsersCommentsOfATemplate(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch"})
	typed("init --write-only")
	edited := strings.Replace(fileText(t, "compose.yaml"), "# role: state", "# role: mine", 1)
	if err := os.WriteFile("compose.yaml", []byte(edited), 0o644); err != nil {
		t.Fatal(err)
	}

	for _, protocol := range []string{"grpc", "own", "grpc"} {
		typed("init --write-only --protocol " + protocol)
	}
	file := fileText(t, "compose.yaml")
	if !strings.Contains(file, "\n  # role: mine\n  grpc:") || strings.Contains(file, "# term") {
		t.Errorf("got the file\n%s", file)
	}
}
