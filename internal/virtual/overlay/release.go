package overlay

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// released returns the program for a package with a version, such as go.etcd.io/etcd/server/v3@v3.7.3. It makes a module that requires the
// release. The overlay must add a file to the main package, which the go command refuses in the module cache, so the module replaces the release
// by a link to it.
func (t *toolchain) released(ctx context.Context, p Program) (Program, error) {
	wanted := p.Package
	pkg, tag, _ := strings.Cut(wanted, "@")
	if !strings.HasPrefix(tag, "v") || strings.Count(tag, ".") < 2 {
		return p, fmt.Errorf("%s must name one release, such as @v1.2.3, so that a seed repeats", wanted)
	}

	name := fmt.Sprintf("release-%.8x", sha256.Sum256([]byte(wanted)))
	p.Dir = filepath.Join(t.dir, name)
	p.Package = pkg
	return p, t.once(ctx, name, func() error {
		err := errors.Join(
			os.RemoveAll(p.Dir),
			os.MkdirAll(p.Dir, 0o755),
			os.WriteFile(filepath.Join(p.Dir, "go.mod"), []byte("module release\n"), 0o644),
		)
		if err != nil {
			return err
		}

		run := func(args ...string) (string, error) { return output(t.command(ctx, p.Dir, args)) }
		if _, err := run("get", "--", wanted); err != nil {
			return err
		}

		found, err := run("list", "-find", "-f", "{{.Module.Path}}\n{{.Module.Dir}}\n{{.Module.GoMod}}", "--", pkg)
		if err != nil {
			return err
		}
		module, paths, _ := strings.Cut(found, "\n")
		dir, goMod, _ := strings.Cut(paths, "\n")
		if err := os.Symlink(dir, filepath.Join(p.Dir, "source")); err != nil {
			return err
		}

		defaults, err := run("mod", "edit", "-json", goMod)
		if err != nil {
			return err
		}
		flags, err := debugFlags(defaults)
		if err == nil {
			_, err = run(append([]string{"mod", "edit", "-replace", module + "=./source"}, flags...)...)
		}
		return err
	})
}

// debugFlags returns the flags of `go mod edit` that give a main module the defaults of GODEBUG that the release has in its own module. The
// argument is the release's go.mod, as JSON. Releases of Go before 1.20 count as 1.20 (https://go.dev/doc/godebug#default).
func debugFlags(goMod string) ([]string, error) {
	var release struct {
		Go      string
		Godebug []struct{ Key, Value string }
	}
	if err := json.Unmarshal([]byte(goMod), &release); err != nil {
		return nil, err
	}
	flags := []string{"-godebug=default=" + slices.MaxFunc([]string{"go1.20", version.Lang("go" + release.Go)}, version.Compare)}
	for _, setting := range release.Godebug {
		flags = append(flags, "-godebug="+setting.Key+"="+setting.Value)
	}
	return flags, nil
}
