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
