package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
)

// access is an operation on a register or a text. An absent key has the empty text.
type access struct {
	function           string // get, put, append, cas, enqueue, dequeue, or put-if with a version
	key, expect, value string
	process, version   int
	err                string // of a put-if
	call, ret          int64
}

func (a *access) reads() bool { return a.function == "get" || a.function == "dequeue" }

// open is the return of an operation of unknown outcome.
const open = math.MaxInt64

var functions = map[string]string{":read": "get", ":get": "get", ":write": "put", ":put": "put", ":append": "append", ":cas": "cas",
	":enqueue": "enqueue", ":dequeue": "dequeue"}

// readAccesses returns the operations that may have had an effect or a result. It is what a user of porcupine or of the Go API would write:
// it knows only the lines of this benchmark and of porcupine's key-value tests, and checks nothing.
func readAccesses(path string, versions bool) ([]*access, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	if strings.HasSuffix(path, recordsSuffix) {
		return readRecords(file)
	}

	var all []*access
	called := map[int]*access{}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for at := int64(1); lines.Scan(); at++ {
		line := lines.Text()
		process, _ := strconv.Atoi(field(line, ":process "))
		kind := field(line, ":type ")
		if kind == ":invoke" {
			called[process] = &access{function: functions[field(line, ":f ")], process: process, call: at, ret: open}
			all = append(all, called[process])
		}

		a := called[process]
		if a == nil {
			return nil, fmt.Errorf("line %d of %s is no line of this benchmark", at, path)
		}
		switch kind {
		case ":fail":
			a.function = ""
		case ":ok":
			a.ret = at
			a.readValue(line, versions)
		case ":invoke":
			a.readValue(line, versions)
		}
	}
	return slices.DeleteFunc(all, func(a *access) bool { return a.function == "" || a.function == "get" && a.ret == open }), lines.Err()
}

func field(line, name string) string {
	_, rest, _ := strings.Cut(line, name)
	rest, _, _ = strings.Cut(rest, ",")
	return strings.Trim(rest, `"}`)
}

// readValue reads a text and its key, or from the end of a value: what is written, what is expected, the version and the key.
func (a *access) readValue(line string, versions bool) {
	words := []string{field(line, ":value ")}
	if strings.HasPrefix(words[0], "[") {
		words = strings.FieldsFunc(words[0], func(c rune) bool { return c == ' ' || c == '[' || c == ']' })
	}
	next := func() (word string) {
		word, words = words[len(words)-1], words[:len(words)-1]
		return strings.Clone(strings.TrimPrefix(word, "nil"))
	}

	a.value = next()
	if a.function == "cas" {
		a.expect = next()
	}
	if versions {
		a.version, _ = strconv.Atoi(next())
	}
	if len(words) == 0 {
		words = append(words, field(line, ":key "))
	}
	a.key = next()
}
