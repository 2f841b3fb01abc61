package version

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestTheVersionIsTheReleaseNumberWithAnyKnownCommit(t *testing.T) {
	for build, want := range map[string]string{
		"(devel)":                            Number,
		"v" + Number:                         Number,
		"0123456789ab+changes":               Number + " (0123456789ab+changes)",
		"v0.0.0-20270108120000-0123456789ab": Number + " (0123456789ab)",
	} {
		got := withBuild(build)
		if got != want {
			t.Errorf("the build %s has the version %q, want %q", build, got, want)
		}
	}
}

func TestTheChangelogBeginsWithThisRelease(t *testing.T) {
	changelog, err := os.ReadFile("../../../harness/docs/CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	newest := regexp.MustCompile(`(?m)^## \S+`).Find(changelog)
	if string(newest) != "## "+Number {
		t.Errorf("the changelog begins with %q, want the release %s", newest, Number)
	}
}

func TestEachWayToBuildHasItsVersion(t *testing.T) {
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	modified := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	replacedBy := func(version string) debug.Module {
		return debug.Module{Version: "v0.0.0", Replace: &debug.Module{Version: version}}
	}

	for _, c := range []struct {
		way  string
		info debug.BuildInfo
		want string
	}{
		{"a clone", debug.BuildInfo{Main: debug.Module{Version: "v0.1.0"}, Settings: []debug.BuildSetting{commit}}, "0123456789ab"},
		{"a changed clone", debug.BuildInfo{Settings: []debug.BuildSetting{commit, modified}}, "0123456789ab+changes"},
		{"go install", debug.BuildInfo{Main: debug.Module{Version: "v0.1.0"}}, "v0.1.0"},
		{"a replace to a Git URL", debug.BuildInfo{Main: replacedBy("v0.2.0")}, "v0.2.0"},
		{"a replace to a folder", debug.BuildInfo{Main: replacedBy("")}, "(devel)"},
	} {
		got := of(&c.info)
		if got != c.want {
			t.Errorf("%s has the version %q, want %q", c.way, got, c.want)
		}
	}
}
