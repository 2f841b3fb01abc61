package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/survey"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/examples/clients"
	"raftlab/harness/starter"
	"raftlab/harness/systems/folder"
)

func initCommand(stdout io.Writer) *cobra.Command {
	var nodes, language string
	var writeOnly bool
	c := &cobra.Command{
		Use:   "init [FOLDER]",
		Short: "Prepare the first test of a system with a compose file, and try it without faults",
		Long: `Adds the section x-raftlab at the end of the compose file in FOLDER (default: the working directory), and writes a client program.
The section names the services that are nodes. The client works with PostgreSQL, MySQL, MariaDB, CockroachDB, Redis, Valkey, etcd and
raftd. For other systems, it uses an HTTP API that you adapt. A line that begins with "unsure" names what the files do not show.
If the nodes are built from a Go module, the section also names their package for --backend virtual, or init says what to add. That
backend needs a client in Go: --language go.

Then init starts a copy of the project, asks its containers for their ports and roles, and corrects its own guesses. It tests the client, and
runs it for 15 seconds without faults. If the project already runs, init uses it as it is, and writes only keys of its own.

All else stays as it is. After a change, run init again: it then only tests. The last lines say what to run next.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usage("init takes one folder, not %d", len(args))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			dir := "."
			if len(args) > 0 {
				if dir = args[0]; !launch.IsPath(dir) {
					dir = "." + string(filepath.Separator) + dir // without it, --system looks for a system of the gallery
				}
			}
			adapt, err := prepareFolder(stdout, dir, nodes, language)
			if err != nil {
				return err
			}
			if writeOnly || adapt {
				fmt.Fprintf(stdout, "next    raftlab init%s    # tests the client, and runs it without faults\n", strings.TrimSuffix(" "+launch.Quoted(dir), " ."))
				return nil
			}
			return tryFolder(stdout, dir, nodes != "")
		},
	}
	c.Flags().StringVar(&nodes, "nodes", "", "names of the services that are nodes, such as db1,db2,db3 or db* (default: init chooses them)")
	c.Flags().StringVar(&language, "language", "python", "language of the client program: python, go or sh; in go and sh, it uses HTTP, and you adapt it to other protocols")
	c.Flags().BoolVar(&writeOnly, "write-only", false, "write the files, but start nothing")
	return c
}

// prepareFolder adds the section and the client program, if the folder lacks them. It returns true if the user must first adapt the client.
func prepareFolder(stdout io.Writer, dir, nodes, language string) (adapt bool, err error) {
	if err := new(starter.Proposal).Write(language); err != nil { // also if the folder has a client already
		return false, usage("--language: %w", err)
	}
	path := folder.Find(dir)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, usage("%s has no compose file, such as %s; run init in the folder of your project", dir, folder.ComposeFile)
	} else if err != nil {
		return false, err
	}
	has, err := starter.HasSection(text)
	if err != nil {
		return false, usage("%s: %w", path, err)
	}
	if has {
		fmt.Fprintf(stdout, "kept    %s has the section x-raftlab already\n", path)
		if nodes != "" {
			return false, usage("--nodes: change the nodes in the section x-raftlab of %s", path)
		}
		if language == "go" {
			sayMissingGo(stdout, dir, text)
		}
		return false, nil
	}
	services, err := servicesOf(path, text)
	if err != nil {
		return false, usage("%s: %w", path, err)
	}
	var named []string
	if nodes != "" {
		named = strings.Split(nodes, ",")
	}
	p, err := starter.Propose(services, named)
	if err != nil {
		return false, usage("%s: %w", path, err)
	}
	if err := p.Write(language); err != nil {
		return false, usage("--language: %w", err)
	}
	fmt.Fprintf(stdout, "found   %s: %s\n", p.System, strings.Join(p.Nodes, ", "))
	if len(p.Others) > 0 {
		fmt.Fprintf(stdout, "        not nodes, so an isolated node cannot reach them: %s\n", strings.Join(p.Others, ", "))
	}
	for _, doubt := range p.Doubts {
		fmt.Fprintf(stdout, "unsure  %s\n", doubt)
	}
	proposeGo(stdout, dir, services, &p)
	return writeProposal(stdout, dir, path, text, p)
}

// writeProposal writes the client program, and adds the section to the compose file, whose content is `text`. It returns true if the user
// must first adapt one of them.
func writeProposal(stdout io.Writer, dir, path string, text []byte, p starter.Proposal) (adapt bool, err error) {
	client, err := writeClient(stdout, dir, p.Client)
	if err != nil {
		return false, err
	}
	program := filepath.Join(dir, client)
	if p.Prepare != "" {
		client = starter.Program
	}
	section := survey.Mark(p.Section(client))
	if err := starter.Append(path, section); errors.Is(err, starter.ErrNotAppended) {
		fmt.Fprintf(stdout, "add     this section to %s, and run raftlab init again:\n\n%s\n", path, starter.Inline(text, section))
		return false, usage("%w", err)
	} else if err != nil {
		return false, err
	}
	fmt.Fprintf(stdout, "wrote   the section x-raftlab at the end of %s\n", path)
	if !p.Known {
		fmt.Fprintf(stdout, "adapt   %s: it uses the HTTP API of raftd; replace its requests by those of your system\n", program)
		return true, nil
	}
	if len(p.Missing) > 0 {
		fmt.Fprintf(stdout, "adapt   the environment in this section: it lacks values that are in another file\n")
		return true, nil
	}
	if p.Prepare != "" {
		return false, nil // the run compiles the client
	}
	return false, starts(program, p.Environment["SQL"])
}

// starts returns an error if the client program ends with an error before its first operation, for example because it needs a driver.
func starts(path, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	program, err := filepath.Abs(path) // exec looks for a bare name in PATH only
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, program)
	command.Env = append(os.Environ(), "SQL="+sql)
	said, err := command.CombinedOutput()
	if err == nil || ctx.Err() != nil {
		return nil // a slow start is no error
	}
	return fmt.Errorf("%s does not start: %s; then run raftlab init again", path, cmp.Or(strings.TrimSpace(string(said)), err.Error()))
}

// servicesOf returns the services that docker compose would run, including those in other files. Their variables come from the text of
// the compose file, so that init copies no password from .env into it.
func servicesOf(path string, text []byte) ([]starter.Service, error) {
	written, err := starter.Services(text)
	if err != nil {
		return nil, err
	}
	config, err := compose.Config(context.Background(), compose.Options{File: path})
	if errors.Is(err, harness.ErrUnsupported) { // the run reports that docker compose is missing
		return written, nil
	} else if err != nil {
		return nil, err
	}
	services, err := starter.Services([]byte(config))
	for i := range services {
		resolved := services[i].Environment
		services[i].Environment = nil
		for _, s := range written {
			if s.Name == services[i].Name {
				services[i].Environment, services[i].Command, services[i].Entrypoint = s.Environment, s.Command, s.Entrypoint
			}
		}
		for name := range resolved {
			if _, known := services[i].Environment[name]; !known {
				services[i].Hidden = append(services[i].Hidden, name)
			}
		}
	}
	return services, err
}

// writeClient copies an example client into the folder, unless a file with its name exists.
func writeClient(stdout io.Writer, dir, example string) (name string, err error) {
	program, err := clients.Files.ReadFile(example)
	if err != nil {
		return "", err
	}
	if filepath.Ext(example) == ".go" { // the folder may contain a Go package of the user
		program = append([]byte("//go:build ignore\n\n"), program...)
	}
	name = starter.Program + filepath.Ext(example)
	path := filepath.Join(dir, name)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	if errors.Is(err, fs.ErrExist) {
		fmt.Fprintf(stdout, "kept    %s, which exists already\n", path)
		return name, nil
	} else if err != nil {
		return "", err
	}
	_, err = file.Write(program)
	if err = cmp.Or(err, file.Close()); err == nil {
		fmt.Fprintf(stdout, "wrote   %s\n", path)
	}
	return name, err
}

// tryFolder checks the section against the running project, tests the client, and runs the scenario no-faults. `named` means that the
// user has given --nodes.
func tryFolder(stdout io.Writer, dir string, named bool) error {
	plan := func() (*launch.Plan, error) {
		flags := launch.NewFlags()
		flags.Scenario, flags.System = "no-faults", dir
		return flags.Plan()
	}
	p, err := plan()
	if err != nil {
		return err
	}
	ctx, stop := interruptible()
	defer stop()
	result, err := execute(ctx, stdout, p, withSurvey(p, named), withTrial(p))
	if errors.Is(err, errCorrected) && ctx.Err() == nil {
		_ = os.RemoveAll(result.Dir) // nothing was tested, and the next run removes containers that are left
		if p, err = plan(); err == nil {
			result, err = execute(ctx, stdout, p, withTrial(p))
		}
	}
	if err != nil {
		return err
	}
	switch result.Verdict {
	case chaos.Pass:
		fmt.Fprintf(stdout, "next    raftlab run %s --system %s\n", firstFaults(p.Services), launch.Quoted(dir))
		fmt.Fprintf(stdout, "        raftlab hunt --system %s --for 10m    # tries every fault that fits\n", launch.Quoted(dir))
		text, _ := os.ReadFile(p.Compose) // the run has just read it
		if has := goFieldsOf(text); has.Go != "" && has.GoClient != "" {
			fmt.Fprintf(stdout, "        raftlab hunt --system %s --for 10m --backend virtual    # the same in virtual time\n", launch.Quoted(dir))
		}
	case chaos.Fail:
		fmt.Fprintf(stdout, "check   the violation occurred without a fault. Do the nodes %s replicate the same data? If not, correct the nodes in x-raftlab. Does the client read from replicas that may be behind?\n", p.Services)
	}
	return exit{code: result.ExitCode}
}

// firstFaults returns the scenario to run after the one without faults.
func firstFaults(services string) string {
	if !strings.ContainsAny(services, ",*") { // a single node has nobody to be isolated from
		return "kill-all"
	}
	return "partition-leader"
}
