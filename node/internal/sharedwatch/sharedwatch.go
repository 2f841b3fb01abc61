// Package sharedwatch has what the client and the nodes must agree on about watches that share a stream. openapi.json describes the same.
//
// The client names a stream and numbers its watches. Each watch still begins with its own GET /v1/watch, so it is admitted or refused like
// any other. A node that has the stream adds the watch and replies 204. At any other node, the reply becomes a stream of this name. So no
// request depends on the node that a proxy chooses, and a node that does not know the header serves an ordinary watch.
//
// The stream consists of frames: a line "NUMBER LENGTH", and so many bytes of this watch. An empty frame is the last one of its watch.
package sharedwatch

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	// Header has the value NAME/NUMBER. In DELETE /v1/watch, it may have several numbers with commas between them.
	Header = "Raft-Watch"
	// ContentType is that of a shared stream.
	ContentType = "application/vnd.raftd.watches"

	nameBytesMax = 64
	// noLength has room for the length of each piece that a watcher makes, so that the length can be filled in after the piece.
	noLength = " 00000\n"
	// lengthMax is the largest length that fits into noLength.
	lengthMax = 99999
)

// FormatHeader returns a value for Header.
func FormatHeader(name string, numbers ...uint64) string {
	value := []byte(name + "/")
	for _, number := range numbers {
		value = append(strconv.AppendUint(value, number, 10), ',')
	}
	return string(value[:len(value)-1])
}

// ParseHeader reads a value of Header, which has at least one number.
func ParseHeader(value string) (name string, numbers []uint64, err error) {
	name, list, _ := strings.Cut(value, "/")
	for word := range strings.SplitSeq(list, ",") {
		number, err := strconv.ParseUint(word, 10, 64)
		if err != nil || name == "" || len(name) > nameBytesMax {
			return "", nil, fmt.Errorf("%s: %.80q: must be a random name of 1 to %d bytes, a slash and the watch's number", Header, value, nameBytesMax)
		}
		numbers = append(numbers, number)
	}
	return name, numbers, nil
}

// AppendFrame appends an empty frame.
func AppendFrame(b []byte, number uint64) []byte {
	return append(strconv.AppendUint(b, number, 10), noLength...)
}

// ExtendFrame makes b[start:] the content of the empty frame that ends at start.
func ExtendFrame(b []byte, start int) {
	digits := strconv.Itoa(len(b) - start)
	copy(b[start-len("\n")-len(digits):], digits)
}

// ReadFrame reads the next frame into the memory of buffer. The error is io.EOF only between two frames.
func ReadFrame(from *bufio.Reader, buffer []byte) (number uint64, content []byte, err error) {
	_, err = from.Peek(1)
	if err != nil {
		return 0, nil, err
	}
	defer func() {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	}()

	head, err := from.ReadSlice('\n')
	if err != nil {
		return 0, nil, err
	}
	first, second, _ := strings.Cut(string(head[:len(head)-1]), " ")
	number, errNumber := strconv.ParseUint(first, 10, 64)
	length, errLength := strconv.ParseUint(second, 10, 64)
	if errNumber != nil || errLength != nil || length > lengthMax {
		return 0, nil, fmt.Errorf("invalid frame in the watch stream: %.40q", head)
	}

	content = slices.Grow(buffer[:0], int(length))[:length]
	_, err = io.ReadFull(from, content)
	return number, content, err
}
