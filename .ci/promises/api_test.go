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

func TestTheGoAPIKeepsEachNameAndAddsOnlyListedOnes(t *testing.T) {
	t.Parallel()
	d := &difference{t: t, old: path(previous, "source"), new: path(today, "source"), moved: map[string]string{}}
	d.module = strings.TrimSpace(output(t, d.new, "go", "list", "-m"))
	incompatible, added := d.compare("-m", d.module, d.module, "")
	broken, addedToMoved := d.withoutMoves(incompatible)

	t.Run("kept", func(t *testing.T) {
		accepted := readList(t, "accepted-differences")
		broken = slices.DeleteFunc(d.withoutPrograms(d.old, broken), func(line string) bool {
			return slices.ContainsFunc(accepted, func(a string) bool { return strings.HasPrefix(line, a) })
		})
		if len(broken) > 0 {
			t.Errorf("Programs that use these names do not compile any more, or work differently. Keep each old name, add the new one beside it, "+
				"and mark the old one as deprecated. Do not add methods to an interface that users implement: define a second interface. "+
				"If no program can notice a difference, add the line with the reason to .ci/accepted-differences.\n%s", strings.Join(broken, "\n"))
		}
	})

	t.Run("added", func(t *testing.T) {
		var names []string
		for _, line := range d.withoutPrograms(d.new, append(added, addedToMoved...)) {
			names = append(names, strings.Replace(strings.TrimSuffix(line, ": added"), "package "+d.module+"/", "package ", 1))
		}

		listed := readList(t, "new-names")
		if unlisted := without(names, listed); len(unlisted) > 0 {
			t.Errorf("These exported names are new, and every later release would have to keep them. Make them private, or move them below an "+
				"internal/. If users need them, add these lines to .ci/new-names, below a comment that says what for:\n%s", strings.Join(unlisted, "\n"))
		}
		if stale := without(listed, names); len(stale) > 0 {
			t.Errorf("These names are not new, or do not exist. Remove their lines from .ci/new-names:\n%s", strings.Join(stale, "\n"))
		}
	})
}

// without returns the sorted lines that are not among the others.
func without(lines, others []string) []string {
	left := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
	slices.Sort(left)
	return slices.Compact(left)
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

// withoutMoves replaces the incompatible changes that only come from moved types with the changes of these types themselves.
func (d *difference) withoutMoves(all []string) (incompatible, added []string) {
	named := regexp.MustCompile(`^(?:` + regexp.QuoteMeta(d.module) + `/\S+\.)?([A-Z]\w*)$`)
	for _, line := range all {
		if m := changed.FindStringSubmatch(line); m != nil {
			from, to := named.FindStringSubmatch(m[3]), named.FindStringSubmatch(m[4])
			if from != nil && to != nil && from[1] == m[2] && (to[1] == m[2] || to[0] != to[1]) { // moved, and perhaps renamed
				d.moved[d.module+"/"+m[1]+"."+m[2]] = m[4]
			}
		}
	}
	incompatible, added = d.movedTypes()
	return append(slices.DeleteFunc(all, d.same), incompatible...), added
}

// withoutPrograms drops the lines about packages in a source directory that no program can import: commands, and folders with only tests.
func (d *difference) withoutPrograms(dir string, lines []string) (kept []string) {
	programs := strings.Fields(output(d.t, dir, "go", "list", "-f", `{{if or (eq .Name "main") (not .GoFiles)}}{{.ImportPath}}{{end}}`, "./..."))
	for _, line := range lines {
		line = strings.TrimPrefix(line, "./")
		isAbout := func(p string) bool {
			return strings.HasPrefix(d.module+"/"+line, p+".") || strings.HasPrefix(line, "package "+p+":")
		}
		if !slices.ContainsFunc(programs, isAbout) {
			kept = append(kept, line)
		}
	}
	return kept
}

// compare runs apidiff for two modules or packages. The new source is compiled with goflags. The report has the incompatible changes
// first, and then the compatible ones, each below a heading (Report.Text in golang.org/x/exp/apidiff).
func (d *difference) compare(module, old, new, goflags string) (incompatible, added []string) {
	file := filepath.Join(d.t.TempDir(), "api")
	run := func(dir, goflags string, args ...string) string {
		if module != "" {
			args = append([]string{module}, args...)
		}
		return output(d.t, dir, "env", append([]string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " " + goflags, "go", "run", apidiff}, args...)...)
	}
	run(d.old, "", "-w", file, old)

	isCompatible := false
	for line := range strings.SplitSeq(run(d.new, goflags, file, new), "\n") {
		change, isChange := strings.CutPrefix(line, "- ")
		switch {
		case line == "Compatible changes:":
			isCompatible = true
		case isChange && !isCompatible:
			incompatible = append(incompatible, change)
		case isChange && strings.HasSuffix(change, ": added"):
			added = append(added, change)
		}
	}
	return incompatible, added
}

