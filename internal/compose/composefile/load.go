package composefile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

// The loader warns through the standard logger of logrus, for example about the field `version`.
func init() { logrus.SetLevel(logrus.ErrorLevel) }

// Validated says that the parent of this process has loaded the project. Load then saves the compilation of Compose's JSON Schema, which
// takes a twentieth of a short run in virtual time. Set it before the first Load.
var Validated bool

// Load reads the project, with its variables, `extends` and `include`. Services of profiles that are not selected are in DisabledServices.
func (s Source) Load(ctx context.Context) (*types.Project, error) {
	variables, err := s.variables()
	if err != nil {
		return nil, err
	}

	if err := s.checkSizes(variables); err != nil {
		return nil, err
	}

	options := []cli.ProjectOptionsFn{cli.WithEnv(variables.Values()), cli.WithProfiles(s.profiles(variables))}
	if loader.NormalizeProjectName(filepath.Base(filepath.Dir(absolute(s.Files[0])))) == "" { // the lab gives each copy a name anyway
		options = append(options, cli.WithName("project"))
	}
	if Validated {
		options = append(options, cli.WithLoadOptions(loader.WithSkipValidation))
	}
	o, err := cli.NewProjectOptions(s.Files, options...)
	if err != nil {
		return nil, err
	}

	project, err := o.LoadProject(ctx)
	if err != nil {
		return nil, err
	}
	maskSecrets(project)
	return project, cmp.Or(s.checkProfiles(project), checkSections(project))
}

// LoadOr is Load for a project that the installed compose runs. That program accepts some files that compose-go refuses, such as a remote
// `include`, or a repeated YAML key in docker-compose 1. LoadOr then reads what `config` returns: the output of `docker compose config`.
// If that fails too, the error is that of Load.
func (s Source) LoadOr(ctx context.Context, config func() (string, error)) (*types.Project, error) {
	project, refused := s.Load(ctx)
	if project != nil || errors.Is(refused, ErrTooLarge) {
		return project, refused
	}

	text, err := config()
	if err != nil {
		return nil, refused
	}

	variables, _ := s.variables() // compose has accepted .env
	printed := types.ConfigFile{Filename: s.Files[0], Content: []byte(text)}
	details := types.ConfigDetails{WorkingDir: absolute(s.Dir()), ConfigFiles: []types.ConfigFile{printed}}
	project, err = loader.LoadWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName(variables[consts.ComposeProjectName], true)
		o.SkipValidation = true
		o.SkipConsistencyCheck = true
		o.Profiles = s.profiles(variables) // docker-compose 1 prints all profiles
	})
	if err != nil {
		return nil, refused
	}

	project.Environment = variables
	maskSecrets(project)
	return project, nil
}

func (s Source) profiles(variables types.Mapping) []string {
	if len(s.Profiles) > 0 {
		return s.Profiles
	}
	return Names(variables[consts.ComposeProfiles])
}

// checkProfiles refuses a selected profile that no service has. Compose ignores it, so a typing error would leave out services.
func (s Source) checkProfiles(p *types.Project) error {
	known := Profiles(p.AllServices())
	for _, name := range s.Profiles {
		switch {
		case name == "*" || slices.Contains(known, name):
		case len(known) == 0:
			return fmt.Errorf("no service has the profile %q, or any other profile", name)
		default:
			return fmt.Errorf("no service has the profile %q; the profiles are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// checkSections refuses x-raftlab inside a service, where a wrong indentation puts it.
func checkSections(p *types.Project) error {
	for _, name := range p.ServiceNames() {
		if _, misplaced := p.Services[name].Extensions["x-raftlab"]; misplaced {
			return fmt.Errorf("x-raftlab has no effect in the service %s; move it to the top level of the file", name)
		}
	}
	return nil
}

// Profiles returns the profiles of the services, sorted.
func Profiles(services types.Services) []string {
	return slices.Compact(slices.Sorted(slices.Values(services.GetProfiles())))
}

// Inactive returns a hint that names the services that only a profile would start, or an empty string if there are none.
func Inactive(p *types.Project) string {
	if len(p.DisabledServices) == 0 {
		return ""
	}
	return fmt.Sprintf("without --profile (or profile in x-raftlab), the project doesn't include %s; their profiles are %s",
		strings.Join(p.DisabledServiceNames(), ", "), strings.Join(Profiles(p.DisabledServices), ", "))
}

// Names splits a list whose elements are separated by commas or spaces.
func Names(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// RefuseRepeated returns an error if a list of nodes has a name twice, which is usually a typing error for another node.
func RefuseRepeated(nodes []string) error {
	for i, name := range nodes {
		if slices.Contains(nodes[:i], name) {
			return fmt.Errorf("--nodes %s names %s twice", strings.Join(nodes, ","), name)
		}
	}
	return nil
}
