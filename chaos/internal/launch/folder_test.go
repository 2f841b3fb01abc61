package launch

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/compose/folder"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

// writeFolder creates a folder that describes a system for the flag --system. The command `prepare` in the description creates
// the client program. A script stands in for docker compose, which needs a second to list the services.
func writeFolder(t *testing.T, description string) string {
	t.Helper()
	dir, programs := t.TempDir(), t.TempDir()
	text := "x-raftlab:\n  prepare: printf '#!/bin/sh\\n' > client && chmod +x client\n" + description + "\nversion: '2.4'\nservices: {db1: {image: none}, db2: {image: none}}\n"
	err := cmp.Or(os.WriteFile(filepath.Join(dir, folder.ComposeFile), []byte(text), 0o600),
		os.WriteFile(filepath.Join(programs, "docker"), []byte("#!/bin/sh\necho 'services: {db1: {}, db2: {}}'\n"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	return dir
}

const described = `
  client: client
  nodes: db1,db2
  functions: get,put,status
  keys: 3
  variants: {slow: {keys: 4, environment: {DELAY: 1s}}}`

// dryRun returns the output or the error of a dry run.
func dryRun(t *testing.T, line string) string {
	p, err := parsed(t, line).Plan()
	if err != nil {
		return err.Error()
	}
	return printed(p)
}

func TestADryRunDoesNotExecuteTheCommandOfAFolder(t *testing.T) {
	dir := writeFolder(t, described)
	said := printed(planned(t, "no-faults --system "+dir))
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("after a dry run, the folder contains %v, want only the compose file: %v", files, err)
	}
	if !strings.Contains(said, "# a run first executes \"printf ") {
		t.Errorf("the dry run does not name the command:\n%s", said)
	}
}

func TestARunUsesTheClientThatTheCommandOfAFolderHasBuilt(t *testing.T) {
	dir := writeFolder(t, described)
	p := planned(t, "no-faults --system "+dir)
	if err := p.prepareFolder(); err != nil {
		t.Fatal(err)
	}
	client, err := p.ClientProgram()
	if want := filepath.Join(dir, "client"); err != nil || !slices.Equal(client.Command, []string{want}) || strings.Contains(p.Invocation().Command(), "--client") {
		t.Errorf("the client is %q, want %s; error %v; the command %q must not name it", client.Command, want, err, p.Invocation().Command())
	}
}

func TestASecondTryFindsTheClientThatTheFirstOneHasBuilt(t *testing.T) {
	dir := writeFolder(t, described)
	first := planned(t, "no-faults --system "+dir)
	request := first.Request
	if err := first.prepareFolder(); err != nil {
		t.Fatal(err)
	}
	second, err := Resolve(request)
	if err == nil {
		err = second.prepareFolder()
	}
	if err != nil {
		t.Error(err)
	}
}

func TestARunIsRefusedIfTheCommandOfAFolderDoesNotBuildItsClient(t *testing.T) {
	p := planned(t, "no-faults --out "+t.TempDir()+" --system "+writeFolder(t, "  client: ./none.py"))
	if _, _, err := p.Build(t.Context(), io.Discard, nil); !errors.Is(err, control.ErrOption) || !strings.HasSuffix(err.Error(), "/none.py does not exist") {
		t.Errorf("Build returned %v, want an error about none.py", err)
	}
}

func TestAFolderDescribesASystem(t *testing.T) {
	dir := writeFolder(t, described)
	got := dryRun(t, "partition-leader --seed 1 --clients 5 --system "+dir+":slow")
	for _, want := range []string{"load clients=5 keys=4 rate=100 at-leader=3\n", "run partition-leader --seed 1 --system " + dir + ":slow --clients 5\n", "partition leader"} {
		if !strings.Contains(got, want) {
			t.Errorf("the output does not contain %q:\n%s", want, got)
		}
	}
}

func TestAFolderNamesTheIsolationLevelThatItsSystemPromises(t *testing.T) {
	dir := writeFolder(t, strings.Replace(described, "get,put", "txn", 1)+"\n  workload: transactions\n  level: serializable")
	for args, want := range map[string]string{
		"": "run partition-leader --seed 1 --system " + dir + "\n", "--level snapshot-isolation": " --level snapshot-isolation\n",
		"--level snapshot": `--level snapshot: the isolation level "snapshot" is not known`, "--workload registers --functions get": "the workload registers has no transactions",
	} {
		if got := dryRun(t, "partition-leader --seed 1 --system "+dir+" "+args); !strings.Contains(got, want) {
			t.Errorf("%q: the output does not contain %q:\n%s", args, want, got)
		}
	}
}

func TestTheCommandThatRepeatsARunTurnsOffAFlagOfTheFolder(t *testing.T) {
	got := planned(t, "partition-leader --no-failover=false --system "+writeFolder(t, described+"\n  no-failover: \"true\"")).Invocation().Command()
	if !strings.Contains(got, "--no-failover=false") {
		t.Errorf("the command does not turn the flag off: %s", got)
	}
}

func TestAFolderWithTheNameRaftdWinsOverTheOtherNameOfTheDefaultSystem(t *testing.T) {
	dir := writeFolder(t, described)
	t.Chdir(t.TempDir())
	if err := os.Symlink(dir, "raftd"); err != nil {
		t.Fatal(err)
	}
	if p := planned(t, "no-faults --system raftd"); !p.Adopted() {
		t.Errorf("the run ignores the folder: %s", p.Title())
	}
}

func TestAMistakeInAFolderIsNamed(t *testing.T) {
	for description, want := range map[string]string{
		"  nodes: db1":                                            "has no client in x-raftlab",
		"  client: client\n  ports: 5432":                         `unknown field "ports"; did you mean port?`,
		"  client: client\n  enviroment: {A: b}":                  `docker-compose.yml, line 4: x-raftlab has the unknown field "enviroment"; did you mean environment?`,
		"  client: client\n  until: list":                         "pass --until on the command line",
		"  client: client\n  paralel: 2":                          `unknown field "paralel"; as a field name`,
		"  client: client\n  varaints: {a: {keys: 4}}":            `unknown field "varaints"; did you mean variants?`,
		"  client: client\n  settings: {}":                        "use about, prepare, environment, http, grpc, commands, setup, load, always, eventually, host-access, optional-destinations, alternatives, variants, or the name of a flag of `raftlab run`, such as client or nodes",
		"  client: client\n  variants: {a: {enviroment: {A: b}}}": `unknown field "enviroment"; did you mean environment?`,
		"  client: client\n  port: http":                          `"http" is neither a port nor a per-node port`,
		"  client: client\n  workload: x":                         "--workload",
		"  client: client\n  prepare: x\n":                        "prepare",
		"  client: client\n  nodes: db3":                          `service "db3" is not in the compose project`,
	} {
		_, err := parsed(t, "default --system "+writeFolder(t, description)).Plan()
		if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a mistake of the user that contains %q", description, err, want)
		}
	}
	if _, err := parsed(t, "default --system "+writeFolder(t, described)+":fast").Plan(); !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "slow") {
		t.Errorf("for an unknown variant, want a mistake of the user that names the known variant `slow`; got %v", err)
	}
}

