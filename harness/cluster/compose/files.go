package compose

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"raftlab/harness/cluster/docker"
)

// copyFiles copies each single file to which a service can write. The engine does so if the user cannot read or own the file, or if the
// engine would not find a copy in p.dir.
func (p *privateCopy) copyFiles(ctx context.Context, run docker.Adoption) error {
	p.copiedTo = map[string]string{}
	for original, name := range p.files {
		to := filepath.Join(p.dir, name)
		sharesFiles := p.local && p.paths == nil

		var err error
		if sharesFiles {
			err = copyFile(to, original)
		}
		if !sharesFiles || errors.Is(err, fs.ErrPermission) {
			to, err = docker.CopyFile(ctx, run, original)
		}
		if err != nil {
			return fmt.Errorf("compose: copy %s for the test: %w", original, err)
		}
		p.copiedTo[original] = to
	}
	return nil
}

// copyFile copies a file with its owner and its permissions.
func copyFile(to, from string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.WriteFile(to, data, 0o600); err != nil {
		return err
	}

	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = os.Chown(to, int(owner.Uid), int(owner.Gid))
	}
	return errors.Join(err, os.Chmod(to, info.Mode().Perm()))
}
