// Package outdir creates the directory to which the lab writes its runs.
package outdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Make creates a directory and its parents, and hides it from Git, because it often lies in a user's repository. A directory that exists
// may hold files of the user, so Make leaves it as it is.
func Make(dir string) error {
	_, missing := os.Stat(dir)
	err := os.MkdirAll(dir, 0o755)
	if err != nil || !errors.Is(missing, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o644)
}