func TestTheVerdictInContainersNamesTheFieldsThatOnlyVirtualTimeApplies(t *testing.T) {
	p := planned(t, "no-faults --system "+writeFolder(t, described+"\n  node-env: SYNC=always"))
	result, _ := p.Run(t.Context(), chaos.Test{System: raftkv.New(raftkv.Options{}), Backend: unstartable{}, Out: t.TempDir()})
	if !strings.Contains(result.Text(), "did not get the field node-env") {
		t.Errorf("the reason is %q", result.Reason)
	}
}

// unstartable is a backend whose runs end at once.
type unstartable struct{ process.Backend }

func (unstartable) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	return nil, errors.New("no engine")
}

func TestAnotherSpellingOfTheSameFolderKeepsTheProfileOfARun(t *testing.T) {
	testenv.Long(t)
	dir := folderWith(t, map[string]string{
		"compose.yaml": "services: {api: {image: x}, db: {image: y}, worker: {image: z, profiles: [jobs]}}",
		"schedule.txt": "end 1s\n",
	})
	original := planned(t, "no-faults --system "+dir+" --profile jobs")
	original.ScheduleFile = filepath.Join(dir, "schedule.txt")

	other, err := original.With(map[string]string{"system": dir + "/."})
	if err != nil {
		t.Fatal(err)
	}

	if other.Profile != "jobs" || !original.SameFolder(other) {
		t.Errorf("the profile is %q, and the folder is the same: %v", other.Profile, original.SameFolder(other))
	}
}

func TestTheTestOfAFixTakesTheDeclaredExitsFromTheFolderUnlessTheRunHadTheFlag(t *testing.T) {
	dir := writeFolder(t, described+"\n  exits: new")
	file := filepath.Join(folderWith(t, map[string]string{"schedule.txt": "end 1s\n"}), "schedule.txt")

	for flag, want := range map[string]string{"": "new", " --exits old": "old"} {
		original := planned(t, "no-faults --system "+dir+flag)
		original.ScheduleFile = file
		original.Exits = "old"

		changed, err := original.With(map[string]string{"system": dir})
		if err != nil {
			t.Fatal(err)
		}
		if changed.Exits != want {
			t.Errorf("after a run with %q, got the exits %q, want %q", flag, changed.Exits, want)
		}
	}
}
