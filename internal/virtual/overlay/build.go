// Package overlay builds an unmodified Go program so that it runs in virtual time. It changes the standard library of the user's Go with
// go build -overlay, and never writes to that Go. The lab itself is an ordinary build.
//
// The file patches.go lists the changes, and the folder _std contains the added files. Among them, package labguest is the kernel that the
// program sees. It talks to package harness/cluster/virtual through package wire. A change of _std/labguest only links the programs
// again. Any other change compiles everything.
//
// A process gets its turn only when all goroutines of the lab wait. Two goroutines of the lab must therefore not use one node, or one
// counter, at the same virtual time: see bubble.Apart.
//
// To move to a new release of Go:
//
//  1. Name it in `supported` and in the test, and run `go test ./internal/virtual/overlay`. The test names each patch that has lost its place.
//  2. Read the reason beside that patch in patches.go, and find the new place.
//  3. Read the changes of runtime/{proc,synctest,time,select,rand,sema}.go, internal/runtime/maps, internal/poll and sync. Look for new
//     random numbers, orders that depend on addresses, real clocks, and goroutines of the runtime that run code of the program.
//  4. Run `go test ./harness/cluster/virtual ./node/virtual`. The first build checks the overlay with _check/main.go. A new system call of
//     package os or net appears as a limit, and belongs into _std/labguest.
//  5. Run one seed of `--system nats` and of `--system etcd` twice, with different values of GOGC, and compare the fingerprints.
package overlay

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/host/usercache"
	"raftlab/internal/sleep"
)

const guestPackage, guestFile = "labguest", "raftlab_guest.go"

// Supported returns an error if programs cannot run in virtual time on this machine.
func Supported() error {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		return fmt.Errorf("programs run in virtual time only on linux/amd64, and this is %s/%s", runtime.GOOS, runtime.GOARCH)
	}
	return nil
}

// Program says what to build.
type Program struct {
	Dir     string            // in which the go command runs
	Package string            // a main package, as the go command names it, or the path of its only file; @version selects a release
	Flags   []string          // of go build
	Replace map[string]string // further files to replace, as in the file of go build -overlay
	Cover   bool              // count which blocks of the program's own module run: see Coverage

	name string // of the package in errors, if it is not Package
	file bool   // Package is a file in Dir
}

func (p Program) failed(err error) error {
	where := "for virtual time"
	text := err.Error()
	mayLackCgo := strings.Contains(text, "build constraints exclude") || strings.Contains(text, "undefined: ")
	if mayLackCgo {
		where += ", which has no cgo"
	}
	return fmt.Errorf("cannot build %s %s: %w", cmp.Or(p.name, p.Package), where, err)
}

// Build writes the program to the file `to`.
func Build(ctx context.Context, p Program, to string) error {
	if p.Cover && len(p.Replace) > 0 {
		return errors.New("go build -cover ignores replaced files, so it would build the program without their changes")
	}
	t, p, err := locate(ctx, p)
	if err != nil {
		return err
	}
	return t.build(ctx, p, to)
}

// Packages returns the directory of each package of the program, by its import path.
func Packages(ctx context.Context, p Program) (map[string]string, error) {
	t, p, err := locate(ctx, p)
	if err != nil {
		return nil, err
	}

	args := slices.Concat([]string{"list", "-deps", "-f", "{{.ImportPath}} {{.Dir}}"}, p.Flags, []string{"--", p.Package})
	text, err := output(t.command(ctx, p.Dir, args))

	dirs := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		pkg, dir, _ := strings.Cut(line, " ")
		dirs[pkg] = dir
	}
	return dirs, err
}

// locate returns the Go for a program, and the program as that Go finds it.
func locate(ctx context.Context, p Program) (*toolchain, Program, error) {
	p, err := p.inItsFolder()
	if err != nil {
		return nil, p, err
	}

	t, err := open(ctx, p.Dir)
	if err != nil {
		return nil, p, err
	}

	p.Dir = t.replaceable(p.Dir)
	if p.isRelease() {
		if p, err = t.released(ctx, p); err != nil {
			err = p.failed(err)
		}
	}
	return t, p, err
}