// same reports whether a line of apidiff names the same types twice, because they have moved.
func (d *difference) same(line string) bool {
	m := changed.FindStringSubmatch(line)
	return m != nil && d.full(d.module+"/"+m[1], m[3]) == d.full(d.module+"/"+m[1], m[4])
}

var typeName = regexp.MustCompile(`(?:[\w./-]+\.)?\b[A-Z]\w*`)

// internalFolders matches the path of a package below an internal/, up to its name. No program can write this path, so it may change.
var internalFolders = regexp.MustCompile(`[\w./-]+/internal/(?:[\w-]+/)*`)

// full replaces each type name by the name with which today's source defines it.
func (d *difference) full(pkg, text string) string {
	text = typeName.ReplaceAllStringFunc(text, func(name string) string {
		if !strings.Contains(name, ".") {
			name = pkg + "." + name
		}
		if new, ok := d.moved[name]; ok {
			return new
		}
		return name
	})
	return internalFolders.ReplaceAllString(text, "internal/")
}

// movedTypes compares the fields and methods of moved types with those in the previous release.
func (d *difference) movedTypes() (incompatible, added []string) {
	packages := map[string][]string{} // the types that moved from one package to another
	for old, new := range d.moved {
		pair := old[:strings.LastIndex(old, ".")] + " " + new[:strings.LastIndex(new, ".")]
		packages[pair] = append(packages[pair], old[strings.LastIndex(old, ".")+1:])
	}
	for pair, types := range packages {
		from, to, _ := strings.Cut(pair, " ")
		ofMoved := regexp.MustCompile(`^(\(\*)?(` + strings.Join(types, "|") + `)\b`)
		prefix := strings.TrimPrefix(from, d.module+"/") + "."
		changes, additions := d.compare("", from, to, d.withOldNames(from, to, types))
		for _, line := range changes {
			m := regexp.MustCompile(`: changed from (.*) to (.*)$`).FindStringSubmatch(line)
			if ofMoved.MatchString(line) && (m == nil || d.full(from, m[1]) != d.full(to, m[2])) {
				incompatible = append(incompatible, prefix+line)
			}
		}
		for _, line := range additions {
			if ofMoved.MatchString(line) {
				added = append(added, prefix+line)
			}
		}
	}
	return incompatible, added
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

// readList returns the lines of a file in .ci, without comments. Each line needs a reason: behind #, or above its paragraph.
func readList(t *testing.T, name string) (lines []string) {
	text, err := os.ReadFile(path(today, "source", ".ci", name))
	must(t, err)

	for paragraph := range strings.SplitSeq(string(text), "\n\n") {
		for line := range strings.Lines(paragraph) {
			line, reason, _ := strings.Cut(line, "#")
			line = strings.TrimSpace(line)
			if line == "" {
				continue
			}

			lines = append(lines, line)
			if strings.TrimSpace(reason) == "" && !strings.HasPrefix(paragraph, "#") {
				t.Errorf(".ci/%s gives no reason for %q: add it after #", name, line)
			}
		}
	}
	return lines
}
