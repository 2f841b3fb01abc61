package main

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// passAgeMax limits the size of the cache, and the time for which a change of the machine can stay unnoticed.
const passAgeMax = 30 * 24 * time.Hour

// passes is a folder with the events of each suite that has passed, under its fingerprint.
type passes string

func openPasses() (passes, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "raftlab-ci", "passed")

	entries, _ := os.ReadDir(dir) // the folder may be new
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && time.Since(info.ModTime()) > passAgeMax {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // another run may have been faster
		}
	}
	return passes(dir), os.MkdirAll(dir, 0o700)
}

func (p passes) find(fingerprint string) (events []byte, found bool) {
	events, err := os.ReadFile(filepath.Join(string(p), fingerprint))
	return events, err == nil && len(events) > 0
}

// keep writes all events or none: a part of them would hide tests that were skipped, and must still run.
func (p passes) keep(fingerprint string, events []byte) error {
	file, err := os.CreateTemp(string(p), "unfinished")
	if err != nil {
		return err
	}

	_, err = file.Write(events)
	err = errors.Join(err, file.Sync(), file.Close())
	if err != nil {
		return err
	}
	return os.Rename(file.Name(), filepath.Join(string(p), fingerprint))
}
