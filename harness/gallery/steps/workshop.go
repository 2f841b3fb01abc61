package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

const root = "../../.."

// workshop builds the labs and the projects, each at most once.
type workshop struct {
	dir     string            // temporary, and outside of the clone
	folders map[string]string // by project
	hasApps bool
}

// lab is a build of raftlab.
type lab struct {
	Name   string `json:"name"`
	Commit string `json:"commit"`
	Build  string `json:"build"` // differs if the program differs, also without a commit

	program string
}

func newWorkshop() (*workshop, error) {
	_, err := os.Stat("apps/mended.mod")
	if err != nil {
		return nil, fmt.Errorf("run this program in harness/gallery/steps: %w", err)
	}
	dir, err := os.MkdirTemp("", "raftlab-steps")
	return &workshop{dir: dir, folders: map[string]string{}}, err
}

func (w *workshop) buildLab(name string) (lab, error) {
	if name == oldLab {
		dir, err := execute(root, "bash", "-c", ". .ci/steps && built_release "+oldRelease)
		return lab{Name: name, Commit: oldRelease, Build: oldRelease, program: filepath.Join(dir, "raftlab")}, err
	}

	l := lab{Name: name, program: filepath.Join(w.dir, "raftlab")}
	err := compile(root, l.program, "./chaos/cmd/raftlab")
	if err != nil {
		return l, err
	}
	program, err := os.ReadFile(l.program)
	if err != nil {
		return l, err
	}

	l.Build = fmt.Sprintf("%.6x", sha256.Sum256(program))
	l.Commit, err = execute(root, "git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*")
	return l, err
}

// folder returns the folder of a project that is ready for a hunt.
func (w *workshop) folder(project string) (dir string, err error) {
	if w.folders[project] != "" {
		return w.folders[project], nil
	}

	switch project {
	case "orders":
		dir = root + "/harness/examples/orders"
	case "load-only-orders":
		dir, err = w.copyOrders(project)
	case "postgres", "asynq":
		dir = "./apps/" + project
		err = w.buildApps()
	case "rq":
		dir, err = w.copyWithImage("../blind/rq", project, "raftlab-gallery/steps-rq")
		if err == nil {
			// A variant cannot remove the invariants of its project, and one of these finds another bug, which would end the hunt:
			// workers ignore commands after a restart of Redis.
			err = removeFields(dir, "eventually")
		}
	case "shop", "bare-shop", "load-only-shop":
		dir, err = w.copyWithImage(*shop, project, "raftlab-gallery/steps-shop")
		if err == nil {
			err = describeShop(dir, project == "bare-shop")
		}
	}
	if err == nil && strings.HasPrefix(project, "load-only-") {
		err = removeFields(dir, "always|eventually")
	}
	if err != nil {
		return "", fmt.Errorf("build %s: %w", project, err)
	}

	w.folders[project] = dir
	return dir, nil
}

func (w *workshop) buildApps() error {
	if w.hasApps {
		return nil
	}

	err := compile("apps", "bin/broken", ".")
	if err == nil {
		err = compile("apps", "bin/mended", "-modfile=mended.mod", "-tags=mended", ".")
	}
	if err == nil {
		_, err = execute("apps", "docker", "build", "--quiet", "--network="+*network, "--build-arg=BASE="+*base,
			"--tag=raftlab-gallery/steps", ".")
	}
	w.hasApps = err == nil
	return err
}

// copyWithImage builds the image of a project, and returns a copy of the project whose Dockerfile only names that image. So the build gets
// -network, and no hunt pays for it.
func (w *workshop) copyWithImage(source, project, image string) (string, error) {
	dir := filepath.Join(w.dir, project)
	err := os.CopyFS(dir, os.DirFS(source))
	if err != nil {
		return "", err
	}

	_, err = execute(source, "docker", "build", "--quiet", "--network="+*network, "--tag="+image, ".")
	if err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM "+image+"\n"), 0o644)
}

// copyOrders returns a copy of the example with its program, which `prepare` could not build outside of the module.
func (w *workshop) copyOrders(project string) (string, error) {
	const source = root + "/harness/examples/orders"
	dir := filepath.Join(w.dir, project)

	err := compile(source, filepath.Join(dir, "orders"), ".")
	if err == nil {
		_, err = execute(source, "cp", "Dockerfile", ".dockerignore", "docker-compose.yml", dir)
	}
	if err != nil {
		return "", err
	}
	return dir, removeFields(dir, "prepare")
}

// removeFields takes the fields that match a pattern out of x-raftlab in a copy of a project. Its variants keep theirs.
func removeFields(dir, pattern string) error {
	path := filepath.Join(dir, "docker-compose.yml")
	project, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, regexp.MustCompile(`(?m)^  (`+pattern+`):.*\n(    .*\n)*`).ReplaceAll(project, nil), 0o644)
}

const shopVariants = `
  variants:
    lost-job: {about: a job leaves Redis before it is done, environment: {MISTAKE: lost-job}}
    double-charge: {about: a payment reads without a lock, environment: {MISTAKE: double-charge}}
    dead-pool: {about: a broken connection goes back into the pool, environment: {MISTAKE: dead-pool}}
`

// describeShop gives a copy of the shop its field x-raftlab. A bare shop has neither a load nor invariants.
func describeShop(dir string, bare bool) error {
	path := filepath.Join(dir, "docker-compose.yml")
	project, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	section := []byte("x-raftlab:")
	if !bare {
		section, err = os.ReadFile(filepath.Join(dir, "section.yml"))
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, fmt.Appendf(project, "\n%s%s", section, shopVariants), 0o644)
}

// compile leaves the commit out of the program, so that results stay valid while its source is the same.
func compile(dir, program string, args ...string) error {
	_, err := execute(dir, "go", append([]string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", program}, args...)...)
	return err
}

// execute returns the output of a command.
func execute(dir, name string, args ...string) (string, error) {
	var complaints strings.Builder
	command := exec.Command(name, args...)
	command.Dir = dir
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	command.Stderr = &complaints

	output, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", command, err, complaints.String())
	}
	return strings.TrimSpace(string(output)), nil
}
