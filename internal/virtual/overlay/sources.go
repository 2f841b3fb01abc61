package overlay

import (
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// listedPackage has the fields of `go help list` that name the inputs of a package.
type listedPackage struct {
	Dir    string
	Module *listedModule

	GoFiles, CgoFiles, CFiles, CXXFiles, HFiles, SFiles, SysoFiles, EmbedFiles []string
}

type listedModule struct {
	Version, GoMod string // a module in a directory of the user has no version
	Replace        *listedModule
}

// Sources returns the files of the user from which Go builds a program: those of its main package, and the others. Some may not exist.
// A release has no such files. Any Go can list them, so a project in containers does not wait for the overlay.
func Sources(ctx context.Context, p Program) (main, others []string, _ error) {
	p, err := p.inItsFolder()
	if err != nil || p.isRelease() {
		return nil, nil, err
	}

	ask := func(args ...string) (string, error) {
		c := exec.CommandContext(ctx, "go", args...)
		c.Dir = p.Dir
		c.Env = append(c.Environ(), "CGO_ENABLED=0", "GOOS=linux")
		return output(c)
	}
	const fields = "-json=Dir,Module,GoFiles,CgoFiles,CFiles,CXXFiles,HFiles,SFiles,SysoFiles,EmbedFiles"
	text, err := ask(slices.Concat([]string{"list", "-e", "-deps", fields}, p.Flags, []string{"--", p.Package})...)
	if err != nil {
		return nil, nil, err
	}

	for listing := json.NewDecoder(strings.NewReader(text)); listing.More(); {
		var pkg listedPackage
		err := listing.Decode(&pkg)
		if err != nil {
			return nil, nil, err
		}

		module := pkg.Module
		if module != nil && module.Replace != nil {
			module = module.Replace
		}
		isVendored := module != nil && strings.Contains(pkg.Dir, "/vendor/")
		switch {
		case !listing.More(): // -deps lists a package after its dependencies
			main = pkg.files()
		case isVendored:
			others = append(others, pkg.files()...)
		case module != nil && module.Version == "":
			others = slices.Concat(others, pkg.files(), moduleFiles(module.GoMod))
		}
	}

	text, err = ask("env", "GOMOD", "GOWORK")
	goMod, goWork, _ := strings.Cut(text, "\n")
	if filepath.IsAbs(goWork) {
		others = append(others, goWork, goWork+".sum")
	}
	return main, append(others, moduleFiles(goMod)...), err
}

func (p listedPackage) files() (paths []string) {
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.CXXFiles, p.HFiles, p.SFiles, p.SysoFiles, p.EmbedFiles) {
		paths = append(paths, filepath.Join(p.Dir, name))
	}
	return paths
}

func moduleFiles(goMod string) []string {
	dir, isModule := strings.CutSuffix(goMod, "go.mod")
	if !isModule {
		return nil
	}
	return []string{goMod, dir + "go.sum", dir + "vendor/modules.txt"}
}
