package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

const twoServices = "services: {api: {image: x}, db: {image: x}}\n"

// typed executes a command line in the working directory.
func typed(line string) invoked {
	var stdout, stderr strings.Builder
	code := run(strings.Fields(line), &stdout, &stderr)
	return invoked{code: code, stdout: stdout.String(), stderr: stderr.String()}
}

func TestTheFolderOfAHuntMeansTheSameAsTheFlagSystem(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{
		"compose.yaml":      twoServices + "x-raftlab: {for: 71s, variants: {long: {for: 72s}}}",
		"etcd/compose.yaml": twoServices + "x-raftlab: {for: 73s}", // a folder with the name of a system
	})
	for _, c := range []struct{ arg, system, length string }{{".", ".", "1m11s"}, {".:long", ".:long", "1m12s"}, {"etcd", "./etcd", "1m13s"}} {
		got := typed("hunt " + c.arg + " --dry-run --seed 1")
		want := typed("hunt --dry-run --seed 1 --system " + c.system)
		if got != want || !strings.HasPrefix(got.stdout, "# for: "+c.length) {
			t.Errorf("hunt %s, seed 1: got %+v, want a hunt of %s, as with --system: %+v", c.arg, got, c.length, want)
		}
	}
}

func TestAHuntRefusesAnArgumentThatIsNotOneFolder(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": twoServices, "a:b/compose.yaml": twoServices, "empty/notes.txt": ""})
	for args, want := range map[string]string{
		"shop":              `no such directory "shop"`,
		"etcd":              "use --system etcd",
		"compose.yaml":      "use -f compose.yaml",
		"a:b":               "contains a colon or a comma",
		"empty":             "the directory ./empty has no compose file",
		". empty":           "hunt takes one directory, but got 2",
		". --system raftd":  `the directory "." and --system both select the system to test`,
		". -f compose.yaml": `the directory "." and --compose both select the system to test`,
	} {
		got := typed("hunt --dry-run " + args)
		if got.code != verdict.ExitUsage || got.stdout != "" || !strings.Contains(got.stderr, want) {
			t.Errorf("hunt %s: got %+v, want the exit code 64 and %q", args, got, want)
		}
	}
}

func TestAHuntOfRaftdBesideAForeignComposeFileSaysSoFirst(t *testing.T) {
	testenv.Long(t)
	const hunt = "hunt --backend process --faults crash --dry-run"
	for name, c := range map[string]struct {
		files        map[string]string
		flags, other string
	}{
		"default name":  {files: map[string]string{"compose.yaml": twoServices}, other: "raftlab hunt ."},
		"other name":    {files: map[string]string{"compose.dev.yaml": twoServices}, other: "raftlab hunt -f FILE"},
		"no file":       {},
		"raftd by name": {files: map[string]string{"compose.yaml": twoServices}, flags: " --system raftd"},
		"the clone":     {files: map[string]string{"compose.yaml": twoServices, "go.mod": "module raftlab\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			clitest.EnterFiles(t, c.files)
			got := typed(hunt + c.flags)
			first, _, _ := strings.Cut(got.stdout, "\n")
			warned := strings.HasPrefix(first, "# This hunt tests raftd")
			if got.code != verdict.ExitPass || warned != (c.other != "") || !strings.HasSuffix(first, c.other) {
				t.Errorf("exit code %d, and the first line %q; want the other command %q: %s", got.code, first, c.other, got.stderr)
			}
		})
	}
}

func TestTheErrorForAFolderNamesItsComposeFilesWithOtherNames(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"docker-compose.local.yml": twoServices, "stack.yaml": twoServices, ".travis.yml": "services: [redis]"})
	for line, advice := range map[string]string{
		"hunt .": "-f FILE", "hunt --system .": "-f FILE", "run --system .:variant": "-f FILE", "init": "-f FILE",
	} {
		got := typed(line)
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "it has docker-compose.local.yml, stack.yaml;") || !strings.Contains(got.stderr, advice) {
			t.Errorf("%s: got %+v, want both files and %q", line, got, advice)
		}
	}
}

func TestBackendAutoRunsAComposeProjectInContainersAndCanBeRepeated(t *testing.T) {
	for _, c := range []struct{ fields, flags, repeated string }{
		{"", "--system . --backend auto", ""},
		{"", "-f compose.yaml --backend auto", ""},
		{"backend: auto", "--system .", ""},
		{"backend: virtual, date: 2027-01-31", "--system . --backend auto", " --backend auto"},
	} {
		clitest.EnterFiles(t, map[string]string{"compose.yaml": twoServices + "x-raftlab: {" + c.fields + "}"})
		got := typed("run no-faults --dry-run --seed 1 " + c.flags)
		_, command, _ := strings.Cut(got.stdout, " run no-faults")
		command, _, _ = strings.Cut(command, "\n")
		again := typed("run no-faults --dry-run" + command)
		if got.code != verdict.ExitPass || again != got || !strings.HasSuffix(command, c.repeated) {
			t.Errorf("%s with the fields %q: got %+v, and from its command %+v", c.flags, c.fields, got, again)
		}
	}
}

