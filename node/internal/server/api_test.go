package server

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

func apiPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../API.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// The test runs each example of API.md with curl against three nodes, in the order of the page.
func TestEveryExampleOfTheAPIPageWorks(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Fatal(err)
	}
	members, network := startThree(t, nil)
	joiner := start(t, network, 4, 0, nil)
	addresses := strings.NewReplacer("localhost:8000", members[0].address, "localhost:8001", members[1].address,
		"127.0.0.1:8001", members[1].address, "127.0.0.1:8003", joiner.address)
	line := regexp.MustCompile(`(?m)^curl (.*?) +# (\d{3})$`)
	page := apiPage(t)
	examples := line.FindAllStringSubmatch(page, -1)
	if n := strings.Count(page, "\ncurl "); n == 0 || n != len(examples) {
		t.Fatalf("only %d of %d examples end with a status code, want all", len(examples), n)
	}
	for _, example := range examples {
		code, reply, err := runCurl(t, addresses.Replace(example[1]))
		if code != example[2] {
			t.Errorf("curl %s: got status %q, but API.md says %s; error %v\n%s", example[1], code, example[2], err, reply)
		}
	}
}

// runCurl returns the status and the body of the last reply. -N marks a stream, which does not end, so curl is stopped at status 200.
func runCurl(t *testing.T, arguments string) (code string, reply []byte, err error) {
	command := exec.Command("sh", "-c", "exec curl -sS -o reply -D - --max-time 60 "+arguments)
	command.Dir = t.TempDir()
	headers, err := command.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	err = command.Start()
	if err != nil {
		return "", nil, err
	}
	lines := bufio.NewScanner(headers)
	for lines.Scan() {
		if !strings.HasPrefix(lines.Text(), "HTTP/") {
			continue
		}
		code = strings.Fields(lines.Text())[1]
		if code == "200" && strings.HasPrefix(arguments, "-N ") {
			_ = command.Process.Kill()
		}
	}
	err = command.Wait()
	reply, _ = os.ReadFile(filepath.Join(command.Dir, "reply"))
	return code, reply, err
}
