package promises

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

func TestTheGoAPIIsCompatibleWithThePreviousRelease(t *testing.T) {
	t.Parallel()
	d := &difference{t: t, old: path(previous, "source"), new: path(today, "source"), moved: map[string]string{}}
	d.module = strings.TrimSpace(output(t, d.new, "go", "list", "-m"))
	lines := d.incompatible()
	for _, line := range lines {
		t.Error(line)
	}
	if len(lines) > 0 {
		t.Error("Programs that use these names do not compile any more, or work differently. Keep each old name, add the new one beside it, and mark the old one as deprecated. " +
			"Do not add methods to an interface that users implement: define a second interface. If no program can notice a difference, add the line with the reason to .ci/accepted-differences.")
	}
}

// difference compares the exported names of all packages in two source directories.
type difference struct {
	t        *testing.T
	old, new string
	module   string // the module path, which is the same in both directories
	// moved has an entry for each type that another package defines today, while the old name is an alias of the new one. apidiff
	// reports such types, but no program notices the change. Keys are old names and values are new ones, such as
	// chaos.Check and chaos/verdict.Check, each after the module path.
	moved map[string]string
}

var changed = regexp.MustCompile(`^\./(\S+?)\.(\S+): changed from (.*) to (.*)$`)

func (d *difference) incompatible() (lines []string) {
	all := d.compare("-m", d.module, d.module, "")
	named := regexp.MustCompile(`^(?:` + regexp.QuoteMeta(d.module) + `/\S+\.)?([A-Z]\w*)$`)
	for _, line := range all {
		if m := changed.FindStringSubmatch(line); m != nil {
			from, to := named.FindStringSubmatch(m[3]), named.FindStringSubmatch(m[4])
			if from != nil && to != nil && from[1] == m[2] && (to[1] == m[2] || to[0] != to[1]) { // moved, and perhaps renamed
				d.moved[d.module+"/"+m[1]+"."+m[2]] = m[4]
			}
		}
	}
	for _, line := range all {
		if !d.same(line) {
			lines = append(lines, strings.TrimPrefix(line, "./"))
		}
	}
	lines = append(lines, d.movedTypes()...)
	programs := strings.Fields(output(d.t, d.old, "go", "list", "-f", `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`, "./..."))
	accepted := d.accepted()
	return slices.DeleteFunc(lines, func(line string) bool {
		return slices.ContainsFunc(accepted, func(a string) bool { return strings.HasPrefix(line, a) }) ||
			slices.ContainsFunc(programs, func(p string) bool {
				return strings.HasPrefix(d.module+"/"+line, p+".") || line == "package "+p+": removed"
			})
	})
}

// compare runs apidiff for two modules or packages. The new source is compiled with goflags.
func (d *difference) compare(module, old, new, goflags string) (lines []string) {
	file := filepath.Join(d.t.TempDir(), "api")
	run := func(dir, goflags string, args ...string) string {
		if module != "" {
			args = append([]string{module}, args...)
		}
		return output(d.t, dir, "env", append([]string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " " + goflags, "go", "run", apidiff}, args...)...)
	}
	run(d.old, "", "-w", file, old)
	for line := range strings.Lines(run(d.new, goflags, "-incompatible", file, new)) {
		if text, found := strings.CutPrefix(strings.TrimSpace(line), "- "); found {
			lines = append(lines, text)
		}
	}
	return lines
}

// same reports whether a line of apidiff names the same types twice, because they have moved.
func (d *difference) same(line string) bool {
	m := changed.FindStringSubmatch(line)
	return m != nil && d.full(d.module+"/"+m[1], m[3]) == d.full(d.module+"/"+m[1], m[4])
}

var typeName = regexp.MustCompile(`(?:[\w./-]+\.)?\b[A-Z]\w*`)

// full replaces each type name by the name with which today's source defines it.
func (d *difference) full(pkg, text string) string {
	return typeName.ReplaceAllStringFunc(text, func(name string) string {
		if !strings.Contains(name, ".") {
			name = pkg + "." + name
		}
		if new, ok := d.moved[name]; ok {
			return new
		}
		return name
	})
}

// movedTypes compares the fields and methods of moved types with those in the previous release.
func (d *difference) movedTypes() (lines []string) {
	packages := map[string][]string{} // the types that moved from one package to another
	for old, new := range d.moved {
		pair := old[:strings.LastIndex(old, ".")] + " " + new[:strings.LastIndex(new, ".")]
		packages[pair] = append(packages[pair], old[strings.LastIndex(old, ".")+1:])
	}
	for pair, types := range packages {
		from, to, _ := strings.Cut(pair, " ")
		ofMoved := regexp.MustCompile(`^(\(\*)?(` + strings.Join(types, "|") + `)\b`)
		for _, line := range d.compare("", from, to, d.withOldNames(from, to, types)) {
			m := regexp.MustCompile(`: changed from (.*) to (.*)$`).FindStringSubmatch(line)
			if ofMoved.MatchString(line) && (m == nil || d.full(from, m[1]) != d.full(to, m[2])) {
				lines = append(lines, fmt.Sprintf("%s.%s", strings.TrimPrefix(from, d.module+"/"), line))
			}
		}
	}
	return lines
}

// withOldNames returns a flag of the go command that adds the old names of renamed types to their new package, as aliases. apidiff
// compares only types of the same name.
func (d *difference) withOldNames(from, to string, types []string) string {
	text := "package " + filepath.Base(to) + "\n"
	for _, old := range types {
		if new := strings.TrimPrefix(d.moved[from+"."+old], to+"."); new != old {
			text += "type " + old + " = " + new + "\n"
		}
	}
	dir := d.t.TempDir()
	aliases, overlay := filepath.Join(dir, "aliases.go"), filepath.Join(dir, "overlay.json")
	replace := fmt.Sprintf(`{"Replace": {%q: %q}}`, filepath.Join(strings.TrimPrefix(to, d.module+"/"), "old_names.go"), aliases)
	if err := errors.Join(os.WriteFile(aliases, []byte(text), 0o600), os.WriteFile(overlay, []byte(replace), 0o600)); err != nil {
		d.t.Fatal(err)
	}
	return "-overlay=" + overlay
}

// accepted returns the lines of .ci/accepted-differences, without the reasons behind #.
func (d *difference) accepted() (lines []string) {
	text, err := os.ReadFile(filepath.Join(d.new, ".ci", "accepted-differences"))
	if err != nil {
		d.t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, reason, _ := strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line != "" && strings.TrimSpace(reason) == "" {
			d.t.Errorf(".ci/accepted-differences gives no reason for %q: add it after #", line)
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
