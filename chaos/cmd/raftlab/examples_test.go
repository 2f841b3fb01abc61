package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/programfile"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// trial says how the test executes the examples that match a pattern. An example without a trial runs as it is, and must succeed.
//
// No example finds Docker or Kubernetes. One that needs them, or that would take minutes, goes as far as its plan, or up to the
// first thing that it lacks.
type trial struct {
	pattern string // for the beginning of the example, after the word raftlab
	files   string // a shell command that writes the files of the user; $CLONE is the source
	flags   string // are added
	lacksGo bool
	code    int
	says    string
}

const (
	samples = "$CLONE/.ci/promises/testdata/fc7734f1"

	aStore         = "cp -R $CLONE/harness/examples/raft/. ."
	aGoCommand     = "mkdir -p cmd/kv && echo 'module kv' >go.mod && echo 'package main; func main() {}' >cmd/kv/main.go"
	anApplication  = "echo 'services: {api: {image: api}, db: {image: db}}' >compose.yml"
	threeDatabases = `printf 'services:\n  db1: {image: db}\n  db2: {image: db}\n  db3: {image: db}\n' >compose.yml`
	aClient        = "cp $CLONE/harness/examples/clients/client.py ."
	aClone         = "ln -s $CLONE/go.mod $CLONE/Makefile $CLONE/chaos $CLONE/harness $CLONE/internal $CLONE/node $CLONE/raft ."
	aFailedRun     = "tar -xf " + samples + "/chain-failed.tar.xz && mv old runs"
	twoShards      = "tar -xf " + samples + "/cluster-hunt.tar.xz && for n in 1 2; do cp -RP old shard-$n && " +
		`sed "s|^  \"scenarios\": {|& \"shard\": \"$n/2\",|" old/latest-hunt/hunt.json >shard-$n/latest-hunt/hunt.json; done`
	histories = `mkdir -p store/latest && printf '%s\n' '{:process 0 :type :invoke :f :write :value 1}' ` +
		`'{:process 0 :type :ok :f :write :value 1}' '{:process 0 :type :invoke :f :read :value nil}' ` +
		`'{:process 0 :type :ok :f :read :value 1}' | tee history.edn >store/latest/history.edn && ` +
		`printf '%s\n' worker,op,bucket,value,start,end,status 0,set,x,a,1,2,ok 1,get,x,a,3,4,ok >h.csv && ` +
		`echo '{"worker":0,"op":"set","key":"x","value":"a","start":1,"end":2,"status":"ok"}' >client-0.jsonl && ` +
		`echo '{"worker":1,"op":"get","key":"x","value":"a","start":3,"end":4,"status":"ok"}' >client-1.jsonl`

	noDocker = "no Docker daemon responded"
	noGo     = "go is missing"
	noClone  = "run this command in a clone"
)

// trials is in the order in which the patterns are tried.
var trials = []trial{
	{pattern: `make `, files: aClone, flags: "--dry-run", says: "raftlab run --suite all"},

	{pattern: `init --command`, files: aGoCommand, flags: "--write-only", says: "wrote"},
	{pattern: `init --`, files: threeDatabases, flags: "--write-only", says: "wrote"},
	{pattern: `init`, files: anApplication, flags: "--write-only", says: "wrote"},
	{pattern: `client-test`, files: aClient},

	{pattern: `campaign run`, flags: "--kubernetes image", code: verdict.ExitUnknown, says: "kubectl is missing"},
	{pattern: `campaign sim --kubernetes`, code: verdict.ExitUnknown, says: "kubectl is missing"},
	{pattern: `campaign sim`, flags: "--seeds 2"},
	{pattern: `sim --mutant|bugs `, code: verdict.ExitEnvironment, says: noClone},
	{pattern: `sim --for`, flags: "--for 1s"},
	{pattern: `reproduce \w`, files: aClone, lacksGo: true, code: verdict.ExitEnvironment, says: noGo},
	{pattern: `reproduce`, files: aClone, says: "hraft-"},

	{pattern: `run --project`, flags: "--system raftd --dry-run", says: "\nend "}, // only a running project shows that it is raftd
	{pattern: `(run|hunt) \. .*(application|compose project)`, files: anApplication, flags: "--dry-run", says: "\nend "},
	{pattern: `(run|hunt) `, files: aStore, flags: "--dry-run", says: "\nend "},
	{pattern: `fault `, code: verdict.ExitEnvironment, says: noDocker},
	{pattern: `doctor`, code: verdict.ExitEnvironment, says: "Nodes cannot run in containers"},

	{pattern: `(replay|shrink) `, files: aFailedRun, lacksGo: true, code: verdict.ExitEnvironment, says: noGo},
	{pattern: `check runs/`, files: aFailedRun, code: verdict.ExitFail, says: "linearizable"},
	{pattern: `report --open|export `, files: aFailedRun},
	{pattern: `report shard`, files: twoShards, code: verdict.ExitFail},
	{pattern: `(check|report) `, files: histories},
	{pattern: `completion`, files: "mkdir -p .local/share/bash-completion/completions"},
}

