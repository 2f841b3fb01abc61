// Command pack replaces the folders of the programs, one for each processor, by the archive programs.tar.zst, which package carried reads.
package main

import (
	"archive/tar"
	"errors"
	"log"
	"os"

	"github.com/klauspost/compress/zstd"
)

// window must be larger than the distance between two builds of raftd. A later build then needs less room, because much of it repeats the first.
const window = 32 << 20

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: pack DIRECTORY PROCESSOR...")
	}
	err := pack(os.Args[1], os.Args[2:])
	if err != nil {
		log.Fatal(err)
	}
}

func pack(dir string, processors []string) error {
	file, err := os.Create(dir + "/programs.tar.zst")
	if err != nil {
		return err
	}
	packed, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	archive := tar.NewWriter(packed)
	for _, processor := range processors {
		err = errors.Join(err, move(archive, dir+"/"+processor, processor))
	}
	return errors.Join(err, archive.Close(), packed.Close(), file.Close())
}

// move leaves out times and owners, so that equal programs have the same carried.Version.
func move(archive *tar.Writer, dir, processor string) error {
	programs, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, p := range programs {
		content, err := os.ReadFile(dir + "/" + p.Name())
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: processor + "/" + p.Name(), Size: int64(len(content))})
		}
		if err == nil {
			_, err = archive.Write(content)
		}
		if err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}
