package composefile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

// overridden returns the project after the service db has got the variable A and an argument.
func overridden(t *testing.T, db string) (*types.Project, error) {
	t.Helper()
	source := Source{Files: []string{filepath.Join(t.TempDir(), "compose.yaml")}}
	write := func(text string) *types.Project {
		err := os.WriteFile(source.Files[len(source.Files)-1], []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		project, err := source.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return project
	}
	project := write("services: {other: {image: i}, db: {image: i, " + db + "}}")
	text, err := Override(source, project, []string{"db"}, []string{"A=$new"}, []string{"--tag=$HOME"})
	if err != nil {
		return nil, err
	}
	source.Files = append(source.Files, filepath.Join(source.Dir(), "settings.yaml"))
	return write(string(text)), nil
}

func TestAnOverrideAddsToTheCommandAndTheVariablesOfItsServicesAsText(t *testing.T) {
	project, err := overridden(t, `command: "serve 'a $$b'", environment: {A: old, B: kept}`)
	if err != nil {
		t.Fatal(err)
	}
	db := project.Services["db"]
	if !slices.Equal(db.Command, []string{"serve", "a $b", "--tag=$HOME"}) || *db.Environment["A"] != "$new" || *db.Environment["B"] != "kept" {
		t.Errorf("db has the command %q and the variables %v", db.Command, db.Environment.ToMapping())
	}
	if other := project.Services["other"]; len(other.Command)+len(other.Environment) > 0 {
		t.Errorf("a service that is no node has got %q and %v", other.Command, other.Environment)
	}
}

func TestAnArgumentThatWouldNotReachTheProgramIsRefused(t *testing.T) {
	for db, want := range map[string]string{
		"hostname: h":            "would replace its image's command",
		`command: sh -c "serve"`: "is a shell script",
		"entrypoint: [/bin/bash, -e, -xc], command: [go]": "is a shell script",
	} {
		_, err := overridden(t, db)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", db, err, want)
		}
	}
}
