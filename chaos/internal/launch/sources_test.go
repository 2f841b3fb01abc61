package launch

import (
	"os"
	"os/exec"
	"testing"

	"raftlab/chaos/internal/page/parcel"
	"raftlab/internal/testenv"
)

const uncommitted = `
git init -q; git -c user.name=t -c user.email=t@example.invalid commit -q --allow-empty -m first
mkdir src conf tool
touch src/a.c src/skipped.c conf/a.conf conf/key mounted.txt later.txt notes.txt api.env idle.conf tool/page.html tool/other.html
echo src/skipped.c > .dockerignore
printf '%s\n' 'FROM scratch AS a' 'COPY src /src' 'RUN --mount=source=mounted.txt,target=/m cat notes.txt' 'FROM a' 'COPY later.txt /' > Dockerfile
printf '%s\n' 'module tool' 'go 1.22' > go.mod
printf '%s\n' 'package main' 'import _ "embed"' '//go:embed page.html' 'var page string' > tool/main.go
printf '%s\n' '//go:build ignore' '' 'package main' > tool/scratch.go
echo 'services:
  api: {build: {context: ., target: a}, volumes: ["./conf:/conf:ro"], env_file: api.env, secrets: [key]}
  idle: {image: idle, profiles: [other], volumes: ["./idle.conf:/conf:ro"]}
secrets: {key: {file: conf/key}}
x-raftlab: {prepare: go build -o bin/tool ./tool}' > compose.yaml
`

func TestTheFolderToSendHasTheFilesThatTheProjectUses(t *testing.T) {
	testenv.Long(t)
	shell := func(dir, script string) string {
		command := exec.CommandContext(t.Context(), "sh", "-ec", script)
		command.Dir = dir
		command.Env = append(os.Environ(), "LC_ALL=C")
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	dir, sent := t.TempDir(), t.TempDir()
	shell(dir, uncommitted)

	f := NewFlags()
	if err := f.Set.Parse([]string{"--system", dir}); err != nil {
		t.Fatal(err)
	}
	p, err := f.Plan()
	if err != nil {
		t.Fatal(err)
	}
	sources, err := p.Sources(t.Context(), "runs")
	if err == nil {
		err = sources.Write(sent, parcel.Finding{Run: "../page/report/testdata"})
	}
	if err != nil {
		t.Fatal(err)
	}

	got := shell(sent, "cd _files; find . -type f | cut -c3- | sort | xargs")
	const want = ".dockerignore Dockerfile api.env compose.yaml conf/a.conf go.mod mounted.txt src/a.c tool/main.go tool/page.html\n"
	if got != want {
		t.Errorf("got %swant %s", got, want)
	}
}
