package compose

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/text/complaint"
)

// command runs docker compose on the files of the user. It names each file, so that compose runs the project that package
// composefile reads.
type command struct {
	words  []string // `docker compose`, or docker-compose
	old    string   // version of docker-compose 1, which is written in Python; empty for newer versions
	source composefile.Source
}

// separator joins the parts of the names that Compose gives to containers and images.
func (c command) separator() string {
	if c.old != "" {
		return "_"
	}
	return "-"
}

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
	return command{}, fmt.Errorf("compose: neither `docker compose` nor `docker-compose` runs here; "+
		"install one, or select a running project with --project: %w", harness.ErrUnsupported)
}

// open returns the command for the files in o.
func open(ctx context.Context, o Options) (command, error) {
	files := o.Files
	if o.File != "" {
		files = append([]string{o.File}, files...)
	}
	source, err := composefile.Locate(files, o.Profiles, o.Env)
	if err == nil {
		err = source.CheckSizes() // compose has no limit
	}
	if err != nil {
		return command{}, fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	c, err := findCommand(ctx)
	c.source = source
	return c, err
}

// patience lets docker-compose 1 wait a day for each answer of the engine, so that only the deadline of the lab counts. By default, it
// gives up after 60 s (HTTP_TIMEOUT in compose/const.py).
const patience = "COMPOSE_HTTP_TIMEOUT=86400"

// run returns the standard output of a compose command. The error of run contains the end of the command's standard error
// output.
func (c command) run(ctx context.Context, args ...string) (string, error) {
	var selected, files []string
	for _, file := range c.source.Files {
		whole, err := filepath.Abs(file)
		if err != nil {
			return "", err
		}
		selected = append(selected, "--file", whole)
		files = append(files, whole)
	}
	args = slices.Concat(c.words[1:], selected, args)

	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, c.words[0], args...)
	if len(selected) > 0 {
		cmd.Dir = c.source.Dir()
	}
	cmd.Env = slices.Concat([]string{patience}, containers.HostEnv(), cmd.Environ(), c.source.Environ()) // the last value of a variable counts
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = time.Second // a plugin of docker is a child process, which keeps the pipes open

	err := cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return stdout.String(), nil
	}
	if ctx.Err() != nil { // the lab has killed the command
		err = context.Cause(ctx)
	}
	if said := cluster.LastLines(complaint.Of(stderr.String())); said != "" {
		err = fmt.Errorf("%w: %s", err, said)
	}
	err = fmt.Errorf("%s %s: %w", c.words[0], strings.Join(args, " "), err)
	return "", fmt.Errorf("compose: %w", projectcopy.ExplainUnseen(err, stderr.String(), files...))
}

// resolveTimeout limits Config and Services. docker-compose 1 needs a second on an idle machine, and more than 30 on a very busy one.
var resolveTimeout = 2 * time.Minute

func resolving(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, resolveTimeout,
		fmt.Errorf("no response within %v; if the machine is busy, try again later (%w)",
			resolveTimeout, context.DeadlineExceeded))
}

// resolved is the project that compose runs.
type resolved struct{ *types.Project }

// config returns the project as compose understands it, in the format of a compose file.
func (c command) config(ctx context.Context, options ...string) (string, error) {
	text, err := c.run(ctx, append(options, "config")...)
	if err != nil && ctx.Err() == nil {
		if c.old != "" {
			err = fmt.Errorf("%w; this is docker-compose %s, which doesn't support newer features such as `include`: "+
				"install the `docker compose` plugin", err, c.old)
		}
		err = fmt.Errorf("%w: %w", control.ErrOption, err)
	}
	return text, err
}

func (c command) resolve(ctx context.Context) (resolved, error) {
	var refused error
	project, err := c.source.LoadOr(ctx, func() (text string, _ error) {
		text, refused = c.config(ctx)
		return text, refused
	})
	if err != nil {
		return resolved{}, cmp.Or(refused, fmt.Errorf("compose: %w: %w", control.ErrOption, err))
	}
	return resolved{project}, nil
}

// accepted is resolve, but also returns an error if the installed compose refuses the project.
func (c command) accepted(ctx context.Context) (resolved, error) {
	text, err := c.config(ctx)
	if err != nil {
		return resolved{}, err
	}
	project, err := c.source.LoadOr(ctx, func() (string, error) { return text, nil })
	if err != nil {
		return resolved{}, fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	return resolved{project}, nil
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

func (p resolved) names() []string { return p.ServiceNames() }

// builds reports whether the project describes how to build an image.
func (p resolved) builds() bool {
	return slices.ContainsFunc(p.names(), func(name string) bool { return p.Services[name].Build != nil })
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
		if p, err = c.accepted(ctx); err != nil {
			return nil, err
		}
		if len(p.Services) == 0 && len(p.DisabledServices) > 0 {
			return nil, fmt.Errorf("compose: %w: %s", control.ErrOption, composefile.Inactive(p.Project))
		}
		names = p.names()
	}

	if err == nil {
		_, err = selected.Select(names)
	}
	return names, err
}
