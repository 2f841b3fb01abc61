package parcel

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", "-ec", script)
	command.Dir = dir
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

const project = `
git init -q .
echo old > server.c
echo old > gone.c
echo old > diary.txt
echo 'Bearer committed-token-1' > auth.c
printf '%s\n' .env kubeconfig cache/ > .gitignore
git add . && git -c user.name=t -c user.email=t@example.invalid commit -qm store
echo new > server.c
rm gone.c
echo unrelated-diary > diary.txt
mkdir -p test/conf/cache run
echo unrelated-credential | tee test/kubeconfig test/conf/kubeconfig test/conf/.netrc test/conf/cache/a > test/conf/password
echo unrelated-notes > test/notes.txt
echo OTHER=unrelated-variable > test/.env
printf '%s\n' 'import wire' 'API_TOKEN = "made-up-4711"' 'AUTH = "Bearer committed-token-1"' > test/client.py
printf '%s\n' 'load(".env.local", "notes.txt")' pass > test/wire.py
echo 'AWS_SECRET_ACCESS_KEY=made-up-1234' > test/.env.local
printf '%s\n' 'export JOIN_TOKEN=made-up-5678 # of the test' 'TLS_KEY=/conf/node.pem' 'KEY=$(hostname)' > test/start.sh
echo 'requirepass made-up-4711' > 'test/conf/$(touch hit).conf'
echo '-----BEGIN PRIVATE KEY----- made-up' > test/conf/node.pem
echo unrelated-outside > ../outside
ln -s ../../../outside test/conf/link
echo "services: {n1: {build: ., command: '\${MODE}', environment: [A,DB_PASSWORD], volumes: ['$PWD/test/conf:/conf']}} # see notes.txt" > test/compose.yml
echo 'include: [more.yml]' >> test/compose.yml
echo 'services: {n2: {command: "$LICENCE"}, deploy: {command: "$CLOUD"}}' > test/more.yml
echo "started in $PWD/test with made-up-4711 and unrelated-licence" > run/client.log
printf '%s\n' "$PWD:$PWD" 'main.apply\n\t'"$PWD/main.go:7" >> run/client.log
printf '\033[2m%s\n' "$PWD/main.rs" >> run/client.log
`

