// Package folder reads the description of a system from a folder, so that a new system needs no adapter in Go. The
// docker-compose.yml in the folder starts the nodes, and its field x-raftlab names the client program. See
// harness/CLIENTS.md.
package folder

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"raftlab/harness/cluster/compose"
	"raftlab/harness/suggest"
)

// ComposeFile is the usual name of the file that every folder must contain. Find also accepts the other names that compose knows.
const ComposeFile = "docker-compose.yml"

// Find returns the path of the compose file in dir. Of several files, it prefers the first with a section x-raftlab, and then the one that
// docker compose uses. If there is none, the path ends with ComposeFile.
func Find(dir string) string {
	var found []string
	for _, name := range compose.DefaultFiles {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil {
			found = append(found, path)
		}
	}
	for _, path := range found {
		var file struct {
			Lab yaml.Node `yaml:"x-raftlab"`
		}
		if text, err := os.ReadFile(path); err == nil && yaml.Unmarshal(text, &file) == nil && !file.Lab.IsZero() {
			return path
		}
	}
	return append(found, filepath.Join(dir, ComposeFile))[0]
}

// Folder describes a system that the lab can test: a directory with a compose file, and the settings of one variant.
type Folder struct {
	Dir string
	Description
}

// Description is the field x-raftlab in the compose file.
type Description struct {
	About       string
	Prepare     string            // shell command that builds the client and the files of the images
	Environment map[string]string // environment variables of docker compose, of Prepare and of the client
	// Commands are commands of an administrator, by name. They run in the container of a node.
	Commands map[string]Command
	// A variant runs the same nodes with other settings. The name nats:sync selects the variant sync of the folder nats.
	Variants map[string]Description
	// Flags contains default values for flags of `raftlab run`, by name.
	Flags map[string]string `yaml:",inline"`
}

// Open reads the description in dir. If `variant` is not empty, the settings of this variant replace those of the folder.
// The parameter `flags` contains the names of all flags of `raftlab run`. If dir has no compose file, the error wraps
// fs.ErrNotExist.
func Open(dir, variant string, flags []string) (*Folder, error) {
	path := Find(dir)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file struct {
		Lab yaml.Node `yaml:"x-raftlab"`
	}
	f := &Folder{Dir: dir}
	if err = yaml.Unmarshal(text, &file); err == nil {
		if err := checkFields(&file.Lab, flags); err != nil {
			return nil, fmt.Errorf("%s, %w", path, err)
		}
		err = file.Lab.Decode(&f.Description)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; `raftlab help client` lists the fields of x-raftlab", path, err)
	}
	if file.Lab.IsZero() {
		return nil, fmt.Errorf("%s has no section x-raftlab; `raftlab init` adds it", path)
	}
	if f.Flags["client"] == "" {
		return nil, fmt.Errorf("%s does not name a client in x-raftlab: see `raftlab help client`", path)
	}
	if variant != "" {
		v, known := f.Variants[variant]
		if !known {
			return nil, fmt.Errorf("%s has no variant %q; its variants are %q", path, variant, slices.Sorted(maps.Keys(f.Variants)))
		}
		f.About = cmp.Or(v.About, f.About)
		f.Environment, f.Flags = merged(f.Environment, v.Environment), merged(f.Flags, v.Flags)
		f.Commands = merged(f.Commands, v.Commands)
	}
	for name, command := range f.Commands {
		if len(command) == 0 {
			return nil, fmt.Errorf("%s: the command %s in x-raftlab is empty", path, name)
		}
	}
	if err := f.interpolate(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// checkFields returns an error for the first invalid field of x-raftlab, including its variants. A field is invalid if its name
// is unknown, or if it sets a flag to a list.
func checkFields(fields *yaml.Node, flags []string) error {
	known := append([]string{"about", "prepare", "environment", "commands", "variants", "<<"}, flags...) // the YAML key << merges another mapping
	for i := 0; i+1 < len(fields.Content); i += 2 {
		name, value := fields.Content[i], fields.Content[i+1]
		if !slices.Contains(known, name.Value) {
			return fmt.Errorf("line %d: x-raftlab has the unknown field %q; %s", name.Line, name.Value, suggest.Hint(name.Value, known,
				"as a field name, use about, prepare, environment, commands, variants, or the name of a flag of `raftlab run`, such as client or nodes"))
		}
		if slices.Contains(flags, name.Value) && (value.Kind == yaml.SequenceNode || value.Kind == yaml.MappingNode) {
			return fmt.Errorf("line %d: the field %s of x-raftlab must be a single value; write a list with commas, such as nodes: n1,n2,n3",
				name.Line, name.Value)
		}
		if name.Value == "commands" && value.Kind != yaml.MappingNode && value.Kind != yaml.AliasNode {
			return fmt.Errorf("line %d: commands must have a command for each name, such as {compact: dbctl compact}; the commands of the client are in client-commands", name.Line)
		}
		for v := 1; name.Value == "variants" && v < len(value.Content); v += 2 {
			if err := checkFields(value.Content[v], flags); err != nil {
				return err
			}
		}
	}
	return nil
}

func merged[V any](a, b map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}

// Env returns the variables for docker compose and for the client, each as NAME=value.
func (f *Folder) Env() (all []string) {
	for _, name := range slices.Sorted(maps.Keys(f.Environment)) {
		all = append(all, name+"="+f.Environment[name])
	}
	return all
}

// Values returns the flags of `raftlab run` that the folder sets. The paths in them are relative to the working directory.
func (f *Folder) Values() map[string]string {
	values := merged(f.Flags, map[string]string{"compose": Find(f.Dir)})
	own := filepath.Join(f.Dir, values["client"])
	if _, err := os.Stat(own); err == nil || strings.HasPrefix(values["client"], ".") {
		values["client"] = own
	}
	for name, value := range values {
		if d, err := time.ParseDuration(value); err == nil && value != "0" { // 0 may be the value of an integer flag
			values[name] = d.String() // flags print a duration in this form, such as 1m0s for 60s
		}
	}
	return values
}

// built ensures that this process runs the command Prepare of each folder and environment only once.
var built sync.Map

// Build runs the command Prepare with the variables of Env. If the command takes longer than 2 s, Build prints the command on stderr.
func (f *Folder) Build() error {
	if f.Prepare == "" {
		return nil
	}
	once, _ := built.LoadOrStore(fmt.Sprintf("%q %q", f.Dir, f.Env()), sync.OnceValue(func() error {
		command := exec.Command("sh", "-c", f.Prepare)
		command.Dir = f.Dir
		command.Env = append(command.Environ(), f.Env()...)
		defer time.AfterFunc(2*time.Second, func() {
			fmt.Fprintf(os.Stderr, "running `%s` in %s; the first time can take minutes\n", f.Prepare, f.Dir)
		}).Stop()
		if said, err := command.CombinedOutput(); err != nil {
			text := strings.TrimSpace(string(said))
			return fmt.Errorf("run `%s` in %s: %w: %s", f.Prepare, f.Dir, err, text[max(0, len(text)-1000):])
		}
		return nil
	}))
	return once.(func() error)()
}
