package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"raftlab/internal/testenv"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	shellBlocks = regexp.MustCompile("(?s)```sh\n(.*?)```")
	guidePorts  = regexp.MustCompile(`\b80\d\d\b`)
	// TestTheDocumentedCertificatesWork runs the commands of this section.
	certificatesSection = regexp.MustCompile(`(?s)\n## Certificates\n.*?\n## `)
	// .ci/compose runs the commands of this section.
	composeSection = regexp.MustCompile(`(?s)\n## Docker Compose\n.*?\n## `)
	metricNames    = regexp.MustCompile(`\braftd?_[a-z_]+\b`)
)

// runPage runs all shell commands of a documentation page and then the commands in `more`. runPage replaces the ports in the
// commands by free ports, and returns the working directory of the shell.
func runPage(t *testing.T, page []byte, more string) string {
	t.Helper()
	if _, err := exec.LookPath("curl"); err != nil {
		testenv.Require(t, errors.New("curl is not installed"))
	}
	var script strings.Builder
	for _, block := range shellBlocks.FindAllSubmatch(page, -1) {
		script.Write(block[1])
	}
	ports := map[string]string{}
	commands := guidePorts.ReplaceAllStringFunc(script.String()+more, func(port string) string {
		if ports[port] == "" {
			_, ports[port], _ = strings.Cut(freeAddress(t), ":")
		}
		return ports[port]
	})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-euxc", commands)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(program(t))+string(os.PathListSeparator)+os.Getenv("PATH"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the script starts nodes in the background, and the test must also kill these nodes
	log, err := os.Create(filepath.Join(shell.Dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	shell.Stdout, shell.Stderr = log, log
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
	failed := shell.Wait()
	if said, err := os.ReadFile(log.Name()); failed != nil || err != nil {
		t.Fatalf("the shell commands of the page ended with the error %v; reading their output ended with the error %v:\n%s", failed, err, said)
	}
	return shell.Dir
}

// read returns a page of the manual.
func read(t *testing.T, name string) []byte {
	t.Helper()
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestTheCommandsOfTheREADMEWork(t *testing.T) {
	t.Parallel()
	runPage(t, read(t, "../../README.md"), `test "$(curl -f localhost:8000/greeting)" = hello`)
}

// The test also checks that every metric in OPERATIONS.md exists.
func TestTheCommandsOfTheOperatorsGuideWork(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	page := read(t, "../../OPERATIONS.md")
	local := composeSection.ReplaceAll(page, nil)
	dir := runPage(t, certificatesSection.ReplaceAll(local, nil), "for port in 8021 8023; do curl -f http://127.0.0.1:$port/metrics >>metrics; done\n")
	metrics, err := os.ReadFile(filepath.Join(dir, "metrics"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range metricNames.FindAllString(string(page), -1) {
		withTLS := strings.HasPrefix(name, "raft_certificate_") // tested in secure_test.go
		if !withTLS && !bytes.Contains(metrics, []byte("\n"+name)) {
			t.Errorf("OPERATIONS.md names the metric %s, which does not exist", name)
		}
	}
}

func TestTwoApplicationsShareANodeByTheGuide(t *testing.T) {
	t.Parallel()
	section := regexp.MustCompile(`(?s)\n## Several applications\n.*?\n## `).Find(read(t, "../../OPERATIONS.md"))
	dir := runPage(t, section, "wait $s1\n")

	log := string(read(t, filepath.Join(dir, "log")))
	if !strings.Contains(log, "token=shop") || !strings.Contains(log, "token=billing") {
		t.Errorf("the node has not logged both refusals:\n%s", log)
	}
}

// Without --join, a node with an empty directory starts a new cluster. The directory can be empty because its volume is not mounted, or
// because raftd restore was interrupted.
func TestNoCommandOfTheOperatorsGuideStartsANodeWithoutJoin(t *testing.T) {
	for line := range strings.Lines(string(read(t, "../../OPERATIONS.md"))) {
		if strings.HasPrefix(strings.TrimSpace(line), "raftd --port") && !strings.Contains(line, "--join") {
			t.Errorf("this command of OPERATIONS.md lacks --join: %s", line)
		}
	}
}

// curlLoad reads and writes at all nodes until the file `done` exists. Each client writes its replies into a file. After a failure, it waits
// until its node is ready. The third client of a node follows redirects to the leader.
const curlLoad = `
work() {
	set +x; url=http://127.0.0.1:$1; out=$1.$2; query=$3; shift 3
	until [ -e done ]; do
		curl -s --fail-early --fail-with-body -w 'status=%{http_code};' "$@" "$url/greeting?timeout=[20-59]s$query" >>replies.$out ||
			until curl -fs $url/readyz >/dev/null; do sleep 0.2; done
	done
}
noticed() { until [ "$(grep -lE 'status=000|shutting_down' replies.$1.* | wc -l)" = 3 ]; do sleep 0.1; done; }
clients=
for port in 8001 8002 8003; do
	work $port get '' & clients="$clients $!"
	work $port put '' -X PUT -d hello & clients="$clients $!"
	work $port redirect '&redirect' -L -X PUT -d hello & clients="$clients $!"
	for kind in get put redirect; do until [ -s replies.$port.$kind ]; do sleep 0.1; done; done
done
`

func TestARollingRestartByTheGuideFailsNoRequestAtTheOtherNodes(t *testing.T) {
	testenv.Long(t)
	guide := read(t, "../../OPERATIONS.md")
	section := func(title string) string {
		return string(regexp.MustCompile(`(?s)\n## ` + title + `\n.*?\n## `).Find(guide))
	}
	page := section("Start a cluster") + "```sh" + curlLoad + "```" + section("Rolling restart")

	// A client that has missed the stop of its own node would ask it before it is ready again.
	page = regexp.MustCompile(`wait \$n(\d);`).ReplaceAllString(page, "$0 noticed 800$1;")
	page = strings.ReplaceAll(page, "raftd --port", "raftd --election 2s --port") // a busy machine must cause no election
	dir := runPage(t, []byte(page), "touch done; wait $clients\n")

	files, _ := filepath.Glob(filepath.Join(dir, "replies.*"))
	if len(files) != 9 {
		t.Fatalf("the clients have written the files %v, want nine", files)
	}
	for _, file := range files {
		succeeded, stops := 0, 0
		for _, reply := range regexp.MustCompile(`(?s).*?status=\d+;`).FindAllString(string(read(t, file)), -1) {
			switch {
			case strings.HasSuffix(reply, "status=200;"):
				succeeded++
			case strings.HasSuffix(reply, "status=000;"), strings.Contains(reply, `"shutting_down"`):
				stops++
			default:
				t.Errorf("%s: a request failed: %s", filepath.Base(file), reply)
			}
		}

		t.Logf("%s: %d requests succeeded", filepath.Base(file), succeeded)
		if succeeded == 0 || stops > 1 {
			t.Errorf("%s: %d requests succeeded, and %d met a stopped node, which has restarted once", filepath.Base(file), succeeded, stops)
		}
	}
}
