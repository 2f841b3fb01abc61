package main

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/labtest/titles"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/testenv"
)

// The files in testdata/golden pin what the lab says about saved runs and hunts. A page is pinned by its digest, so to see how it has
// changed, run `raftlab report` of both commits. The commit that changes a golden file gives the reason.
var update = flag.Bool("update", false, "write the files in testdata/golden")

// expectGolden compares a text with its golden file, or writes this file.
func expectGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", "golden", name+".txt")
	if *update {
		err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(got), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(path)
	if err != nil || string(want) != got {
		t.Errorf("%s differs (%v); if this is meant, run this test with -update\nwant:\n%s\ngot:\n%s", path, err, want, got)
	}
}

// unpacked returns a new directory with the files of an archive.
func unpacked(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	said, err := exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("tar: %v: %s", err, said)
	}
	return dir
}

// sizeOfChecks varies, because check.json has the times that the checkers took.
var sizeOfChecks = regexp.MustCompile(`check\.json</a> <small>[^<]*`)

// digestsOf returns a line for each of these pages in a directory.
func digestsOf(t *testing.T, dir string, pages ...string) (lines string) {
	t.Helper()
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(dir, page))
		if err != nil {
			t.Fatal(err)
		}
		portable := sizeOfChecks.ReplaceAllString(strings.ReplaceAll(string(text), dir, "DIR"), "")
		lines += fmt.Sprintf("%s: %d bytes, %.8x\n", page, len(portable), sha256.Sum256([]byte(portable)))
	}
	return lines
}

func archivesOf(t *testing.T, pattern string) []string {
	t.Helper()
	archives, err := filepath.Glob(pattern)
	if err != nil || len(archives) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return archives
}

// finishedRun judges a saved run, which has only its record, and writes its results and pages.
func finishedRun(t *testing.T, archive string) verdict.Result {
	t.Helper()
	dir, err := harness.CopyRunDir(t.TempDir(), "saved", os.DirFS(unpacked(t, archive)))
	if err != nil {
		t.Fatal(err)
	}
	measured, err := record.Read(dir.Dir())
	if err != nil {
		t.Fatal(err)
	}

	opened := record.Open(dir.Dir()) // the judge and the page share it, as in a live run
	measured.ReadFiles(opened)

	result := judge.Run(t.Context(), measured)
	result.Dir = dir.Dir()
	result.Opened = opened
	err = cmp.Or(result.Write(dir), report.WriteOpened(opened))
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestSavedRunsKeepTheirGoldenIdentitiesStoriesAndPages(t *testing.T) {
	testenv.Long(t)
	for _, archive := range archivesOf(t, savedRuns+"*.tar.gz") {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(name, func(t *testing.T) {
			result := finishedRun(t, archive)
			symptoms := failure.Of(result)

			var said strings.Builder
			for _, s := range symptoms {
				fmt.Fprintf(&said, "identity: %s\n", s.Identity())
			}
			fmt.Fprint(&said, digestsOf(t, result.Dir, "report.html", "junit.xml"))
			console.New(&said).Result(result.Verdict, result.Reason)
			console.PrintRemarks(&said, result.Warnings)
			if result.Verdict == verdict.Fail {
				console.PrintStory(&said, result, symptoms)
			}
			titles.WantTrue(t, result.Dir)
			expectGolden(t, "runs/"+name, strings.ReplaceAll(said.String(), result.Dir, "DIR"))
		})
	}
}

func TestSavedHuntsKeepTheirGoldenIdentitiesStoriesAndPages(t *testing.T) {
	testenv.Long(t)
	archives := archivesOf(t, "../../../.ci/promises/testdata/*/*hunt.tar.xz")
	archives = append(archives, archivesOf(t, "../../../.ci/promises/testdata/*/finding*.tar.xz")...)

	for _, archive := range archives {
		name := filepath.Base(filepath.Dir(archive)) + "-" + strings.TrimSuffix(filepath.Base(archive), ".tar.xz")
		t.Run(name, func(t *testing.T) {
			root := unpacked(t, archive)
			found, err := fs.Glob(os.DirFS(root), "*/*-hunt-*/"+summary.DataFile)
			if err != nil || len(found) == 0 {
				t.Fatalf("%s has no hunt: %v", archive, err)
			}
			dir := filepath.Join(root, filepath.Dir(found[0]))
			hunted, err := summary.Read(dir)
			err = cmp.Or(err, hunted.Write(dir))
			if err != nil {
				t.Fatal(err)
			}

			var said strings.Builder
			for _, f := range hunted.Findings {
				fmt.Fprintf(&said, "identity: %s\n", f.Symptom)
			}
			fmt.Fprint(&said, digestsOf(t, dir, summary.IndexFile, summary.PageFile, "junit.xml"))
			hunted.Print(&said, dir)
			expectGolden(t, "hunts/"+name, strings.ReplaceAll(said.String(), dir, "DIR"))
		})
	}
}
