package launch

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/overlay"
)

const withTool = `
services:
  api: {image: api, networks: [shared], volumes: [".:/app", /app/modules]}
  updater: {image: updater, volumes: ["./own.sock:/run/own.sock"]}
networks: {shared: {external: true}}
`

// inBothBackends plans a run of a project whose folder has 1 GiB in each of these files. Neither Docker nor compose is in PATH.
func inBothBackends(t *testing.T, project string, large []string, args []string, check func(t *testing.T, p *Plan, err error)) {
	t.Setenv("PATH", t.TempDir())
	dir := t.TempDir()
	err := errors.Join(os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(project), 0o644), os.Mkdir(filepath.Join(dir, "modules"), 0o755))
	for _, name := range large {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), nil, 0o644), os.Truncate(filepath.Join(dir, name), 1<<30))
	}
	if err != nil {
		t.Fatal(err)
	}

	backends := map[string][]string{"containers": nil}
	if overlay.Supported() == nil {
		backends["virtual"] = []string{"--backend", "virtual"}
	}
	for name, backend := range backends {
		t.Run(name, func(t *testing.T) {
			f := NewFlags()
			if err := f.Set.Parse(slices.Concat([]string{"--system", dir}, backend, args)); err != nil {
				t.Fatal(err)
			}
			p, err := f.Plan()
			check(t, p, err)
		})
	}
}

func TestThePlanNamesWhatTheCopyHasAndLacks(t *testing.T) {
	inBothBackends(t, withTool, []string{"film", "modules/big"}, []string{"--copy-max", "1025MiB"}, func(t *testing.T, p *Plan, err error) {
		if err != nil {
			t.Fatal(err)
		}
		plan, err := p.Copy(t.Context())
		text := strings.Join(plan.Lines(), "\n")
		for _, want := range []string{"services: api\n", "left out: updater, because it mounts", "(1GiB, without modules)", "external network shared"} {
			if err != nil || !strings.Contains(text, want) {
				t.Errorf("the plan lacks %q (error %v):\n%s", want, err, text)
			}
		}
		if targets := p.application().shownBy(nil, p.NodeNames()).Containers; len(targets) != 1 {
			t.Errorf("a hunt plans faults at %v", targets)
		}
	})
}

func TestThePlanRefusesWhatTheStartWouldRefuse(t *testing.T) {
	for want, c := range map[string]struct {
		project     string
		large, args []string
	}{
		"copy-max: 4GiB":          {project: withTool, large: []string{"film"}},
		"the copy leaves it out":  {project: withTool, args: []string{"--faults", "crash updater"}},
		"leaves this service out": {project: withTool + "x-raftlab: {load: {updater: ls}}"},
		"host":                    {project: "services: {api: {build: ., network_mode: host}, db: {image: store}}"}, // Docker takes db for the start of an ID
	} {
		inBothBackends(t, c.project, c.large, c.args, func(t *testing.T, _ *Plan, err error) {
			if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) {
				t.Errorf("the error is %v, want one with %q", err, want)
			}
		})
	}
}
