package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/huntcmd"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/programfile"
	"raftlab/internal/testenv"
)

func TestAHuntRefusesWrongOptionsInOneLineBeforeItStarts(t *testing.T) {
	for args, want := range map[string]string{
		"default":                     `no such directory "default"`,
		"--for 1s":                    "--for 1s must be from 10s",
		"--count 0":                   "--count 0 must be from 1",
		"--parallel 0":                "--parallel 0 must be from 1",
		"--shard 5/4":                 "expected N/M, such as 2/4",
		"--until first-pass":          "for a cluster, use --until list",
		"--known known.yml":           "--known: open known.yml",
		"--shard 1/4 --kubernetes x":  "cannot be used with --kubernetes",
		"--outside db":                "only apply to an application",
		"--not-promised long-cut":     "raftlab: --not-promised: long-cut applies only to applications",
		"--seed x":                    `--seed "x" is not an integer`,
		"--faults crsh":               `--faults: unknown fault "crsh"; use kill, `,
		"--faults reorder":            "no fault is possible: reorder: ",
		"--not-promised durabilty":    `--not-promised: "durabilty" is not a guarantee; did you mean durability?`,
		"--system raftd,etcd":         "hunt takes a single --system",
		"--schedule mine.txt":         "unknown flag: --schedule",
		"--faults pause --clients -1": "--clients -1 must be from 1",
		"--promised disk-hang --not-promised bad-disks": "bad-disks is in both --promised and --not-promised",
		"--promised damaged-files --system etcd":        "damaged-files is in both --promised and --not-promised",
		"--faults pause --dry-run --binary ./nope":      "--binary ./nope does not exist",
		"--faults pause --dry-run --out /dev/null/runs": "/dev/null is not a directory",
	} {
		ran := call(t, append([]string{"hunt", "--backend", "process"}, strings.Fields(args)...)...)
		if _, err := os.Stat("runs"); ran.code != verdict.ExitUsage || !strings.Contains(ran.stderr, want) || strings.Count(ran.stderr, "\n") != 1 || err == nil {
			t.Errorf("hunt %s: exit code %d and %q, want 64 and %q, and no directory", args, ran.code, ran.stderr, want)
		}
	}
}

func TestTheDryRunOfAHuntPrintsAScheduleThatRunAccepts(t *testing.T) {
	ran := call(t, "hunt", "--backend", "process", "--faults", "crash,partition,hold", "--not-promised", "restarts", "--dry-run", "--count", "1", "--seed", "7")
	if err := os.WriteFile("drawn.txt", []byte(ran.stdout), 0o600); err != nil || !strings.Contains(ran.stdout, "# faults: hold, partition\n") {
		t.Fatalf("%v: %s%s", err, ran.stdout, ran.stderr)
	}
	file, _ := filepath.Abs("drawn.txt")
	if again := call(t, "run", "--backend", "process", "--schedule", file, "--dry-run"); again.code != verdict.ExitPass {
		t.Errorf("%s\n%s", again.stderr, ran.stdout)
	}
}

func TestTheDryRunOfAHuntShowsTheLoadThatTheFlagsHaveFixed(t *testing.T) {
	testenv.Long(t)
	ran := call(t, "hunt", "--backend", "process", "--faults", "crash,partition", "--clients", "20", "--rate", "200", "--count", "20", "--dry-run")
	if n := len(regexp.MustCompile(`(?m)^load clients=20 keys=\d+ rate=200\b`).FindAllString(ran.stdout, -1)); n != 20 {
		t.Errorf("%d of 20 runs have the fixed load:\n%s%s", n, ran.stdout, ran.stderr)
	}
}

// huntWithFields returns the output of a dry run in a project with three services. A script stands in for docker compose.
func huntWithFields(t *testing.T, fields string, args ...string) string {
	dir := t.TempDir()
	text := "services: {a: {image: x}, b: {image: x}, c: {image: x}}\nx-raftlab: {client: /bin/cat, not-promised: 'restarts,disk-errors', " + fields + "}"
	err := errors.Join(os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(text), 0o600),
		os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\necho 'services: {a: {}, b: {}, c: {}}'\n"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(dir, "no-engine"))
	ran := call(t, append([]string{"hunt", "--system", dir, "--dry-run"}, args...)...)
	return ran.stdout + ran.stderr
}

