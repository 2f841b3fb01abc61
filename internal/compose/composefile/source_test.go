package composefile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// write creates a folder. Each file is NAME: CONTENT, or only a name.
func write(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		name, text, _ := strings.Cut(file, ": ")
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestTheFilesAreThoseThatComposeWouldUse(t *testing.T) {
	usual := []string{"compose.yaml", "compose.override.yaml", "a.yml"}
	listing := append(slices.Clone(usual), ".env: COMPOSE_FILE=a.yml")
	for name, c := range map[string]struct {
		files              []string
		named, shell, want string
	}{
		"a folder":                       {usual, ".", "", "compose.yaml compose.override.yaml"},
		"the default file":               {usual, "compose.yaml", "", "compose.yaml compose.override.yaml"},
		"another file":                   {usual, "a.yml", "", "a.yml"},
		"a list in .env":                 {listing, ".", "", "a.yml"},
		"a file that the list lacks":     {listing, "compose.yaml", "", "compose.yaml compose.override.yaml"},
		"a list in the shell":            {listing, ".", "compose.yaml:a.yml", "compose.yaml a.yml"},
		"a shell's list for other files": {usual, ".", "elsewhere.yml", "compose.yaml compose.override.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("COMPOSE_FILE", c.shell)
			if c.shell == "" {
				os.Unsetenv("COMPOSE_FILE")
			}
			dir := write(t, c.files...)
			source, err := Locate([]string{filepath.Join(dir, c.named)}, nil, nil)
			if got := strings.ReplaceAll(strings.Join(source.Files, " "), dir+"/", ""); got != c.want || err != nil {
				t.Errorf("got %q and the error %v, want %q", got, err, c.want)
			}
		})
	}
}

func TestAFileThatOnlyTheInstalledComposeAcceptsIsReadFromItsOutput(t *testing.T) {
	source := Source{Files: []string{filepath.Join(write(t, "a.yml: services: {db: {image: a, image: b}}"), "a.yml")}}
	const config = "version: '2.4'\nservices: {db: {image: b, command: echo $$A, volumes: ['data:/data:rw']}," +
		" tool: {image: b, profiles: [tools]}}"
	project, err := source.LoadOr(t.Context(), func() (string, error) { return config, nil })
	if err != nil || len(project.Services) != 1 || project.Services["db"].Command[1] != "$A" {
		t.Errorf("got %+v and the error %v, want the service db", project, err)
	}
	_, err = source.LoadOr(t.Context(), func() (string, error) { return "", errors.New("no compose") })
	if err == nil || !strings.Contains(err.Error(), "image") {
		t.Errorf("without compose, got %v, want the cause", err)
	}
}

func TestASectionInsideAServiceIsRefused(t *testing.T) {
	source := Source{Files: []string{filepath.Join(write(t, "a.yml: services: {db: {image: a, x-raftlab: {port: 1}}}"), "a.yml")}}
	if _, err := source.Load(t.Context()); err == nil || !strings.Contains(err.Error(), "no effect in the service db") {
		t.Errorf("got %v, want an error that names the service", err)
	}
}
