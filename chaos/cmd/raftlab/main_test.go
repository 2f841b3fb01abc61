package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/mutants"
	"raftlab/chaos/schedule"
	"raftlab/internal/disk"
	"raftlab/internal/testenv"
)

// lab is the path of the program raftlab, which is this test under another name, so that nothing is compiled and linked twice.
// The program raftd-lab is in the same directory.
var lab string

func TestMain(m *testing.M) {
	simcmd.IsCurrent = true

	// A hunt inside a test starts this program for each run, which must not execute all tests again.
	if filepath.Base(os.Args[0]) == "raftlab" || len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "execute-") {
		main()
	}
	disk.RunCommand()
	os.Setenv(overload.Variable, overload.Ignore) // the load of the machine must not decide a test that wants a FAIL
	code, err := build(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func build(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "raftlab-test-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return 1, err
	}
	lab = filepath.Join(dir, "raftlab")
	os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")) // tests execute the commands that it prints
	self, err := os.Executable()
	if err != nil {
		return 1, err
	}
	if os.Link(self, lab) != nil { // another file system
		if said, err := exec.Command("cp", self, lab).CombinedOutput(); err != nil {
			return 1, fmt.Errorf("cp: %w: %s", err, said)
		}
	}
	cmd := testenv.Build(filepath.Join(dir, "raftd-lab"), launch.RaftdPackage, "-tags", "lab")
	cmd.Dir = root
	if said, err := cmd.CombinedOutput(); err != nil {
		return 1, fmt.Errorf("go build %s: %w: %s", launch.RaftdPackage, err, said)
	}
	return m.Run(), nil
}

type invoked struct {
	code           int
	stdout, stderr string
	took           time.Duration
	dir            string // in which the command ran
}

func invoke(t *testing.T, env []string, args ...string) invoked {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), lab, args...)
	cmd.Args[0] = "raftlab" // as a shell starts it from PATH
	cmd.Dir = t.TempDir()
	if len(args) > 0 && args[0] == "clean" { // other tests need the cache
		env = append([]string{"XDG_CACHE_HOME=" + t.TempDir()}, env...)
	}
	cmd.Env = append(os.Environ(), env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	began := time.Now()
	err := cmd.Run()
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) {
		t.Fatal(err)
	}
	return invoked{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String(), time.Since(began), cmd.Dir}
}

// call is invoke without a process, for a command that needs neither another environment nor the programs beside raftlab.
func call(t *testing.T, args ...string) invoked {
	t.Chdir(t.TempDir())
	return callInClone(args...)
}

// callInClone stays in the working directory, because a planted bug needs the source.
func callInClone(args ...string) invoked {
	var stdout, stderr bytes.Buffer
	code := run(append([]string{}, args...), &stdout, &stderr) // for nil, cobra would read os.Args
	return invoked{code: code, stdout: stdout.String(), stderr: stderr.String()}
}

