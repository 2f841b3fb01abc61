package composefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
