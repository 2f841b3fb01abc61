package ownsource

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheSourceIsTheFolderThatTheModuleOfTheUserRequires(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/copy/go.mod", "module "+modulePath+"\n")
	write(t, dir+"/user/go.mod", "module user\nrequire "+modulePath+" v0.0.0\nreplace "+modulePath+" => ../copy\n")
	t.Chdir(dir + "/user")

	source, err := Find(t.Context())

	if err != nil || filepath.Base(source.Dir) != "copy" {
		t.Errorf("Find returned %q and the error %v, want the folder copy", source.Dir, err)
	}
}

// published serves one module from a folder, fetches it into an empty cache, and returns it as a program would know it.
func published(t *testing.T) *debug.Module {
	t.Helper()
	const goMod = "module fetched.invalid/Lab\n"
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	file, _ := archive.Create("fetched.invalid/Lab@v1.0.0/go.mod") // a buffer takes everything
	file.Write([]byte(goMod))
	archive.Close()

	proxy := t.TempDir()
	write(t, proxy+"/fetched.invalid/!lab/@v/v1.0.0.zip", packed.String())
	write(t, proxy+"/fetched.invalid/!lab/@v/v1.0.0.mod", goMod)
	write(t, proxy+"/fetched.invalid/!lab/@v/v1.0.0.info", `{"Version":"v1.0.0"}`)
	for name, value := range map[string]string{
		"GOPROXY": "file://" + proxy, "GONOPROXY": "none", "GOSUMDB": "off", "GOMODCACHE": t.TempDir(), "GOFLAGS": "-modcacherw",
	} {
		t.Setenv(name, value)
	}

	var module debug.Module
	reply, err := runGo(t.Context(), "/", nil, "mod", "download", "-json", "fetched.invalid/Lab@v1.0.0")
	if err == nil {
		err = json.Unmarshal([]byte(reply), &module)
	}
	if err != nil {
		t.Fatal(err, reply)
	}
	return &module
}

func TestAFetchedModuleIsFoundWithoutTheNetwork(t *testing.T) {
	module := published(t)
	t.Setenv("GOPROXY", "off")
	os.RemoveAll(filepath.Join(os.Getenv("GOMODCACHE"), "cache"))

	dir, err := download(t.Context(), module)

	if err != nil || filepath.Base(dir) != "!lab@v1.0.0" {
		t.Errorf("download returned %q and the error %v, want the folder in the cache", dir, err)
	}
}

func TestAModuleThatTheCacheHasLostIsFetchedAgain(t *testing.T) {
	module := published(t)
	t.Setenv("GOMODCACHE", t.TempDir())

	dir, err := download(t.Context(), module)

	if err != nil || !strings.HasPrefix(dir, os.Getenv("GOMODCACHE")) {
		t.Errorf("download returned %q and the error %v, want a folder in the new cache", dir, err)
	}
}

// vendoring enters a module that has vendored the published one in place of raftlab, on a machine with an empty module cache.
func vendoring(t *testing.T, module *debug.Module) {
	t.Helper()
	dir := t.TempDir()
	replacement := module.Path + " " + module.Version
	write(t, dir+"/go.mod", "module user\ngo 1.27.0\nrequire "+modulePath+" v0.0.0\nreplace "+modulePath+" => "+replacement+"\n")
	write(t, dir+"/go.sum", replacement+" "+module.Sum+"\n")
	write(t, dir+"/vendor/modules.txt", "# "+modulePath+" v0.0.0 => "+replacement+"\n## explicit\n# "+modulePath+" => "+replacement+"\n")
	t.Chdir(dir)
	t.Setenv("GOMODCACHE", t.TempDir())
}

func TestAVendoredModuleIsFetchedIntoAnEmptyCache(t *testing.T) {
	vendoring(t, published(t))

	source, err := Find(t.Context())

	if err != nil || !strings.HasPrefix(source.Dir, os.Getenv("GOMODCACHE")) {
		t.Errorf("Find returned %q and the error %v, want a folder in the new cache", source.Dir, err)
	}
}

func TestAVendoredModuleMustHaveTheChecksumInGoSum(t *testing.T) {
	module := published(t)
	module.Sum = "h1:" + strings.Repeat("A", 43) + "="
	vendoring(t, module)

	_, err := Find(t.Context())

	if err == nil || !strings.Contains(err.Error(), "checksum mismatch") {
		t.Errorf("Find returned the error %v, want one about the checksum", err)
	}
}

func TestOnlyABuildFromAReleaseCountsAsFetched(t *testing.T) {
	release := debug.Module{Path: modulePath, Version: "v0.1.0"}
	replacedBy := func(version string) debug.Module {
		return debug.Module{Path: modulePath, Version: "v0.0.0", Replace: &debug.Module{Version: version}}
	}
	inGit := []debug.BuildSetting{{Key: "vcs", Value: "git"}}

	for _, c := range []struct {
		way  string
		info debug.BuildInfo
		want bool
	}{
		{"a vendored tool", debug.BuildInfo{Main: replacedBy("v0.1.0")}, true},
		{"a vendored library", debug.BuildInfo{Main: debug.Module{Path: "user"}, Deps: []*debug.Module{&release}, Settings: inGit}, true},
		{"a local folder", debug.BuildInfo{Main: replacedBy("(devel)")}, false},
		{"a clone at a tag", debug.BuildInfo{Main: release, Settings: inGit}, false},
	} {
		got := fetchedFor(&c.info) != nil
		if got != c.want {
			t.Errorf("%s counts as fetched: %t, want %t", c.way, got, c.want)
		}
	}
}

func TestAModuleWithAnotherContentIsRefused(t *testing.T) {
	module := published(t)
	module.Sum = "h1:other"
	t.Setenv("GOMODCACHE", t.TempDir())

	_, err := download(t.Context(), module)

	if err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("download returned the error %v, want one about the checksum", err)
	}
}

func TestAProgramFindsTheCloneAroundIt(t *testing.T) {
	source, err := Find(t.Context())
	if err == nil {
		_, err = os.Stat(filepath.Join(source.Dir, "node", "cmd", "raftd"))
	}
	if err != nil {
		t.Errorf("found %q: %v", source.Dir, err)
	}
}
