// Package ownsource finds the source of this module, and compiles programs from it, such as raftd and the agent.
package ownsource

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
	"unicode"

	"raftlab/internal/host/version"
)

// Source is a folder with this module.
type Source struct {
	Dir     string
	version string // empty unless Go has fetched the folder
}

// modulePath is derived, because a release may rename the module.
var modulePath, _, _ = strings.Cut(reflect.TypeFor[Source]().PkgPath(), "/internal/")

// Fetched returns this module as Go has fetched it for the running program, as for `go tool` and `go install`. It returns nil if the
// program was built from a local folder.
func Fetched() *debug.Module {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}

	for _, module := range append([]*debug.Module{&info.Main}, info.Deps...) {
		origin := cmp.Or(module.Replace, module)
		if module.Path == modulePath && origin.Sum != "" {
			return origin
		}
	}
	return nil
}

// Find returns the module that Go has fetched. For a program from a local folder, it tries a clone around the working directory, the copy
// that the module of the working directory requires, and the clone in which the program was built.
func Find(ctx context.Context) (Source, error) {
	fetched := Fetched()
	if fetched != nil {
		dir, err := download(ctx, fetched)
		if err != nil {
			return Source{}, fmt.Errorf("find the source of raftlab, %s@%s: %w", fetched.Path, fetched.Version, err)
		}
		return Source{Dir: dir, version: fetched.Version}, nil
	}

	working, _ := os.Getwd()
	dir := cloneAround(working)
	if dir == "" {
		dir, _ = runGo(ctx, "", nil, "list", "-mod=readonly", "-m", "-f", "{{.Dir}}", modulePath) // this mode ignores a folder vendor
	}

	_, file, _, _ := runtime.Caller(0) // relative after -trimpath
	program, _ := os.Executable()
	dir = cmp.Or(dir, cloneAround(file), cloneAround(program))
	if dir == "" {
		return Source{}, errors.New("this raftlab was built in a clone that it cannot find; run it there, or install it with `make install`")
	}
	return Source{Dir: dir}, nil
}

// cloneAround returns the root of this module above an absolute path, or an empty string.
func cloneAround(path string) string {
	for filepath.IsAbs(path) && path != filepath.Dir(path) {
		text, _ := os.ReadFile(filepath.Join(path, "go.mod"))
		if bytes.HasPrefix(text, []byte("module "+modulePath+"\n")) {
			return path
		}
		path = filepath.Dir(path)
	}
	return ""
}

// download returns the folder of a module in the module cache. It asks the network only if the cache has lost the module.
func download(ctx context.Context, module *debug.Module) (string, error) {
	const outsideOfModules = "/"
	cache, err := runGo(ctx, outsideOfModules, nil, "env", "GOMODCACHE")
	if err != nil {
		return "", err
	}

	name := module.Path + "@" + module.Version
	dir := filepath.Join(cache, escapeCase(name))
	_, err = os.Stat(filepath.Join(dir, "go.mod"))
	if err == nil {
		return dir, nil
	}

	// The program knows the checksum, so the public database need not learn the name of a private module.
	reply, err := runGo(ctx, outsideOfModules, []string{"GONOSUMDB=" + module.Path}, "mod", "download", "-json", name)
	var found struct{ Dir, Sum, Error string }
	unreadable := json.Unmarshal([]byte(reply), &found)
	switch {
	case found.Error != "":
		return "", errors.New(found.Error)
	case err != nil || unreadable != nil:
		return "", cmp.Or(err, unreadable)
	case found.Sum != module.Sum:
		return "", fmt.Errorf("it has the checksum %s, but this program was built from %s; install raftlab again", found.Sum, module.Sum)
	}
	return found.Dir, nil
}

// escapeCase follows https://go.dev/ref/mod#module-cache: a capital letter becomes an exclamation mark and the small letter.
func escapeCase(name string) string {
	var escaped strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			escaped.WriteByte('!')
		}
		escaped.WriteRune(unicode.ToLower(r))
	}
	return escaped.String()
}

// Build compiles a package such as ./chaos/agent for a platform, with the hooks for the lab. It builds in this module, because the go.sum
// of a user's module may lack what only that package imports.
func (s Source) Build(ctx context.Context, pkg, goos, goarch, out string, flags ...string) error {
	args := []string{"build", "-mod=readonly", "-tags", "lab", "-trimpath", "-o", out}
	if s.version == "" {
		args = append(args, "-ldflags=-s")
	} else { // a Git repository around the module cache says nothing about this module
		args = append(args, "-buildvcs=false", "-ldflags=-s "+version.LinkerFlag(s.version))
	}
	args = append(append(args, flags...), pkg)

	_, err := runGo(ctx, s.Dir, []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + goarch, "GOWORK=off"}, args...)
	return err
}

// Compile is Build for a program that goes into an image. It returns the content of the program.
func (s Source) Compile(ctx context.Context, pkg, goarch string, flags ...string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "raftlab-build-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	program := filepath.Join(dir, "program")
	err = s.Build(ctx, pkg, "linux", goarch, program, flags...)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(program)
}

// runGo returns the output of the go command, also after an error.
func runGo(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	var complaint bytes.Buffer
	command := exec.CommandContext(ctx, "go", args...)
	command.Dir = dir
	command.Env = append(command.Environ(), env...)
	command.Stderr = &complaint
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) } // go then ends its compilers
	command.WaitDelay = 5 * time.Second

	output, err := command.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		err = errors.New("PATH has no go, which compiles raftd and the agent; a raftlab from `make install` needs none")
	case err != nil:
		err = fmt.Errorf("go %s: %w: %s", args[0], err, bytes.TrimSpace(complaint.Bytes()))
	}
	return strings.TrimSpace(string(output)), err
}
