package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/node/transport"
)

func apiPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../API.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// The test runs each example of API.md with curl against three nodes, in the order of the page.
func TestEveryExampleOfTheAPIPageWorks(t *testing.T) {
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
		limit := "20"
		if strings.HasPrefix(example[1], "-N ") {
			limit = "0.5" // -N marks a stream, which does not end
		}
		command := exec.Command("sh", "-c", "curl -sS -o reply -w '%{http_code}' --max-time "+limit+" "+addresses.Replace(example[1]))
		command.Dir = t.TempDir()
		code, err := command.Output() // curl returns an error when --max-time ends a stream, but it still prints the status code
		if string(code) != example[2] {
			reply, _ := os.ReadFile(filepath.Join(command.Dir, "reply"))
			t.Errorf("curl %s: got status %s, but API.md says %s; error %v\n%s", example[1], code, example[2], err, reply)
		}
	}
}

func TestTheAPIPageNamesEveryRouteParameterAndError(t *testing.T) {
	page := apiPage(t)
	m := startOne(t, nil)
	routes := append([]string{"GET " + transport.Path, "POST " + transport.SnapshotPath}, m.server.routeNames...)
	for _, route := range routes {
		if !strings.Contains(page, "`"+route+"`") {
			t.Errorf("API.md does not name the route %s", route)
		}
	}
	if len(m.server.routeNames) < 20 {
		t.Errorf("only %d routes are registered, want at least 20", len(m.server.routeNames))
	}
	for _, name := range slices.Concat(listParameters, putParameters, watchParameters, joinParameters, transferParameters, []string{"verbose"}) {
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("API.md does not name the parameter %s", name)
		}
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile(`(?:refuse\((?:status|http\.Status\w+), |unavailable\(|pending\(|code: +|http\.Status\w+, |(?:noLeader|memberTooOld) += )"([a-z]+(?:_[a-z]+)*)"`)
	found := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, c := range code.FindAllSubmatch(source, -1) {
			found[string(c[1])] = true
		}
	}
	delete(found, "ready") // part of the reply of GET /readyz, not an error code
	for c := range found {
		if !strings.Contains(page, "`"+c+"`") {
			t.Errorf("API.md does not name the error %s", c)
		}
	}
	if len(found) < 40 {
		t.Errorf("only %d error codes were found in the source, want at least 40", len(found))
	}
}