func TestAHuntTakesTheFieldsOfItsOwnFlagsOrRefusesThem(t *testing.T) {
	testenv.Long(t)
	fields := map[string][2]string{ // the value, and what the dry run then says
		"faults": {"pause", "# faults: pause\n"}, "for": {"77s", "# for: 1m17s\n"}, "seed": {"77", "\nseed 77\n"}, "out": {"/dev/null", "not a directory"},
		"count": {"2", "no effect"}, "parallel": {"2", "no effect"}, "until-fail": {"true", "no effect"}, "dry-run": {"true", "no effect"},
	}
	huntcmd.OwnFlags().VisitAll(func(flag *pflag.Flag) {
		if launch.NewFlags().Set.Lookup(flag.Name) == nil { // then it is no field
			return
		}
		field, listed := fields[flag.Name]
		if said := huntWithFields(t, flag.Name+": "+field[0]); !listed || !strings.Contains(said, field[1]) {
			t.Errorf("with the field %s, want %q in\n%s", flag.Name, field[1], said)
		}
	})
	if said := huntWithFields(t, "faults: crash", "--faults", "pause"); !strings.Contains(said, "# faults: pause\n") {
		t.Errorf("the flag must win over the field:\n%s", said)
	}
}

func TestTheDryRunOfAHuntWithOneNodeHasNoPartition(t *testing.T) {
	said := huntWithFields(t, "nodes: a", "--faults", "pause,partition")
	if !strings.Contains(said, "assumes 1 node.") || !strings.Contains(said, "# faults: pause\n") {
		t.Errorf("want one node and only pauses:\n%s", said)
	}
}

// dryHuntOfApplication returns the head of a dry run in an application that builds its folder, which has these further files.
func dryHuntOfApplication(t *testing.T, files map[string]string, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	files["compose.yaml"] = "services: {api: {build: .}, db: {image: x}}\n" +
		"x-raftlab: {load: {api: ./buy.sh}, always: {charged once: {db: ./check.sh}}}\n"
	files["Dockerfile"] = "FROM scratch\nCOPY . /\n"
	files["docker"] = "#!/bin/sh\necho 'services: {api: {}, db: {}}'\n"
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(dir, "no-engine"))
	ran := call(t, append([]string{"hunt", "--system", dir, "--dry-run", "--out", filepath.Join(dir, "runs")}, args...)...)
	head, _, _ := strings.Cut(ran.stdout, "\n\n")
	return head + ran.stderr
}

func TestThePlanOfAnApplicationNamesItsServicesLoadInvariantsAndMinutes(t *testing.T) {
	head := dryHuntOfApplication(t, map[string]string{}, "--parallel", "1")
	for _, want := range []string{"services: api, db", "load: api: ./buy.sh", "invariants: charged once", "the first pass has 2 of them and needs about"} {
		if !strings.Contains(head, want) {
			t.Errorf("want %q in\n%s", want, head)
		}
	}
}

func TestAWrongFlagOfAnApplicationIsRefusedBeforeAnythingStarts(t *testing.T) {
	for flag, want := range map[string]string{
		"--until=10m":        "is neither first-pass nor list",
		"--known=nope.yml":   "--known: open nope.yml",
		"--outside=dbb":      "did you mean db?",
		"--outside=api,db":   "nothing to test",
		"--faults=long-cutt": "did you mean long-cut?",
		"--faults=kill dbb":  "did you mean db?",
	} {
		if said := dryHuntOfApplication(t, map[string]string{}, flag); !strings.Contains(said, want) {
			t.Errorf("with %s, want %q in\n%s", flag, want, said)
		}
	}
}

// losesAHunt is a script that replaces kubectl. Each pod returns the file `part`, but the first Job loses the pod of part 1.
const losesAHunt = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
*" create "*) cat >>jobs; echo >>jobs; printf job;;
*"get job"*) echo "Complete: all parts have finished";;
*"get pods"*) echo "0 $(cat part)";;
esac
`

func TestAHuntInPodsAddsUpItsPartsAndRepeatsALostOne(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	flags := []string{"hunt", "--backend", "process", "--nodes", "3", "--workload", "registers", "--rate", "50", "--faults", "pause follower", "--seed", "1"}
	part := invoke(t, nil, append(flags, "--part", "0", "--count", "1", "--until", "4000000000", "--result", filepath.Join(dir, "part"))...)
	if err := programfile.Write(filepath.Join(dir, "kubectl"), losesAHunt); err != nil || part.code != verdict.ExitPass {
		t.Fatalf("%v: %s", err, part.stderr)
	}
	ran := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, append(flags, "--kubernetes", "image", "--parallel", "2", "--out", dir)...)
	page, err := os.ReadFile(filepath.Join(dir, "latest-hunt", "summary.md"))
	if err != nil || ran.code != verdict.ExitPass || !strings.Contains(string(page), "no findings in 4 runs") || strings.Count(ran.stdout, "started job") != 2 {
		t.Errorf("%v: exit code %d, want two Jobs, and twice the two runs of a part:\n%s%s\n%s", err, ran.code, ran.stdout, ran.stderr, part.stderr)
	}
}