// inItsFolder returns a program that has a path as the go command finds it there. The folder may belong to another module, with another Go.
func (p Program) inItsFolder() (Program, error) {
	if !build.IsLocalImport(p.Package) && !filepath.IsAbs(p.Package) {
		return p, nil
	}

	dir := p.Package
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(p.Dir, dir)
	}
	switch info, err := os.Stat(dir); {
	case err == nil && info.IsDir():
		p.name = p.Package
		p.Dir = dir
		p.Package = "."
	case err == nil && filepath.Ext(dir) == ".go" && !p.Cover:
		p.name = p.Package
		p.Dir = filepath.Dir(dir)
		p.Package = filepath.Base(dir)
		p.file = true
	default:
		return p, fmt.Errorf("cannot build %s for virtual time: %s is not a directory", p.Package, dir)
	}
	return p, nil
}

func (p Program) isRelease() bool { return !p.file && strings.Contains(p.Package, "@") }

// toolchain is the Go that builds the programs of a directory, with its overlay.
type toolchain struct {
	root, modules string // GOROOT and GOMODCACHE
	dir           string // contains the files of the overlay, and the latest build of each program
}

// trimCache is needed because each new program makes its overlay larger.
var trimCache = sync.OnceValue(usercache.Overlay.Trim)

// open finds the Go that the go command selects in dir, and writes its overlay to the user's cache, unless it is there.
func open(ctx context.Context, dir string) (*toolchain, error) {
	values, err := goIn(ctx, dir)
	if err != nil {
		return nil, err
	}
	if err := trimCache(); err != nil {
		return nil, err
	}

	t := &toolchain{root: values[1], modules: values[2]}
	sum := sha256.New()
	fmt.Fprintln(sum, values[0], t.root, patches)
	if err := eachAdded(func(name string, text []byte) { fmt.Fprintf(sum, "%s %q\n", name, text) }); err != nil {
		return nil, err
	}
	t.dir, err = usercache.Overlay.Use(fmt.Sprintf("%s-%.6x", supported, sum.Sum(nil)), func(string) error { return nil })
	if err != nil {
		return nil, err
	}

	if err := os.Symlink(t.modules, t.modulesLink()); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := t.once(ctx, "files", t.write); err != nil {
		return nil, err
	}
	return t, t.once(ctx, "check", func() error { return t.check(ctx) })
}

// write stores the files of the overlay below src, with a suffix that keeps tools from taking them for a package.
func (t *toolchain) write() error {
	files, err := generate(filepath.Join(t.root, "src"), patches)
	if err != nil {
		return fmt.Errorf("virtual time does not support the Go in %s: %w", t.root, err)
	}

	for name, text := range files {
		path := t.file(name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644)); err != nil {
			return err
		}
	}

	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return filepath.Ext(name) == "" })
	return os.WriteFile(t.file("names"), []byte(strings.Join(names, "\n")), 0o644)
}

func (t *toolchain) file(name string) string { return filepath.Join(t.dir, "src", name+".txt") }

func (t *toolchain) inModuleCache(path string) bool {
	return strings.HasPrefix(path, t.modules+string(filepath.Separator))
}

// modulesLink is named after its target, because one user can have several module caches.
func (t *toolchain) modulesLink() string {
	return filepath.Join(t.dir, fmt.Sprintf("modules-%.6x", sha256.Sum256([]byte(t.modules))))
}

// replaceable returns a path of a folder by which an overlay can replace its files. The go command refuses that in the module cache, which
// has a fetched raftlab and the toolchains that Go downloads. It compares only the paths (cmd/go/internal/modload), so a link serves.
func (t *toolchain) replaceable(dir string) string {
	if t.inModuleCache(dir) {
		return t.modulesLink() + strings.TrimPrefix(dir, t.modules)
	}
	return dir
}

// goroot returns the GOROOT for builds.
func (t *toolchain) goroot() string { return t.replaceable(t.root) }

// once calls do, unless a call with this name has succeeded for this overlay before, in any process.
func (t *toolchain) once(ctx context.Context, name string, do func() error) error {
	done := filepath.Join(t.dir, name+".done")
	return locked(ctx, done, func() error {
		if _, err := os.Stat(done); err == nil {
			return nil
		}
		if err := do(); err != nil {
			return err
		}
		return os.WriteFile(done, nil, 0o644)
	})
}

