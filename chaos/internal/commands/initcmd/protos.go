package initcmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness/starter"
	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/guess"
	"raftlab/internal/sets"
	"raftlab/internal/text/plaintext"
	"raftlab/linearizability"
)

// protoFiles are the .proto files of a project that define services.
type protoFiles struct {
	paths   []string // relative to the compose file
	isStore bool     // they seem to have a put and a get
	invalid []error

	// mayBeStore means that no valid file has the store's service, but an invalid one may. It is among the paths, so runs name its
	// mistake until the user has fixed it.
	mayBeStore bool
}

// findProtos looks in the directory of the compose file, in the build context of a node, and then in the module or repository around them.
func findProtos(dir string, node starter.Service) (found protoFiles) {
	dir, _ = filepath.Abs(dir) // the compose file was read, so the working directory exists
	built := node.Build
	if !filepath.IsAbs(built) {
		built = filepath.Join(dir, built)
	}
	roots := []string{dir, built, moduleOf(dir)}
	if _, err := os.Stat(filepath.Join(dir, "..", ".git")); err == nil { // as for deploy/compose.yml
		roots = append(roots, filepath.Dir(dir))
	}

	for _, root := range slices.Compact(roots) {
		isSettled := len(found.paths) > 0 && !found.mayBeStore
		if root == "" || isSettled {
			continue
		}

		wider := readProtos(dir, protosBelow(root))
		if len(found.paths) == 0 || wider.isStore {
			found = wider
		}
	}
	return found
}

// protoDepth is how many directories deep init looks for .proto files. It is enough for src/main/proto and a package below it, and spares a
// project's data.
const protoDepth = 8

// foreignDirs have the files of others, or copies that a build has made.
var foreignDirs = []string{"vendor", "third_party", "node_modules", "site-packages", "testdata", "target", "build", "runs"}

func protosBelow(root string) (paths []string) {
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // what cannot be read has no file
		switch {
		case err != nil || path == root:
		case !entry.IsDir() && filepath.Ext(path) == ".proto":
			paths = append(paths, path)
		case !entry.IsDir():
		case strings.HasPrefix(entry.Name(), ".") || slices.Contains(foreignDirs, entry.Name()),
			strings.Count(path[len(root):], string(filepath.Separator)) > protoDepth:
			return fs.SkipDir
		}
		return nil
	})
	return paths
}

var rpcLine = regexp.MustCompile(`\brpc\s+\w+\s*\(`)

// readProtos parses .proto files. It leaves out a file without a service, and a second copy of one.
func readProtos(dir string, paths []string) (found protoFiles) {
	var all grpc.Schema
	var unreadServices []string
	for _, path := range paths {
		relative, _ := filepath.Rel(dir, path) // both paths are absolute
		relative = filepath.ToSlash(relative)
		schema, err := grpc.ReadFiles(path)
		if err != nil && !errors.Is(err, grpc.ErrNoService) {
			found.invalid = append(found.invalid, err)
			text, _ := plaintext.ReadFile(path) // err has the reason
			if rpcLine.MatchString(text) {
				unreadServices = append(unreadServices, relative)
			}
		}

		added := sets.Filter(schema, func(m grpc.Method) bool {
			return !slices.ContainsFunc(all, func(other grpc.Method) bool { return other.FullName() == m.FullName() })
		})
		if len(added) > 0 {
			found.paths = append(found.paths, relative)
			all = append(all, added...)
		}
	}

	found.isStore = len(guess.Requests(all, linearizability.Put)) > 0 && len(guess.Requests(all, linearizability.Get)) > 0
	found.mayBeStore = !found.isStore && len(unreadServices) > 0
	if found.mayBeStore {
		found.paths = append(found.paths, unreadServices...)
	}
	return found
}
