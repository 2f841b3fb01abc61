// Package folder reads the description of a system from a folder, so that a new system needs no adapter in Go. The
// docker-compose.yml in the folder starts the nodes, and its field x-raftlab describes its API or names the client program. See
// harness/docs/reference/projects.md.
package folder

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sorted"
	"raftlab/internal/text/complaint"
)

// Folder describes a system that the lab can test: a directory with a compose file, and the settings of one variant.
type Folder struct {
	Dir string
	Description

	written    Description // with the commands of an application as the user has written them
	named      []string    // the compose files, if the user has named them instead of their folder
	fromDotEnv []string    // the variables of .env that Prepare names, as NAME=value
}

// Description is the field x-raftlab in the compose file.
type Description struct {
	About       string
	Prepare     string            // shell command that builds the client and the files of the images
	Environment map[string]string // environment variables of docker compose, of Prepare and of the client
	HTTP        *API              // nil unless the lab itself sends the requests of the clients
	// Commands are commands of an administrator, by name. They run in the container of a node.
	Commands map[string]Command
	// Load has the command that runs again and again beside each service of an application. Always and Eventually have its invariants, by name.
	Load               map[string]Command
	Always, Eventually map[string]Placed
	// Setup has the commands that run once before the load, in this order.
	Setup []Placed
	// Requests has the parts of the load that have names of their own.
	Requests map[string]Placed
	// Alternatives has groups of other settings of the nodes, by name, such as --batch-size=1. A hunt draws at most one of each group.
	Alternatives map[string][]string
	// A variant runs the same nodes with other settings. The name nats:sync selects the variant sync of the folder nats.
	Variants map[string]Description
	// Flags contains default values for flags of `raftlab run`, by name.
	Flags map[string]string `yaml:",inline"`
}

// ErrNoSection is the error of Open for a project without x-raftlab. Open then also returns the folder, which describes an application.
var ErrNoSection = errors.New("no x-raftlab section")

// Open reads the description in dir: the section x-raftlab of the compose file, with that of its override file. If `variant` is not empty,
// the settings of this variant replace those of the folder. The parameter `flags` contains the names of all flags of `raftlab run`. If
// dir has no compose file, the error wraps fs.ErrNotExist.
//
// In place of a folder, dir can name a compose file, or several with + between them. The folder is then that of the first file.
func Open(dir, variant string, flags []string) (*Folder, error) {
	files, err := projectFiles(dir)
	if err != nil {
		return nil, err
	}

	path := files[0]
	found, err := composefile.Extension(files, section, "environment")
	if err != nil {
		return nil, withTypingHint(err, files)
	}
	err = checkPlaces(files, flags)
	if err != nil {
		return nil, err
	}

	f := &Folder{Dir: dir, named: namedFiles(dir)}
	if f.named != nil {
		f.Dir = filepath.Dir(f.named[0])
	}
	if found.Value == nil && variant == "" {
		return f, fmt.Errorf("%s has %w; `%s init` adds it", path, ErrNoSection, ownname.Command())
	}
	if found.Value == nil {
		return nil, fmt.Errorf("%s has no variant %q, because it has no x-raftlab section", path, variant)
	}

	if f.Description, err = describe(found, flags); err != nil {
		return nil, err
	}
	if variant != "" {
		v, known := f.Variants[variant]
		if !known {
			return nil, fmt.Errorf("%s has no variant %q; its variants are %q", path, variant, slices.Sorted(maps.Keys(f.Variants)))
		}
		f.Description = f.with(v)
	}

	if why := f.mixedKinds(); why != "" {
		return nil, fmt.Errorf("%s %s", path, why)
	}
	if err := f.interpolate(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// with returns the description with the settings of a variant. A variant for a cluster inherits nothing that only an application has, and
// the other way round.
func (d Description) with(v Description) Description {
	if !v.Application() {
		d.Setup = nil
		d.Load = nil
		d.Requests = nil
		d.Always = nil
		d.Eventually = nil
	} else if len(v.placed()) > 0 {
		d.Alternatives = nil
		d.HTTP = nil
		d.Flags = maps.Clone(d.Flags)
		maps.DeleteFunc(d.Flags, func(name, _ string) bool { return name == "client" || slices.Contains(clusterFields, name) })
	}

	if v.Flags["client"] != "" {
		d.HTTP = nil
	} else if v.HTTP != nil {
		d.Flags = maps.Clone(d.Flags)
		maps.DeleteFunc(d.Flags, func(name, _ string) bool { return slices.Contains(programFields, name) })
	}

	if v.Setup != nil {
		d.Setup = v.Setup
	}

	return Description{
		Setup:        d.Setup,
		About:        cmp.Or(v.About, d.About),
		Prepare:      cmp.Or(v.Prepare, d.Prepare),
		Variants:     d.Variants,
		Environment:  merged(d.Environment, v.Environment),
		HTTP:         d.HTTP.with(v.HTTP),
		Commands:     merged(d.Commands, v.Commands),
		Flags:        merged(d.Flags, v.Flags),
		Load:         merged(d.Load, v.Load),
		Always:       merged(d.Always, v.Always),
		Eventually:   merged(d.Eventually, v.Eventually),
		Requests:     merged(d.Requests, v.Requests),
		Alternatives: merged(d.Alternatives, v.Alternatives),
	}
}

func merged[V any](a, b map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}

// Written returns the description with the load and the invariants as the user has written them. Results show these, because the
// commands of the folder contain the values of variables.
func (f *Folder) Written() Description { return f.written }

// Env returns the variables for docker compose and for the client, each as NAME=value.
func (f *Folder) Env() (all []string) {
	for name, value := range sorted.All(f.Environment) {
		all = append(all, name+"="+value)
	}
	return all
}

// Values returns the flags of `raftlab run` that the folder sets. The paths in them are relative to the working directory.
func (f *Folder) Values() map[string]string {
	values := merged(f.Flags, map[string]string{"compose": f.composeFlag()})
	own := filepath.Join(f.Dir, values["client"])
	_, err := os.Stat(own)
	inFolder := err == nil || strings.HasPrefix(values["client"], ".")
	if values["client"] != "" && inFolder {
		values["client"] = own
	}

	for name, value := range values {
		if d, err := time.ParseDuration(value); err == nil && value != "0" { // 0 may be the value of an integer flag
			values[name] = d.String() // flags print a duration in this form, such as 1m0s for 60s
		}
	}
	return values
}

// built ensures that this process runs each command Prepare only once for a folder and an environment.
var built sync.Map

// Build runs the command Prepare with the variables of Env. If the command takes longer than 2 s, Build prints the command on stderr.
func (f *Folder) Build() error {
	if f.Prepare == "" {
		return nil
	}

	once, _ := built.LoadOrStore(fmt.Sprintf("%q %q %q", f.Dir, f.Prepare, f.Env()), sync.OnceValue(func() error {
		command := exec.Command("sh", "-c", f.Prepare)
		command.Dir = f.Dir
		command.Env = slices.Concat(command.Environ(), f.fromDotEnv, f.Env())

		defer time.AfterFunc(2*time.Second, func() {
			fmt.Fprintf(os.Stderr, "running %q in %q; the first time can take minutes\n", f.Prepare, f.Dir)
		}).Stop()
		if said, err := command.CombinedOutput(); err != nil {
			text := complaint.Of(string(said))
			return fmt.Errorf("run `%s` in %s: %w: %s", f.Prepare, f.Dir, err, text[max(0, len(text)-1000):])
		}
		return nil
	}))
	return once.(func() error)()
}