// sent returns the project of a user, and a fresh clone with the folder of a finding. The commands change the project.
func sent(t *testing.T, commands ...string) (store, clone string) {
	run, err := os.ReadFile("../report/testdata/run.json")
	if err != nil {
		t.Fatal(err)
	}
	store = resolved(t.TempDir())
	shell(t, store, project)
	clone = filepath.Join(t.TempDir(), "a clone")
	git(store, "clone", "-q", ".", clone)
	shell(t, store, strings.Join(commands, "\n"))
	t.Chdir(store)
	if err := os.WriteFile("run/run.json", run, 0o600); err != nil {
		t.Fatal(err)
	}

	variables := map[string]string{"MODE": "it's $(touch hit)", "OTHER": "unrelated-variable", "CLOUD": "unrelated-cloud", "DB_PASSWORD": "sesame"}
	variables["NODE_PEM"] = "-----BEGIN PRIVATE KEY-----\nmade-up\n-----END PRIVATE KEY-----"
	for name, value := range variables {
		t.Setenv(name, value)
	}
	variables["LICENCE"] = "unrelated-licence"

	sources, err := Collect(Project{
		Dir: "test", Out: "run", Compose: []string{"test/compose.yml"}, Client: []string{"test/client.py"},
		Used:    []Use{{Path: "test"}, {Path: "server.c"}, {Path: "test/conf"}, {Path: "test/start.sh"}, {Path: "test/kubeconfig"}},
		Private: []string{"test/conf/password"}, Idle: []string{"deploy"}, Variables: variables,
	})
	if err != nil {
		t.Fatal(err)
	}

	err = sources.Write(filepath.Join(clone, "finding"), Finding{
		Run: "run", Title: "<img src=x> is lost", Reason: "in " + store, Story: []string{"n1 says\n# [a](b)"},
		Flags: map[string]string{"system": store + "/test:five", "node-env": "DB_PASS=made-up-0815 A=$(touch hit)"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return store, clone
}

func TestAFolderHasNoSecretNoLocalPathAndNoUnrelatedFile(t *testing.T) {
	store, clone := sent(t)
	err := filepath.WalkDir(filepath.Join(clone, "finding"), func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path)
		for _, private := range []string{store, "made-up", "sesame", "unrelated-"} {
			if strings.Contains(string(text), private) {
				t.Errorf("%s contains %q", path, private)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheWordsOfTheSystemStayTextInTheIssue(t *testing.T) {
	_, clone := sent(t)
	issue := shell(t, clone, "cat finding/issue.md")
	if !strings.HasPrefix(issue, "# &lt;img") || strings.Contains(issue, "\n#") || !strings.Contains(issue, "\n    n1 says") {
		t.Errorf("got\n%s", issue)
	}
}

func TestTheScriptMakesACloneLikeTheTestedProject(t *testing.T) {
	testenv.Long(t)
	_, clone := sent(t)
	got := shell(t, clone, `grep ^export finding/repeat.sh; RAFTLAB=echo sh finding/repeat.sh
		test ! -e gone.c; test ! -e hit; cat server.c test/*.* test/conf/*`)
	for _, want := range []string{
		"export DB_PASSWORD=xxxxxx\n", "TLS_KEY=/conf/node.pem\nKEY=$(hostname)\n",
		"A=$(touch hit) --system=./test:five\nnew\n", "'./conf:/conf'", `API_TOKEN = "xxxxxxxxxxxx"`, "pass\nrequirepass xxxxxxxxxxxx",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

func TestTheScriptSaysWhenItChangesTheFolder(t *testing.T) {
	_, clone := sent(t)
	stayed := shell(t, clone, "RAFTLAB=true sh finding/repeat.sh")
	moved := shell(t, clone, "cd finding; RAFTLAB=true sh repeat.sh")
	if strings.Contains(stayed, "changed to") || !strings.Contains(moved, "changed to directory "+resolved(clone)+";") {
		t.Errorf("got %q in the root, and %q in another folder", stayed, moved)
	}
}

func TestTheScriptKeepsTheChangesOfItsReader(t *testing.T) {
	_, clone := sent(t)
	got := shell(t, clone, `echo fix | tee server.c > gone.c; RAFTLAB=true sh finding/repeat.sh; cat server.c gone.c`)
	if !strings.Contains(got, "keeping your ./server.c") || !strings.HasSuffix(got, "fix\nfix\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestTheIssueAndTheScriptNameWhatTheReceiverMustSupply(t *testing.T) {
	_, clone := sent(t)
	for _, command := range []string{"cat finding/issue.md", "RAFTLAB=true sh finding/repeat.sh"} {
		got := shell(t, clone, command)
		for _, want := range []string{"test/kubeconfig (Git ignores it)", "test/conf/cache (", "test/conf/password (", "LICENCE"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: want %q in\n%s", command, want, got)
			}
		}
	}
}

func TestASecretOfTheCommitIsNotMasked(t *testing.T) {
	_, clone := sent(t)
	shell(t, clone, "grep committed-token-1 finding/_files/test/client.py")
}

func TestAChangeOfATrackedFileThatGitWouldIgnoreIsNotCopied(t *testing.T) {
	_, clone := sent(t, "echo server.c >> .git/info/exclude")
	shell(t, clone, "test ! -e finding/_files/server.c; grep 'server.c (Git ignores it)' finding/issue.md")
}

func TestWithoutGitOnlyTheComposeFilesAndTheClientAreCopied(t *testing.T) {
	_, clone := sent(t, "rm -rf .git")
	got := shell(t, clone, "ls -A finding/_files")
	if got != "client.py\ncompose.yml\nmore.yml\n" {
		t.Errorf("got\n%s", got)
	}
}

func TestALinkInAUsedFolderSendsNoUntrackedFileOfAnother(t *testing.T) {
	_, clone := sent(t, "ln -s ../notes.txt test/conf/notes")
	shell(t, clone, "test ! -e finding/_files/test/notes.txt")
}

func TestNoFileIsCopiedFromARepositoryThatGitRefuses(t *testing.T) {
	_, clone := sent(t, "echo more.yml >> .gitignore", "git config core.repositoryformatversion 99")
	shell(t, clone, "test ! -e finding/_files; grep 'Git cannot read' finding/issue.md")
}

func TestNoFileIsCopiedIfGitCannotListTheIgnoredOnes(t *testing.T) {
	_, clone := sent(t, "echo broken > .git/index")
	shell(t, clone, "test ! -e finding/_files/test/kubeconfig; grep 'Git cannot read' finding/issue.md")
}

func TestAPrivateKeyInAVariableOfTheShellIsOnlyNamed(t *testing.T) {
	_, clone := sent(t, `echo 'services: {n2: {environment: [NODE_PEM]}}' > test/more.yml`)
	script := shell(t, clone, "cat finding/repeat.sh")
	if strings.Contains(script, "PRIVATE KEY") || !strings.Contains(script, "supply_variable NODE_PEM") {
		t.Errorf("got\n%s", script)
	}
}

func TestAVariableOfAnAnchorIsSentOnlyIfItsServiceHasRun(t *testing.T) {
	for service, want := range map[string]bool{"n2": true, "deploy": false} {
		t.Run(service, func(t *testing.T) {
			_, clone := sent(t, `printf '%s\n' 'x-job: &job {command: "$CLOUD"}' 'services: {`+service+`: {<<: *job}}' > test/more.yml`)
			script := shell(t, clone, "cat finding/repeat.sh")
			if strings.Contains(script, "export CLOUD=") != want {
				t.Errorf("got\n%s", script)
			}
		})
	}
}
