package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// outputFolders are the top folders that hold no source, and that change while tests run.
var outputFolders = []string{".git", "bin", "runs", "raftd-data"}

// settings matches the variables that steer the tests, the go command and Docker.
var settings = regexp.MustCompile(`^(RAFT|GO|CGO_|DOCKER_|COMPOSE_)`)

const dockerTimeout = 20 * time.Second

// fingerprint returns a hash of what tests can read through other processes. An error is a part of this state, as in Go's own cache.
func fingerprint(root string, withLab bool) string {
	hash := sha256.New()
	describeMachine(hash)

	if withLab {
		describeFiles(hash, root, outputFolders)
		describeImages(hash)
	} else {
		describeFiles(hash, root, slices.Concat(outputFolders, labFolders))
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

func describeFiles(w io.Writer, root string, leftOut []string) {
	_ = fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error { // the function returns no failure
		switch {
		case err != nil:
			fmt.Fprintln(w, err)
		case !entry.IsDir():
			describeFile(w, filepath.Join(root, name))
		case slices.Contains(leftOut, name):
			return fs.SkipDir
		}
		return nil
	})
}

// describeFile writes the time of the last change, and not the content. If a file is mended while the tests run, their PASS is kept under
// the fingerprint of the broken file. That content can come back, but its time does not.
func describeFile(w io.Writer, path string) {
	info, err := os.Stat(path)
	if err != nil {
		fmt.Fprintln(w, err)
		return
	}
	fmt.Fprintln(w, path, info.Size(), info.Mode(), info.ModTime().UnixNano())
}

// describeMachine writes the user, the settings, and the folders of PATH. Such a folder changes when a program is added or replaced.
func describeMachine(w io.Writer) {
	fmt.Fprintln(w, os.Geteuid())

	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		if settings.MatchString(variable) {
			fmt.Fprintln(w, variable)
		}
	}
	for _, folder := range filepath.SplitList(os.Getenv("PATH")) {
		describeFile(w, folder)
	}
}

// describeImages writes the ids of the images of `make image`, or why Docker has none. Tests build their other images from the clone.
func describeImages(w io.Writer) {
	ctx, cancel := context.WithTimeout(context.Background(), dockerTimeout)
	defer cancel()

	inspect := exec.CommandContext(ctx, "docker", "image", "inspect", "--format", "{{.Id}}", "raftlab/node:dev", "raftlab/node:lab")
	said, err := inspect.CombinedOutput()
	fmt.Fprintln(w, string(said), err)
}
