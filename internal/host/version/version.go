// Package version identifies the release and the source that a binary of this module was built from.
package version

import (
	"cmp"
	"reflect"
	"regexp"
	"runtime/debug"
	"strings"
)

// Number is the release that this source belongs to. `make package` reads it from this line.
const Number = "0.5.0"

// stamped is set by the linker: see LinkerFlag.
var stamped string

// unversioned is the word of the go command for a module in a local folder.
const unversioned = "(devel)"

// pseudoVersion matches the part before the commit in the version that Go gives to an untagged commit (https://go.dev/ref/mod#pseudo-versions).
var pseudoVersion = regexp.MustCompile(`^v.*\d{14}-`)

// String returns the release number, followed by the commit if it is known, as in "0.5.0 (0123456789ab)".
func String() string { return withBuild(Build()) }

func withBuild(build string) string {
	if build == unversioned || strings.TrimPrefix(build, "v") == Number {
		return Number
	}
	return Number + " (" + pseudoVersion.ReplaceAllString(build, "") + ")"
}

// Build returns the commit of a build in a clone, or the version of the module that Go has fetched. Otherwise it returns "(devel)".
func Build() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return cmp.Or(stamped, unversioned)
	}
	return cmp.Or(stamped, of(info))
}

func of(info *debug.BuildInfo) string {
	commit, changes := "", ""
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			commit = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			changes = "+changes"
		}
	}
	if commit != "" {
		return commit[:min(len(commit), 12)] + changes
	}

	module := cmp.Or(info.Main.Replace, &info.Main) // a replaced module has only the version that its user has made up
	return cmp.Or(module.Version, unversioned)
}

// LinkerFlag returns the part of -ldflags that gives a program its version. Go records none for a build inside of the module cache.
func LinkerFlag(version string) string {
	type here struct{}
	return "-X " + reflect.TypeFor[here]().PkgPath() + ".stamped=" + version
}
