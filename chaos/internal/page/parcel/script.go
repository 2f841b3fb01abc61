package parcel

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
)

const scriptHead = `#!/bin/sh
# Reproduces the finding. Run it in a clone of the project, with raftlab in PATH. Arguments are passed to raftlab run.
# It copies the test's files into the clone, but never overwrites a file that you have changed.
set -eu
trap 'exit 3' EXIT # exit code 1 means that the failure reproduced
finding=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd)
start=$(pwd -P)
commit=%s

if [ -n "$commit" ]; then
  root=$(git rev-parse --show-toplevel)
  cd "$root"
  [ "$(git rev-parse HEAD)" = "$commit" ] || echo "warning: the finding is from commit $commit; it may not reproduce on another commit" >&2
fi

unchanged() { [ -n "$commit" ] && [ -f "$1" ] && [ "$(git hash-object -- "$1")" = "$(git rev-parse -q --verify "$commit:$1")" ]; }

add() {
  if [ ! -e "$2" ] || unchanged "$2"; then
    mkdir -p "$(dirname "$2")"
    cp "$finding/` + sourcesDir + `/$2" "$2"
    chmod "$1" "$2"
  elif ! cmp -s "$finding/` + sourcesDir + `/$2" "$2"; then
    echo "warning: keeping your $2, which differs from the one in the finding" >&2
  fi
}

supply() {
  if [ ! -e "$1" ] || unchanged "$1"; then
    printf 'warning: the finding does not include %%s (%%s); supply it, unless your build generates it\n' "$1" "$2" >&2
  fi
}

supply_variable() {
  printenv "$1" > /dev/null || grep -Eqs "^(export +)?$1 *[=:]" "$2" ||
    printf 'warning: the finding does not include the value of %%s; set it in your shell or in %%s\n' "$1" "$2" >&2
}

`

// script returns the text of scriptFile.
func (s *Sources) script(f Finding) string {
	var b strings.Builder
	fmt.Fprintf(&b, scriptHead, s.commit)
	for _, name := range s.added() {
		fmt.Fprintf(&b, "add %o %s\n", s.files[name].mode, humanize.Quoted("./"+name))
	}
	for _, name := range s.deleted {
		fmt.Fprintf(&b, "if unchanged %[1]s; then rm %[1]s; fi\n", humanize.Quoted("./"+name))
	}
	for _, name := range slices.Sorted(maps.Keys(s.needed)) {
		fmt.Fprintf(&b, "supply %s %s\n", humanize.Quoted("./"+name), humanize.Quoted(s.needed[name]))
	}
	for _, name := range slices.Sorted(slices.Values(s.withheld)) {
		fmt.Fprintf(&b, "supply_variable %s %s\n", humanize.Quoted(name), humanize.Quoted(relative(s.root, resolved(s.project.Dir))+"/.env"))
	}
	for _, name := range slices.Sorted(maps.Keys(s.variables)) {
		fmt.Fprintf(&b, "export %s=%s\n", humanize.Quoted(name), humanize.Quoted(s.publicSource(resolved(s.project.Dir), s.variables[name])))
	}

	dir := s.root
	if _, inside := s.nameOf("."); inside { // the client starts in the working directory
		dir = resolved(".")
	}
	if dir != s.root {
		fmt.Fprintf(&b, "mkdir -p %[1]s\ncd %[1]s\n", humanize.Quoted(relative(s.root, dir)))
	}

	b.WriteString(`[ "$(pwd -P)" = "$start" ] || printf 'changed to directory %s; the paths below are relative to it\n' "$PWD" >&2` + "\n")
	b.WriteString(`exec "${RAFTLAB:-raftlab}" run --schedule "$finding/` + scheduleFile + `"`)
	for _, name := range slices.Sorted(maps.Keys(f.Flags)) {
		value := humanize.Quoted(s.flagValue(dir, name, f.Flags[name]))
		if name == baselineFlag {
			value = `"$finding/` + baselineFile + `"`
		}
		fmt.Fprintf(&b, " --%s=%s", name, value)
	}
	return b.String() + ` "$@"` + "\n"
}

// added returns the files that a clone lacks, or has in another version.
func (s *Sources) added() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), s.isInClone)
}

// pathsIn matches the parts of a flag's value that can be paths, unless the whole value is one.
var pathsIn = map[string]*regexp.Regexp{
	"system":  regexp.MustCompile(`:.*|[^+:]+`), // a variant is no path
	"compose": regexp.MustCompile(`[^,]+`),
	"client":  regexp.MustCompile(`\S+`),
}

// flagValue returns a value for the working directory dir.
func (s *Sources) flagValue(dir, name, value string) string {
	move := func(path string) string {
		_, err := os.Stat(path)
		if _, inside := s.nameOf(path); err != nil || !inside {
			return path
		}
		return relative(dir, resolved(path))
	}

	switch {
	case pathsIn[name] == nil:
		return s.publicSource(resolved(s.project.Dir), value) // Go packages are relative to the project
	case move(value) != value:
		value = move(value)
	default:
		value = pathsIn[name].ReplaceAllStringFunc(value, move)
	}
	return s.publicSource(dir, value)
}

// command is what the reader types.
func command(dir string) string { return "sh " + filepath.Base(dir) + "/" + scriptFile }
