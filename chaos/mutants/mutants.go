// Package mutants serves the lab. Users begin at package chaos/chaostest.
//
// It contains the mutation suite. Each mutant plants one bug in raftd or in the lab. Many of the planted bugs follow
// bugs of real consensus stores. The suite shows which checks of the lab find each bug.
//
// A mutant is one file, ID.patch, with header lines (kind, breaks, seen, scenario), a description of the bug, and a unified
// diff against this module. `breaks` is the violated property, and `seen` says where the bug was found. If clients can notice the bug,
// `scenario` has arguments of `raftlab run`. Patches are applied to copies; the source does not change.
package mutants

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/internal/host/ownname"
	"raftlab/internal/host/ownsource"
	"raftlab/internal/host/scratch"
	"raftlab/internal/text/suggest"
)

//go:embed *.patch
var files embed.FS

var ErrMutant = errors.New("planted bug")

// Kind is the condition under which a test can detect a mutant, for example a disk that loses data.
type Kind string

const (
	Core     Kind = "messages" // messages or requests, for some bugs in a certain order
	Disk     Kind = "disk"     // a disk that loses, damages or refuses data
	Paused   Kind = "process"  // a process that is suspended, killed or loses its data
	Liveness Kind = "liveness" // a check with a time limit, because the bug delays or stops the cluster
	Checker  Kind = "checker"  // a test of the lab, because the bug is in a checker
	Trap     Kind = "trap"     // nothing: the change is correct, and no check may report it
)

type Mutant struct {
	ID          string
	Kind        Kind
	Breaks      string // the property that is violated, and how
	Seen        string // the store, paper or course in which the bug was found
	Description string
	// Scenario contains the arguments of `raftlab run` that show the bug. Scenario is empty if clients cannot notice the bug.
	Scenario string
	Patch    Patch
}

