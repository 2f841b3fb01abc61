package reference

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"raftlab/chaos/internal/launch"
)

var update = flag.Bool("update", false, "write the generated files of the manual")

const folder = "../../../harness/docs/reference"

func TestTheGeneratedFilesAreCurrent(t *testing.T) {
	files, err := Files(os.DirFS(folder))
	if err != nil {
		t.Fatal(err)
	}

	for name, want := range files {
		path := filepath.Join(folder, name)
		if *update {
			writeFile(t, path, want)
		}
		if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s is stale or missing; run go test ./chaos/internal/reference -update", name)
		}
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

var publishedSchema = sync.OnceValues(func() (*jsonschema.Schema, error) {
	return jsonschema.NewCompiler().Compile(filepath.Join(folder, schemaFile))
})

// bySchema returns what the published schema says about a compose file.
func bySchema(t *testing.T, text string) error {
	t.Helper()
	compiled, err := publishedSchema()
	if err != nil {
		t.Fatal(err)
	}

	var file map[string]any
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	return compiled.Validate(file)
}

func byLab(t *testing.T, text string) error {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "compose.yml"), text)
	_, err := launch.OpenFolder(dir)
	return err
}

const client = "  client: ./client.py\n"

func TestTheSchemaAndTheLabAcceptEachExample(t *testing.T) {
	for _, f := range ownFields() {
		text := example(f)
		if f.Name == "alternatives" {
			text += client
		}
		if schema, lab := bySchema(t, text), byLab(t, text); schema != nil || lab != nil {
			t.Errorf("%sthe schema says %v, and the lab %v", text, schema, lab)
		}
	}
}

func TestTheSchemaAndTheLabAgreeOnTheFormOfEachFlag(t *testing.T) {
	for _, f := range flagFields(launch.NewFlags().Set) {
		for _, value := range []string{"a", "[a, b]", "{a: b}"} {
			text := "x-raftlab:\n  " + f.Name + ": " + value + "\n"
			if f.Name != "client" {
				text += client
			}
			if schema, lab := bySchema(t, text), byLab(t, text); (schema == nil) != (lab == nil) {
				t.Errorf("%sthe schema says %v, and the lab %v", text, schema, lab)
			}
		}
	}
}

func TestTheSchemaAndTheLabRefuseUsualMistakes(t *testing.T) {
	for _, field := range []string{
		"invariants: {}", "system: .", "load: ./buy.sh", "setup: [./user.sh]", "always: {db: psql}",
		"eventually: {ships: {db: a, api: b}}", "variants: {a: {variants: {}}}", "variants: {a: {lod: {}}}",
	} {
		text := "x-raftlab:\n  " + field + "\n"
		if schema, lab := bySchema(t, text), byLab(t, text); schema == nil || lab == nil {
			t.Errorf("%s: the schema says %v, and the lab %v", field, schema, lab)
		}
	}
}

func TestTheSchemaAcceptsTheExamplesAndTheGallery(t *testing.T) {
	for _, folders := range []string{"examples/*", "gallery/*", "gallery/*/*"} {
		paths, _ := filepath.Glob("../../../harness/" + folders + "/docker-compose.yml")
		sections := 0
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err == nil {
				err = bySchema(t, string(text))
			}
			if err != nil {
				t.Errorf("%s: %v", path, err)
			}
			sections += strings.Count(string(text), "x-raftlab:")
		}

		if sections == 0 {
			t.Errorf("no project in %s has the section", folders)
		}
	}
}
