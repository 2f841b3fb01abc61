package overlay

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// released returns the program for a package with a version, such as go.etcd.io/etcd/server/v3@v3.7.3. It makes a module that requires the
// release. The overlay must add a file to the main package, which the go command refuses in the module cache, so the module replaces the release
// by a link to it.
func (t *toolchain) released(ctx context.Context, p Program) (Program, error) {
	wanted := p.Package
	pkg, version, _ := strings.Cut(wanted, "@")
	if !strings.HasPrefix(version, "v") || strings.Count(version, ".") < 2 {
		return p, fmt.Errorf("%s must name one release, such as @v1.2.3, so that a seed repeats", wanted)
	}
	name := fmt.Sprintf("release-%.8x", sha256.Sum256([]byte(wanted)))
	p.Dir, p.Package = filepath.Join(t.dir, name), pkg
	return p, t.once(ctx, name, func() error {
		if err := errors.Join(os.RemoveAll(p.Dir), os.MkdirAll(p.Dir, 0o755), os.WriteFile(filepath.Join(p.Dir, "go.mod"), []byte("module release\n"), 0o644)); err != nil {
			return err
		}
		run := func(args ...string) (string, error) { return output(t.command(ctx, p.Dir, args)) }
		if _, err := run("get", "--", wanted); err != nil {
			return err
		}
		found, err := run("list", "-find", "-f", "{{.Module.Path}} {{.Module.Dir}}", "--", pkg)
		if err != nil {
			return err
		}
		module, dir, _ := strings.Cut(found, " ")
		if err := os.Symlink(dir, filepath.Join(p.Dir, "source")); err != nil {
			return err
		}
		_, err = run("mod", "edit", "-replace", module+"=./source")
		return err
	})
}