// All returns all mutants, sorted by id.
func All() ([]Mutant, error) {
	names, err := fs.Glob(files, "*.patch")
	if err != nil {
		return nil, err
	}
	var all []Mutant
	for _, name := range names {
		raw, err := files.ReadFile(name)
		if err != nil {
			return nil, err
		}
		m, err := parse(strings.TrimSuffix(name, ".patch"), string(raw))
		if err != nil {
			return nil, fmt.Errorf("planted bug %s: %w", name, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// Find returns the mutant with this id. If the id is unknown, the error suggests similar ids.
func Find(id string) (Mutant, error) {
	all, err := All()
	if err != nil {
		return Mutant{}, err
	}
	for _, m := range all {
		if m.ID == id {
			return m, nil
		}
	}

	hint := "`" + ownname.Command() + " list bugs` prints all planted bugs; to add one, write its file and run `make build`"
	meant := resembling(id, all)
	if len(meant) > 0 {
		hint = "did you mean " + strings.Join(meant, " or ") + "?"
	}
	return Mutant{}, fmt.Errorf("%w %q does not exist; %s", ErrMutant, id, hint)
}

// resembling returns the mutants that a wrong id may mean: those with a similar id, or else those whose text has its words, such as
// "stale read". A bug of a checker is meant only by an id that says so.
func resembling(id string, all []Mutant) []string {
	words := " " + strings.ToLower(strings.ReplaceAll(id, "-", " "))
	var ids, described []string
	for _, m := range all {
		if m.Kind == Checker && !strings.Contains(id, "check") {
			continue
		}
		ids = append(ids, m.ID)

		text := strings.Join(strings.Fields(m.Breaks+" "+m.Description), " ")
		if m.Kind != Trap && strings.Contains(" "+strings.ToLower(text), words) {
			described = append(described, m.ID)
		}
	}

	slices.SortStableFunc(described, func(a, b string) int { return len(a) - len(b) }) // the classic bugs have short names
	meant := suggest.Words(id, ids)
	if len(meant) == 0 {
		meant = described[:min(len(described), 3)]
	}
	return meant
}

func parse(id, text string) (Mutant, error) {
	m := Mutant{ID: id}
	head, diff, found := strings.Cut(text, "\n--- ")
	if !found {
		return m, errors.New("the file contains no diff")
	}
	meta, description, _ := strings.Cut(head, "\n\n")
	fields := map[string]*string{"kind": (*string)(&m.Kind), "breaks": &m.Breaks, "seen": &m.Seen, "scenario": &m.Scenario}
	for line := range strings.Lines(meta) {
		field, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if fields[field] == nil {
			return m, fmt.Errorf("unknown header %q; use kind, breaks, seen or scenario", field)
		}
		*fields[field] = value
	}
	m.Description = strings.TrimSpace(description)
	if !slices.Contains([]Kind{Core, Disk, Paused, Liveness, Checker, Trap}, m.Kind) {
		return m, fmt.Errorf("unknown kind %q; use messages, disk, process, liveness, checker or trap", m.Kind)
	}
	if m.Breaks == "" || m.Seen == "" || m.Description == "" {
		return m, errors.New(`the patch needs the headers "breaks:" and "seen:", and a description`)
	}
	var err error
	m.Patch, err = ParsePatch("--- " + diff)
	return m, err
}

// Build compiles raftd with the bug, and writes the program to the path `out`. Build does not change the source in the directory
// `root`: go build -overlay reads the patched copies from a temporary directory.
func (m Mutant) Build(ctx context.Context, root, out string) error {
	return m.build(ctx, root, out, "./node/cmd/raftd")
}

// compiledIn is the id of the bug that BuildLab has planted in this binary, if any.
var compiledIn string

// BuildLab is Build for raftlab, which contains the simulator and the Go client.
func (m Mutant) BuildLab(ctx context.Context, root, out string) error {
	return m.build(ctx, root, out, "./chaos/cmd/raftlab", "-ldflags=-s -X raftlab/chaos/mutants.compiledIn="+m.ID)
}

// NeedsLab reports whether the bug is in the Go client, and this binary was compiled without it.
func (m Mutant) NeedsLab() bool { return m.inClient() && compiledIn != m.ID }

// ClientBugError means that only the result of BuildLab can run a bug.
type ClientBugError struct{ Mutant Mutant }

func (e ClientBugError) Error() string {
	return fmt.Sprintf("the planted bug %s is in the Go client, and this raftlab was compiled without it", e.Mutant.ID)
}

func (m Mutant) build(ctx context.Context, root, out, pkg string, flags ...string) error {
	copies, err := scratch.Make()
	if err != nil {
		return err
	}
	defer copies.Close()

	overlay, err := m.Overlay(root, copies.Path())
	if err != nil {
		return err
	}
	return GoBuild(ctx, root, out, pkg, append(flags, "-overlay", overlay)...)
}

const overlayFile = "overlay.json"

// Overlay writes a patched copy of each changed source file to the directory `dir`. Overlay returns the path of the JSON file for
// the flag -overlay of go build and go test.
func (m Mutant) Overlay(root, dir string) (string, error) {
	changed, err := m.Apply(root)
	if err != nil {
		return "", err
	}
	replaced := make(map[string]string)
	for i, file := range m.Patch {
		patched := filepath.Join(dir, fmt.Sprintf("%d.go", i))
		if err := os.WriteFile(patched, []byte(changed[file.Path]), 0o600); err != nil {
			return "", err
		}
		replaced[filepath.Join(root, filepath.FromSlash(file.Path))] = patched
	}
	raw, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, overlayFile)
	return overlay, os.WriteFile(overlay, raw, 0o600)
}

// Apply returns the text of each patched file. The keys of the map are paths relative to root.
func (m Mutant) Apply(root string) (map[string]string, error) {
	changed := make(map[string]string)
	for _, file := range m.Patch {
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file.Path)))
		if err != nil {
			return nil, fmt.Errorf("planted bug %s: %w", m.ID, err)
		}
		if changed[file.Path], err = file.Apply(string(text)); err != nil {
			return nil, fmt.Errorf("planted bug %s: %w", m.ID, err)
		}
	}
	return changed, nil
}

// Packages returns the packages that the patch changes, as paths relative to the module root, such as ./raft.
func (m Mutant) Packages() []string {
	var all []string
	for _, file := range m.Patch {
		if pkg := "./" + path.Dir(file.Path); !slices.Contains(all, pkg) {
			all = append(all, pkg)
		}
	}
	return all
}

// GoBuild compiles a package of the module at root as a static binary, which also runs in an image without other files. With the
// build tag lab, raftd also contains functions that only tests use, such as a clock that clients can change.
func GoBuild(ctx context.Context, root, out, pkg string, flags ...string) error {
	args := slices.Concat([]string{"build", "-tags", "lab", "-o", out}, ownsource.CompilerFlags, flags)
	build := exec.CommandContext(ctx, "go", append(args, pkg)...)
	build.Dir = root
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	interruptOnCancel(build)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %s: %w: %s", pkg, err, strings.TrimSpace(string(output)))
	}
	return nil
}

const cleanupTimeout = 20 * time.Second

// interruptOnCancel sends an interrupt to the command c when the context of c ends. After an interrupt, the go command removes
// its work directory, and raftlab removes its cluster. After cleanupTimeout the process is killed.
func interruptOnCancel(c *exec.Cmd) {
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.WaitDelay = cleanupTimeout
}

// ModuleRoot returns the root of the raftlab source that contains dir.
func ModuleRoot(dir string) (string, error) {
	clone, found := ownsource.CloneAround(dir)
	if found {
		return clone.Dir, nil
	}

	if dir == "." {
		dir = "the current directory"
	}
	return "", fmt.Errorf("%s is outside the raftlab source tree; run this command in a clone", dir)
}
