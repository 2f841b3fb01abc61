// Package dockerfile says what an image would give its containers, as far as the Dockerfile and its context show it. It builds nothing, so
// it knows neither the base image nor what RUN does. The parser is that of BuildKit, and the rules follow its package dockerfile2llb.
package dockerfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	oci "github.com/moby/docker-image-spec/specs-go/v1"
)

// Build is what `docker build` gets.
type Build struct {
	Text    []byte
	Context string // a directory
	Target  string // empty: the last stage
	Args    map[string]string
}

// Image is the result of one stage.
type Image struct {
	Base            string // the image on which the stage and its ancestors build
	Entrypoint, Cmd []string
	Env             map[string]string
	WorkDir         string
	Volumes, Expose []string
	User            string
	StopSignal      string
	Health          *oci.HealthcheckConfig
	GoBuilds        []GoBuild // of this stage and all earlier ones
	HasRun          bool      // this stage or an earlier one has a RUN step
	Sources         []string  // the files and directories of the context that this stage or an earlier one copies or mounts

	shell   []string
	args    map[string]string
	copies  []copied
	context *buildContext
}

// Read returns the image of the target stage.
func Read(b Build) (*Image, error) {
	parsed, err := parser.Parse(bytes.NewReader(b.Text))
	if err != nil {
		return nil, err
	}
	stages, globalArgs, err := instructions.Parse(parsed.AST, nil)
	if err != nil {
		return nil, err
	}

	r := &reader{Build: b, lex: shell.NewLex(parsed.EscapeToken), named: map[string]*Image{}}
	if r.context, err = openContext(b.Context); err != nil {
		return nil, err
	}

	global := &Image{args: map[string]string{}}
	r.global = global.args
	for _, arg := range globalArgs {
		if err := r.apply(global, &arg); err != nil {
			return nil, err
		}
	}

	for i, stage := range stages {
		image, err := r.stage(stage, global)
		if err != nil {
			return nil, err
		}
		r.named[fmt.Sprint(i)] = image
		r.named[stage.Name] = image

		lastByDefault := b.Target == "" && i == len(stages)-1
		isTarget := b.Target != "" && strings.EqualFold(b.Target, stage.Name)
		if lastByDefault || isTarget {
			image.GoBuilds = r.goBuilds
			image.HasRun = r.hasRun
			image.Sources = r.sources
			return image, nil
		}
	}

	if b.Target != "" {
		return nil, fmt.Errorf("it has no stage %s", b.Target)
	}
	return nil, errors.New("it has no FROM")
}

type reader struct {
	Build
	lex     *shell.Lex
	context *buildContext
	global  map[string]string // the arguments before the first FROM
	named   map[string]*Image // earlier stages, by name and by number
	cmdSet  bool              // the current stage has had a CMD

	goBuilds []GoBuild
	hasRun   bool
	sources  []string
}

// fromContext returns the files of this machine that a source names, and notes them.
func (r *reader) fromContext(source string) []string {
	found := r.context.glob(source)
	r.sources = append(r.sources, found...)
	return found
}

func (r *reader) noteMounts(i *Image, run *instructions.RunCommand) {
	_ = run.Expand(r.expander(i)) // this parses the mounts; the builder reports a wrong one
	for _, mount := range instructions.GetMounts(run) {
		if mount.Type == instructions.MountTypeBind && mount.From == "" {
			r.fromContext(mount.Source)
		}
	}
}

func (r *reader) expander(i *Image) instructions.SingleWordExpander {
	var pairs []string
	for _, variables := range []map[string]string{i.args, i.Env} { // ENV wins over ARG
		for name, value := range variables {
			pairs = append(pairs, name+"="+value)
		}
	}
	return func(word string) (string, error) {
		word, _, err := r.lex.ProcessWord(word, shell.EnvsFromSlice(pairs))
		return word, err
	}
}

func (r *reader) stage(stage instructions.Stage, global *Image) (*Image, error) {
	base, err := r.expander(global)(stage.BaseName)
	if err != nil {
		return nil, err
	}

	image := &Image{Base: base, Env: map[string]string{}, args: map[string]string{}, shell: []string{"/bin/sh", "-c"}, context: r.context}
	if parent := r.named[strings.ToLower(base)]; parent != nil {
		*image = *parent
		image.Env = maps.Clone(parent.Env)
		image.args = maps.Clone(parent.args)
		image.copies = slices.Clone(parent.copies)
		image.Volumes = slices.Clone(parent.Volumes)
		image.Expose = slices.Clone(parent.Expose)
	}

	r.cmdSet = false
	for _, command := range stage.Commands {
		if err := r.apply(image, command); err != nil {
			return nil, fmt.Errorf("line %d: %w", command.Location()[0].Start.Line, err)
		}
	}
	return image, nil
}

func (r *reader) apply(i *Image, command instructions.Command) error {
	if run, ok := command.(*instructions.RunCommand); ok {
		r.hasRun = true
		r.noteGoBuilds(i, run)
		r.noteMounts(i, run)
		return nil
	}

	expand := r.expander(i)
	if c, expands := command.(instructions.SupportsSingleWordExpansion); expands {
		if err := c.Expand(expand); err != nil {
			return err
		}
	}

	switch c := command.(type) {
	case *instructions.ArgCommand:
		r.declare(i, c.Args)
	case *instructions.EnvCommand:
		for _, pair := range c.Env {
			i.Env[pair.Key] = pair.Value
		}
	case *instructions.WorkdirCommand:
		i.WorkDir = i.Path(c.Path)
	case *instructions.ShellCommand:
		i.shell = c.Shell
	case *instructions.CmdCommand:
		i.Cmd = i.words(c.ShellDependantCmdLine)
		r.cmdSet = true
	case *instructions.EntrypointCommand:
		i.Entrypoint = i.words(c.ShellDependantCmdLine)
		if !r.cmdSet { // an ENTRYPOINT clears an inherited CMD
			i.Cmd = nil
		}
	case *instructions.VolumeCommand:
		i.Volumes = append(i.Volumes, c.Volumes...)
	case *instructions.ExposeCommand:
		ports, err := expand(strings.Join(c.Ports, " "))
		i.Expose = append(i.Expose, strings.Fields(ports)...)
		return err
	case *instructions.UserCommand:
		i.User = c.User
	case *instructions.StopSignalCommand:
		i.StopSignal = c.Signal
	case *instructions.HealthCheckCommand:
		i.Health = c.Health
	case *instructions.AddCommand:
		i.copy(c.SourcesAndDest, r.fromContext)
	case *instructions.CopyCommand:
		if c.From == "" {
			i.copy(c.SourcesAndDest, r.fromContext)
		} else if from := r.named[strings.ToLower(c.From)]; from != nil {
			i.copyFrom(from, c.SourcesAndDest)
		}
	}
	return nil
}

// declare gives each argument the value of the build, or else its default, or else that before the first FROM.
func (r *reader) declare(i *Image, args []instructions.KeyValuePairOptional) {
	for _, arg := range args {
		if value, given := r.Args[arg.Key]; given {
			i.args[arg.Key] = value
		} else if arg.Value != nil {
			i.args[arg.Key] = *arg.Value
		} else if value, known := r.global[arg.Key]; known {
			i.args[arg.Key] = value
		}
	}
}

func (i *Image) words(line instructions.ShellDependantCmdLine) []string {
	if line.PrependShell {
		return append(slices.Clone(i.shell), strings.Join(line.CmdLine, " "))
	}
	return line.CmdLine
}

// Path returns the absolute form of a path in the image.
func (i *Image) Path(name string) string {
	return resolve(cmp.Or(i.WorkDir, "/"), name)
}
