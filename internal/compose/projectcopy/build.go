package projectcopy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/sorted"
)

// Builder builds images of a project under the names of the lab, each after its bases, and each once.
type Builder struct {
	Project *types.Project
	// Docker executes the command of Docker, which knows the user's builder and registries. `input` is its standard input.
	Docker func(ctx context.Context, input string, args ...string) error
	// Native ignores the field `platform`.
	Native bool

	done  map[string]bool   // by the name of the image; false while its bases are built
	first map[string]string // the name of the first image, by the arguments of its build
}

// Build builds the image that Image names. It does nothing for an image that the project does not build.
func (b *Builder) Build(ctx context.Context, s types.ServiceConfig) error {
	s, built := builderOf(b.Project, s)
	image := Image(b.Project, s)
	done, begun := b.done[image]
	switch {
	case !built || done:
		return nil
	case begun:
		return fmt.Errorf("the image of %s is built from itself, through the images of other services", s.Name)
	case b.done == nil:
		b.done = map[string]bool{}
		b.first = map[string]string{}
	}
	b.done[image] = false

	recipe := RecipeOf(b.Project, s)
	for _, base := range recipe.Bases {
		err := b.Build(ctx, base)
		if err != nil {
			return err
		}
	}

	err := b.follow(ctx, recipe, image)
	if err != nil {
		return fmt.Errorf("build the image of %s: %w", s.Name, err)
	}
	b.done[image] = true
	return nil
}

func (b *Builder) follow(ctx context.Context, r *Recipe, image string) error {
	build := r.service.Build
	options := b.options(r)
	key := fmt.Sprintf("%q", append(options, build.Context, build.Dockerfile, build.DockerfileInline, r.dockerfile))
	if b.first[key] != "" {
		return b.Docker(ctx, "", "tag", b.first[key], image)
	}
	b.first[key] = image

	dir, err := os.MkdirTemp("", "raftlab-build")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file, err := r.WriteDockerfile(dir)
	if err != nil {
		return err
	}
	if file == "" && build.DockerfileInline != "" {
		file = "-"
	}
	build, err = WithoutResults(build, dir)
	if err != nil {
		return err
	}

	command := []string{"build", "--quiet", "--tag=" + image, "--file=" + cmp.Or(file, dockerfilePath(build))}
	err = b.Docker(ctx, build.DockerfileInline, slices.Concat(command, options, []string{"--", build.Context})...)
	if err != nil {
		return ExplainUnseen(err, err.Error(), dir)
	}
	return nil
}

// options follows https://docs.docker.com/reference/compose-file/build/.
func (b *Builder) options(r *Recipe) (args []string) {
	add := func(option string, values ...string) {
		for _, value := range values {
			if value != "" {
				args = append(args, option+"="+value)
			}
		}
	}

	build := r.service.Build
	if !b.Native {
		add("--platform", r.service.Platform)
	}
	add("--target", build.Target)
	add("--network", build.Network)
	add("--build-arg", slices.Sorted(slices.Values(build.Args.ToMapping().Values()))...)
	add("--add-host", slices.Sorted(slices.Values(build.ExtraHosts.AsList(":")))...)
	for name, source := range sorted.All(r.Contexts) {
		add("--build-context", name+"="+source)
	}

	for _, key := range build.SSH {
		if key.Path == "" {
			add("--ssh", key.ID)
		} else {
			add("--ssh", key.ID+"="+key.Path)
		}
	}
	for _, use := range build.Secrets {
		secret := b.Project.Secrets[use.Source]
		source := "src=" + secret.File
		if secret.Environment != "" {
			source = "env=" + secret.Environment
		}
		add("--secret", "id="+cmp.Or(use.Target, use.Source)+","+source)
	}
	return args
}
