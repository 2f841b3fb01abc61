// Package carried has the programs that raftlab starts on nodes, so that an installed raftlab needs neither Go nor its source code. Only a
// build with the tag `carry` contains them; see the target `package` of the Makefile. Other builds compile them: see package origin.
package carried

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Names of the programs.
const (
	Node        = "raftd-lab"     // raftd with the hooks for raftlab
	VirtualNode = "raftd-virtual" // the same for virtual time; only for amd64
	Agent       = "raftlab-agent" // injects faults into containers and pods
)

// Read returns a program for Linux on a processor such as amd64. The error is fs.ErrNotExist if raftlab does not carry it.
func Read(name, arch string) ([]byte, error) {
	program, err := read(name, arch)
	if err != nil {
		return nil, fmt.Errorf("this raftlab has no embedded %s for linux/%s (`make install PROCESSORS='amd64 arm64'` embeds both architectures): %w", name, arch, err)
	}
	return program, nil
}

func read(name, arch string) ([]byte, error) {
	file, err := files.Open("linux/programs.tar.zst")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	unpacked, err := zstd.NewReader(file)
	if err != nil {
		return nil, err
	}
	defer unpacked.Close()
	for archive := tar.NewReader(unpacked); ; {
		switch header, err := archive.Next(); {
		case err == io.EOF:
			return nil, fs.ErrNotExist
		case err != nil:
			return nil, err
		case header.Name == arch+"/"+name:
			return io.ReadAll(archive)
		}
	}
}

// Files returns the directory that has raftd's Dockerfile.
func Files() fs.FS {
	linux, _ := fs.Sub(files, "linux") // fails only for an invalid name
	return linux
}

// Version identifies the programs. It is empty if raftlab carries none.
var Version = sync.OnceValue(func() string {
	sum, found := sha256.New(), false
	err := fs.WalkDir(files, "linux", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		found = true
		data, err := fs.ReadFile(files, path)
		fmt.Fprintf(sum, "%s %d\n", path, len(data))
		sum.Write(data)
		return err
	})
	if err != nil || !found {
		return ""
	}
	return fmt.Sprintf("%x", sum.Sum(nil))[:12]
})
