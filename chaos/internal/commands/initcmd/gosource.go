package initcmd

import (
	"cmp"
	"fmt"
	gobuild "go/build"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/launch"
	"raftlab/harness/starter"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
)

// anyGo is an example for the field `go` if init finds no source.
const anyGo = "example.com/mydb@v1.2.3 or ../mydb/cmd/mydb"

// proposeGo sets p.Go and p.GoClient, the Go packages for virtual time, and prints what the user must add. `mains` and `sure` are the
// results of goPackages.
func proposeGo(stdout io.Writer, p *starter.Proposal, mains []string, sure bool) {
	switch {
	case sure:
		p.Go = mains[0]
		fmt.Fprintf(stdout, "found   the Go package %s: --backend virtual runs it under deterministic simulation, "+
			"where a seed reproduces a run exactly\n", p.Go)
	case len(mains) > 0:
		fmt.Fprintf(stdout, "review  if the nodes run one of your Go packages, name it in x-raftlab for --backend virtual, "+
			"such as go: %s\n", someOf(mains))
	case p.Known && p.Prepare == "":
		return
	default:
		fmt.Fprintln(stdout, "found   no Go source: --backend virtual runs the nodes from their images, in any language")
		fmt.Fprintf(stdout, "        a Go program runs faster there if x-raftlab names its main package, such as go: %s\n", anyGo)
	}

	if p.Prepare != "" {
		p.GoClient = "./" + starter.Program + ".go"
	} else if len(mains) > 0 && p.Client != "" {
		fmt.Fprintln(stdout, "        a Go client (go-client) runs faster there; "+
			"init --language go generates one if there is no x-raftlab section yet")
	}
}

// sayMissingGo says which fields for virtual time the section of a compose file lacks.
func sayMissingGo(stdout io.Writer, f *folder.Folder) {
	var missing []string
	if f.Flags["go"] == "" {
		var mains []string
		services, _ := servicesOf(f) // without services, there is no guess
		guess, err := starter.Propose(services, composefile.Names(cmp.Or(f.Flags["nodes"], "*")))
		if err == nil {
			mains, _ = goPackages(f, f.Flags["profile"], services, guess.Nodes[0])
		}
		missing = append(missing, "go: "+cmp.Or(someOf(mains), anyGo))
	}
	if f.Flags["go-client"] == "" && f.HTTP == nil {
		missing = append(missing, "go-client: the package or file of a Go client; init generates one if you delete the section")
	}
	if len(missing) > 0 {
		fmt.Fprintf(stdout, "add     to run Go source with --backend virtual, x-raftlab needs %s\n", strings.Join(missing, " and "))
	}
}

// sayObstacles lists all that --backend virtual would refuse or leave out, if the section has a field for this backend.
func sayObstacles(stdout io.Writer, dir string) {
	f, err := launch.OpenFolder(dir)
	if err != nil || f.Flags["go"]+f.Flags["go-client"] == "" { // the run reports a wrong section
		return
	}
	obstacles, limits := launch.InVirtualTime(f)
	for _, obstacle := range obstacles {
		fmt.Fprintf(stdout, "virtual --backend virtual will reject %s\n", obstacle)
	}
	for _, limit := range limits {
		fmt.Fprintf(stdout, "virtual its report will note: %s\n", limit)
	}
}

func someOf(mains []string) string { return strings.Join(mains[:min(3, len(mains))], " or ") }

// goPackages returns the main packages that a service may run, relative to f. It looks in the context of its Dockerfile, then in f, and
// then in the module around f. `sure` means that there is one package, and that the files show that the service runs it.
func goPackages(f *folder.Folder, profiles string, services []starter.Service, name string) (mains []string, sure bool) {
	node := services[slices.IndexFunc(services, func(s starter.Service) bool { return s.Name == name })]
	dir, _ := filepath.Abs(f.Dir) // the compose file was read, so the working directory exists
	built := node.Build
	if !filepath.IsAbs(built) {
		built = filepath.Join(dir, built)
	}

	for _, root := range slices.Compact([]string{built, dir, moduleOf(dir)}) {
		if root != "" && len(mains) == 0 {
			mains = mainPackages(root)
		}
	}

	named := slices.DeleteFunc(slices.Clone(mains), func(main string) bool { return !startsProgram(node, filepath.Base(main)) })
	own := slices.DeleteFunc(slices.Clone(mains), func(main string) bool { return moduleOf(main) != built })
	inDockerfile := launch.GoPackage(f, profiles, name, mains)
	if inDockerfile != "" {
		mains = []string{inDockerfile}
		sure = true
	} else if len(named) == 1 {
		mains = named
		sure = node.Build != ""
	} else if len(own) == 1 && node.Build != "" {
		mains = own
		sure = true
	}

	for i, main := range mains {
		mains[i], _ = filepath.Rel(dir, main) // both paths are absolute
		if filepath.IsLocal(mains[i]) && mains[i] != "." {
			mains[i] = "./" + mains[i]
		}
	}
	return mains, sure
}

func startsProgram(s starter.Service, name string) bool {
	words := strings.Fields(s.Entrypoint + " " + s.Command)
	return len(words) > 0 && path.Base(words[0]) == name
}

// moduleOf returns the nearest directory with a go.mod, from dir upwards, or "".
func moduleOf(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	return ""
}

// moduleDepth is the number of directories that mainPackages descends without a module. The folder of a project can contain much data.
const moduleDepth = 3

// mainPackages returns the directories of the programs below root that belong to a module.
func mainPackages(root string) (dirs []string) {
	_ = filepath.WalkDir(root, func(dir string, entry fs.DirEntry, err error) error { // what cannot be read has no program
		if err != nil || !entry.IsDir() {
			return nil
		}
		name := entry.Name()
		foreignCode := name == "vendor" || name == "testdata" || name == "node_modules"
		ignored := strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
		if dir != root && (foreignCode || ignored) {
			return fs.SkipDir
		}

		if moduleOf(dir) == "" {
			if strings.Count(dir[len(root):], string(filepath.Separator)) >= moduleDepth {
				return fs.SkipDir
			}
		} else if p, err := gobuild.ImportDir(dir, 0); err == nil && p.IsCommand() {
			dirs = append(dirs, dir)
		}
		return nil
	})
	return dirs
}
