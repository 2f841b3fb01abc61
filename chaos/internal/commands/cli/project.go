package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/harness/starter"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// SystemFlags are the flags that say which system a hunt or a run tests.
var SystemFlags = []string{"system", "compose", "project", "selector"}

// ChooseSystem reads the arguments of `raftlab hunt`.
func ChooseSystem(stdout io.Writer, flags *pflag.FlagSet, args []string) error {
	switch {
	case len(args) > 1:
		return exit.Usage("hunt takes one directory, but got %d: %q", len(args), args)
	case len(args) == 1:
		return UseFolder(flags, args[0])
	case !slices.ContainsFunc(SystemFlags, flags.Changed):
		SayThatRaftdIsTested(stdout, "hunt")
	}
	return nil
}

// NamesFolder reports whether the first argument of `raftlab run` is meant as a folder. A scenario wins over a folder with its name.
func NamesFolder(arg string) bool {
	if _, isScenario := scenarios.Named(arg); isScenario {
		return false
	}

	dir, _, _ := strings.Cut(arg, ":")
	info, err := os.Stat(dir)
	if err != nil {
		return launch.IsPath(dir)
	}
	return info.IsDir()
}

// UseFolder turns an argument into the flag --system, so that the commands in the results name the folder too.
func UseFolder(flags *pflag.FlagSet, arg string) error {
	rivals := func(flag string) bool { return flags.Changed(flag) && flag != "project" } // the folder describes the running project
	if named := slices.IndexFunc(SystemFlags, rivals); named >= 0 {
		return exit.Usage("the directory %q and --%s both select the system to test; use only one", arg, SystemFlags[named])
	}

	err := checkFolder(arg)
	if err != nil {
		return err
	}
	return flags.Set("system", launch.AsPath(arg))
}

// checkFolder returns an error unless the argument is a folder. A variant can follow, as in .:sync.
func checkFolder(arg string) error {
	dir, _, hasVariant := strings.Cut(arg, ":")
	whole, err := os.Stat(arg)
	hasSeparator := hasVariant || strings.Contains(arg, ",") // --system would split the path there
	if err == nil && whole.IsDir() && hasSeparator {
		return exit.Usage("the path %q contains a colon or a comma; cd into it and pass . instead", arg)
	}

	info, err := os.Stat(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && slices.Contains(launch.SystemNames(), dir):
		return exit.Usage("no such directory %q; for the system with this name, use --system %s", dir, humanize.Quoted(arg))
	case missing:
		return exit.Usage("no such directory %q; pass the directory of a compose project, such as .", dir)
	case err != nil:
		return exit.Usage("cannot open the directory: %w", err)
	case !info.IsDir():
		return exit.Usage("%s is a file, not a directory; for a compose file, use -f %s", dir, humanize.Quoted(dir))
	}
	return nil
}

// SayThatRaftdIsTested warns a user who may expect a test of the compose project in the working directory.
// The line is a comment, because the output of a dry run is a schedule.
func SayThatRaftdIsTested(stdout io.Writer, command string) {
	clone, _ := mutants.ModuleRoot(".") // empty outside of a clone
	here, _ := filepath.Abs(".")        // without a working directory, there is no compose file either
	if clone == here {                  // this compose file starts raftd
		return
	}

	const line = "# This %s tests raftd, the lab's own store. For the compose project here, use: %[3]s %[1]s %[2]s\n"
	_, err := composefile.Locate([]string{"."}, nil, nil)
	var none composefile.NoFileError
	if !errors.As(err, &none) {
		fmt.Fprintf(stdout, line, command, ".", ownname.Command())
	} else if len(none.Others) > 0 {
		fmt.Fprintf(stdout, line, command, "-f FILE", ownname.Command())
	}
}

// SayWhatIsPromisedAgain warns if --not-promised omits entries of the field not-promised in x-raftlab. The flag replaces the field, while a
// user may expect it to add to it.
func SayWhatIsPromisedAgain(stdout io.Writer, p *launch.Plan) {
	if p.Folder() == nil {
		return
	}

	dropped := sets.Except(composefile.Names(p.Folder().Values()["not-promised"]), composefile.Names(p.NotPromised))
	if len(dropped) > 0 {
		fmt.Fprintf(stdout, "# --not-promised overrides the project's setting, which also lists %s\n", strings.Join(dropped, ","))
	}
}

// SayThatClusterIsUntested warns if a project of equal nodes is about to be tested as an application, with nothing that checks its data.
func SayThatClusterIsUntested(stdout io.Writer, p *launch.Plan) {
	f := p.Folder()
	if !p.Application() || len(f.Load)+len(f.Requests)+len(f.Always)+len(f.Eventually) > 0 {
		return
	}

	project, err := starter.Read(context.Background(), f.Values()["compose"], composefile.Names(p.Profile), f.Env())
	if err != nil { // the run reports it
		return
	}
	guess, err := starter.Propose(project.Services, nil)
	if err != nil || guess.Application || len(guess.Nodes) < 2 {
		return
	}

	dir, _, _ := strings.Cut(p.System, ":")
	fmt.Fprintf(stdout, "# %s look like the nodes of a cluster. Without a client, the lab tests them as an application and checks no data.\n",
		strings.Join(guess.Nodes, ", "))
	fmt.Fprintf(stdout, "# To find stale reads and lost writes, first run: %s init %s\n", ownname.Command(), humanize.Quoted(dir))
}
