package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestThePageOfAFailureShowsItsLimitsAndTheEndOfEachLogAsText(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"run.json":         `{"verdict": "FAIL", "members": ["db"], "services": ["worker"], "limits": ["the call sync was refused"]}`,
		"nodes/worker/log": "the first line\n" + strings.Repeat("filler\n", 5000) + "pool <b>closed</b>\n",
	} {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err != nil || os.WriteFile(path, []byte(text), 0o600) != nil {
			t.Fatalf("cannot write %s: %v", path, err)
		}
	}
	r, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	err = r.HTML(&page)
	for text, want := range map[string]bool{"call sync was refused": true, "pool &lt;b&gt;closed": true, "<summary>worker": true, "the first line": false} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("want %q in the page: %v (error %v)", text, want, err)
		}
	}
}
