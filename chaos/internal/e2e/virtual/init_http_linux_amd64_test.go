package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// initWithDescription runs init on the example store, with the section of the tutorial for clusters after one replacement.
func initWithDescription(t *testing.T, old, replacement string) (output string, code int) {
	page, err := os.ReadFile("../../../../harness/docs/tutorials/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "```yaml\n")
	section, _, _ = strings.Cut(section, "```")

	dir := copyOfRaftExample(t)
	project, err := os.ReadFile(filepath.Join(dir, "docker-compose.yml"))
	if err != nil {
		t.Fatal(err)
	}
	services, _, _ := strings.Cut(string(project), "x-raftlab:")
	section = strings.Replace(section, old, replacement, 1) + "  go: ./server\n  rate: 20\n"
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": services + section})

	output, code = e2e.Shell(t, dir, withoutEngine+"raftlab init")
	return strings.Join(strings.Fields(output), " "), code
}

func TestInitCompletesTheDescriptionOfTheTutorialAndChangesTheMembers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	output, code := initWithDescription(t, "missing: 404", "")

	if code != verdict.ExitPass || !strings.Contains(output, "wrote missing: 404") || !strings.Contains(output, "the membership change succeeded") {
		t.Errorf("exit code %d: %s", code, output)
	}
}

func TestTheCommandsAtTheEndOfInitRunAsPrintedForAComposeFileWithAnyName(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := copyOfRaftExample(t)
	e2e.WriteFiles(t, dir, map[string]string{"my deploy/three.yml": `x-node: &node {build: .., entrypoint: [/server, -members, "n1,n2,n3"], expose: [8000], volumes: [/data]}
services: {n1: {<<: *node, command: [-id, n1]}, n2: {<<: *node, command: [-id, n2]}, n3: {<<: *node, command: [-id, n3]}}
x-raftlab:
  go: ../server
  nodes: n*
  rate: 20
  http: {get: "GET /kv/{key}", put: "PUT /kv/{key} {value}", missing: 404, not-executed: 503, status: GET /status, role: role, term: term}
`})
	output, code := e2e.Shell(t, dir, withoutEngine+"raftlab init -f 'my deploy/three.yml'")
	_, next, _ := strings.Cut(output, "\nnext ")
	if code != verdict.ExitPass || !strings.Contains(next, " run ") || !strings.Contains(next, " hunt ") {
		t.Fatalf("exit code %d: %s", code, output)
	}

	for line := range strings.Lines(next) {
		command, _, _ := strings.Cut(strings.TrimSpace(line), "    #")
		if strings.Contains(command, " hunt ") {
			command += " --dry-run"
		}
		if output, code := e2e.Shell(t, dir, withoutEngine+command); code != verdict.ExitPass {
			t.Errorf("%s: exit code %d: %s", command, code, output)
		}
	}
}

func TestInitShowsTheLineTheRequestAndTheReplyThatDoNotFit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for route, want := range map[string]string{"PUT /kv/": "line 19: put: ", "DELETE /members/": "line 27: remove: "} {
		wrong := strings.Replace(route, "/", "/v2/", 1)
		output, code := initWithDescription(t, route, wrong)

		showsAll := strings.Contains(output, want) && strings.Contains(output, wrong) && strings.Contains(output, "404 page not found")
		if code != verdict.ExitUsage || !showsAll {
			t.Errorf("with %s, the exit code is %d: %s", wrong, code, output)
		}
	}
}
