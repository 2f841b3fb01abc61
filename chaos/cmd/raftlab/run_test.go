package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/testenv"
)

// brief is a schedule of a few seconds with one fault, which hits the leader.
const brief = "seed 5\nat 200ms partition leader for 3s\nend 4s\n"

func briefSchedule(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "brief.txt")
	if err := os.WriteFile(path, []byte(brief), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// wantEffects checks a run of raftd with real processes or containers, whose verdict depends on the speed of the machine. The exit code and
// the output must agree with this verdict.
func wantEffects(t *testing.T, got invoked) {
	t.Helper()
	t.Logf("%s%s", got.stdout, got.stderr)

	result := effects.Want(t, filepath.Join(got.dir, "runs", "latest"))
	if got.code != verdict.ExitCode(result.Verdict) || !strings.Contains(got.stdout, "\n"+string(result.Verdict)+" ") {
		t.Errorf("the exit code %d or the output does not agree with the verdict %s", got.code, result.Verdict)
	}
}

func TestWithoutDockerTheBackendAutoUsesLocalProcesses(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	t.Parallel()
	got := invoke(t, []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}, "run", "--schedule", briefSchedule(t), "--nodes", "3")
	first, rest, _ := strings.Cut(got.stdout, "\n")
	if !strings.HasPrefix(first, "Docker is not running; using local processes.") || !strings.HasPrefix(rest, "run     schedule  seed=5") {
		t.Fatalf("exit code %d, want a run with local processes:\n%s%s", got.code, got.stdout, got.stderr)
	}
	wantEffects(t, got)
	for _, want := range []string{
		"  process\n", "fault #1 partition leader: ", "healed #1 partition leader; verified: ", "leader n", "converged: all 3 nodes",
		"clients ", " ok, ", "\nleaders ", " elections; ", "checks  ", " passed",
		"\nreport  runs/", "\nrepeat  raftlab run --schedule ", "--seed 5 ",
	} {
		if !strings.Contains(rest, want) {
			t.Errorf("%q is missing in\n%s", want, rest)
		}
	}
}

// Without a container engine or image, the test expects an error of raftlab. With RAFTLAB_REQUIRE_DOCKER, the test then fails.
func TestAShortScheduleRunsInContainers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	_, missing := docker.FindImage(t.Context(), raftkv.DefaultImage)
	if missing != nil && os.Getenv("RAFTLAB_REQUIRE_DOCKER") != "" {
		t.Fatal("RAFTLAB_REQUIRE_DOCKER is set: ", missing)
	}
	got := invoke(t, nil, "run", "--schedule", briefSchedule(t), "--nodes", "3", "--backend", "docker")
	switch {
	case missing != nil:
		if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, missing.Error()) {
			t.Errorf("exit %d: %q, want %q", got.code, got.stderr, missing)
		}
	case !strings.Contains(got.stdout, " packets dropped by 4 rules"):
		t.Errorf("exit code %d, want the text ` packets dropped by 4 rules`:\n%s%s", got.code, got.stdout, got.stderr)
	default:
		wantEffects(t, got)
	}
}

