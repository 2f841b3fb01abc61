package launch

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// This file saves the binaries of a failed run in virtual time. A replay that tests a fix compares the new build with the one that failed,
// whose source is gone by then. A hunt saves them once for all its runs.

const keptDir = "programs"

// KeepPrograms copies the Go programs from the directory of BuiltVariable to that of a run or a hunt.
func KeepPrograms(built, dir string) error {
	entries, err := os.ReadDir(built)
	for _, entry := range entries {
		role, isHashed := strings.CutSuffix(entry.Name(), ".sha256")
		if isHashed {
			err = errors.Join(err, copyPrograms(filepath.Join(built, role), filepath.Join(dir, keptDir, role)))
		}
	}
	return err
}

// KeepPrograms copies the programs of the last Build to a run directory. Call it before the cleanup. The test of an
// application's fix needs none.
func (p *Plan) KeepPrograms(dir string) error {
	if p.Application() {
		return nil
	}
	return KeepPrograms(p.built, dir)
}

// RestorePrograms fills a directory for BuiltVariable with the programs of a run, and reports whether it has kept any.
func RestorePrograms(run, built string) (found bool, err error) {
	hunt := filepath.Join(run, "..", "..", "..") // HUNT/runs/0003/RUN
	for _, dir := range []string{run, hunt} {
		kept := filepath.Join(dir, keptDir)
		_, missing := os.Stat(filepath.Join(dir, "junit.xml")) // runs and hunts have it
		roles, _ := os.ReadDir(kept)
		if missing != nil || len(roles) == 0 {
			continue
		}

		for _, role := range roles {
			err = errors.Join(err, copyPrograms(filepath.Join(kept, role.Name()), filepath.Join(built, role.Name())))
		}
		return err == nil, err
	}
	return false, nil
}

// copyPrograms copies the binaries in a directory, and makes them executable, because a CI artifact loses its file modes.
func copyPrograms(from, to string) error {
	entries, _ := os.ReadDir(from) // a client that is no Go package has only a hash
	for _, entry := range entries {
		if !entry.Type().IsRegular() {
			continue
		}
		content, err := os.ReadFile(filepath.Join(from, entry.Name()))
		if err == nil {
			err = errors.Join(os.MkdirAll(to, 0o755), os.WriteFile(filepath.Join(to, entry.Name()), content, 0o755))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