func TestEachErrorIsOneLineWithTheRightExitCode(t *testing.T) {
	testenv.Long(t)
	bad := filepath.Join(t.TempDir(), "bad.txt")
	if err := os.WriteFile(bad, []byte("seed 1\nat 1s crsh leader for 2s\nend 5s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n9 := filepath.Join(t.TempDir(), "n9.txt")
	if err := os.WriteFile(n9, []byte("seed 1\nat 1s crash n9 for 2s\nend 5s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	noDocker := []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}
	for _, c := range []struct {
		args string
		env  []string
		code int
		want string
	}{
		{"", nil, verdict.ExitUsage, "specify a command: bugs, campaign, check, clean, client-test, completion, doctor, export, fault, hunt, init, list, replay, report, reproduce, run, serve, shrink, sim, version"},
		{"rnu", nil, verdict.ExitUsage, `unknown command "rnu"; did you mean run?`},
		{"shrnk runs/latest", nil, verdict.ExitUsage, "did you mean shrink?"},
		{"frobnicate", nil, verdict.ExitUsage, `unknown command "frobnicate"; use bugs, campaign, check, `},
		{"--frobnicate", nil, verdict.ExitUsage, "unknown flag: --frobnicate"},
		{"run --frobnicate", nil, verdict.ExitUsage, "unknown flag: --frobnicate"},
		{"run defualt", nil, verdict.ExitUsage, `scenario "defualt" is not known; did you mean default?`},
		{"run default kill-leadr", nil, verdict.ExitUsage, `"kill-leadr" is not known; did you mean kill-leader?`},
		{"run default .", nil, verdict.ExitUsage, "put one project directory before the scenarios"},
		{"run ./shop default", nil, verdict.ExitUsage, `no such directory "./shop"`},
		{"run . default --system etcd", nil, verdict.ExitUsage, "both select the system to test"},
		{"run earthquake", nil, verdict.ExitUsage, "`raftlab list scenarios` prints them all"},
		{"run --for 1s", nil, verdict.ExitUsage, "--for 1s must be from 5s"},
		{"run kill-all --for 20s --dry-run", nil, verdict.ExitUsage, "has its own length"},
		{"run default kill-leader --schedule x", nil, verdict.ExitUsage, "specify only one of scenarios"},
		{"run --system raftd,etdc", nil, verdict.ExitUsage, `unknown --system "etdc"; did you mean etcd?`},
		{"run --system raftd,etcd --binary /usr/bin/true", nil, verdict.ExitUsage, "--system raftd,etcd lists several systems"},
		{"run --seed x", nil, verdict.ExitUsage, `--seed "x" is not a whole number`},
		{"run --seed -1", nil, verdict.ExitUsage, `--seed "-1" is not a whole number`},
		{"run --seed 99999999999999999999", nil, verdict.ExitUsage, "is not a whole number from 0 to 2^63-1"},
		{"run --nodes 0", nil, verdict.ExitUsage, "--nodes 0 must be from 1 to 9"},
		{"run --nodes many", nil, verdict.ExitUsage, `--nodes "many" is not a whole number; service names need --compose or --project`},
		{"run --clients 0", nil, verdict.ExitUsage, "--clients 0 must be from 1"},
		{"run --keys 0", nil, verdict.ExitUsage, "--keys 0 must be from 1"},
		{"run --rate 0", nil, verdict.ExitUsage, "--rate 0 must be from 0.01 to 100000"},
		{"run --rate NaN", nil, verdict.ExitUsage, "--rate NaN must be from 0.01"},
		{"run --backend podman", nil, verdict.ExitUsage, "must be one of auto, docker, process"},
		{"run --mutant locl-read", nil, verdict.ExitUsage, `raftlab: planted bug "locl-read" does not exist; did you mean local-read?`},
		{"run --mutant local-read --binary /usr/bin/true --backend process", nil, verdict.ExitUsage, "--mutant can't be used with --binary"},
		{"run --faults crsh", nil, verdict.ExitUsage, `--faults: unknown fault "crsh"; use kill, `},
		{"run --faults crash,pauze", nil, verdict.ExitUsage, `unknown fault "pauze"; did you mean pause?`},
		{"run --faults crash --for 1s", nil, verdict.ExitUsage, "--for 1s must be from 5s"},
		{"run default --faults crash", nil, verdict.ExitUsage, "specify only one of scenarios"},
		{"run --faults reorder --backend process", nil, verdict.ExitEnvironment, "TCP streams cannot be reordered"},
		{"run --schedule /nonexistent", nil, verdict.ExitUsage, "no such file"},
		{"run --schedule " + bad, nil, verdict.ExitUsage, `bad.txt: line 2: unknown fault "crsh"; use kill, `},
		{"run --schedule " + n9 + " --nodes 5", nil, verdict.ExitUsage, "event 1 (at 1s kill n9 for 2s): target n9: there is no node n9 among n1 n2 n3 n4 n5"},
		{"run --rate fast", nil, verdict.ExitUsage, `--rate "fast" is not a number`},
		{"run --dry-run=perhaps", nil, verdict.ExitUsage, `--dry-run "perhaps" is not true or false`},
		{"run --seed=", nil, verdict.ExitUsage, "--seed is empty"},
		{"run --schedule=", nil, verdict.ExitUsage, "--schedule is empty"},
		{"run --mutant=", nil, verdict.ExitUsage, "--mutant is empty"},
		{"bugs locl-read", nil, verdict.ExitUsage, `raftlab: planted bug "locl-read" does not exist; did you mean local-read?`},
		{"bugs --layers xray", nil, verdict.ExitUsage, "unknown layer xray in --layers; use scripts"},
		{"sim --seed 1 --plan x", nil, verdict.ExitUsage, "specify only one of --seeds, --for and --plan"},
		{"sim --seeds 1 --for 1s", nil, verdict.ExitUsage, "specify only one of --seeds, --for and --plan"},
		{"sim --seed 1 --seeds 1 --for 1s", nil, verdict.ExitUsage, "specify only one of --seeds, --for and --plan"},
		{"sim --seed 1 --for 0s", nil, verdict.ExitUsage, "--for 0s must be above 0s"},
		{"bugs --tries 0", nil, verdict.ExitUsage, "--tries 0 must be from 1"},
		{"clean --out=", nil, verdict.ExitUsage, "--out is empty"},
		{"run --selector app=db", nil, verdict.ExitUsage, "--selector needs a client for your system: --client PROGRAM"},
		{"run --selector app=db --client ./nothing.py", nil, verdict.ExitUsage, "--client: ./nothing.py does not exist"},
		{"run --selector app=db --client /usr/bin/true --nodes 3", nil, verdict.ExitUsage, "--nodes can't be used with Kubernetes"},
		{"run --selector app=db --backend docker", nil, verdict.ExitUsage, "needs --backend kubernetes"},
		{"run --namespace shop --client /usr/bin/true", nil, verdict.ExitUsage, "--client needs --selector, which selects the nodes' pods, such as --selector app=mydb"},
		{"run --namespace shop --port 70000", nil, verdict.ExitUsage, "--port 70000 must be from 0 to 65535"},
		{"run --backend kubernetes --mutant local-read", nil, verdict.ExitUsage, "--mutant can't be used with Kubernetes, because the StatefulSet determines what the nodes run"},
		{"run --delete-volumes --backend process", nil, verdict.ExitUsage, "needs --backend kubernetes"},
		{"run --token-file /etc/hostname --system etcd", nil, verdict.ExitUsage, "--token-file is only for raftd"},
		{"run --in-cluster raftlab/lab:dev --backend process", nil, verdict.ExitUsage, "needs --backend kubernetes"},
		{"run --backend kubernetes", []string{"KUBECONFIG=/nonexistent"}, verdict.ExitEnvironment, "raftlab: kubernetes: "},
		{"campaign sim --parallel 0 --kubernetes raftlab/campaign:dev", nil, verdict.ExitUsage, "--parallel 0 must be from 1"},
		{"campaign run default --parallel 2 -- --backend kubernetes", nil, verdict.ExitUsage, "all runs share the same nodes; use --parallel 1"},
		{"campaign run default --kubernetes raftlab/campaign:dev -- --backend kubernetes", nil, verdict.ExitUsage, "use --in-cluster after -- instead"},
		{"campaign run default --count 0", nil, verdict.ExitUsage, "--count 0 must be from 1"},
		{"clean --namespace shop", nil, verdict.ExitUsage, "--namespace and --power-on need --backend kubernetes"},
		{"bugs --build raftd", nil, verdict.ExitUsage, "--build compiles one bug, not 0; name it"},
		{"run --backend docker --binary /usr/bin/true", nil, verdict.ExitUsage, "--binary needs --backend process"},
		{"run --backend process --image x", nil, verdict.ExitUsage, "--image needs --backend docker"},
		{"run --image x --binary /usr/bin/true", nil, verdict.ExitUsage, "--binary needs --backend process; with --backend docker, use --image"},
		{"run --image x", noDocker, verdict.ExitEnvironment, "no Docker daemon responded"}, // --image needs Docker, so raftlab must not fall back to local processes
		{"run default --schedule " + bad, nil, verdict.ExitUsage, "specify only one of scenarios"},
		{"run --backend process --binary /nonexistent", nil, verdict.ExitUsage, "does not exist; pass the path"},
		{"run --backend process --binary /etc/passwd", nil, verdict.ExitUsage, "is not an executable"},
		{"run --backend process --out /proc/runs", nil, verdict.ExitEnvironment, "run directory"},
		{"run --backend process --binary /usr/bin/false", nil, verdict.ExitEnvironment, "n1 ended with code 1"},
		{"run --mutant local-read --backend process", nil, verdict.ExitEnvironment, "the current directory is outside the raftlab source tree"},
		{"run --leader-within soon", nil, verdict.ExitUsage, `--leader-within "soon" is not a duration such as 10s`},
		{"run --served-within -1s", nil, verdict.ExitUsage, "--served-within -1s must be from 1ms to 1h0m0s"},
		{"run --converge-within 0s", nil, verdict.ExitUsage, "--converge-within 0s must be from 1ms"},
		{"run --election -1s", nil, verdict.ExitUsage, "--election -1s must be from 1ms"},
		{"run --operation-timeout -1s", nil, verdict.ExitUsage, "--operation-timeout -1s must be from 1ms"},
		{"run --election 10h", nil, verdict.ExitUsage, "--election 10h0m0s must be from 1ms to 1h0m0s"},
		{"run --recovery 10h", nil, verdict.ExitUsage, "--recovery 10h0m0s must be from 1ms to 1h0m0s"},
		{"run --backend kubernetes --power-off true", nil, verdict.ExitUsage, "--power-off needs --power-on"},
		{"run --system ./nowhere", nil, verdict.ExitUsage, "nowhere/docker-compose.yml: no such file"},
		{"run --until-fail", nil, verdict.ExitUsage, "--until-fail needs --count"},
		{"replay nowhere", nil, verdict.ExitUsage, "nowhere is not the directory of a finished run"},
		{"check", nil, verdict.ExitUsage, "check needs one history"},
		{"check nowhere", nil, verdict.ExitUsage, "nowhere does not exist; specify a run directory or a history.jsonl"},
		{"check " + bad, nil, verdict.ExitUsage, "it has no operation; expected a history of Jepsen"},
		{"export", nil, verdict.ExitUsage, "export needs a format: --edn"},
		{"export --edn nowhere", nil, verdict.ExitUsage, "nowhere does not exist"},
		{"sim --last -1 --seed 1", nil, verdict.ExitUsage, "--last -1 must be from 0"},
		{"sim --seed -1", nil, verdict.ExitUsage, `--seed: sim: "-1" is not a seed; use a whole number from 0 to 2^64-1, or a word, such as a git hash`},
		{"sim --seed -1 --seeds 3", nil, verdict.ExitUsage, `"-1" is not a seed`},
		{"sim --plan " + bad, nil, verdict.ExitUsage, "sim: plan, line 2: unknown name"},
		{"sim --seeds 0", nil, verdict.ExitUsage, "--seeds 0 must be from 1"},
		{"sim --shrink --seeds 3", nil, verdict.ExitUsage, "--trace and --shrink need a single run"},
		{"bugs --seeds many", nil, verdict.ExitUsage, `--seeds "many" is not a whole number`},
		{"completion bash zsh", nil, verdict.ExitUsage, `bash takes no arguments, but got "zsh"`},
		{"completion tcsh", nil, verdict.ExitUsage, `shell "tcsh" is not supported; use bash, zsh, fish or powershell`},
		{"run --workload nonsense", nil, verdict.ExitUsage, `--workload: workload "nonsense" is not known; use one of registers, `},
		{"run --system etdc", nil, verdict.ExitUsage, `unknown --system "etdc"; did you mean etcd?`},
		{"run --system mystore", nil, verdict.ExitUsage, `use raftd, etcd, etcd-serializable, pyraft, or a directory with a compose file, such as --system .`},
		{"run --system etcd --mutant local-read", nil, verdict.ExitUsage, "--mutant local-read changes raftd, but --system selects etcd"},
		{"run --system pyraft --backend process", nil, verdict.ExitUsage, "--system pyraft needs --image or --binary"},
		{"run --system etcd --backend process", nil, verdict.ExitEnvironment, "cannot compile etcd: "},
		{"run --backend docker", noDocker, verdict.ExitEnvironment, "no Docker daemon responded"},
		{"report", nil, verdict.ExitUsage, "no run in runs/latest: it does not exist"},
		{"run --workload sessions --system etcd", nil, verdict.ExitUsage, `--workload sessions, --system etcd: not supported: workload "sessions" repeats writes, but etcd does not support idempotency keys`},
		{"run --workload lists --system raftd,pyraft", nil, verdict.ExitUsage, `workload "lists" needs clients that execute`},
		{"run --compose c.yml --nodes a,b,c", nil, verdict.ExitUsage, "a compose project needs a client for your system: --client PROGRAM"},
		{"run --compose c.yml --nodes 3 --client true", nil, verdict.ExitUsage, "--nodes 3 must be a list of services, such as db1,db2,db3"},
		{"run --compose c.yml --client true --dry-run", nil, verdict.ExitUsage, "c.yml: no such file"},
		{"run --compose c.yml --client true --port db*=x", nil, verdict.ExitUsage, `"db*=x" is neither a port nor a per-node port`},
		{"run --profile tools", nil, verdict.ExitUsage, "--profile needs --compose"},
		{"run --compose c.yml --project p --client true", nil, verdict.ExitUsage, "pass either --compose to start a project, or --project to test a running one"},
		{"run --compose c.yml --client true --mutant local-read", nil, verdict.ExitUsage, "--mutant can't be used with a compose project"},
		{"run --port 80", nil, verdict.ExitUsage, "--port needs --compose, --project or --backend kubernetes"},
		{"run --compose a.yml --backend virtual", nil, verdict.ExitUsage, "--compose: stat a.yml: no such file"},
		{"run --project a --backend virtual", nil, verdict.ExitUsage, "either --system or --compose, and no --project"},
		{"run --client ./none.py", nil, verdict.ExitUsage, "--client: ./none.py does not exist"},
		{"run --client true --functions get,push", nil, verdict.ExitUsage, `--functions: workload "registers" has no operation "push"`},
		{"run --functions get", nil, verdict.ExitUsage, "--functions needs --client"},
		{"client-test", nil, verdict.ExitUsage, "client-test needs one program, such as ./client.py"},
		{"client-test ./none.py", nil, verdict.ExitUsage, "./none.py does not exist"},
		{"client-test true --endpoint here", nil, verdict.ExitUsage, `--endpoint "here" must be host:port`},
		{"client-test true --endpoint 127.0.0.1:1", nil, verdict.ExitEnvironment, "no server is listening at 127.0.0.1:1: "},
		{"client-test true", nil, verdict.ExitEnvironment, "did not work: the outcome was unknown: the client program ended with exit status 0"},
		{"serve --addr here", nil, verdict.ExitUsage, `--addr "here" must be host:port`},
		{"serve --addr 127.0.0.1:99999", nil, verdict.ExitUsage, `port "99999" must be from 0 to 65535`},
		{"serve --addr 192.0.2.1:0", nil, verdict.ExitEnvironment, "--addr 192.0.2.1:0: listen tcp 192.0.2.1:0: bind: cannot assign requested address; use a local address and a free port, or 127.0.0.1:0 for any free port"},
		{"serve --cluster 2", nil, verdict.ExitUsage, "--cluster 2 must be from 3 to 9"},
		{"serve --binary /usr/bin/true", nil, verdict.ExitUsage, "--binary needs --cluster"},
		{"serve --addr 127.0.0.1:0 --cluster 3 --binary /no/such", nil, verdict.ExitEnvironment, "no raftd binary at /no/such: run `make build` or pass --binary"},
		{"report a b", nil, verdict.ExitUsage, "one run directory, such as runs/latest, not 2"},
		{"fault explode n1", nil, verdict.ExitUsage, `fault "explode" is not known; use partition, kill, pause, add, remove, heal or status`},
		{"fault kill", nil, verdict.ExitUsage, "fault kill needs a target"},
		{"fault kill leadr", nil, verdict.ExitUsage, `unknown target "leadr"; did you mean leader?`},
		{"fault partition n1 n2 n3", nil, verdict.ExitUsage, "takes at most 2, not 3"},
		{"fault heal", noDocker, verdict.ExitEnvironment, "no Docker daemon responded"},
		{"list mute:z", nil, verdict.ExitUsage, `"z" is not allowed here`},
		{"list mutte:b", nil, verdict.ExitUsage, "did you mean mute?"},
		{"list proven", nil, verdict.ExitUsage, "reference/glossary.md"},
		{"list partition-leadr", nil, verdict.ExitUsage, `there is no "partition-leadr"; did you mean partition-leader?`},
		{"doctor --jsno", nil, verdict.ExitUsage, "unknown flag: --jsno; raftlab doctor --help-all lists the flags"},
		{"clean everything", nil, verdict.ExitUsage, `clean takes no arguments, but got "everything"`},
		{"replay", nil, verdict.ExitUsage, "replay takes one run directory, such as runs/latest, not 0"},
		{"shrink", nil, verdict.ExitUsage, "shrink takes one run directory, such as runs/latest, not 0"},
		{"fault", nil, verdict.ExitUsage, "fault needs one of partition, kill, pause, add, remove, heal, status"},
	} {
		t.Run(c.args, func(t *testing.T) {
			if c.code == verdict.ExitEnvironment && strings.Contains(c.args, "--backend process") {
				testenv.Linux(t)
			}

			var got invoked
			if c.code == verdict.ExitUsage && c.env == nil {
				got = call(t, strings.Fields(c.args)...)
			} else {
				t.Parallel()
				got = invoke(t, c.env, strings.Fields(c.args)...)
			}
			if got.code != c.code || !strings.Contains(got.stderr, c.want) {
				t.Errorf("exit %d, stderr %q; want exit %d with %q", got.code, got.stderr, c.code, c.want)
			}
			if strings.Count(got.stderr, "chaos: ") > 1 || strings.Contains(got.stderr, "strconv") {
				t.Errorf("stderr contains an internal name: %q", got.stderr)
			}
			if strings.Count(got.stderr, "\n") != 1 || strings.Contains(got.stderr+got.stdout, "goroutine ") {
				t.Errorf("stderr is not one line: %q", got.stderr)
			}
		})
	}
}

func TestWithoutDockerARunInContainersEndsAtOnce(t *testing.T) {
	got := invoke(t, []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}, "run", "--backend", "docker")
	if got.code != verdict.ExitEnvironment || got.took >= time.Minute { // a run waits a minute for its nodes
		t.Errorf("without Docker: exit code %d after %v, want %d without a wait: %s", got.code, got.took, verdict.ExitEnvironment, got.stderr)
	}
}

func TestADryRunPrintsAScheduleThatParses(t *testing.T) {
	first := call(t, "run", "--seed", "7", "--dry-run")
	if first.code != 0 {
		t.Fatal(first)
	}
	s, err := schedule.ParseSchedule(strings.NewReader(first.stdout))
	if err != nil || s.Seed != 7 || len(s.Events) != 3 {
		t.Errorf("the parser read the printed schedule as %v (error %v); want seed 7 and 3 faults", s, err)
	}
	if again := call(t, "run", "default", "--seed", "7", "--dry-run"); again.stdout != first.stdout {
		t.Errorf("two dry runs with the same seed must print the same schedule, but printed\n%s\nand\n%s", first.stdout, again.stdout)
	}
}

func TestRandomSchedulesFitThreeNodesOfEtcd(t *testing.T) {
	testenv.Long(t)
	for _, words := range [][]string{{"everything"}, {"--faults", "crash,ring"}} {
		for seed := range 6 {
			said := call(t, append([]string{"run", "--system", "etcd", "--backend", "process", "--nodes", "3", "--dry-run", "--seed", fmt.Sprint(seed)}, words...)...)
			if said.code != verdict.ExitPass || strings.Contains(said.stdout, "s ring all") || strings.Contains(said.stdout, "during=snapshot for") {
				t.Errorf("%s, seed %d: want exit code 0 and only possible faults, got %d:\n%s%s", words, seed, said.code, said.stdout, said.stderr)
			}
		}
	}
}

func TestASavedScheduleKeepsTheLoadOfItsScenario(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mine.txt")
	if err := os.WriteFile(file, []byte(call(t, "run", "partition-leader", "--dry-run").stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{
		"--clients=32":  "load clients=32 keys=16 rate=600 at-leader=20\n",
		"--clients=16":  "load clients=16 keys=16 rate=600 at-leader=10\n",
		"--at-leader=0": "load clients=32 keys=16 rate=600\n",
	} {
		if got := call(t, "run", "--schedule", file, "--dry-run", flag); got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("the saved schedule with %s: exit code %d, want 0 and the line %q:\n%s%s", flag, got.code, want, got.stdout, got.stderr)
		}
	}
}

func TestAHandwrittenScheduleNeedsNoSeed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mine.txt")
	if err := os.WriteFile(file, []byte("at 1s crash n1 for 2s\nend 5s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := call(t, "run", "--schedule", file, "--dry-run")
	command, saved, _ := strings.Cut(got.stdout, "\n")
	s, err := schedule.ParseSchedule(strings.NewReader(saved))
	if err != nil || !strings.HasPrefix(saved, "seed ") || !strings.Contains(command, fmt.Sprintf("--seed %d", s.Seed)) {
		t.Errorf("exit code %d, want 0, and a new seed in the schedule and in the command that repeats the run:\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestADryRunSaysHowMuchLongerFaultsLastWithSlowElections(t *testing.T) {
	const want = "\n# partitions, pauses and other faults on the leader last 18s longer, because an election takes 20s\nseed "
	for flags, longer := range map[string]bool{"--election 20s": true, "--clients 9": false} {
		said := call(t, append([]string{"run", "partition-leader", "--backend", "process", "--dry-run"}, strings.Fields(flags)...)...)
		if said.code != verdict.ExitPass || strings.Contains(said.stdout, want) != longer {
			t.Errorf("%s: exit code %d, want 0, and the line %q: %v\n%s%s", flags, said.code, want, longer, said.stdout, said.stderr)
		}
	}
}

func TestADryRunWithAComposeFileCanDelayPackets(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "docker-compose.yml")
	if err := os.WriteFile(file, []byte("version: '2.4'\nservices: {n1: {image: none}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	said := invoke(t, nil, "run", "--faults", "delay all", "--compose", file, "--system", "raftd", "--dry-run")
	if said.code != verdict.ExitPass || !strings.Contains(said.stdout, "delay all") {
		t.Errorf("exit code %d, want 0 and a schedule that contains `delay all`:\n%s%s", said.code, said.stdout, said.stderr)
	}
}

func TestADryRunNamesTheCommandThatRunsTheSchedule(t *testing.T) {
	schedule := filepath.Join(t.TempDir(), "my schedule.txt")
	if err := os.WriteFile(schedule, []byte("seed 4\nat 1s crash n1 for 2s\nend 5s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := invoke(t, nil, "run", "--schedule", schedule, "--dry-run", "--out", "some where", "--binary", "/bin/sh", "--rate", "50")
	command, ok := strings.CutPrefix(strings.SplitN(first.stdout, "\n", 2)[0], "# ")
	want := "raftlab run --schedule '" + schedule + "' --seed 4 --rate 50 --backend process --binary /bin/sh --out 'some where'"
	if !ok || command != want {
		t.Fatalf("the dry run printed the command\n%s\nwant\n%s\n%s", command, want, first.stderr)
	}
	again, err := exec.CommandContext(t.Context(), "sh", "-c", command+" --dry-run").Output()
	if err != nil || string(again) != first.stdout {
		t.Errorf("the printed command failed, or printed another schedule: %v\n%s", err, again)
	}
}

func TestTheVersionFlagPrintsTheSameAsTheCommand(t *testing.T) {
	flag, word := invoke(t, nil, "--version"), invoke(t, nil, "version")
	if flag.code != 0 || flag.stdout != word.stdout || !strings.HasPrefix(flag.stdout, "raftlab ") {
		t.Errorf("raftlab --version: exit code %d, output %q%s; want 0 and the output of raftlab version, which is %q", flag.code, flag.stdout, flag.stderr, word.stdout)
	}
}

func TestListFitsOnOneScreen(t *testing.T) {
	got := call(t, "list")
	if lines := strings.Count(got.stdout, "\n"); got.code != 0 || lines > 50 {
		t.Errorf("raftlab list: exit code %d, want 0; %d lines, want at most 50", got.code, lines)
	}
	for _, want := range []string{"default", "partition-leader", "disk-hang", "registers", "etcd", "raftlab list bugs"} {
		if !strings.Contains(got.stdout, want) {
			t.Errorf("raftlab list does not print %s:\n%s", want, got.stdout)
		}
	}
}

func TestListDescribesTheNamesThatAreGiven(t *testing.T) {
	for args, want := range map[string][2]string{ // arguments, then a text that the output must contain, and a text that it must not contain
		"partition-leader":  {"isolate the leader from the other nodes", "kill-leader"},
		"delay":             {"maximum random variation in the delay", "drops some packets"},
		"scenarios queue":   {"enqueue and dequeue", "drops some packets"},
		"mute long-cut":     {"all packets are dropped", "SIGKILL"},
		"--all":             {"stale reads", "no such text"},
		"workloads":         {"add to counters", "drops some packets"},
		"faults local-read": {"drops some packets", "enqueue"},
	} {
		got := call(t, append([]string{"list"}, strings.Fields(args)...)...)
		if got.code != 0 || !strings.Contains(got.stdout, want[0]) || strings.Contains(got.stdout, want[1]) {
			t.Errorf("list %s: exit %d, want %q and not %q in:\n%s%s", args, got.code, want[0], want[1], got.stdout, got.stderr)
		}
	}
}

func TestTheShellCompletesCommandsFlagsAndValues(t *testing.T) {
	for line, want := range map[string]string{
		"run part": "partition-ring\tlet each node reach a different majority", "run default kill": "kill-leader\t", "run --system ": "etcd-serializable\n", "run --backend ": "process\n",
		"run --workload ": "sessions\n", "run --mutant ": "local-read\t", "bugs loc": "local-read\t", "bugs --layers ": "explorer\n", "fault ": "partition\n", "comp": "completion\t",
	} {
		got := call(t, append([]string{"__complete"}, strings.Split(line, " ")...)...)
		if got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("the completions of %q do not contain %q: %s", line, want, got.stdout)
		}
	}
}

// The test loads the completion script into a shell. When the user presses Tab, the script asks raftlab for possible completions.
func TestBashAcceptsTheCompletionScript(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		got := call(t, "completion", shell)
		if got.code != 0 || !strings.Contains(got.stdout, "__complete") {
			t.Errorf("raftlab completion %s: exit code %d, want 0 and a script that calls __complete: %.80s", shell, got.code, got.stdout)
		}
		if shell != "bash" {
			continue
		}
		script := filepath.Join(t.TempDir(), "completion")
		if err := os.WriteFile(script, []byte(got.stdout), 0o600); err != nil {
			t.Fatal(err)
		}
		said, err := exec.CommandContext(t.Context(), "bash", "-c", "source "+script+" && complete -p raftlab").CombinedOutput()
		if err != nil || !strings.Contains(string(said), "__start_raftlab raftlab") {
			t.Errorf("bash does not accept the completion script: %v: %s", err, said)
		}
	}
}
