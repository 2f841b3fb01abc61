package docker

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
)

// editedRecipe returns the recipe for our Dockerfile after some replacements.
func editedRecipe(t *testing.T, oldAndNew ...string) (recipe, error) {
	t.Helper()
	dockerfile, err := os.ReadFile("../../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	edited := strings.NewReplacer(oldAndNew...).Replace(string(dockerfile))
	if len(oldAndNew) > 0 && edited == string(dockerfile) {
		t.Fatalf("the Dockerfile lacks %q", oldAndNew[0])
	}

	source := fstest.MapFS{
		"Dockerfile":    {Data: []byte(edited)},
		".dockerignore": {Data: []byte("*\n!node\n")},
		".env":          {Data: []byte("TOKEN=secret")},
		"node/API.md":   {Data: []byte("the API")},
	}
	return newNodeRecipe(source, []byte("the node"), []byte("the agent"))
}

func TestAnEditOfTheDockerfileThatKeepsTheImageKeepsTheRecipe(t *testing.T) {
	want, err := editedRecipe(t)
	if err != nil || strings.Contains(want.text, "FROM ${GO_IMAGE}") {
		t.Fatalf("the recipe needs the image of Go (error %v):\n%s", err, want.text)
	}

	for name, edit := range map[string][]string{
		"a name for the last stage": {"FROM scratch", "FROM scratch AS node"},
		"another name":              {"AS build", "AS Compile", "--from=build", "--from=compile"},
		"the number of the stage":   {"--from=build", "--from=0"},
		"lower case":                {"FROM ", "from ", " AS ", " as ", "COPY ", "copy "},
		"comments":                  {"FROM scratch\n", "# FROM scratch\n  FROM   scratch \n# COPY --from=build /out/other /\n"},
		"a syntax line":             {"# The image of a node", "\uFEFF# syntax=docker/dockerfile:1\n# The image of a node"},
		"CRLF":                      {"\n", "\r\n"},
		"a continued line":          {"--from=build /out/raftd", "--from=build \\\n  /out/raftd"},
		"flags of BuildKit":         {"COPY --from", "COPY --link --chmod=0755 --from", "RUN ", "RUN --mount=type=cache,target=/go "},
		"a platform":                {"FROM scratch", "FROM --platform=$TARGETPLATFORM scratch"},
		"another directory":         {"/out/", "/src/bin/"},
	} {
		got, err := editedRecipe(t, edit...)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("after %s, the error is %v, and the recipe is:\n%s", name, err, got.text)
		}
	}
}

func TestADockerfileThatTheLabCannotFollowIsRefusedWithTheReason(t *testing.T) {
	for want, edit := range map[string][]string{
		"must copy a file named raftd": {"go build", "make"},
		"here-document":                {"EXPOSE 8000", "COPY <<END /motd\nhello\nEND"},
	} {
		_, err := editedRecipe(t, edit...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

func TestTheBuildContextLacksWhatDockerignoreExcludes(t *testing.T) {
	got, err := editedRecipe(t, "EXPOSE 8000", "COPY . /src")

	if err != nil || got.files[".env"].data != nil || got.files["node/API.md"].data == nil {
		t.Errorf("the context has %v (error %v)", got.files, err)
	}
}

func TestTheImageOfANodeHasWhatAnEditedDockerfileAdds(t *testing.T) {
	needDocker(t)
	edited, err := editedRecipe(t,
		"golang:1.27", image,
		"FROM scratch", "FROM unused.invalid/tools AS tools\nFROM ${GO_IMAGE} AS base\nCOPY node/*.md /doc/\nFROM base",
		"COPY --from=build /out/raftd /out/raftlab-agent /", "COPY --chmod=555 --from=build /out/ /\nCOPY --from=build /kvd /from-go-image")
	if err != nil {
		t.Fatal(err)
	}
	e, err := connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()

	tag := fmt.Sprintf("raftlab-test/edited:%d", os.Getpid())
	if err := edited.build(t.Context(), e, tag); err != nil {
		t.Fatalf("%v:\n%s", err, edited.text)
	}
	defer e.removeImage(context.Background(), tag)

	if mode, text := fileIn(t, e, tag, "/raftd"); mode != 0o555 || text != "the node" {
		t.Errorf("/raftd has the mode %o and the content %q", mode, text)
	}
	for _, path := range []string{"/kvd", "/from-go-image", "/doc/API.md"} {
		if _, text := fileIn(t, e, tag, path); text == "" {
			t.Errorf("%s is empty", path)
		}
	}
}
