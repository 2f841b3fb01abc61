package main

import (
	"os"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/judge/verdict"
)

func TestInitTakesTheGoPackageFromTheDockerfile(t *testing.T) {
	for steps, want := range map[string]string{
		"COPY . .\nRUN go build -o /kv ./cmd/server\nFROM scratch\nENTRYPOINT [\"/renamed\"]":                 "./cmd/server",
		"WORKDIR /src\nCOPY . .\nRUN A=b go build -ldflags \"-X v=$(date)\" \\\n -o /kv cmd/server/main.go":   "./cmd/server",
		"COPY . /src\nRUN cd /src/cmd/server && go build":                                                     "./cmd/server",
		"ARG APP=server\nRUN go install example.com/kv/cmd/${APP}":                                            "./cmd/server",
		"COPY . .\nRUN go build -o /b ./cmd/bench; go build -o /kv ./cmd/server\nENTRYPOINT exec /kv --debug": "./cmd/server",
		"COPY . .\nRUN make\nENTRYPOINT [\"/bin/server\"]":                                                    "./cmd/server",
		"WORKDIR /src\nCOPY *.go ./\nRUN [\"go\", \"build\", \"-o\", \"kv\", \".\"]":                          ".",
		"COPY . .\nRUN go build -o /bin/ ./cmd/bench ./cmd/server\nENTRYPOINT [\"/start\"]":                   "",
		"COPY . .\n# RUN go build ./cmd/server\nRUN echo go build ./cmd/server":                               "",
	} {
		const main = "package main\n"
		clitest.EnterFiles(t, map[string]string{
			"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM golang\n" + steps, "go.mod": "module example.com/kv\n",
			"main.go": main, "cmd/bench/main.go": main, "cmd/server/main.go": main,
		})
		got := typed("init --write-only")

		text, _ := os.ReadFile("compose.yaml")
		_, rest, _ := strings.Cut(string(text), "\n  go: ")
		pkg, _, _ := strings.Cut(rest, "\n")
		if got.code != verdict.ExitPass || pkg != want {
			t.Errorf("%s\ninit wrote the package %q, want %q: %+v", steps, pkg, want, got)
		}
	}
}

func TestWithoutAComposeFileInitShowsAnExampleAndTheFilesOfSubfolders(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{
		"deploy/three.yml": twoServices, "ops/docker/compose.yaml": twoServices, "vendor/x/compose.yaml": twoServices,
		"deploy/prometheus.yml": "global: {}",
	})
	got := typed("init")
	for _, want := range []string{initcmd.ExampleCluster, "raftlab init -f deploy/three.yml\n", "raftlab init -f ops/docker/compose.yaml\n"} {
		if got.code != verdict.ExitUsage || !strings.Contains(got.stdout, want) || strings.Count(got.stdout, " -f ") != 2 {
			t.Errorf("got %+v, want two files, and %q", got, want)
		}
	}
}

func TestATestOfEqualNodesAsAnApplicationPointsToInit(t *testing.T) {
	for project, points := range map[string]bool{
		initcmd.ExampleCluster: true,
		initcmd.ExampleCluster + "x-raftlab: {load: {n1: [/buy]}}": false,
		twoServices: false,
	} {
		clitest.EnterFiles(t, map[string]string{"compose.yaml": project, "Dockerfile": "FROM scratch"})
		for _, line := range []string{"hunt .", "hunt -f compose.yaml", "run no-faults --system ."} {
			got := typed(line + " --dry-run")
			if got.code != verdict.ExitPass || strings.Contains(got.stdout, "first run: raftlab init .") != points {
				t.Errorf("%s in\n%s\ngot %+v, want a pointer to init: %t", line, project, got, points)
			}
		}
	}
}

