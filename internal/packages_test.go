package internal

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// forUsers has the packages that users import.
var forUsers = []string{
	"chaos", "chaos/chaostest", "chaos/composetest", "chaos/schedule",
	"harness", "harness/workload", "harness/systems/httpkv", "harness/systems/raftkv",
	"harness/cluster/virtual", "harness/cluster/process", "harness/cluster/docker",
	"linearizability", "linearizability/judge", "linearizability/transactions",
	"raft", "node", "node/client", "node/storage/vfs",
}

// publicPackages returns the comment of each package of this module that another module can import, by its folder.
func publicPackages(t *testing.T) map[string]string {
	t.Helper()
	root := os.DirFS("..")
	comments := map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if entry.IsDir() {
			_, err := fs.Stat(root, path.Join(name, "go.mod"))
			isHidden := name == "runs" || entry.Name() == "internal" || entry.Name() == "testdata" || strings.ContainsAny(entry.Name()[:1], "._")
			if err == nil || isHidden {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}

		file, err := parser.ParseFile(token.NewFileSet(), path.Join("..", name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err == nil && file.Name.Name != "main" && !strings.HasSuffix(file.Name.Name, "_test") {
			comments[path.Dir(name)] += file.Doc.Text()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return comments
}

func TestEachPublicPackageSaysWhereToBeginOrThatItServesTheLab(t *testing.T) {
	comments := publicPackages(t)

	beginning := regexp.MustCompile(`[Bb]egin\s+(here,\s+)?with\s+(\[|package\s)`)
	for _, dir := range forUsers {
		if !beginning.MatchString(comments[dir]) {
			t.Errorf("%s is for users, so its comment needs a sentence such as: Begin with [New].", dir)
		}
	}

	for dir, comment := range comments {
		want := "Package " + path.Base(dir) + " serves the lab"
		if !slices.Contains(forUsers, dir) && !strings.HasPrefix(comment, want) {
			t.Errorf("the comment of %s must begin with %q; or move the package below a folder internal", dir, want)
		}
	}
}
