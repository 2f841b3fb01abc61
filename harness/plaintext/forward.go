// Package plaintext serves the lab. Users begin at package chaos/chaostest.
//
// It decodes text files as people save them. It only keeps the names of an earlier release.
package plaintext

import (
	"io"

	"raftlab/internal/plaintext"
)

// BytesMax is the largest text that Decode accepts, counted after decompression.
const BytesMax = plaintext.BytesMax

// ReadFile reads and decodes a file. The file may be a pipe, such as /dev/stdin.
func ReadFile(path string) (string, error) { return plaintext.ReadFile(path) }

// Read reads and decodes a text.
func Read(r io.Reader) (string, error) { return plaintext.Read(r) }

// ReadFileIn reads and decodes a regular file in a directory. It follows no link out of this directory.
func ReadFileIn(dir, name string) (string, error) { return plaintext.ReadFileIn(dir, name) }

// Start returns the beginning of a regular file. Its last character may be incomplete.
func Start(path string) (string, error) { return plaintext.Start(path) }

// Decode returns the text with "\n" as line end. If the encoding is ambiguous, the error says where.
func Decode(data []byte) (string, error) { return plaintext.Decode(data) }
