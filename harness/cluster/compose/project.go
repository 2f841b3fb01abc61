package compose

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/docker"
)

// command runs docker compose on the files of the user. Compose itself resolves the project: override files, .env, profiles, `include`
// and `extends`.
type command struct {
	words []string // `docker compose`, or docker-compose
	old   string   // version of docker-compose 1, which is written in Python; empty for newer versions
	env   []string // KEY=value
	// If files is empty, compose finds the files in the directory dir. Only then does it add an override file by itself.
	files []string
	dir   string
}

// DefaultFiles are the names under which compose finds a file without the option --file. It prefers the first.
var DefaultFiles = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}

// installed has the command that findCommand has found for each value of PATH. Each call of docker-compose 1 starts Python.
var installed sync.Map

// findCommand returns `docker compose` if it is installed, and otherwise docker-compose.
func findCommand(ctx context.Context) (command, error) {
	if c, known := installed.Load(os.Getenv("PATH")); known {
		return c.(command), nil
	}
	for _, words := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		c := command{words: words}
		version, err := c.run(ctx, "version", "--short")
		if err != nil && ctx.Err() != nil { // a slow program is not a missing one
			return command{}, err
		} else if err != nil {
			continue
		}
		if text := strings.TrimSpace(version); strings.HasPrefix(text, "1.") {
			c.old = text
		}
		installed.Store(os.Getenv("PATH"), c)
		return c, nil
	}
	return command{}, fmt.Errorf("compose: neither `docker compose` nor `docker-compose` runs here; install one, or select a running project with --project: %w", harness.ErrUnsupported)
}

// open returns the command for the files in o.
func open(ctx context.Context, o Options) (command, error) {
	files := o.Files
	if o.File != "" {
		files = append([]string{o.File}, files...)
	}
	for _, file := range files {
		if _, err := os.Stat(file); err != nil {
			return command{}, fmt.Errorf("compose: %w: %w", harness.ErrOption, err)
		}
	}
	c, err := findCommand(ctx)
	if err != nil {
		return c, err
	}
	c.env, c.files = o.Env, files
	if len(o.Profiles) > 0 {
		c.env = append(slices.Clone(o.Env), "COMPOSE_PROFILES="+strings.Join(o.Profiles, ","))
	}
	if len(files) == 1 {
		if info, err := os.Stat(files[0]); err == nil && info.IsDir() {
			c.files, c.dir = nil, files[0]
		} else if found := defaultsIn(filepath.Dir(files[0])); len(found) == 1 && found[0] == filepath.Base(files[0]) {
			c.files, c.dir = nil, filepath.Dir(files[0])
		}
	}
	return c, nil
}

func defaultsIn(dir string) []string {
	return slices.DeleteFunc(slices.Clone(DefaultFiles), func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err != nil
	})
}

// run returns the standard output of a compose command. The error of run contains the end of the command's standard error
// output.
func (c command) run(ctx context.Context, args ...string) (string, error) {
	var selected []string
	for _, file := range c.files {
		selected = append(selected, "--file", file)
	}
	args = slices.Concat(c.words[1:], selected, args)
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, c.words[0], args...)
	cmd.Dir = c.dir
	// The files that the user has named have precedence over those in this variable.
	environment := slices.DeleteFunc(cmd.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "COMPOSE_FILE=") })
	cmd.Env = append(environment, c.env...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = time.Second // a plugin of docker is a child process, which keeps the pipes open
	err := cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return stdout.String(), nil
	}
	if ctx.Err() != nil { // the lab has killed the command
		err = context.Cause(ctx)
	}
	if said := cluster.LastLines(stderr.String()); said != "" {
		err = fmt.Errorf("%w: %s", err, said)
	}
	return "", fmt.Errorf("compose: %s %s: %w", c.words[0], strings.Join(args, " "), err)
}

// resolveTimeout limits Config and Services. docker-compose 1 needs a second on an idle machine, and more than 30 on a very busy one.
var resolveTimeout = 2 * time.Minute

func resolving(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, resolveTimeout,
		fmt.Errorf("no answer within the limit of %v; if the machine is busy, try again later (%w)", resolveTimeout, context.DeadlineExceeded))
}

// resolved is the part of the resolved project that the lab needs, in the format of `docker compose config`.
type resolved struct {
	Services map[string]struct {
		Image   string
		Volumes []mount
		Build   yaml.Node
	}
}

// mount is a volume of a service. Compose 1 prints it as SOURCE:TARGET:MODE, and newer versions print a mapping.
type mount struct {
	Type     string
	Source   string
	Target   string
	ReadOnly bool `yaml:"read_only"`
}

func (m *mount) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.ScalarNode {
		type plain mount
		return node.Decode((*plain)(m))
	}
	parts := strings.Split(node.Value, ":")
	if m.Type, m.Target = "volume", parts[0]; len(parts) > 1 {
		m.Source, m.Target, m.ReadOnly = parts[0], parts[1], len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro")
	}
	if filepath.IsAbs(m.Source) {
		m.Type = "bind"
	}
	return nil
}

// config returns the project as compose understands it, in the format of a compose file.
func (c command) config(ctx context.Context) (string, error) {
	text, err := c.run(ctx, "config")
	if err != nil && ctx.Err() == nil {
		if c.old != "" {
			err = fmt.Errorf("%w; this is docker-compose %s, which does not know newer features such as `include`: install the plugin `docker compose`", err, c.old)
		}
		err = fmt.Errorf("%w: %w", harness.ErrOption, err)
	}
	return text, err
}

func (c command) resolve(ctx context.Context) (p resolved, err error) {
	text, err := c.config(ctx)
	if err == nil {
		err = yaml.Unmarshal([]byte(text), &p)
	}
	return p, err
}

// Config returns the project as compose resolves it, with override files and variables, in the format of a compose file.
func Config(ctx context.Context, o Options) (string, error) {
	ctx, cancel := resolving(ctx)
	defer cancel()
	c, err := open(ctx, o)
	if err != nil {
		return "", err
	}
	return c.config(ctx)
}

func (p resolved) names() []string { return slices.Sorted(maps.Keys(p.Services)) }

// builds reports whether the project describes how to build an image.
func (p resolved) builds() bool {
	return slices.ContainsFunc(p.names(), func(name string) bool { return p.Services[name].Build.Kind != 0 })
}

// checkMounts returns an error if Docker would create a missing directory of the host, which would then belong to root.
func (p resolved) checkMounts(ctx context.Context) error {
	if !docker.Local(ctx) {
		return nil // the directories are on another machine
	}
	for _, name := range p.names() {
		for _, m := range p.Services[name].Volumes {
			if _, err := os.Stat(m.Source); m.Type == "bind" && errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("compose: %s: %w: the directory %s does not exist, so Docker would create it with the data of the test; replace it by a named volume, which is new for each test, or create it",
					name, harness.ErrOption, m.Source)
			}
		}
	}
	return nil
}

// Services returns the names of the services of a project, without starting it. If a name in o.Nodes is not a service, Services returns
// an error.
func Services(ctx context.Context, o Options) (names []string, err error) {
	ctx, cancel := resolving(ctx)
	defer cancel()
	selected := docker.Adoption{Project: o.Project, Services: o.Nodes}
	if o.Project != "" {
		names, err = docker.ProjectServices(ctx, o.Project)
	} else {
		var c command
		if c, err = open(ctx, o); err != nil {
			return nil, err
		}
		var p resolved
		p, err = c.resolve(ctx)
		names = p.names()
	}
	if err == nil {
		_, err = selected.Select(names)
	}
	return names, err
}
