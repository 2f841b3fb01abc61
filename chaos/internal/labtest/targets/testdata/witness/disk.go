package main

import (
	"bytes"
	"errors"
	"log"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

var block = bytes.Repeat([]byte("witness."), 512)

// watchDisk compares the files of the last process, and begins new ones. The file `fixed` never changes. The files `loose` and `synced`
// grow together, but only the second one is fsynced.
func watchDisk(dir string) {
	fixed, missing := os.ReadFile(filepath.Join(dir, "fixed"))
	loose, _ := os.ReadFile(filepath.Join(dir, "loose"))
	synced, _ := os.ReadFile(filepath.Join(dir, "synced"))
	switch {
	case missing != nil:
	case len(fixed) < len(block):
		saw("a short file")
	case !bytes.Equal(fixed, block):
		saw("a changed byte")
	case len(loose) < len(synced):
		saw("lost writes")
	case len(loose) > len(synced)+len(block):
		saw("an old file")
	}
	create(dir, "fixed").Close()
	go grow(create(dir, "loose"), create(dir, "synced"))
}

func create(dir, name string) *os.File {
	path := filepath.Join(dir, name)
	os.Remove(path)
	file, err1 := os.Create(path)
	_, err2 := file.Write(block)
	parent, err3 := os.Open(dir)
	err := errors.Join(err1, err2, err3, file.Sync(), parent.Sync(), parent.Close())
	if err != nil {
		log.Fatal(err)
	}
	return file
}

func grow(loose, synced *os.File) {
	for range time.Tick(tick) {
		_, err1 := loose.Write(block)
		_, err2 := synced.Write(block)
		began := time.Now()
		err := errors.Join(err1, err2, synced.Sync())
		switch took := time.Since(began); {
		case errors.Is(err, syscall.ENOSPC):
			saw("a full disk")
		case errors.Is(err, syscall.EIO):
			saw("an error of its disk")
		case took > silent:
			saw("a slow fsync")
			saw("a hanging fsync")
		case took > slow:
			saw("a slow fsync")
		}
	}
}
