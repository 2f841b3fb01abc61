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
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/examples/clients"
	"raftlab/harness/starter"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/ownname"
	"raftlab/internal/virtual/overlay"
)

// initOptions are the flags that decide what init writes.
type initOptions struct {
	nodes, language    string
	hasLanguage        bool // the user has chosen it
	protocol           string
	profiles, commands []string
}

func initCommand(stdout io.Writer) *cobra.Command {
	var o initOptions
	var writeOnly bool
	var files []string
	c := &cobra.Command{
		Use:   "init [FOLDER]",
		Short: "Set up a compose project for testing, and run it once without faults",
		Long: `Adds an x-raftlab section to the compose file in FOLDER (default: the current directory), then tries it on a private copy of the
project. Your own containers and data are left alone. Rerun init after any edit. If the section exists, init only tests it.

A project is tested as a cluster if its configuration indicates replication, if it contains only databases, or if you pass --nodes. Anything else is
tested as an application (see raftlab help applications). A cluster needs a client:

  an HTTP API         no code needed: describe the requests in the http field, and init works out what the responses mean
  a known database    init writes a complete client for PostgreSQL, MySQL, MariaDB, CockroachDB, Redis, Valkey and etcd
  anything else       init writes a template: pass --protocol, or --language if the http field can't describe your API

init probes the containers for their ports and roles, and corrects its own guesses. It tries every HTTP request; if it can't tell what a
response means, it prints the response and the line you need to fill in. If a client program lacks cas or delete, init lists the supported
operations in the functions field. Then it runs the store for 15 seconds without faults. If the store doesn't report its status, init
infers the leader, isolates it once, and sets the leader-log and election fields from the failover.

A Go store needs no compose file: pass --command for each node. If the nodes are built from a Go module, init records their package for
--backend virtual, or tells you what to add. Without Docker, it runs the Go source in virtual time.

Lines that start with "review" point out what init couldn't work out. The last lines say what to run next.`,
		Example: `  raftlab init                      # the compose project in this directory
  raftlab init --nodes db1,db2,db3  # test these services as a cluster
  raftlab init --protocol grpc      # write a client template for gRPC
  raftlab init --command './cmd/kv --id 1' --command './cmd/kv --id 2'`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usage("init takes one directory, but got %d", len(args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			o.hasLanguage = c.Flags().Changed("language")
			locate := projectOf
			if len(o.commands) > 0 {
				locate = newProjectOf
			}
			dir, err := locate(args, files)
			if err != nil {
				return err
			}

			adapt, err := prepareFolder(stdout, dir, o)
			if err != nil {
				return err
			}
			sayObstacles(stdout, dir)
			if writeOnly || adapt {
				fmt.Fprintf(stdout, "next    %s init%s    # runs the project once without faults\n", ownname.Command(),
					strings.TrimSuffix(" "+humanize.Quoted(dir), " ."))
				return nil
			}
			return tryFolder(stdout, dir, o.nodes != "")
		},
	}

	c.Flags().StringSliceVarP(&files, "compose", "f", nil,
		"use this compose `file` instead of a directory; repeatable, and x-raftlab goes into the first file")
	c.Flags().StringVar(&o.nodes, "nodes", "",
		"services that form the cluster, such as db1,db2,db3 or db* (default: detected)")
	c.Flags().StringSliceVar(&o.profiles, "profile", nil, "enable this compose profile; repeatable")
	c.Flags().StringVar(&o.language, "language", "python",
		"generate a client in python or go, even for an HTTP API; defaults to go if the store has a Go client library")
	c.Flags().StringVar(&o.protocol, "protocol", "",
		"client protocol: "+strings.Join(protocols, ", ")+" (default: detected from the Go source, or http)")
	c.Flags().StringArrayVar(&o.commands, "command", nil,
		"command `line` of one node of a Go store, such as './cmd/kv --id 1'; repeat for each node")
	c.Flags().BoolVar(&writeOnly, "write-only", false, "write the files without starting anything")
	return c
}

// projectOf returns the value of --system for the folder in the arguments, or for the files of -f.
func projectOf(args, files []string) (string, error) {
	if len(args) > 0 && len(files) > 0 {
		return "", usage("pass either a directory or -f, not both")
	}
	for _, file := range files {
		_, err := os.Stat(file)
		if err != nil {
			return "", usage("-f: %w", err)
		}
	}

	system := cmp.Or(strings.Join(append(args, files...), "+"), ".")
	return launch.AsPath(system), nil // otherwise --system looks for a system of the gallery
}

// prepareFolder adds the section and the client program, if the folder lacks them. It returns true if the user must first adapt the client.
func prepareFolder(stdout io.Writer, dir string, o initOptions) (adapt bool, err error) {
	if err := new(starter.Proposal).Write(o.language); err != nil { // also if the folder has a client already
		return false, usage("--language: %w", err)
	}
	if err := o.checkProtocol(); err != nil {
		return false, err
	}
	written, err := writeComposeFile(stdout, dir, o)
	if err != nil {
		return false, err
	}
	if written != nil {
		o.nodes = strings.Join(written.Names(), ",")
	}

	f, err := launch.OpenFolder(dir)
	var none composefile.NoFileError
	switch {
	case err == nil:
		return keepSection(stdout, f, o)
	case errors.As(err, &none) && len(none.Others) > 0:
		return false, usage("%w; pass each of the project's compose files with -f FILE", none)
	case errors.Is(err, fs.ErrNotExist):
		return false, explainMissingFile(stdout, dir)
	case !errors.Is(err, folder.ErrNoSection):
		return false, usage("%w", err)
	}

	path := f.File()
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	project, err := starter.Read(context.Background(), f.Values()["compose"], o.profiles, nil)
	if err != nil {
		return false, usage("%s: %w", path, err)
	}

	services := project.Services
	p, err := starter.Propose(services, composefile.Names(o.nodes))
	if err != nil {
		return false, usage("%s: %w%s", path, err, strings.TrimSuffix("; "+project.Inactive, "; "))
	}

	p.Profile = strings.Join(o.profiles, ",")
	if project.Inactive != "" {
		p.Doubts = append(p.Doubts, project.Inactive)
	}

	if p.Application && o.protocol != "" {
		return false, usage("--protocol has no effect, because %s looks like an application; to test a cluster, list its nodes with --nodes", path)
	}
	if p.Application {
		return false, writeApplication(stdout, path, text, p)
	}

	fmt.Fprintf(stdout, "found   %s: %s\n", p.System, strings.Join(p.Nodes, ", "))
	if len(p.Others) > 0 {
		fmt.Fprintf(stdout, "        other services (an isolated node can't reach them): %s\n", strings.Join(p.Others, ", "))
	}
	choseOneNode := len(p.Nodes) == 1 && len(p.Others) > 0 && o.nodes == ""
	if len(p.Users) > 0 || choseOneNode {
		fmt.Fprintf(stdout, "note    this section tests the cluster's guarantees; to test whether %s survive faults, delete it "+
			"and run %s hunt on the directory (see %s help applications)\n",
			cmp.Or(strings.Join(p.Users, ", "), "the other services"), ownname.Command(), ownname.Command())
	}
	for _, doubt := range p.Doubts {
		fmt.Fprintf(stdout, "review  %s\n", doubt)
	}

	mains, sure := goPackages(f, p.Profile, services, p.Nodes[0])
	if written != nil {
		mains = []string{written.Package}
		sure = true
	}
	main := ""
	if sure {
		main, _ = filepath.Abs(filepath.Join(f.Dir, mains[0])) // the compose file was read, so the working directory exists
	}
	if err := o.chooseClient(stdout, &p, main); err != nil {
		return false, err
	}

	proposeGo(stdout, &p, mains, sure)
	if written != nil {
		p.Prepare = strings.TrimSuffix(written.Prepare()+" && "+p.Prepare, " && ")
	}
	return writeProposal(stdout, f.Dir, path, text, p, o)
}

// keepSection is prepareFolder for a project that has the section already.
func keepSection(stdout io.Writer, f *folder.Folder, o initOptions) (adapt bool, err error) {
	fmt.Fprintf(stdout, "kept    %s already has an x-raftlab section\n", f.File())
	switch {
	case o.nodes != "":
		return false, usage("--nodes: edit nodes in the x-raftlab section of %s instead", f.File())
	case len(o.profiles) > 0 && strings.Join(o.profiles, ",") != f.Flags["profile"]:
		return false, usage("--profile: edit profile in the x-raftlab section of %s instead", f.File())
	case o.protocol != "":
		return false, usage("--protocol has no effect on an existing client; first delete the client and the x-raftlab section of %s; "+
			"if init --command generated that file, delete the whole file and pass --command again", f.File())
	case o.hasLanguage && f.HTTP != nil:
		return true, switchToClient(stdout, f, o.language)
	case o.hasLanguage && !hasTemplate(f, o.language):
		return false, usage("--language %s has no effect, because the x-raftlab section of %s already uses a different client; "+
			"delete the section and try again", o.language, f.File())
	case o.language == "go":
		sayMissingGo(stdout, f)
	}
	return false, nil
}

// servicesOf returns the services that a run of the folder starts.
func servicesOf(f *folder.Folder) ([]starter.Service, error) {
	project, err := starter.Read(context.Background(), f.Values()["compose"], composefile.Names(f.Flags["profile"]), f.Env())
	return project.Services, err
}

// writeProposal writes the client program, if any, and adds the section to the compose file, whose content is `text`. It returns true if the user
// must first adapt one of them.
func writeProposal(stdout io.Writer, dir, path string, text []byte, p starter.Proposal, o initOptions) (adapt bool, err error) {
	client := ""
	if p.Client != "" {
		client, err = writeClient(stdout, dir, p.Client, func(template []byte) []byte { return withExamplesFor(o.protocol, template) })
		if err != nil {
			return false, err
		}
	}

	program := filepath.Join(dir, client)
	if o.language == "go" {
		client = starter.Program
	}
	section := p.Section(client)
	if o.usesLibrary() {
		section += "  functions: get,put # add delete, cas and status once the client implements them\n"
	}
	if len(o.commands) > 0 && overlay.Supported() == nil {
		section += "  backend: virtual # delete this line to run in containers\n"
	}
	if err := appendSection(stdout, path, text, survey.Mark(section)); err != nil {
		return false, err
	}

	if p.Client == "" {
		if !p.Known {
			fmt.Fprintf(stdout, "edit    %s: describe your store's requests under http (if it has no HTTP API, use init --protocol)\n", path)
		}
		return !p.Known, nil
	}
	if !p.Known {
		advice := "describe your HTTP API in the settings at the top (for another protocol, use init --protocol)"
		if o.usesLibrary() {
			advice = "implement connect, get and put with your store's client library; status, command, del and cas are optional"
		}
		fmt.Fprintf(stdout, "edit    %s: %s\n", program, advice)
		return true, nil
	}
	if len(p.Missing) > 0 {
		fmt.Fprintf(stdout, "edit    environment in x-raftlab: fill in the values that are defined in another file\n")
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
	return fmt.Errorf("%s failed to start: %s; fix this and run %s init again", path, cmp.Or(strings.TrimSpace(string(said)), err.Error()), ownname.Command())
}

// writeClient copies an example client into the folder, unless a file with its name exists.
func writeClient(stdout io.Writer, dir, example string, fill func(template []byte) []byte) (name string, err error) {
	program, err := clients.Files.ReadFile(example)
	if err != nil {
		return "", err
	}
	program = fill(program)
	if filepath.Ext(example) == ".go" { // the folder may contain a Go package of the user
		program = append([]byte("//go:build ignore\n\n"), program...)
	}

	name = starter.Program + filepath.Ext(example)
	path := filepath.Join(dir, name)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	if errors.Is(err, fs.ErrExist) {
		fmt.Fprintf(stdout, "kept    %s (already exists)\n", path)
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

// correctionsMax is above what the survey and the trial need, which is one correction each.
const correctionsMax = 4

// tryFolder checks the section against the running project, tests the client, and runs the scenario no-faults. `named` means that the
// user has given --nodes.
func tryFolder(stdout io.Writer, dir string, named bool) error {
	system := humanize.Quoted(dir)
	withoutDocker := needsVirtualTime(dir)
	if withoutDocker {
		fmt.Fprintln(stdout, "found   no Docker; running the Go source in virtual time instead")
		system += " --backend virtual"
	}

	calm := func() *launch.Flags {
		flags := launch.NewFlags()
		flags.Scenario = "no-faults"
		flags.System = dir
		if withoutDocker {
			_ = flags.Set.Set("backend", "virtual") // the flag takes any text
		}
		return flags
	}
	p, err := calm().Plan()
	if err != nil {
		return err
	}
	if p.Application() {
		return tryApplication(stdout, dir, p)
	}

	if p.Virtual() {
		fmt.Fprintln(stdout, "note    virtual time only advances while all nodes are idle; if this run takes minutes, lower clients and rate in x-raftlab")
	}

	ctx, stop := interruptible()
	defer stop()
	var leader inference
	result, err := execute(ctx, stdout, p, withSurvey(p, named), withTrial(p), leader.watch)
	for corrections := 1; errors.Is(err, errCorrected) && ctx.Err() == nil; corrections++ {
		if corrections > correctionsMax {
			return usage("init updated %s %d times, but the store's replies keep changing; check the lines it wrote", p.Folder().File(), correctionsMax)
		}
		_ = os.RemoveAll(result.Dir) // nothing was tested, and the next run removes containers that are left
		if p, err = calm().Plan(); err == nil {
			result, err = execute(ctx, stdout, p, withTrial(p), leader.watch)
		}
	}
	if err != nil {
		return err
	}

	switch result.Verdict {
	case chaos.Pass:
		if p.Virtual() { // no survey has run, but the guesses have worked
			if err := survey.Unmark(p.Folder().File()); err != nil {
				return err
			}
		}
		if result.Observed.Inferred {
			flags := calm()
			flags.Seed = fmt.Sprint(p.Schedule.Seed)
			if err := leader.propose(ctx, stdout, flags); err != nil {
				return err
			}
		}
		if p.Described() {
			if err := tryMembership(ctx, stdout, p, calm()); err != nil {
				return err
			}
		}
		fmt.Fprintf(stdout, "next    %s run %s --system %s\n", ownname.Command(), firstFaults(p.Services), system)
		fmt.Fprintf(stdout, "        %s hunt %s --for 10m    # tries every applicable fault\n", ownname.Command(), system)
		fields := p.Folder().Flags
		if fields["go"] != "" && (fields["go-client"] != "" || p.Described()) && !p.Virtual() {
			fmt.Fprintf(stdout, "        %s hunt %s --for 10m --backend virtual    # the same, in virtual time\n",
				ownname.Command(), humanize.Quoted(dir))
		}
	case chaos.Fail:
		fmt.Fprintf(stdout, "check   the violation occurred without a fault. Do %s really replicate the same data? "+
			"If not, fix nodes in x-raftlab. Does the client read from replicas that can lag?\n", p.Services)
		fmt.Fprintf(stdout, "next    %s hunt %s --for 10m    # if x-raftlab and the client are correct, this investigates the bug\n",
			ownname.Command(), system)
	}
	return exit{code: result.ExitCode}
}

// needsVirtualTime reports whether the section names Go source and no backend, and there is no Docker.
func needsVirtualTime(dir string) bool {
	f, err := launch.OpenFolder(dir)
	if err != nil || f.Flags["go"] == "" || f.Flags["backend"] != "" { // the run reports a wrong section
		return false
	}
	return overlay.Supported() == nil && docker.Available(context.Background()) != nil
}

// firstFaults returns the scenario to run after the one without faults.
func firstFaults(services string) string {
	if !strings.ContainsAny(services, ",*") { // a single node has nobody to be isolated from
		return "kill-all"
	}
	return "partition-leader"
}