func TestARunOfRaftdBesideAForeignComposeFileSaysSoFirst(t *testing.T) {
	const line = "# This run tests raftd, the lab's own store. For the compose project here, use: raftlab run .\n"
	clitest.EnterFiles(t, map[string]string{"compose.yaml": twoServices})
	for flags, warns := range map[string]bool{
		"--backend process": true, "--backend process --system raftd": false, "--system .": false, "-f compose.yaml": false,
	} {
		got := typed("run no-faults --dry-run " + flags)
		if got.code != verdict.ExitPass || strings.HasPrefix(got.stdout, line) != warns {
			t.Errorf("%s: got %+v, want the warning: %t", flags, got, warns)
		}
	}
}

func TestAnErrorNamesTheFieldOnlyIfTheValueComesFromIt(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{
		"compose.yaml":          twoServices + "x-raftlab:\n  for: 1s\n  variants:\n    v: {start-within: soon}\n",
		"compose.override.yaml": "x-raftlab: {start-within: 2h}",
	})
	for line, want := range map[string]string{
		"run --system .":                    "field start-within of x-raftlab in compose.override.yaml, line 1",
		"run --system .:v":                  "field start-within of x-raftlab in compose.yaml, line 5",
		"hunt . --start-within 1m":          "field for of x-raftlab in compose.yaml, line 3",
		"run --system . --start-within 3h":  "",
		"hunt . --start-within 1m --for 2s": "",
	} {
		got := typed(line + " --dry-run")
		dir, _ := os.Getwd() // a mistake shows as a path that does not match
		message := strings.ReplaceAll(got.stderr, dir+"/", "")
		namesField := strings.Contains(message, "comes from the field")
		if got.code != verdict.ExitUsage || namesField != (want != "") || !strings.Contains(message, want) {
			t.Errorf("%s: got %+v, want the exit code 64 and %q", line, got, want)
		}
	}
}

func TestEachWrongBackendOfAnApplicationGetsTheSameAdvice(t *testing.T) {
	const advice = " can't be used with a compose project; use auto, which runs it in containers, or virtual\n"
	clitest.EnterFiles(t, map[string]string{"compose.yaml": twoServices})
	for _, command := range []string{"run --system .", "run -f compose.yaml", "hunt ."} {
		for _, backend := range []string{"docker", "process", "kubernetes", "compose", "podman"} {
			got := typed(command + " --dry-run --backend " + backend)
			if got.code != verdict.ExitUsage || !strings.HasSuffix(got.stderr, advice) {
				t.Errorf("%s --backend %s: got %+v, want %q", command, backend, got, advice)
			}
		}
	}
}

func TestAHuntGoesOnIfAnArchiveHasMadeAFolderOfItsLink(t *testing.T) {
	out := t.TempDir()
	latest := filepath.Join(out, "latest-hunt")
	if err := os.Mkdir(latest, 0o755); err != nil {
		t.Fatal(err)
	}
	e2e.WriteFiles(t, latest, map[string]string{"hunt.json": "{}"})

	dir, err := saved.CreateHunt(out, 0, time.Now())
	target, _ := os.Readlink(latest)
	if err != nil || target != filepath.Base(dir) || len(saved.EarlierHunts(out)) != 1 {
		t.Errorf("the error is %v, the link leads to %q, and the earlier hunts are %q", err, target, saved.EarlierHunts(out))
	}
}

func TestRunTakesAFolderBeforeItsScenarios(t *testing.T) {
	testenv.Long(t)
	t.Chdir("../../../harness/examples")
	const rest = " deposed-leader --seed 1 --dry-run"

	for _, folder := range []string{"raft", "raft:four", "./raft"} {
		got := outputOf(t, strings.Fields("run "+folder+rest)...)
		want := outputOf(t, strings.Fields("run --system ./"+filepath.Clean(folder)+rest)...)
		if got != want {
			t.Errorf("run %s prints\n%swant, as with --system,\n%s", folder, got, want)
		}
	}
}

func TestAFolderDoesNotHideTheScenarioWithItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("default", 0o755); err != nil {
		t.Fatal(err)
	}
	if got := outputOf(t, "run", "default", "--dry-run"); !strings.Contains(got, "partition leader") {
		t.Errorf("run default prints\n%s", got)
	}
}

func TestTheCommandLineCanTakeBackAPromiseOfTheProject(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": twoServices + "\nx-raftlab: {promised: bad-disks}"})

	for flags, want := range map[string]int{"": verdict.ExitUsage, "--promised none": verdict.ExitPass} {
		ran := typed("run . no-faults --dry-run --not-promised bad-disks " + flags)
		if ran.code != want {
			t.Errorf("with %q, the exit code is %d, not %d: %s", flags, ran.code, want, ran.stderr)
		}
	}
}

func TestAHuntSaysWhatTheFlagNotPromisedDropsFromTheField(t *testing.T) {
	testenv.Long(t)
	for list, want := range map[string]bool{"durability": true, "durability,damaged-files": false} {
		got := outputOf(t, "hunt", "../../../harness/examples/raft", "--not-promised", list, "--dry-run", "--count", "1")
		if strings.Contains(got, "which also lists damaged-files") != want {
			t.Errorf("--not-promised %s: want a warning: %v; got\n%s", list, want, got)
		}
	}
}