func TestARunWhoseNodesPanicAtTheirStartCanBeReplayed(t *testing.T) {
	testenv.Linux(t)
	dir := t.TempDir()
	panics := filepath.Join(dir, "raftd")
	script := "#!/bin/sh\nprintf 'panic: no quokka\\n\\ngoroutine 1 [running]:\\n' >&2\nexit 2\n"
	if err := os.WriteFile(panics, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	got := invoke(t, nil, "run", "kill-leader", "--backend", "process", "--binary", panics, "--out", dir)
	if got.code != verdict.ExitFail || !strings.Contains(got.stdout, "\nrepeat  ") || strings.Contains(got.stdout, "is incomplete") {
		t.Fatalf("want FAIL with a whole report and the command that repeats it, got %+v", got)
	}

	again := invoke(t, nil, "replay", filepath.Join(dir, "latest-fail"), "--out", dir)
	if again.code != verdict.ExitFail || !strings.Contains(again.stdout, "no quokka") {
		t.Errorf("the replay must show the panic, got %+v", again)
	}
}

func TestIfTheClusterDoesNotStartTheRunStillHasAReportAndLogs(t *testing.T) {
	testenv.Linux(t)
	dir := t.TempDir()
	broken, out := filepath.Join(dir, "raftd"), filepath.Join(dir, "runs")
	if err := os.WriteFile(broken, []byte("#!/bin/sh\necho the disk is on fire >&2\nexit 7\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, []string{"GITHUB_ACTIONS=true"}, "run", "--backend", "process", "--nodes", "3", "--binary", broken, "--out", out)
	const why = "n1 ended with code 7: the disk is on fire"
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "the test could not start: process: "+why) || !strings.Contains(got.stderr, why) || strings.Count(got.stderr, "\n") != 1 {
		t.Errorf("exit code %d, stderr %q; want %d and one line with %q", got.code, got.stderr, verdict.ExitEnvironment, why)
	}
	if !strings.Contains(got.stdout, "\n::error title=ENVIRONMENT%3A default seed ") || !strings.Contains(got.stdout, "::run: the test could not start: process: "+why) {
		t.Errorf("the annotations for GitHub are missing:\n%s", got.stdout)
	}
	made := filepath.Join(out, "latest", "report.html")
	if err := os.Remove(made); err != nil {
		t.Fatal(err)
	}
	again := invoke(t, nil, "report", filepath.Join(out, "latest"))
	if _, err := os.Stat(made); err != nil || again.code != 0 || again.stdout != made+"\n" {
		t.Errorf("raftlab report: exit code %d, output %q%s, %v; want 0 and the path %s", again.code, again.stdout, again.stderr, err, made)
	}
	if strings.Contains(got.stdout, "is incomplete") {
		t.Errorf("the output says that the report is not complete, although there was no running node to collect data from:\n%s", got.stdout)
	}
	raw, err := os.ReadFile(filepath.Join(out, "latest", "run.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Verdict, Reason string
		ExitCode        int `json:"exit_code"`
	}
	if err := json.Unmarshal(raw, &report); err != nil {
		t.Fatal(err)
	}
	if report.Verdict != "ENVIRONMENT" || report.ExitCode != verdict.ExitEnvironment || !strings.Contains(report.Reason, why) {
		t.Errorf("run.json contains %+v; want the verdict ENVIRONMENT and the reason %q", report, why)
	}
	for file, want := range map[string]string{"summary.md": why, "report.html": "The lab could not run the test.", "junit.xml": `errors="1"`, "nodes/n1/log": "the disk is on fire", "nodes/n3/log": ""} {
		text, err := os.ReadFile(filepath.Join(out, "latest", file))
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("the file %s does not contain %q: %v, %q", file, want, err, text)
		}
	}
}

// kubectlWithoutPods is a script that replaces kubectl. The user has all permissions, but the namespace contains no pods.
const kubectlWithoutPods = `#!/bin/sh
case "$*" in
*"auth can-i"*) echo yes;;
*"get pods"* | *"get configmaps"*) echo '{"items": []}';;
*) echo shop;;
esac
`

func TestARunWithoutNodesPrintsOnlyTheError(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "kubectl"), []byte(kubectlWithoutPods), 0o700); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "run", "partition-leader", "--selector", "app=db", "--client", "/usr/bin/true")
	if !strings.Contains(got.stderr, "no pod in namespace shop has the labels app=db") || strings.Contains(got.stdout, "report  ") || strings.Contains(got.stdout, "repeat  ") {
		t.Errorf("stdout %q, stderr %q; want an error about the labels, and no report", got.stdout, got.stderr)
	}
}

func TestTheErrorForAMissingImageSaysHowToGetIt(t *testing.T) {
	want := "make image"
	if docker.Available(t.Context()) != nil {
		want = "no Docker daemon responded"
	}
	got := invoke(t, nil, "run", "--backend", "docker", "--image", "raftlab/node:no-such-tag")
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, want) || strings.Count(got.stderr, "\n") != 1 {
		t.Errorf("exit %d: %q, want %q", got.code, got.stderr, want)
	}
}

func TestDoctorExits3IfContainersCannotRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	got := invoke(t, []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}, "doctor")
	if got.code != verdict.ExitEnvironment || got.stderr != "" {
		t.Errorf("raftlab doctor without Docker: exit code %d, want %d; stderr %q, want none", got.code, verdict.ExitEnvironment, got.stderr)
	}
	for line := range strings.Lines(got.stdout) {
		if width := utf8.RuneCountInString(strings.TrimSpace(line)); width >= 120 {
			t.Errorf("a line of raftlab doctor has %d columns, want less than 120: %s", width, line)
		}
	}
	for _, want := range []string{"CHECK", "no Docker daemon", "start Docker", "process disks", "CPUs and memory", "GiB", "free disk", "leftovers", "--backend process"} {
		if !strings.Contains(got.stdout, want) {
			t.Errorf("%q is missing in\n%s", want, got.stdout)
		}
	}
	if docker.Available(t.Context()) != nil {
		return // the other checks need a container engine
	}
	got = invoke(t, nil, "doctor", "--image", "raftlab/node:no-such-tag")
	for _, want := range []string{"API 1.", "cgroup", "disks were not", "make image"} {
		if got.code != verdict.ExitEnvironment || !strings.Contains(got.stdout, want) {
			t.Errorf("raftlab doctor with a missing image: exit code %d, want %d and %q in\n%s", got.code, verdict.ExitEnvironment, want, got.stdout)
		}
	}
}

func TestARunWithAPythonClientGetsAVerdict(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	client, err := filepath.Abs("../../../harness/examples/clients/client.py")
	if err != nil {
		t.Fatal(err)
	}
	got := invoke(t, nil, "run", "--schedule", briefSchedule(t), "--nodes", "3", "--backend", "process", "--client", client)
	wantEffects(t, got)
}

func TestTheErrorBlamesABrokenClientProgramNotTheSystem(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	got := invoke(t, nil, "run", "--schedule", briefSchedule(t), "--nodes", "3", "--backend", "process", "--client", "sh -c 'exit 3'")
	want := "the client program does not work: the client program ended with exit status "
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, want) || strings.Count(got.stderr, "\n") != 1 {
		t.Errorf("exit code %d, want %d and one line with %q:\n%s%s", got.code, verdict.ExitEnvironment, want, got.stdout, got.stderr)
	}
}
