package chaostest

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"raftlab/internal/virtual/bubble"
)

// again returns the command that repeats the test with this seed. If schedule is not empty, it is the path of a schedule. The command works
// in every directory of the module.
func again(t *testing.T, seed uint64, schedule string) string {
	var words []string
	if schedule != "" {
		words = append(words, ScheduleVariable+"="+quote(schedule))
	}
	words = append(words, fmt.Sprintf("%s=%d go test -count=1 -run", SeedVariable, seed), quote(pattern(t.Name())))
	for _, source := range sources() {
		words = append(words, quote(source))
	}
	for i, own := range ownFlags() {
		if i == 0 {
			words = append(words, "-args")
		}
		words = append(words, quote(own))
	}
	return strings.Join(words, " ")
}

// sourceDir is the directory of the test's files, in which `go test` starts it.
var sourceDir, _ = os.Getwd()

// sources returns the arguments of `go test` that select the package of this test.
func sources() []string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	pkg, isTest := strings.CutSuffix(info.Path, ".test")
	switch {
	case !isTest:
		return nil
	case pkg != "command-line-arguments": // Go's name for a list of files, which it does not record
		return []string{pkg}
	}
	return sourcesIn(sourceDir)
}

// sourcesIn returns the directory itself, or its files if it is outside of any module.
func sourcesIn(dir string) []string {
	if isInModule(dir) {
		return []string{dir}
	}

	names, _ := fs.Glob(os.DirFS(dir), "*.go") // the pattern is valid
	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	return names
}

func isInModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	parent := filepath.Dir(dir)
	return err == nil || parent != dir && isInModule(parent)
}

// pattern returns the value of -run that selects only the test with this name.
func pattern(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}

// ownFlags returns the flags that the test program has got besides those of `go test` and -seeds.
func ownFlags() (own []string) {
	count := flag.Lookup(bubble.SeedsFlag)
	flag.Visit(func(f *flag.Flag) {
		isAlias := count != nil && f.Name == "seeds" && f.Usage == count.Usage
		ours := f == count || isAlias
		if !ours && !strings.HasPrefix(f.Name, "test.") {
			own = append(own, "-"+f.Name+"="+f.Value.String())
		}
	})
	return append(own, flag.Args()...)
}

var plainWord = regexp.MustCompile(`^[\w./=,:+-]+$`)

// quote returns the text as one word for a shell.
func quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
