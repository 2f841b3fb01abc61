package overlay

import (
	"context"
	"fmt"
	"go/version"
	"os/exec"
	"slices"
	"strings"
)

// goIn returns the release, GOROOT and GOMODCACHE of the Go that builds the programs of dir, or why there is none for virtual time.
func goIn(ctx context.Context, dir string) ([]string, error) {
	if err := Supported(); err != nil {
		return nil, err
	}

	ask := func(env []string, args ...string) ([]string, error) {
		c := exec.CommandContext(ctx, "go", args...)
		c.Dir = dir
		c.Env = append(c.Environ(), env...)
		text, err := output(c)
		return append(strings.Split(text, "\n"), "", ""), err
	}

	settings := []string{"env", "GOVERSION", "GOROOT", "GOMODCACHE"}
	local := []string{"GOTOOLCHAIN=local"}
	values, err := ask(nil, settings...)
	if err != nil {
		return nil, fmt.Errorf("virtual time needs Go: %w", err)
	}
	unsupported := checkRelease(values[0])
	if unsupported == nil {
		return values, nil
	}

	// A line `toolchain` in go.mod only suggests a release, and the line `go` demands one (https://go.dev/doc/toolchain).
	installed, err := ask(local, settings...)
	chosen, _ := ask(nil, "env", "GOTOOLCHAIN") // the same command has just worked
	if err == nil && strings.HasSuffix(chosen[0], "auto") && checkRelease(installed[0]) == nil {
		if _, err := ask(local, "list", "-m"); err == nil {
			return installed, nil
		}
	}

	demanded, _ := ask(nil, "list", "-m", "-f", "go{{.GoVersion}}") // fails outside of a module, where nothing is demanded
	if lang := version.Lang(slices.MaxFunc(demanded, version.Compare)); version.Compare(lang, supported) > 0 {
		return nil, fmt.Errorf("%w, because go.mod requires %s; use containers", unsupported, lang)
	}
	return nil, fmt.Errorf("%w; GOTOOLCHAIN=go%s selects the tested release", unsupported, tested)
}

// Release returns the release of Go in the working directory, or why it cannot build for virtual time. It builds nothing.
func Release(ctx context.Context) (string, error) {
	values, err := goIn(ctx, "")
	if err != nil {
		return "", err
	}
	return values[0], nil
}

// Needs names the release of Go and the platform that virtual time supports.
func Needs() string { return supported + " on linux/amd64" }

// checkRelease takes a GOVERSION such as "go1.27.5 X:nodwarf5".
func checkRelease(name string) error {
	if release, _, _ := strings.Cut(name, " "); version.Lang(release) != supported {
		return fmt.Errorf("virtual time needs %s, but the go command is %s", Needs(), name)
	}
	return nil
}
