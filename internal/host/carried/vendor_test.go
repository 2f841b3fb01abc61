package carried

import (
	"go/build"
	"path/filepath"
	"slices"
	"testing"
)

// `go mod vendor` resolves the patterns of all build tags, and a fetched raftlab lacks the folder that `make install` writes.
func TestTheEmbeddedPatternMatchesWithoutThePrograms(t *testing.T) {
	carrying := build.Default
	carrying.BuildTags = []string{"carry"}
	pkg, err := carrying.ImportDir(".", 0)
	if err != nil || len(pkg.EmbedPatterns) == 0 {
		t.Fatalf("found the patterns %q: %v", pkg.EmbedPatterns, err)
	}

	for _, pattern := range pkg.EmbedPatterns {
		matches, err := filepath.Glob(pattern)
		committed := slices.DeleteFunc(matches, func(name string) bool { return name == "linux" })
		if len(committed) == 0 {
			t.Errorf("the pattern %s matches no committed file: %v", pattern, err)
		}
	}
}
