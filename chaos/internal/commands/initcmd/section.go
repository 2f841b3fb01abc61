package initcmd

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
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/harness/examples/clients"
	"raftlab/harness/starter"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/ownname"
	"raftlab/internal/virtual/overlay"
)

// prepareFolder adds the section and the client program, if the folder lacks them. It returns true if the user must first adapt the client.
func prepareFolder(stdout io.Writer, dir string, o options) (adapt bool, err error) {
	if err := new(starter.Proposal).Write(o.language); err != nil { // also if the folder has a client already
		return false, exit.Usage("--language: %w", err)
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
		return false, exit.Usage("%w; pass each of the project's compose files with -f FILE", none)
	case errors.Is(err, fs.ErrNotExist):
		return false, explainMissingFile(stdout, dir)
	case !errors.Is(err, folder.ErrNoSection):
		return false, exit.Usage("%w", err)
	}

	path := f.File()
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	project, err := starter.Read(context.Background(), f.Values()["compose"], o.profiles, nil)
	if err != nil {
		return false, exit.Usage("%s: %w", path, err)
	}

	services := project.Services
	p, err := starter.Propose(services, composefile.Names(o.nodes))
	if err != nil {
		return false, exit.Usage("%s: %w%s", path, err, strings.TrimSuffix("; "+project.Inactive, "; "))
	}

	p.Profile = strings.Join(o.profiles, ",")
	if project.Inactive != "" {
		p.Doubts = append(p.Doubts, project.Inactive)
	}

	if p.Application && o.protocol != "" {
		return false, exit.Usage("--protocol has no effect, because %s looks like an application; to test a cluster, list its nodes with --nodes", path)
	}
	if p.Application {
		return false, writeApplication(stdout, path, text, p, o.again())
	}

	fmt.Fprintf(stdout, "found   %s: %s\n", p.System, strings.Join(p.Nodes, ", "))
	if len(p.Others) > 0 {
		fmt.Fprintf(stdout, "        other services (an isolated node can't reach them): %s\n", strings.Join(p.Others, ", "))
	}
	choseOneNode := len(p.Nodes) == 1 && len(p.Others) > 0 && o.nodes == ""
	if len(p.Users) > 0 || choseOneNode {
		fmt.Fprintf(stdout, "note    this section tests the cluster's guarantees; to test whether %s survive faults, delete it "+
			"and run %s (see %s help applications)\n",
			cmp.Or(strings.Join(p.Users, ", "), "the other services"), huntCommand(dir), ownname.Command())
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
	node := services[slices.IndexFunc(services, func(s starter.Service) bool { return s.Name == p.Nodes[0] })]
	if err := o.chooseClient(stdout, &p, main, findProtos(f.Dir, node)); err != nil {
		return false, err
	}

	proposeGo(stdout, &p, mains, sure)
	if written != nil {
		p.Prepare = strings.TrimSuffix(written.Prepare()+" && "+p.Prepare, " && ")
	}
	return writeProposal(stdout, f, text, p, o)
}

// keepSection is prepareFolder for a project that has the section already.
func keepSection(stdout io.Writer, f *folder.Folder, o options) (adapt bool, err error) {
	fmt.Fprintf(stdout, "kept    %s already has an x-raftlab section\n", f.File())
	switch {
	case o.nodes != "":
		return false, exit.Usage("--nodes: edit nodes in the x-raftlab section of %s instead", f.File())
	case len(o.profiles) > 0 && strings.Join(o.profiles, ",") != f.Flags["profile"]:
		return false, exit.Usage("--profile: edit profile in the x-raftlab section of %s instead", f.File())
	case o.protocol != "":
		return replaceTemplate(stdout, f, o)
	case o.hasLanguage && f.HTTP != nil:
		return true, switchToClient(stdout, f, o.language)
	case o.hasLanguage && !hasTemplate(f, o.language):
		return false, exit.Usage("--language %s has no effect, because the x-raftlab section of %s already uses a different client; "+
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

// writeProposal adds the section to the compose file, whose content is `text`, and writes the client program, if any. It returns true if
// the user must first adapt one of them.
func writeProposal(stdout io.Writer, f *folder.Folder, text []byte, p starter.Proposal, o options) (adapt bool, err error) {
	section := p.Section(o.clientField(p))
	if len(o.commands) > 0 && overlay.Supported() == nil {
		section += "  backend: virtual # delete this line to run in containers\n"
	}

	unwritten := appendSection(stdout, f.File(), text, survey.Mark(section), o.again()) // the user may add it, and then needs the client
	adapt, err = completeClient(stdout, f, p, o)
	return adapt, cmp.Or(unwritten, err)
}

// clientField returns the program that the field client names.
func (o options) clientField(p starter.Proposal) string {
	if o.language == "go" {
		return starter.Program
	}
	return starter.Program + filepath.Ext(p.Client)
}

// completeClient writes the client program, if the proposal has one, and says what the user must edit. It returns true if there is something.
func completeClient(stdout io.Writer, f *folder.Folder, p starter.Proposal, o options) (adapt bool, err error) {
	client := ""
	if p.Client != "" {
		client, err = writeClient(stdout, f.Dir, p.Client, func(template []byte) []byte { return withExamplesFor(o.protocol, template) })
		if err != nil {
			return false, err
		}
	}
	program := filepath.Join(f.Dir, client)
	otherProtocol := fmt.Sprintf("        %s --protocol own    # if your store has no HTTP API; or grpc, net/rpc, resp\n", o.again())

	if o.describesGRPC() {
		return false, nil // the trial finds the requests
	}
	if p.Client == "" {
		if !p.Known {
			fmt.Fprintf(stdout, "edit    %s: describe your store's requests under http\n%s", f.File(), otherProtocol)
		}
		return !p.Known, nil
	}
	if !p.Known {
		advice := "describe your HTTP API in the settings at the top\n" + otherProtocol
		if o.usesLibrary() {
			advice = libraryAdvice + "\n"
		}
		fmt.Fprintf(stdout, "edit    %s: %s", program, advice)
		return true, nil
	}
	if len(p.Missing) > 0 {
		fmt.Fprintf(stdout, "edit    environment in x-raftlab: fill in the values that are defined in another file\n")
		return true, nil
	}
	if p.Prepare != "" {
		return false, nil // the run compiles the client
	}
	return false, starts(program, p.Environment["SQL"], o.again())
}

// starts returns an error if the client program ends with an error before its first operation, for example because it needs a driver.
func starts(path, sql, again string) error {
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
	return fmt.Errorf("%s failed to start: %s; fix this, and then run: %s", path, cmp.Or(strings.TrimSpace(string(said)), err.Error()), again)
}

// clientText returns an example client as init writes it.
func clientText(example string, fill func(template []byte) []byte) ([]byte, error) {
	program, err := clients.Files.ReadFile(example)
	if err != nil {
		return nil, err
	}
	program = fill(program)
	if filepath.Ext(example) == ".go" { // the folder may contain a Go package of the user
		program = append([]byte("//go:build ignore\n\n"), program...)
	}
	return program, nil
}

// writeClient copies an example client into the folder, unless a file with its name exists.
func writeClient(stdout io.Writer, dir, example string, fill func(template []byte) []byte) (name string, err error) {
	program, err := clientText(example, fill)
	if err != nil {
		return "", err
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