// locked calls do while no other process does so for this path.
func locked(ctx context.Context, path string, do func() error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(path + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()

	for {
		err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return do()
		}
		if err != syscall.EWOULDBLOCK {
			return fmt.Errorf("lock %s: %w", lock.Name(), err)
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// build keeps the latest build of each program in the cache, so that an unchanged one is not linked again.
func (t *toolchain) build(ctx context.Context, p Program, to string) error {
	find := []string{"list", "-f", "{{.Name}} {{with .Module}}{{.Path}}{{end}} {{.Dir}}", "-find"}
	text, err := output(t.command(ctx, p.Dir, slices.Concat(find, p.Flags, []string{"--", p.Package})))
	if err != nil {
		return p.failed(err)
	}
	text, isMain := strings.CutPrefix(text, "main ")
	module, dir, _ := strings.Cut(text, " ")
	if !isMain || strings.Contains(dir, "\n") {
		return fmt.Errorf("%s is not one main package", cmp.Or(p.name, p.Package))
	}
	if t.inModuleCache(dir) {
		return fmt.Errorf("%s belongs to another module, so name its release, such as %s@v1.2.3", p.Package, p.Package)
	}

	replace, err := t.replacements(dir, p.Cover)
	if err != nil {
		return err
	}
	maps.Copy(replace, p.Replace)
	if p.Cover {
		p.Flags = append([]string{"-cover", "-coverpkg", module + "/...", "-ldflags=-w"}, p.Flags...) // Coverage needs the symbols
	}

	list, _ := json.Marshal(map[string]any{"Replace": replace}) // strings always have an encoding
	sources := []string{"--", p.Package}
	if p.file {
		sources = append(sources, guestFile)
		dir = filepath.Join(dir, p.Package)
	}

	key := sha256.Sum256(fmt.Append(nil, dir, p.Flags, slices.Sorted(maps.Keys(p.Replace))))
	cached := filepath.Join(t.dir, "programs", fmt.Sprintf("%.8x", key))
	return locked(ctx, cached, func() error {
		if err := os.WriteFile(cached+".json", list, 0o644); err != nil {
			return err
		}
		args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s", unixFlags, "-overlay", cached + ".json", "-o", cached}
		if _, err := output(t.command(ctx, p.Dir, slices.Concat(args, p.Flags, sources))); err != nil {
			return p.failed(err)
		}

		_ = os.Remove(to)               // it may be a link to an earlier build
		if os.Link(cached, to) == nil { // the go command replaces the file in the cache, and does not write into it
			return nil
		}
		program, err := os.ReadFile(cached)
		if err != nil {
			return err
		}
		return os.WriteFile(to, program, 0o755)
	})
}

// replacements returns the overlay for the main package in dir. That package imports the guest, so a change of the guest compiles
// nothing else again.
func (t *toolchain) replacements(dir string, cover bool) (map[string]string, error) {
	names, err := os.ReadFile(t.file("names"))
	src := filepath.Join(t.goroot(), "src")
	replace := map[string]string{filepath.Join(dir, guestFile): t.file("import-in-main")}
	if cover { // the tool cover cannot read an added file of the main package, which imports runtime/coverage in such a build
		replace = map[string]string{filepath.Join(src, "runtime", "coverage", guestFile): t.file("import-in-coverage")}
	}
	for name := range strings.FieldsSeq(string(names)) {
		replace[filepath.Join(src, name)] = t.file(name)
	}
	return replace, err
}

// command returns a go command. C code would have its own clock, files and sockets, so cgo is off.
func (t *toolchain) command(ctx context.Context, dir string, args []string) *exec.Cmd {
	c := exec.CommandContext(ctx, filepath.Join(t.goroot(), "bin", "go"), args...)
	c.Dir = dir
	c.Env = append(c.Environ(), "GOROOT="+t.goroot(), "GOTOOLCHAIN=local", "CGO_ENABLED=0", "GOOS=linux", "GOARCH=amd64")
	if strings.HasPrefix(dir, t.dir) { // a module of the lab, to which the user's settings do not apply
		c.Env = append(c.Env, "GOFLAGS=", "GOWORK=off")
	}
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) } // so that it removes its work directory
	c.WaitDelay = 20 * time.Second
	return c
}

func output(c *exec.Cmd) (string, error) {
	text, err := c.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	return strings.TrimSpace(string(text)), err
}