func TestAStoreInGoNeedsOnlyItsCommandLinesAndGetsAClientForItsProtocol(t *testing.T) {
	for source, want := range map[string]string{
		`import "net/rpc"`:                                         "rpc.Dial(",
		`var d = grpc.ServiceDesc{}`:                               "\n  grpc:",
		`var s = grpc.NewServer()`:                                 "\n  grpc:",
		`var s, h = grpc.NewServer(), mux.Handle("PUT /kv/{key}")`: "\n  http:",
	} {
		clitest.EnterFiles(t, map[string]string{"go.mod": "module example.com/kv\n", "api/api.go": "package api\n" + source,
			"cmd/kv/main.go": `package main; import "example.com/kv/api"`, "cmd/ui/main.go": `package main; var h = mux.Handle("/")`})
		var said strings.Builder
		code := run([]string{"init", "--write-only", "--command", "./cmd/kv -port 81", "--command", "./cmd/kv -port 82 -join :81"}, &said, &said)

		file, _ := os.ReadFile("docker-compose.yml")
		if code != verdict.ExitPass || !strings.Contains(string(file), "\n  go: ./cmd/kv\n") || strings.Contains(said.String(), "reject") {
			t.Fatalf("got the exit code %d and the file\n%s\n%s", code, file, &said)
		}
		client, _ := os.ReadFile("raftlab-client.go")
		for _, sign := range []string{"rpc.Dial(", "\n  grpc:", "\n  http:"} {
			if strings.Contains(string(client)+string(file), sign) != (sign == want) {
				t.Errorf("%s: the client must have only %s, but is wrong about %s", source, want, sign)
			}
		}
	}
}

func TestCommandsGetAFileOfTheirOwnBesideAnotherComposeFile(t *testing.T) {
	for flags, name := range map[string]string{"": "raftlab.compose.yml", " -f nodes.yml": "nodes.yml"} {
		clitest.EnterFiles(t, map[string]string{"go.mod": "module kv\n", "main.go": "package main\n", "compose.yaml": twoServices})
		got := typed("init --command ." + flags)
		written, _ := os.ReadFile(name)
		if got.code != verdict.ExitPass || !strings.Contains(string(written), "x-raftlab") || !strings.Contains(got.stdout, "init ./"+name) {
			t.Errorf("got %+v, and in %s:\n%s", got, name, written)
		}

		for _, again := range []string{flags, " -f compose.yaml"} {
			got = typed("init --command ." + again)
			kept, _ := os.ReadFile("compose.yaml")
			if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "would overwrite") || string(kept) != twoServices {
				t.Errorf("with %q again, got %+v, and in compose.yaml:\n%s", again, got, kept)
			}
		}
	}
}

func TestAWrongCommandOrProtocolNamesItsCauseAndWritesNothing(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"kv/go.mod": "module kv\n", "kv/main.go": "package main\n", "loose/main.go": "package main\n"})
	for flags, want := range map[string]string{
		"--command /kv":                  "must be relative",
		"--command=-race":                "go run's flags",
		"--command ./kv>log":             "isn't run by a shell",
		"--command ./loose":              "not in a Go module",
		"--command ./kv --nodes x":       "omit --nodes",
		"--command ./kv --profile x":     "omit --nodes and --profile",
		"--command ./kv missing":         "no such file",
		"--command ./kv --protocol grcp": "use http, grpc",
	} {
		got := typed("init --write-only " + flags)
		files, _ := os.ReadDir(".")
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) || len(files) != 2 {
			t.Fatalf("%s: got %+v and the files %v, want %q", flags, got, files, want)
		}
	}
}

func TestTheComposeFileOfCommandsNamesADockerfileThatExists(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"go.mod": "module kv\n", "main.go": "package main\n"})
	got := typed("init --write-only --command .")

	text, _ := os.ReadFile("docker-compose.yml")
	_, rest, _ := strings.Cut(string(text), " dockerfile: ")
	name, _, _ := strings.Cut(rest, "\n")
	if _, err := os.Stat(name); err != nil {
		t.Errorf("%v, after %+v, in\n%s", err, got, text)
	}
}

func TestInitKeepsAnEditedDockerfile(t *testing.T) {
	const edited = "FROM debian\n"
	clitest.EnterFiles(t, map[string]string{"go.mod": "module example.com/kv\n", "cmd/kv/main.go": "package main", "raftlab.Dockerfile": edited})
	var said strings.Builder
	code := run([]string{"init", "--write-only", "--command", "./cmd/kv -port 81", "--command", "./cmd/kv -port 82 -join :81"}, &said, &said)

	file, _ := os.ReadFile("raftlab.Dockerfile")
	if code == verdict.ExitPass || string(file) != edited || !strings.Contains(said.String(), "would overwrite your") {
		t.Errorf("got the exit code %d and the file\n%s\n%s", code, file, &said)
	}
}
