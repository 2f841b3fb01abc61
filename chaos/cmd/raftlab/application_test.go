package main

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestWhatOnlyAClusterHasIsRefusedForAnApplication(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	const project = "services:\n  api: {image: app}\nx-raftlab:\n  variants: {typo: {load: {apy: ./buy.sh}}}\n"
	if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(project), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"--nodes needs a cluster":            {"--system", dir, "--nodes", "api"},
		"has no leader":                      {"--system", dir, "kill-leader"},
		"not in the project; did you mean a": {"--system", dir + ":typo"},
	} {
		if got := call(t, append([]string{"run", "--dry-run"}, args...)...); got.code != verdict.ExitUsage ||
			!strings.Contains(got.stderr, want) {
			t.Errorf("%q: exit code %d and %q, want %q", args, got.code, got.stderr, want)
		}
	}
}

// TestEachHandshakeBeginsWithTheSameKey in package application shows what the setting does.
func TestTheCommandLetsASeedRepeatHandshakes(t *testing.T) {
	info, ok := debug.ReadBuildInfo()
	if !ok || !slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "DefaultGODEBUG" && strings.Contains(s.Value, "cryptocustomrand=1")
	}) {
		t.Error("the command lacks //go:debug cryptocustomrand=1")
	}
}
