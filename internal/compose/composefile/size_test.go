package composefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"raftlab/internal/text/plaintext"
)

func TestAFileBeyondTheLimitIsRefused(t *testing.T) {
	const project = "name: large\nservices: {app: {image: app}}\n#"
	for size, want := range map[int]error{1 << 20: nil, plaintext.SettingsBytesMax + 1: ErrTooLarge} {
		file := filepath.Join(t.TempDir(), "compose.yml")
		err := os.WriteFile(file, []byte(project+strings.Repeat("x", size-len(project))), 0o600)
		if err != nil {
			t.Fatal(err)
		}

		_, ofDocuments := Documents(file)
		_, ofLoad := Source{Files: []string{file}}.Load(t.Context())
		if !errors.Is(ofDocuments, want) || !errors.Is(ofLoad, want) {
			t.Errorf("%d bytes: got the errors %v and %v, want %v", size, ofDocuments, ofLoad, want)
		}
	}
}

func TestTheLimitAppliesToEachFileThatAProjectNames(t *testing.T) {
	const app = "services: {app: {image: app}}"
	for large, main := range map[string]string{
		".env":             app,
		"app.env":          "services: {app: {image: app, env_file: [{path: app.env}]}}",
		"app.labels":       "services: {app: {image: app, label_file: app.labels}}",
		"base.yml":         "services: {app: {image: app, extends: {file: base.yml, service: app}}}",
		"other.yml":        "include: ['${OTHER:-other}.yml']",
		"other.env":        "include: [{path: [sub/outer.yml], env_file: other.env}]",
		"sub/.env":         "include: [sub/outer.yml]",
		"sub/inner.yml":    "include: [sub/outer.yml]",
		"sub/extended.yml": "include: [sub/outer.yml]",
		"inner.yml":        "include: [{path: sub/outer.yml, project_directory: .}]",
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"compose.yml":      {Data: []byte(main)},
			"sub/outer.yml":    {Data: []byte("include: [inner.yml]")},
			"sub/inner.yml":    {Data: []byte("services: {app: {extends: {file: extended.yml, service: app}}}")},
			"sub/extended.yml": {Data: []byte(app)},
		})
		path := filepath.Join(dir, large)
		err = errors.Join(err, os.WriteFile(path, nil, 0o600), os.Truncate(path, plaintext.SettingsBytesMax+1))
		if err != nil {
			t.Fatal(err)
		}

		_, err = Source{Files: []string{filepath.Join(dir, "compose.yml")}}.LoadOr(t.Context(), func() (string, error) { return app, nil })
		if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), path+":") {
			t.Errorf("with a large %s, got the error %v", large, err)
		}
	}
}
