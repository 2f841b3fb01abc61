package shorttest

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// After `make test`, .ci/full executes only the tests that were skipped. A test that silently does less would never run whole.
func TestNoTestDoesLessWithoutSayingSo(t *testing.T) {
	function := regexp.MustCompile(`(?ms)^(func|var) .*?^}`)
	saysSo := regexp.MustCompile(`\.Skip|\*testing\.M\b`)
	root := os.DirFS("../../..")
	files := 0

	err := fs.WalkDir(root, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "internal/testenv/shorttest/") {
			return nil // another test may remove its files now
		}
		text, err := fs.ReadFile(root, name)
		files++

		for _, body := range function.FindAllString(string(text), -1) {
			if strings.Contains(body, "testing.Short()") && !saysSo.MatchString(body) {
				head, _, _ := strings.Cut(body, "\n")
				t.Errorf("%s: %s asks testing.Short, and skips nothing; use shorttest.Shortened", name, head)
			}
		}
		return err
	})
	if err != nil || files < 100 {
		t.Fatalf("%d files of tests were read, with the error %v", files, err)
	}
}
