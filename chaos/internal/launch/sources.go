package launch

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/chaos/internal/page/parcel"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/virtual/overlay"
)

// sources finds the files and commits from which the project of a folder is built. It only reads.
type sources struct {
	ProgramSettings
	client  string // the value of --client
	project userProject
	virtual virtualNodes
}

// collect reads the files that a run uses, and leaves out those with secrets.
func (src sources) collect(ctx context.Context, out, tokenFile string) (*parcel.Sources, error) {
	f := src.project.folder
	source, err := locateProject(folderOptions(f, src.project.spares().asNodes(src.project.ProjectSettings).Profile))
	if err != nil {
		return nil, err
	}
	project, err := source.Load(ctx)
	if err != nil {
		return nil, err
	}

	u := &usedFiles{compose: project, built: map[string]bool{}}
	u.Project = parcel.Project{Dir: f.Dir, Out: out, Compose: source.Files, Idle: project.DisabledServiceNames()}
	u.Variables, _ = composefile.Variables(f.Dir, nil) // Load has read them
	u.add(src.virtual.fromContexts...)
	u.add(src.project.knownFile())
	u.Private = append(u.Private, tokenFile)
	src.addPrograms(ctx, u)

	for _, name := range project.ServiceNames() {
		if src.runsService(name) {
			u.addService(project.Services[name], !src.project.isVirtual || slices.Contains(src.virtual.imaged, name))
		} else {
			u.Idle = append(u.Idle, name)
		}
	}
	if src.project.isApplication() {
		for _, name := range slices.Concat(slices.Collect(maps.Values(applicationOf("", f).Files()))...) {
			u.add(src.inFolder(name))
		}
	}
	return parcel.Collect(u.Project)
}

func (src sources) runsService(name string) bool {
	return !slices.Contains(src.virtual.leftOut, name) && !src.project.isOmitted(name)
}

// scriptExtensions tell the program of an interpreter from its other arguments.
var scriptExtensions = []string{".py", ".js", ".mjs", ".ts", ".rb", ".pl", ".php", ".sh", ".go", ".java"}

// addPrograms adds the client, and the sources of the Go programs that are compiled on this machine.
func (src sources) addPrograms(ctx context.Context, u *usedFiles) {
	f := src.project.folder
	goClient := cmp.Or(src.GoClient, f.Values()["go-client"])
	for _, pkg := range src.localPackages() {
		path, _ := filepath.Abs(src.inFolder(pkg)) // the folder was read, so the working directory exists
		u.addGo(ctx, path, pkg == goClient)
	}

	isCompiled := src.project.isVirtual && src.GoClient != ""
	if f.Prepare != "" && (!src.project.isVirtual || src.virtual.supervised()) {
		u.Opaque = u.Opaque || !buildsUsualProgram(f)
		for _, build := range dockerfile.GoBuildsIn(u.compose.WorkingDir, f.Prepare) {
			isClient := build.Program == filepath.Base(src.client)
			isCompiled = isCompiled || isClient
			if filepath.IsAbs(build.Package) {
				u.addGo(ctx, filepath.Join(build.Package, build.File), isClient)
			}
		}
	}
	if isCompiled || src.client == "" {
		return
	}

	u.Opaque = true
	u.Client = append(u.Client, src.client) // a path may have spaces
	for i, argument := range strings.Fields(src.client) {
		if i == 0 || slices.Contains(scriptExtensions, filepath.Ext(argument)) {
			u.Client = append(u.Client, argument)
		} else {
			u.add(argument)
		}
	}
}

// usedFiles collects a parcel.Project.
type usedFiles struct {
	parcel.Project
	compose *types.Project
	built   map[string]bool // by the name of the image
}

func (u *usedFiles) add(paths ...string) {
	for _, path := range paths {
		if path != "" {
			u.Used = append(u.Used, parcel.Use{Path: path})
		}
	}
}

func (u *usedFiles) addGo(ctx context.Context, pkg string, isClient bool) {
	main, others, err := overlay.Sources(ctx, overlay.Program{Package: pkg, Dir: u.Dir})
	if err != nil { // containers need no Go
		u.Opaque = true
		main, _ = filepath.Glob(filepath.Join(pkg, "*.go"))
		if filepath.Ext(pkg) == ".go" {
			main = []string{pkg}
		}
	}

	u.add(slices.Concat(main, others)...)
	for _, file := range main {
		if isClient && filepath.Ext(file) == ".go" {
			u.Client = append(u.Client, file)
		}
	}
}

// addService adds the files of a service that runs, from its image or as a Go program.
func (u *usedFiles) addService(s types.ServiceConfig, hasImage bool) {
	for _, v := range s.Volumes {
		if v.Type != types.VolumeTypeBind {
			u.add(projectcopy.BoundDir(u.compose.Volumes[v.Source]))
		} else if v.Source != "/" {
			u.add(v.Source)
		}
	}
	for _, file := range s.EnvFiles {
		u.add(file.Path)
	}
	u.add(s.LabelFiles...)
	for _, config := range s.Configs {
		u.add(u.compose.Configs[config.Source].File)
	}
	u.addSecrets(s.Secrets)

	for _, other := range u.compose.Services {
		isBuilder := s.Build != nil && other.Name == s.Name || s.Build == nil && projectcopy.Builds(u.compose, other, s.Image)
		if isBuilder && hasImage {
			u.addBuild(other)
		} else if isBuilder {
			u.addDockerfile(other.Build)
		}
	}
}

func (u *usedFiles) addSecrets(secrets []types.ServiceSecretConfig) {
	for _, secret := range secrets {
		u.Private = append(u.Private, u.compose.Secrets[secret.Source].File)
	}
}

// addDockerfile adds the Dockerfile of a build, and the files that say what it ignores.
func (u *usedFiles) addDockerfile(b *types.BuildConfig) {
	u.add(filepath.Join(b.Context, ".dockerignore"))
	if b.DockerfileInline == "" {
		u.add(dockerfileOf(b), dockerfileOf(b)+".dockerignore")
	}
}

// addBuild adds what Docker reads to build the image of a service, and its bases.
func (u *usedFiles) addBuild(s types.ServiceConfig) {
	name := projectcopy.Image(u.compose, s)
	if u.built[name] {
		return
	}
	u.built[name] = true
	for _, base := range projectcopy.RecipeOf(u.compose, s).Bases {
		u.addBuild(base)
	}

	b := s.Build
	u.addSecrets(b.Secrets)
	u.addDockerfile(b)
	image, err := readDockerfile(b)
	u.Opaque = u.Opaque || err != nil || len(b.AdditionalContexts) > 0
	if err != nil {
		return
	}

	received := append(projectcopy.Received(b), b.Context)
	for _, source := range image.Sources {
		if slices.Contains(received, source) {
			u.Used = append(u.Used, parcel.Use{Path: source, Only: received})
		}
	}
}
