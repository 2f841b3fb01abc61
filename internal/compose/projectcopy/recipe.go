package projectcopy

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"

	"raftlab/internal/sorted"
)

// Recipe is the build of a service in the copy. Where the project refers to an image that it builds itself, the recipe has the lab's
// name of this image. The user's name would lead to the user's last build.
type Recipe struct {
	Bases    []types.ServiceConfig // whose images must be built first
	Contexts types.Mapping         // replaces additional_contexts

	project    *types.Project
	service    types.ServiceConfig
	dockerfile string // the changed text; empty if that of the project serves
}

// RecipeOf returns the recipe of a service with the field `build`. It leaves a Dockerfile that it cannot read to the builder.
func RecipeOf(project *types.Project, s types.ServiceConfig) *Recipe {
	r := &Recipe{project: project, service: s, Contexts: types.Mapping{}}
	for name, source := range sorted.All(s.Build.AdditionalContexts) {
		r.Contexts[name] = r.context(source)
	}

	text := []byte(s.Build.DockerfileInline)
	if len(text) == 0 && filepath.IsAbs(dockerfilePath(s.Build)) {
		text, _ = os.ReadFile(dockerfilePath(s.Build))
	}
	changed := r.redirect(text)
	if changed != string(text) {
		r.dockerfile = changed
	}
	return r
}

// dockerfilePath is relative if the context is a URL.
func dockerfilePath(b *types.BuildConfig) string {
	if filepath.IsAbs(b.Context) && !filepath.IsAbs(b.Dockerfile) {
		return filepath.Join(b.Context, b.Dockerfile)
	}
	return b.Dockerfile
}

// WriteDockerfile writes the changed Dockerfile to dir, and returns its path. The path is empty if that of the project serves.
func (r *Recipe) WriteDockerfile(dir string) (string, error) {
	if r.dockerfile == "" {
		return "", nil
	}
	path := filepath.Join(dir, r.service.Name+".Dockerfile")

	// BuildKit prefers the rules beside the Dockerfile: https://docs.docker.com/build/concepts/context/#filename-and-location
	rules, err := os.ReadFile(dockerfilePath(r.service.Build) + ignoreSuffix)
	if err == nil {
		err = os.WriteFile(path+ignoreSuffix, rules, 0o600)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return path, os.WriteFile(path, []byte(r.dockerfile), 0o600)
}

// context follows https://docs.docker.com/reference/compose-file/build/#additional_contexts.
func (r *Recipe) context(source string) string {
	const imagePrefix = "docker-image://"
	var base types.ServiceConfig
	if name, isService := strings.CutPrefix(source, types.ServicePrefix); isService {
		base = r.project.AllServices()[name]
	} else if image, isImage := strings.CutPrefix(source, imagePrefix); isImage {
		base, _ = baseNamed(r.project, r.service, image)
	}

	if base.Build == nil {
		return source
	}
	r.Bases = append(r.Bases, base)
	return imagePrefix + Image(r.project, base)
}

// fromOption matches the image in COPY --from=IMAGE and in RUN --mount=type=bind,from=IMAGE.
var fromOption = regexp.MustCompile(`^(--from=|--mount=(?:.*,)?from=)([^,]+)(.*)$`)

// redirect returns a Dockerfile with the lab's names of the bases. Each instruction keeps its line, for the errors of the builder.
func (r *Recipe) redirect(text []byte) string {
	parsed, err := parser.Parse(bytes.NewReader(text))
	if err != nil {
		return string(text)
	}
	lines := strings.SplitAfter(string(text), "\n")
	lexer := shell.NewLex(parsed.EscapeToken)
	arguments := types.Mapping{} // only those before the first FROM can name an image
	var stages []string
	inStage := false

	expand := func(word string) string {
		expanded, _, _ := lexer.ProcessWord(word, shell.EnvsFromSlice(arguments.Values())) // the builder reports a wrong word
		return expanded
	}
	// As in dockerfile2llb of BuildKit, a stage and a named context hide an image with their name.
	labName := func(word string) string {
		image := expand(word)
		base, found := baseNamed(r.project, r.service, image)
		if !found || slices.Contains(stages, strings.ToLower(image)) || r.Contexts[image] != "" {
			return word
		}
		r.Bases = append(r.Bases, base)
		return Image(r.project, base)
	}

	for _, node := range parsed.AST.Children {
		own := lines[node.StartLine-1 : node.EndLine]
		var words []string
		for next := node.Next; next != nil; next = next.Next {
			words = append(words, next.Value)
		}

		switch instruction := strings.ToUpper(node.Value); {
		case instruction == "ARG" && !inStage:
			for _, word := range words {
				name, value, hasDefault := strings.Cut(word, "=")
				if given := r.service.Build.Args[name]; given != nil {
					arguments[name] = *given
				} else if hasDefault {
					arguments[name] = expand(value)
				}
			}
		case instruction == "FROM" && len(words) > 0:
			inStage = true
			image := labName(words[0])
			if image != words[0] {
				for i := range own {
					own[i] = "\n"
				}
				own[0] = strings.Join(slices.Concat([]string{"FROM"}, node.Flags, []string{image}, words[1:]), " ") + "\n"
			}
			if len(words) == 3 { // IMAGE AS NAME
				stages = append(stages, strings.ToLower(words[2]))
			}
		default:
			for _, option := range node.Flags {
				parts := fromOption.FindStringSubmatch(option)
				i := slices.IndexFunc(own, func(line string) bool { return strings.Contains(line, option) })
				if parts != nil && i >= 0 {
					own[i] = strings.Replace(own[i], option, parts[1]+labName(parts[2])+parts[3], 1)
				}
			}
		}
	}
	return strings.Join(lines, "")
}