// examplesInHelp returns each example of each command once, with its comment.
func examplesInHelp(t *testing.T) (examples []string) {
	t.Helper()
	section := regexp.MustCompile(`\nExamples:\n((?:  .*\n)+)`)
	for _, words := range allCommands(command(io.Discard, io.Discard)) {
		for _, flag := range []string{"--help", "--help-all"} {
			found := section.FindStringSubmatch(outputOf(t, append(words, flag)...))
			if found == nil {
				t.Fatalf("raftlab %s %s has no examples", words, flag)
			}
			for line := range strings.Lines(found[1]) {
				examples = sets.Union(examples, []string{strings.Join(strings.Fields(line), " ")})
			}
		}
	}
	return examples
}

func TestEachExampleInTheHelpWorks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	node := runningNode(t)

	for _, example := range examplesInHelp(t) {
		t.Run(example, func(t *testing.T) {
			t.Parallel()
			line, _, _ := strings.Cut(example, " # ")
			line = strings.ReplaceAll(line, "localhost:8000", node)

			switch {
			case strings.HasPrefix(line, "raftlab clean"): // it would act on the runs of other tests
				expectAccepted(t, line)
			case strings.HasPrefix(line, "raftlab serve"):
				expectPage(t, line)
			case strings.HasPrefix(line, "docker "):
				expectInComposeCheck(t, line)
			default:
				trialOf(example).execute(t, line)
			}
		})
	}
}

func trialOf(example string) trial {
	i := slices.IndexFunc(trials, func(tr trial) bool {
		return regexp.MustCompile(`^(raftlab )?(` + tr.pattern + `)`).MatchString(example)
	})
	if i < 0 {
		return trial{}
	}
	return trials[i]
}

func (tr trial) execute(t *testing.T, line string) {
	t.Helper()
	shell := tr.shell(t, line)
	said, err := shell.CombinedOutput()
	if shell.ProcessState.ExitCode() != tr.code || !strings.Contains(string(said), tr.says) {
		t.Errorf("want the exit code %d and %q, got %v:\n%.2000s", tr.code, tr.says, err, said)
	}
}

// shell returns the command that types a line, in a new home directory with the user's files.
func (tr trial) shell(t *testing.T, line string) *exec.Cmd {
	t.Helper()
	clone, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}

	home, stubs := t.TempDir(), t.TempDir()
	scripts := map[string]string{"xdg-open": "", "open": "", "kubectl": "echo kubectl is missing >&2; exit 1"}
	if tr.lacksGo {
		scripts["go"] = "echo " + noGo + " >&2; exit 1"
	}
	for name, script := range scripts {
		if err := programfile.Write(filepath.Join(stubs, name), "#!/bin/sh\n"+script+"\n"); err != nil {
			t.Fatal(err)
		}
	}

	write := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(tr.files, "$CLONE", `"$CLONE"`))
	write.Dir = home
	write.Env = append(write.Environ(), "CLONE="+clone)
	if said, err := write.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", tr.files, err, said)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	line = strings.ReplaceAll(line, "~/", "./") // Go needs the real HOME for its caches
	line, passedOn, hasDashes := strings.Cut(line, " -- ")
	line += " " + tr.flags
	if hasDashes {
		line += " -- " + passedOn
	}

	shell := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	shell.Dir = home
	shell.Env = append(shell.Environ(), "PATH="+stubs+":"+os.Getenv("PATH"), "DOCKER_HOST=unix://no-engine", "MAKEFLAGS=")
	return shell
}

// runningNode starts raftd, and returns its address.
func runningNode(t *testing.T) string {
	t.Helper()
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	address := free.Addr().String()

	node := exec.CommandContext(t.Context(), "raftd-lab", "--listen", address, "--data", t.TempDir())
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Wait() })

	ready := exec.CommandContext(t.Context(), "curl", "-fsS", "--retry", "60", "--retry-delay", "1", "--retry-connrefused", address+"/readyz")
	if said, err := ready.CombinedOutput(); err != nil {
		t.Fatalf("raftd is not ready: %v: %s", err, said)
	}
	return address
}

// expectAccepted parses the flags and arguments of a line, without executing it.
func expectAccepted(t *testing.T, line string) {
	t.Helper()
	c, args, err := command(io.Discard, io.Discard).Find(strings.Fields(line)[1:])
	if err == nil {
		err = c.ParseFlags(args)
	}
	if err == nil {
		err = c.ValidateArgs(c.Flags().Args())
	}
	if err != nil {
		t.Error(err)
	}
}

// expectPage starts a server, fetches the page that it names, and interrupts it.
func expectPage(t *testing.T, line string) {
	t.Helper()
	server := trial{flags: "--addr 127.0.0.1:0"}.shell(t, line)
	server.Stderr = t.Output()
	output, err := server.StdoutPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer server.Wait()
	defer server.Process.Signal(os.Interrupt)

	url, _ := bufio.NewReader(output).ReadString(' ')
	reply, err := http.Get(strings.TrimSpace(url))
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		t.Errorf("%s answers %s", url, reply.Status)
	}
}

// expectInComposeCheck requires that .ci/compose executes a line, which needs the fixed ports of the compose file.
func expectInComposeCheck(t *testing.T, line string) {
	t.Helper()
	script, err := os.ReadFile("../../../.ci/compose")
	if !strings.Contains(string(script), " "+line+"\n") {
		t.Errorf(".ci/compose lacks this line (error: %v)", err)
	}
}
