package starter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// field is the field of a compose file that describes the test: see harness/docs/reference/projects.md.
const field = "x-raftlab"

const libraryFunctions = "  functions: get,put # add delete, cas and status once the client implements them\n"

// Section returns the text of the field x-raftlab.
func (p Proposal) Section(client string) string {
	if p.Application {
		return p.applicationSection()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# For `raftlab run --system .`. Docker Compose ignores this section.\n%s:\n", field)
	line := func(name, value string) {
		quoted, _ := yaml.Marshal(value) // cannot fail for a string
		fmt.Fprintf(&b, "  %s: %s\n", name, strings.TrimSpace(string(quoted)))
	}
	if p.System != unknown.name {
		line("about", p.System)
	}
	if p.Prepare != "" {
		line("prepare", p.Prepare)
	}
	if p.api == "" {
		line("client", client)
	}
	if p.Go != "" {
		line("go", p.Go)
	}
	if p.GoClient != "" {
		line("go-client", p.GoClient)
	}
	var k kind
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == p.System && k.client == p.Client }); i >= 0 {
		k = kinds[i]
	}
	if k.functions != "" {
		line("functions", k.functions)
	} else if p.UsesLibrary {
		b.WriteString(libraryFunctions)
	}
	if k.commands != "" {
		fmt.Fprintf(&b, "  client-commands: %s # for the `command` and `transfer` faults; these act on all of a node's data\n", k.commands)
	}
	if k.notPromised != "" {
		fmt.Fprintf(&b, "  not-promised: %s # raftlab hunt skips these; delete any that your configuration does guarantee\n", k.notPromised)
	}
	if p.Profile != "" {
		line("profile", p.Profile)
	}
	line("nodes", strings.Join(p.Nodes, ","))
	if p.Port != 0 {
		fmt.Fprintf(&b, "  port: %d\n", p.Port)
	} else if p.Ports != "" {
		line("port", p.Ports)
	}
	if p.NoFailover {
		b.WriteString("  no-failover: \"true\" # delete this line if another node takes over when the primary is down\n")
	}
	b.WriteString(p.api)
	b.WriteString(p.alternatives)
	if len(p.Environment)+len(p.Missing) > 0 {
		b.WriteString("  environment:\n")
		for _, pair := range p.Missing {
			name, variable, _ := strings.Cut(pair, "=")
			hint := "the value of " + variable + ", which is defined in another file"
			if strings.HasSuffix(variable, "_FILE") {
				hint = "the contents of the file that " + variable + " points to"
			}
			fmt.Fprintf(&b, "    %s: \"\" # fill in %s\n", name, hint)
		}
		if len(p.Environment) > 0 {
			text, _ := yaml.Marshal(p.Environment) // cannot fail for strings
			for pair := range strings.Lines(string(text)) {
				b.WriteString("    " + pair)
			}
		}
	}
	return b.String()
}

// ErrNotAppended means that the section cannot stand at the end of this compose file. Inline returns the text that the user can add.
var ErrNotAppended = errors.New("the section can't be appended to this file; add it by hand")

// Inline returns the section in the form that this compose file needs: a file in braces needs one line with braces.
func Inline(file []byte, section string) string {
	var fields map[string]any
	if !bytes.HasPrefix(bytes.TrimSpace(file), []byte("{")) || yaml.Unmarshal([]byte(section), &fields) != nil {
		return section
	}
	text, err := json.Marshal(fields[field])
	if err != nil {
		return section
	}
	return fmt.Sprintf("%q: %s\n", field, text)
}

// Append adds the section at the end of the compose file. All other bytes of the file stay as they are.
func Append(path, section string) error {
	before, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	added := "\n" + section
	if len(before) > 0 && !bytes.HasSuffix(before, []byte("\n")) {
		added = "\n" + added
	}
	if bytes.Contains(before, []byte("\r\n")) {
		added = strings.ReplaceAll(added, "\n", "\r\n")
	}
	if err := keepsMeaning(before, []byte(string(before)+added)); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if _, err = file.WriteString(added); err != nil {
		err = errors.Join(err, file.Truncate(int64(len(before)))) // the disk may be full
	}
	return errors.Join(err, file.Close())
}

// keepsMeaning returns an error if the new file does not have the same fields as the old one, and the section. For example, text after
// a mapping in braces is not valid YAML.
func keepsMeaning(before, after []byte) error {
	var old, changed map[string]any
	if err := yaml.Unmarshal(before, &old); err != nil {
		return err
	}
	if err := yaml.Unmarshal(after, &changed); err != nil || changed[field] == nil {
		return ErrNotAppended
	}
	delete(changed, field)
	if !reflect.DeepEqual(old, changed) {
		return ErrNotAppended
	}
	return nil
}
