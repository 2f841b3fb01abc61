package projectcopy

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/compose/composefile"
)

// write returns a new directory with these files.
func write(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func load(t *testing.T, files map[string]string) *types.Project {
	t.Helper()
	project, err := composefile.Source{Files: []string{filepath.Join(write(t, files), "compose.yaml")}}.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return project
}

func TestEachReferenceToAnImageOfTheProjectGetsTheNameOfTheLab(t *testing.T) {
	t.Parallel()
	project := load(t, map[string]string{"compose.yaml": `
name: shop
services:
  base: {build: {context: base, tags: ["shop:base"]}, profiles: [build]}
  api: {image: "patched:1", build: {context: ., args: {GIVEN: shop-base}}}`})
	api := project.Services["api"]
	lab := Image(project, project.DisabledServices["base"])

	for text, want := range map[string]string{
		"FROM shop-base": "FROM LAB\n",
		"from --platform=linux \\\n  docker.io/library/shop_base:latest as a\nRUN x": "FROM --platform=linux LAB as a\n\nRUN x",
		"ARG TAG=\"base\"\nFROM shop:${TAG}\n":                                       "ARG TAG=\"base\"\nFROM LAB\n",
		"ARG GIVEN=debian\nFROM $GIVEN\n":                                            "ARG GIVEN=debian\nFROM LAB\n",
		"FROM debian\nCOPY --from=shop:base /a /b":                                   "FROM debian\nCOPY --from=LAB /a /b",
		"FROM debian\nRUN --mount=from=shop-base,target=/a x":                        "FROM debian\nRUN --mount=from=LAB,target=/a x",
		"FROM debian AS shop-base\nFROM shop-base":                                   "FROM debian AS shop-base\nFROM shop-base",
		"FROM patched:1": "FROM patched:1",
	} {
		r := &Recipe{project: project, service: api}
		got := strings.ReplaceAll(r.redirect([]byte(text)), lab, "LAB")
		if got != want || (len(r.Bases) > 0) != (got != text) {
			t.Errorf("%q becomes %q with %d bases, want %q", text, got, len(r.Bases), want)
		}
	}
}

func TestBasesAreBuiltFirstAndNoNameOfTheUserIsGiven(t *testing.T) {
	t.Parallel()
	project := load(t, map[string]string{"api/Dockerfile": "FROM middle", "compose.yaml": `
services:
  api: {image: "api:1.0", build: api}
  middle: {image: middle, build: {context: middle, additional_contexts: {first: "service:root"}}}
  root: {build: root}`})
	var tags []string
	builder := Builder{Project: project, Docker: func(_ context.Context, _ string, args ...string) error {
		for _, arg := range args {
			if tag, isTag := strings.CutPrefix(arg, "--tag="+Repository+":"); isTag {
				tags = append(tags, strings.Split(tag, "-")[0])
			} else if strings.HasPrefix(arg, "--tag") || strings.Contains(arg, "service:") {
				t.Errorf("docker gets %s", arg)
			}
		}
		return nil
	}}

	for _, name := range project.ServiceNames() {
		if err := builder.Build(t.Context(), project.Services[name]); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"root", "middle", "api"}; !slices.Equal(tags, want) {
		t.Errorf("the builds are %q, want %q", tags, want)
	}
}

func TestOnlyWhatNoContainerSeesIsLeftOutOfAFolder(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{"main.js": "12345", "modules/a/big": "1234567890", "cache/x": "1", "out/latest-hunt": "1234"})
	api := View{Target: "/app", Mounts: []string{"/app", "/app/modules", "/app/cache", "/app/missing", "/application"}}
	worker := View{Target: "/src/", Mounts: []string{"/src/modules/a"}}

	folders := []Folder{NewFolder(dir, []View{api, worker}, "")}
	err := Measure(folders, 0)
	if got, want := folders[0].String(), dir+" (6B, without modules/a and out)"; err != nil || got != want {
		t.Errorf("the folder is %s (error %v), want %s", got, err, want)
	}
}

func TestTheLimitIsForAllFoldersTogether(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{"media/film": "123456", "file": "1234"})
	for limit, refused := range map[int64]bool{9: true, 10: false} {
		err := Measure([]Folder{{Path: filepath.Join(dir, "media")}, {Path: filepath.Join(dir, "file")}}, limit)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "media, because") {
			t.Errorf("the limit %d gives the error %v", limit, err)
		}
	}
}

func TestALinkBringsItsFileOnlyFromTheProject(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{"tests/run.sh": "", "lib/common.sh": ""})
	for name, target := range map[string]string{"common": "../lib/common.sh", "same": "run.sh", "top": "..", "out": "../..", "sh": "/bin/sh"} {
		if err := os.Symlink(target, filepath.Join(dir, "tests", name)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := WithLinked(dir, []string{"tests"}), []string{"tests", "lib/common.sh"}; !slices.Equal(got, want) {
		t.Errorf("the container gets %q, want %q", got, want)
	}
}
