package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// heapMax ends the search of porcupine, which has no memory limit of its own.
const heapMax = 4 << 30

// access is an operation on a register. The number 0 stands for nil.
type access struct {
	function                    byte // the first letter
	unknown                     bool
	key, version, expect, value int
}

type register struct{ value, version int }

// plainPorcupine prints porcupine's verdict for a file of this benchmark. It is what a user of porcupine would write: its reader knows
// only the lines of this benchmark, and checks nothing.
func plainPorcupine(path string) error {
	keys, versions, err := readAccesses(path)
	if err != nil {
		return err
	}
	model := porcupine.Model{
		Partition: func([]porcupine.Operation) [][]porcupine.Operation { return keys },
		Init:      func() any { return register{} },
		Step: func(state, input, _ any) (bool, any) {
			r, a := state.(register), input.(*access)
			switch {
			case a.function == 'r':
				return r == register{a.value, a.version}, state
			case a.function == 'c' && r.value != a.expect:
				return a.unknown, state
			case versions:
				r.version++
			}
			return a.unknown || a.version == r.version, register{a.value, r.version}
		},
	}
	verdict := make(chan string, 1)
	go func() {
		verdict <- map[bool]string{true: "PASS", false: "FAIL"}[porcupine.CheckOperations(model, nil)]
	}()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	for metrics.Read(heap); heap[0].Value.Uint64() < heapMax; metrics.Read(heap) {
		select {
		case v := <-verdict:
			fmt.Println(v)
			return nil
		case <-time.After(100 * time.Millisecond):
		}
	}
	fmt.Println("UNKNOWN")
	return nil
}

// readAccesses returns the operations by key, and whether they have versions.
func readAccesses(path string) (keys [][]porcupine.Operation, versions bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	called := map[string]int64{} // by process
	lines := bufio.NewScanner(file)
	for at := int64(0); lines.Scan(); at++ {
		words := strings.FieldsFunc(lines.Text(), func(c rune) bool { return c == ' ' || c == ',' || c == '[' || c == ']' || c == '}' })
		if len(words) < 12 {
			return nil, false, fmt.Errorf("line %d of %s is no line of this benchmark", at+1, path)
		}
		kind, process := words[5], words[7]
		a := &access{function: words[9][1], unknown: kind == ":info"}
		if kind == ":invoke" {
			called[process] = at
		}
		if kind == ":invoke" || kind == ":fail" || a.unknown && a.function == 'r' {
			continue
		}
		fields := []*int{&a.value} // from the end of the line
		if a.function == 'c' {
			fields = append(fields, &a.expect)
		}
		if versions = len(words)-11 == len(fields)+2; versions {
			fields = append(fields, &a.version)
		}
		for i, field := range append(fields, &a.key)[:min(len(words)-11, len(fields)+1)] {
			*field, _ = strconv.Atoi(words[len(words)-1-i]) // nil becomes 0
		}
		op := porcupine.Operation{Input: a, Call: called[process], Return: at}
		if a.unknown {
			op.Return = math.MaxInt64
		}
		for len(keys) <= a.key {
			keys = append(keys, nil)
		}
		keys[a.key] = append(keys[a.key], op)
	}
	return keys, versions, lines.Err()
}
