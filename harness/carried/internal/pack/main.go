// Command pack replaces the directory of the programs for one processor by the archive DIRECTORY.tar.zst, which package carried reads.
package main

import (
	"archive/tar"
	"errors"
	"log"
	"os"

	"github.com/klauspost/compress/zstd"
)

// window must be larger than raftd. Its second build then needs almost no room, because most of it repeats the first.
const window = 32 << 20

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: pack DIRECTORY")
	}
	if err := pack(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func pack(dir string) error {
	file, err := os.Create(dir + ".tar.zst")
	if err != nil {
		return err
	}
	packed, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	archive := tar.NewWriter(packed)
	if err := errors.Join(add(archive, dir), archive.Close(), packed.Close(), file.Close()); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// add leaves out times and owners, so that equal programs have the same carried.Version.
func add(archive *tar.Writer, dir string) error {
	programs, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, p := range programs {
		content, err := os.ReadFile(dir + "/" + p.Name())
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: p.Name(), Size: int64(len(content))})
		}
		if err == nil {
			_, err = archive.Write(content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
